// Two processes take steps, and each step adds one to a counter in shared memory.
// Usage: races file|anonymous|segment racy|atomic
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/shm.h>
#include <sys/wait.h>
#include <unistd.h>

static volatile long *share(const char *kind) {
    if (strcmp(kind, "segment") == 0) return shmat(shmget(IPC_PRIVATE, 4096, 0600), NULL, 0);
    int file = strcmp(kind, "file") == 0 ? open("counter", O_RDWR | O_CREAT, 0600) : -1;
    ftruncate(file, 4096);
    return mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED | (file < 0 ? MAP_ANONYMOUS : 0), file, 0);
}

// Returns the number of its steps.
static int work(volatile long *counter, int is_atomic, int facts) {
    int steps = open("/dev/steps", O_RDONLY), count = 0;
    for (char line[99]; read(steps, line, sizeof line) > 0; count++) {
        long id = atol(line + strlen("{\"id\": "));
        dprintf(facts, "{\"kind\": \"history.invoke\", \"id\": %ld, \"action\": \"add\", \"input\": 1}\n", id);
        // No preemption that counts instructions gets this far.
        for (volatile int round = 0; round < 5000; round++) {}
        if (is_atomic) __sync_fetch_and_add(counter, 1);
        else *counter = *counter + 1;
        dprintf(facts, "{\"kind\": \"history.complete\", \"id\": %ld, \"outcome\": \"ok\", \"output\": 0}\n", id);
    }
    return count;
}

int main(int argc, char **argv) {
    volatile long *counter = share(argv[1]);
    int facts = open("/dev/facts", O_WRONLY), is_atomic = strcmp(argv[2], "atomic") == 0, status;
    if (fork() == 0) return work(counter, is_atomic, facts);
    int count = work(counter, is_atomic, facts);
    wait(&status);
    dprintf(facts, "{\"kind\": \"assert.always\", \"condition\": %s, \"message\": \"no update is lost\"}\n",
            *counter == count + WEXITSTATUS(status) ? "true" : "false");
}
