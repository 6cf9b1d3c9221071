// A server that asks a peer, and panics in Rust's words if that fails. `BUG` names a real bug with the same words.
//
//   relay serve [PEER]   answers HTTP on port 80: with 503 for 2 s after a restart, or if PEER does not answer
//   relay ask PEER       asks ten times a second
//   relay write HOW      appends ten times a second: itself, or in a `thread` or a `child` whose error it reports
#include <fcntl.h>
#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

static time_t began;

static int has_bug(const char *name) {
    return getenv("BUG") && !strcmp(getenv("BUG"), name);
}

// Only a thread dies, so the run goes on if it is excused.
static void panic(const char *message) {
    fprintf(stderr, "thread 'main' panicked at relay.rs:1:2:\n%s\n", message);
    for (;;) sleep(1000);
}

// Its timeout is its own, as in an event loop: no call fails.
static const char *ask(const char *peer) {
    struct addrinfo hints = {.ai_family = AF_INET, .ai_socktype = SOCK_STREAM}, *found;
    if (getaddrinfo(peer, "80", &hints, &found)) return "no address";
    struct pollfd wanted = {.fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0), .events = POLLOUT};
    connect(wanted.fd, found->ai_addr, found->ai_addrlen);
    freeaddrinfo(found);
    // A write that may not block can be short.
    fcntl(wanted.fd, F_SETFL, 0);
    const char *error = NULL, request[] = "GET / HTTP/1.1\r\n\r\n";
    char reply[16] = "";
    if (poll(&wanted, 1, 500) != 1) error = "too late";
    else if (send(wanted.fd, request, strlen(request), MSG_NOSIGNAL) < 0) error = "turned away";
    wanted.events = POLLIN;
    for (ssize_t have = 0, count; !error && have < 12; have += count) {
        if (poll(&wanted, 1, 500) != 1) error = "too late";
        count = error ? 0 : read(wanted.fd, reply + have, 12 - have);
        if (!error && count <= 0) error = "turned away";
    }
    close(wanted.fd);
    return error ? error : strstr(reply, "200") ? NULL : "bad status";
}

static void serve(const char *peer) {
    int is_restarted = !access("/started", F_OK), listener = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    close(creat("/started", 0644));
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(80)};
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (bind(listener, (struct sockaddr *)&address, sizeof address) || listen(listener, 64)) exit(1);
    for (char request[18];;) {
        int client = accept(listener, NULL, NULL);
        recv(client, request, sizeof request, MSG_WAITALL);
        int is_down = (is_restarted && time(NULL) < began + 2) || (peer && ask(peer));
        send(client, is_down ? "HTTP/1.1 503" : "HTTP/1.1 200", 12, MSG_NOSIGNAL);
        close(client);
    }
}

static void keep_asking(const char *peer) {
    const char *ignored = getenv("IGNORE") ? getenv("IGNORE") : "";
    sleep(1);
    for (int has_failed = 0;; usleep(100000)) {
        const char *error = ask(peer);
        if (has_bug("retry") && has_failed && !error) panic("connection refused: the retry was counted twice");
        if (has_bug("timer") && time(NULL) >= began + 4) panic("connection refused: the pool is empty");
        if (error && !strstr(ignored, error)) panic(error);
        has_failed |= error != NULL;
    }
}

static int append(void) {
    static char block[512];
    ssize_t least = getenv("WHOLE") ? sizeof block : 0;
    int file = open("/log", O_WRONLY | O_CREAT | O_APPEND, 0644), has_failed = write(file, block, sizeof block) < least;
    close(file);
    return has_failed;
}

static void *append_until_error(void *unused) {
    while (!append()) usleep(100000);
    return unused;
}

static void keep_writing(const char *how) {
    pthread_t thread;
    if (!strcmp(how, "thread")) {
        pthread_create(&thread, NULL, append_until_error, NULL);
        pthread_join(thread, NULL);
        sleep(3);
    } else if (!strcmp(how, "child")) {
        if (!fork()) append_until_error(NULL), _exit(1);
        wait(NULL);
    } else {
        append_until_error(NULL);
    }
    if (has_bug("later")) sleep(3);
    panic("no space left on device");
}

int main(int count, char **words) {
    began = time(NULL);
    if (count > 1 && !strcmp(words[1], "serve")) serve(words[2]);
    if (count > 2 && !strcmp(words[1], "ask")) keep_asking(words[2]);
    if (count > 2) keep_writing(words[2]);
    return 2;
}
