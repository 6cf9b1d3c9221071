// A shop on port 7000. `shop HOST ID` places an order. One order in eight has a voucher, which the shop uses up before
// it stores the refund. Unless SAFE is set, a crash between the two loses that refund.
#include <fcntl.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

static void place(char *id) {
    char path[64];
    int orders = open("orders", O_WRONLY | O_CREAT | O_APPEND, 0600);
    dprintf(orders, "%s\n", id);
    close(orders);
    if (atol(id) / 1000 % 8 != 5) return;
    snprintf(path, sizeof path, "voucher-%s", id);
    if (mkdir(path, 0700) != 0 && !getenv("SAFE")) return;
    int refunds = open("refunds", O_WRONLY | O_APPEND);
    dprintf(refunds, "voucher-%s\n", id);
    close(refunds);
}

int main(int count, char **words) {
    struct addrinfo *address, hints = {.ai_family = AF_INET, .ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE};
    if (getaddrinfo(count > 1 ? words[1] : NULL, "7000", &hints, &address)) return 1;
    int own = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    char text[16] = "";
    if (count > 1) {
        if (connect(own, address->ai_addr, address->ai_addrlen)) return 1;
        return write(own, words[2], strlen(words[2])) < 0 || read(own, text, sizeof text) != 2;
    }
    close(open("refunds", O_WRONLY | O_CREAT, 0600));
    setsockopt(own, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (bind(own, address->ai_addr, address->ai_addrlen) || listen(own, 8)) return 1;
    for (;;) {
        int client = accept(own, NULL, NULL);
        if (read(client, text, 7) == 7) {
            place(text);
            send(client, "ok", 2, MSG_NOSIGNAL);
        }
        close(client);
    }
}
