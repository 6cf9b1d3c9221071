// A log on port 7000. Each connection appends one number, or none if that is 0, and gets the whole log back.
// Usage: store sync|lazy|client
#include <fcntl.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

static struct { int count, entries[100]; } state;

static int save(int syncs) {
    int file = creat("new", 0600);
    int is_saved = write(file, &state, sizeof state) == sizeof state && fsync(file) == 0;
    close(file);
    is_saved = is_saved && rename("new", "log") == 0;
    return is_saved && (!syncs || fsync(open(".", O_RDONLY)) == 0);
}

static int with_timeout(int connection) {
    setsockopt(connection, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){0, 200000}, sizeof(struct timeval));
    return connection;
}

static int serve(int syncs) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(7000)};
    int listener = socket(AF_INET, SOCK_STREAM, 0), entry;
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    if (bind(listener, (void *)&address, sizeof address) != 0 || listen(listener, 8) != 0) return 1;
    if (read(open("log", O_RDONLY), &state, sizeof state) < 0) fputs("warning: there is no log\n", stderr);
    for (;;) {
        int connection = with_timeout(accept(listener, NULL, NULL));
        if (recv(connection, &entry, sizeof entry, MSG_WAITALL) == sizeof entry) {
            if (entry != 0) state.entries[state.count++] = entry;
            if (entry != 0 && !save(syncs)) return 1;
            send(connection, &state, sizeof state, MSG_NOSIGNAL);
        }
        close(connection);
    }
}

static int ask(FILE *facts, int entry) {
    struct addrinfo *server;
    if (getaddrinfo("store-0", "7000", &(struct addrinfo){.ai_family = AF_INET}, &server) != 0) return 0;
    int connection = with_timeout(socket(AF_INET, SOCK_STREAM, 0));
    int is_answered = connect(connection, server->ai_addr, server->ai_addrlen) == 0
        && send(connection, &entry, sizeof entry, MSG_NOSIGNAL) == sizeof entry
        && recv(connection, &state, sizeof state, MSG_WAITALL) == sizeof state;
    close(connection);
    usleep(20000);
    if (!is_answered) return 0;
    fputs("{\"kind\": \"log.read\", \"log\": \"a\", \"from\": 0, \"digests\": [", facts);
    for (int nth = 0; nth < state.count; nth++) fprintf(facts, nth ? ", %d" : "%d", state.entries[nth]);
    fputs("]}\n", facts);
    if (entry) fprintf(facts, "{\"kind\": \"log.acked\", \"log\": \"a\", \"index\": %d, \"digest\": %d}\n", state.count - 1, entry);
    return 1;
}

int main(int count, char **arguments) {
    if (count < 2) return 2;
    if (strcmp(arguments[1], "client") != 0) return serve(strcmp(arguments[1], "sync") == 0);
    FILE *facts = fopen("/dev/facts", "w"), *steps = fopen("/dev/steps", "r");
    for (int id; fscanf(steps, " {\"id\": %d}", &id) == 1;) ask(facts, id);
    while (!ask(facts, 0)) {}
}
