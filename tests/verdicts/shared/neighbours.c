// A queue and its client, on ports of `localhost`.
//
//   neighbours serve PORT [any]   answers `put ID`, `take`, `list` and `name`; only to 127.0.0.1, and only in memory
//   neighbours HOST PORT WORDS    sends the words, and prints the reply
#include <arpa/inet.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int serve(int port, int is_open) {
    struct sockaddr_in address = {AF_INET, htons(port), {htonl(is_open ? INADDR_ANY : INADDR_LOOPBACK)}};
    int listener = socket(AF_INET, SOCK_STREAM, 0), on = 1, first = 0, count = 0;
    static char queue[999][32];
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (bind(listener, (struct sockaddr *)&address, sizeof address) || listen(listener, 9)) return 1;
    for (;;) {
        socklen_t len = sizeof address;
        int peer = accept(listener, (struct sockaddr *)&address, &len);
        char line[32] = "";
        if (peer < 0) continue;
        if (address.sin_addr.s_addr == htonl(INADDR_LOOPBACK) && read(peer, line, sizeof line - 1) > 0) {
            if (!strncmp(line, "put ", 4)) strcpy(queue[count++], line + 4);
            if (!strcmp(line, "take") && first < count) dprintf(peer, "%s", queue[first++]);
            if (!strcmp(line, "name")) dprintf(peer, "%s", getenv("HOSTNAME"));
            for (int at = 0; !strcmp(line, "list") && at < count; at++) dprintf(peer, "%s\n", queue[at]);
            send(peer, "\n", 1, MSG_NOSIGNAL);
        }
        close(peer);
    }
}

int main(int count, char **args) {
    if (!strcmp(args[1], "serve")) return serve(atoi(args[2]), count > 3);
    struct addrinfo hints = {.ai_family = AF_INET, .ai_socktype = SOCK_STREAM}, *found;
    int peer = socket(AF_INET, SOCK_STREAM, 0), total = 0;
    if (getaddrinfo(args[1], args[2], &hints, &found) || connect(peer, found->ai_addr, found->ai_addrlen)) return 1;
    dprintf(peer, "%s", args[3]);
    char reply[999];
    for (int len; (len = read(peer, reply, sizeof reply)) > 0; total += len) write(1, reply, len);
    return total == 0;
}
