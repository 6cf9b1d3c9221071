import json
import socket
import time


def report(fact: dict[str, object]) -> None:
    with open("/dev/facts", "w") as facts:
        print(json.dumps(fact), file=facts)


def ask(command: str) -> list[str]:
    """Repeats a command until Redis answers, and returns the words of the reply."""
    while True:
        try:
            with socket.create_connection(("redis-0", 6379), timeout=0.3) as server:
                server.sendall(f"{command}\r\nQUIT\r\n".encode())
                reply = server.makefile().read().split()
            if reply[-1:] == ["+OK"] and not reply[0].startswith("-"):
                return reply[:-1]
        except OSError:
            pass
        time.sleep(0.1)


with open("/dev/steps") as steps:
    for step in steps:
        value = str(json.loads(step)["id"])
        length = int(ask(f"RPUSH list {value}")[0].removeprefix(":"))
        report({"kind": "log.acked", "log": "list", "index": length - 1, "digest": value})

values = ask("LRANGE list 0 -1")[2::2]
report({"kind": "log.read", "log": "list", "from": 0, "digests": values})
