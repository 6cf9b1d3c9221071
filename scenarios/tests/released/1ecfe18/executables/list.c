/* Appends the id of each step with the key 2 to a file, and acknowledges it without a sync. Each start reads the file back. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static long number(const char *line, const char *key) {
    return atol(strchr(strstr(line, key), ':') + 1);
}

int main(int count, char **arguments) {
    if (count == 1) {
        /* A scenario needs a server, although this client does not use it. */
        return pause();
    }
    FILE *steps = fopen("/dev/steps", "r");
    FILE *facts = fopen("/dev/facts", "w");
    const char *log = getenv("LOG");
    int file = open(arguments[1], O_RDWR | O_CREAT | O_APPEND, 0600);
    long index = 0, value;
    char line[200];

    fprintf(facts, "{\"kind\": \"log.read\", \"log\": \"%s\", \"from\": 0, \"digests\": [", log);
    while (read(file, &value, sizeof value) == sizeof value) {
        fprintf(facts, "%s\"%ld\"", index++ ? ", " : "", value);
    }
    fprintf(facts, "]}\n");
    fflush(facts);

    while (fgets(line, sizeof line, steps)) {
        value = number(line, "\"id\"");
        if (number(line, "\"key\"") == 2 && write(file, &value, sizeof value) == sizeof value) {
            fprintf(facts, "{\"kind\": \"log.acked\", \"log\": \"%s\", \"index\": %ld, \"digest\": \"%ld\"}\n", log, index++, value);
            fflush(facts);
        }
        usleep(200000);
    }
    return 0;
}
