"""Publishes to a replicated stream of JetStream, repeats each message until it is acknowledged, and reads the stream.

Now and then it also does an operator's maintenance: it makes the stream's leader step down, or edits the stream.

Usage: nats.py SERVER,SERVER... wary|trusting
"""

import itertools
import json
import sys
import time
from binascii import a2b_base64
from functools import partial

from simulator import Connection, RejectedError, insist, maintain, perform, report, steps

GREETING = b'CONNECT {"verbose": false, "headers": true, "no_responders": true}\r\nSUB reply.* 1\r\n'
NO_SUCH_MESSAGE = 10037
servers = [Connection(name, 4222, timeout=1, greeting=GREETING) for name in sys.argv[1].split(",")]
requests = itertools.count()
STREAM = {"name": "s", "num_replicas": len(servers), "duplicate_window": 3600 * 10**9}


def request(subject: str, body: object, header: str = "") -> bytes:
    """Each request goes to the next server."""
    number = next(requests)
    head, text, inbox = f"NATS/1.0\r\n{header}\r\n", json.dumps(body), f"reply.{number}"
    with servers[number % len(servers)] as server:
        server.socket.sendall(f"HPUB {subject} {inbox} {len(head)} {len(head + text)}\r\n{head}{text}\r\n".encode())
        while True:
            words = server.line().decode().split()
            if words[0] == "PING":
                server.socket.sendall(b"PONG\r\n")
            elif words[0] in ("MSG", "HMSG"):
                reply = server.read(int(words[-1]) + 2)
                if words[1] == inbox:
                    break
    if words[0] == "HMSG":
        raise RejectedError("no server responds")
    error = json.loads(reply).get("error")
    if error and error.get("err_code") != NO_SUCH_MESSAGE:
        raise RejectedError(error["description"])
    return reply


def create() -> None:
    request("$JS.API.STREAM.CREATE.s", STREAM)


def publish(message: int) -> int:
    report("delivery.sent", message=message)
    sequence = int(json.loads(request("s", message, f"Nats-Msg-Id: {message}\r\n"))["seq"])
    # Version 2.10 answers with 0 while the first copy is not stored yet.
    # See https://github.com/nats-io/nats-server/pull/5827
    if sequence != 0 or sys.argv[2] == "trusting":
        report("delivery.acked", message=message)
    return sequence


def drain() -> None:
    """Reads need not be linearizable. So this reads up to a new message, and accepts no gap."""
    consumer = next(requests)
    report("delivery.draining", consumer=consumer)
    for sequence in range(1, publish(10**9 + consumer) + 1):
        found = json.loads(request("$JS.API.STREAM.MSG.GET.s", {"seq": sequence})).get("message")
        if not found:
            raise RejectedError(f"message {sequence} is not there")
        report("delivery.received", consumer=consumer, message=int(a2b_base64(found["data"])))
    report("delivery.drained", consumer=consumer)


# The cluster forms meanwhile.
time.sleep(1.5)
insist("create", "s", create)
for step in steps():
    time.sleep(step["pause"] / 1000)
    if step.get("task") == 1:
        maintain("step down", partial(request, "$JS.API.STREAM.LEADER.STEPDOWN.s", {}))
    elif step.get("task") == 2:
        maintain("edit", partial(request, "$JS.API.STREAM.UPDATE.s", {**STREAM, "description": str(step["id"])}))
    while not perform(step["id"], "publish", step["id"], partial(publish, step["id"])):
        pass
insist("drain", "s", drain)
