/* A worker runs the loop NAME until the main thread stops it. Usage: loops NAME SECONDS. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static atomic_int stop;
static volatile unsigned long count, hash;

static void *work(void *name) {
    if (!strcmp(name, "counts"))
        while (!stop) count++;
    if (!strcmp(name, "hashes"))
        while (!stop)
            if (++count % 3 == 0) hash = hash * 1000003 ^ count >> 2;
    if (!strcmp(name, "locks"))
        while (!stop) {
            static pthread_mutex_t gate = PTHREAD_MUTEX_INITIALIZER;
            for (int left = 50000; left > 0 && !stop; left--) {}
            pthread_mutex_lock(&gate);
            pthread_mutex_unlock(&gate);
        }
    if (!strcmp(name, "computes"))
        while (!stop && count < 1UL << 36) count++;
    if (!strcmp(name, "wakes_itself")) {
        int ends[2];
        char byte;
        if (pipe2(ends, O_NONBLOCK)) exit(1);
        while (!stop) {
            if (++count > 5000 || write(ends[1], "!", 1) != 1) exit(1);
            while (read(ends[0], &byte, 1) == 1) {}
        }
    }
    return 0;
}

int main(int unused, char **arguments) {
    pthread_t worker;
    pthread_create(&worker, 0, work, arguments[1]);
    usleep(atof(arguments[2]) * 1e6);
    stop = 1;
    return pthread_join(worker, 0);
}
