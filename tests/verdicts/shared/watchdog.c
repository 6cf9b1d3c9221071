// Wakes every 25 s. If more than a minute has passed instead, it repeats the first job in the file `done`.
#include <stdio.h>
#include <time.h>
#include <unistd.h>

int main(void) {
    for (;;) {
        time_t began = time(0);
        sleep(25);
        if (time(0) - began <= 60) continue;
        char job[32];
        FILE *done = fopen("done", "a+");
        if (fgets(job, sizeof job, done) && fseek(done, 0, SEEK_END) == 0) fputs(job, done);
        fclose(done);
    }
}
