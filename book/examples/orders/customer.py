import json
import socket
import time


def report(kind: str, **fields: str) -> None:
    with open("/dev/facts", "w") as facts:
        print(json.dumps({"kind": kind, **fields}), file=facts)


def ask(request: str) -> list[str]:
    while True:
        try:
            with socket.create_connection(("shop-0", 8000), timeout=0.3) as shop:
                shop.sendall(f"{request}\n".encode())
                reply = shop.makefile().readline()
            if reply.startswith("ok") and reply.endswith("\n"):
                return reply.split()[1:]
        except OSError:
            pass
        time.sleep(0.1)


with open("/dev/steps") as steps:
    for step in steps:
        order = str(json.loads(step)["id"])
        report("delivery.sent", message=order)
        ask(f"place {order}")
        report("delivery.acked", message=order)

report("delivery.draining", consumer="audit")
for order in ask("list"):
    report("delivery.received", consumer="audit", message=order)
report("delivery.drained", consumer="audit")
