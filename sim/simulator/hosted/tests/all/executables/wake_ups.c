// Goes round the loop NAME until another thread has slept for 20 ms. `work` must take no time. Usage: wake_ups NAME.
#define _GNU_SOURCE
#include <assert.h>
#include <linux/futex.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/select.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

#define IS(kind) (strcmp(name, kind) == 0)

static volatile int is_done;
static char *name, token[16];
static int there[2], back[2], pair[2], bell, timer, poller;
static sem_t ping, pong;

static void nothing(int signal) {}

static void *sleep_briefly(void *unused) { return usleep(20000), is_done = 1, NULL; }

static void *answer(void *unused) {
    for (long word;;) IS("semaphores") ? sem_wait(&ping), sem_post(&pong) : write(back[1], &word, read(there[0], &word, 8));
}

static void go_round(long round) {
    long word = 1;
    struct epoll_event event;
    fd_set set = {{1L << pair[1]}};
    if (IS("eventfd")) write(bell, &word, 8), epoll_wait(poller, &event, 1, 0), read(bell, &word, 8);
    if (IS("pipe")) write(back[1], "!", 1), poll(&(struct pollfd){back[0], POLLIN}, 1, -1), read(back[0], &word, 1);
    if (IS("sockets")) send(pair[0], token, 16, 0), select(64, &set, NULL, NULL, NULL), recv(pair[1], token, 16, MSG_WAITALL);
    if (IS("futex")) syscall(SYS_futex, &word, FUTEX_WAIT, 1, &(struct timespec){0});
    if (IS("timer")) timerfd_settime(timer, TFD_TIMER_ABSTIME, &(struct itimerspec){{0}, {0, 1}}, NULL), read(timer, &word, 8);
    if (IS("sleep")) usleep(0);
    if (IS("signal")) raise(SIGUSR1);
    if (IS("semaphores")) sem_post(&ping), sem_wait(&pong);
    if (IS("threads")) write(there[1], "!", 1), read(back[0], &word, 1);
    if (IS("work")) write(there[1], &round, 8), read(back[0], &word, 8);
}

int main(int count, char **given) {
    pthread_t thread;
    struct timespec start, end;
    name = given[1];
    bell = eventfd(0, 0), timer = timerfd_create(CLOCK_MONOTONIC, 0), poller = epoll_create1(0);
    assert(pipe(there) == 0 && pipe(back) == 0 && socketpair(AF_UNIX, SOCK_STREAM, 0, pair) == 0);
    epoll_ctl(poller, EPOLL_CTL_ADD, bell, &(struct epoll_event){EPOLLIN});
    sem_init(&ping, 0, 0), sem_init(&pong, 0, 0), signal(SIGUSR1, nothing);
    pthread_create(&thread, NULL, answer, NULL), pthread_create(&thread, NULL, sleep_briefly, NULL);
    if (!IS("work")) {
        for (long round = 0; !is_done; round++) assert(round < 5000), go_round(round);
        return 0;
    }
    usleep(30000), clock_gettime(CLOCK_MONOTONIC, &start);
    for (long round = 0; round < 4000; round++) go_round(round);
    clock_gettime(CLOCK_MONOTONIC, &end);
    // Only the reading of the clock has taken time.
    assert(end.tv_sec == start.tv_sec && end.tv_nsec == start.tv_nsec + 1000);
}
