// The program of shop-web. `POST /orders/ID` appends the id to the Redis list `orders`, and `GET /` answers health checks.
#include <netdb.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

static void limit_waits(int socket) {
    struct timeval limit = {.tv_sec = 2};
    setsockopt(socket, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
    setsockopt(socket, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit);
}

static bool enqueue(const char *id) {
    struct addrinfo hints = {.ai_family = AF_INET, .ai_socktype = SOCK_STREAM}, *address;
    if (getaddrinfo(getenv("REDIS_HOST"), "6379", &hints, &address) != 0) return false;
    int redis = socket(AF_INET, SOCK_STREAM, 0);
    limit_waits(redis);
    char reply[64];
    bool is_queued = connect(redis, address->ai_addr, address->ai_addrlen) == 0
        && dprintf(redis, "*3\r\n$5\r\nRPUSH\r\n$6\r\norders\r\n$%zu\r\n%s\r\n", strlen(id), id) > 0
        && read(redis, reply, sizeof reply) > 0 && reply[0] == ':';
    close(redis);
    freeaddrinfo(address);
    return is_queued;
}

static void serve(int client) {
    char request[4096] = "", id[32];
    limit_waits(client);
    for (size_t length = 0; !strstr(request, "\r\n\r\n");) {
        ssize_t more = read(client, request + length, sizeof request - 1 - length);
        if (more <= 0) return;
        length += more;
    }
    const char *status = strncmp(request, "GET / ", 6) == 0 ? "200 OK" : "404 Not Found";
    if (sscanf(request, "POST /orders/%31[0-9]", id) == 1) status = enqueue(id) ? "202 Accepted" : "503 Service Unavailable";
    dprintf(client, "HTTP/1.1 %s\r\nContent-Length: 0\r\nConnection: close\r\n\r\n", status);
}

int main(void) {
    signal(SIGPIPE, SIG_IGN);
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(8000)};
    int listener = socket(AF_INET, SOCK_STREAM, 0), yes = 1;
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    if (bind(listener, (struct sockaddr *)&address, sizeof address) != 0 || listen(listener, 64) != 0) {
        perror("port 8000");
        return 1;
    }
    for (;;) {
        int client = accept(listener, NULL, NULL);
        if (client < 0) continue;
        serve(client);
        close(client);
    }
}
