// Adds 20 to a number in a mapped file, and then stays. Usage: count flock|lockf|none
#include <fcntl.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <unistd.h>

int main(int count, char **words) {
    int file = open("/srv/data/count", O_RDWR | O_CREAT, 0600);
    if (ftruncate(file, sizeof(int)) != 0) return 1;
    volatile int *number = mmap(NULL, sizeof(int), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    for (int round = 0; round < 20; round++) {
        if (*words[1] == 'f') flock(file, LOCK_EX);
        if (*words[1] == 'l') lockf(file, F_LOCK, 0);
        int seen = *number;
        usleep(30000);
        *number = seen + 1;
        flock(file, LOCK_UN);
        lockf(file, F_ULOCK, 0);
        usleep(5000);
    }
    pause();
}
