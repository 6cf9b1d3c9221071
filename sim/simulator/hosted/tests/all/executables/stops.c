// A server that says how often it has got SIGTERM, half a second after the first. Usage: stops NAME [WORKER'S NAME].
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

static volatile int signals;

static void count(int signal) { signals++; }

int main(int unused, char **names) {
    int worker = names[2] ? fork() : -1;
    signal(SIGTERM, count);
    pause();
    for (int nth = 0; nth < 50; nth++) usleep(10000);
    dprintf(1, "stopping\n");
    dprintf(open("/dev/facts", O_WRONLY), "{\"kind\": \"test.said\", \"what\": \"%s %d\"}\n", names[1 + !worker], signals);
    if (worker > 0) kill(worker, SIGTERM), wait(NULL);
}
