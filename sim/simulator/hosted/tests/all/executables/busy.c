/* A worker counts while it waits for each of ten stages, and the main thread reports the count with two random numbers. */
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

static atomic_int stage;
static long count;

static void *work(void *unused) {
    for (int next = 1; next <= 10; next++) {
        getppid();
        while (stage < next) count++;
    }
    return unused;
}

int main(void) {
    FILE *facts = fopen("/dev/facts", "w");
    fputs("{\"kind\": \"test.said\", \"what\": \"began\"}\n", facts);
    fflush(facts);
    pthread_t worker;
    pthread_create(&worker, 0, work, 0);
    while (stage < 10) {
        usleep(2000);
        stage++;
    }
    pthread_join(worker, 0);
    long wide;
    int narrow;
    __asm__ volatile("1: rdrand %0; jnc 1b; 2: rdseed %1; jnc 2b" : "=r"(wide), "=a"(narrow) : : "cc");
    fprintf(facts, "{\"kind\": \"test.said\", \"what\": \"%ld %ld %d\"}\n", count, wide, narrow);
}
