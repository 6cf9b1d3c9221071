// Starts slowly, and then reports its state after each step.
// Usage: checkpoints private|shared|wiped
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

int main(int argc, char **argv) {
    char version = *(char *)mmap(NULL, 1, PROT_READ, MAP_PRIVATE, open("/data/version", O_RDONLY), 0);
    int flags = strcmp(argv[1], "shared") == 0 ? MAP_SHARED : MAP_PRIVATE;
    volatile int *count = mmap(NULL, 4096, PROT_READ | PROT_WRITE, flags | MAP_ANONYMOUS, -1, 0);
    if (strcmp(argv[1], "wiped") == 0) madvise((void *)count, 4096, MADV_WIPEONFORK);
    *count = 10;
    // The fastest processor needs long enough for this to earn a checkpoint.
    for (volatile unsigned round = 1, rest = 0; round < 5000000; round++) rest = (rest + 0xfffffff) % round;

    int facts = open("/dev/facts", O_WRONLY), steps = open("/dev/steps", O_RDONLY), status;
    int file = open("file", O_WRONLY | O_CREAT, 0600);
    for (char line[99]; read(steps, line, sizeof line) > 0;) {
        struct timespec now;
        write(file, "x", 1);
        fsync(file);
        clock_gettime(CLOCK_MONOTONIC, &now);
        ++*count;
        if (fork() == 0) return ++*count;
        wait(&status);
        dprintf(facts, "{\"kind\": \"test.said\", \"what\": \"%c %d %d %ld\"}\n", version, *count, status, now.tv_nsec);
    }
}
