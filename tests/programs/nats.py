"""Publishes to a replicated stream of JetStream, repeats each message until it is acknowledged, and reads the stream.

Now and then it also does an operator's maintenance: https://docs.nats.io/running-a-nats-service/nats_admin/jetstream_admin

Usage: nats.py SERVER,SERVER... wary|trusting
"""

import itertools
import json
import sys
import time
from binascii import a2b_base64
from collections.abc import Callable
from functools import partial

from simulator import Connection, RejectedError, insist, maintain, perform, report, steps

GREETING = b'CONNECT {"verbose": false, "headers": true, "no_responders": true}\r\nSUB reply.* 1\r\n'
NO_SUCH_MESSAGE = 10037
servers = [Connection(name, 4222, timeout=1, greeting=GREETING) for name in sys.argv[1].split(",")]
requests = itertools.count()
STREAM = {"name": "s", "num_replicas": len(servers), "duplicate_window": 3600 * 10**9}
CONSUMER = {"stream_name": "s", "config": {"durable_name": "c"}}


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


def edit(**changes: object) -> None:
    request("$JS.API.STREAM.UPDATE.s", STREAM | changes)


def replace(kind: str, name: str, config: object) -> None:
    """Creates a stream or a consumer that nobody uses, and deletes it again."""
    request(f"$JS.API.{kind}.CREATE.{name}", config)
    request(f"$JS.API.{kind}.DELETE.{name}", {})


def maintenance(step: int) -> dict[int, tuple[str, Callable[[], object]]]:
    """By the number that the step has drawn as its `task`. The others mean no task."""
    return {
        1: ("step down", partial(request, "$JS.API.STREAM.LEADER.STEPDOWN.s", {})),
        2: ("edit", partial(edit, description=str(step))),
        12: ("scale down", partial(edit, num_replicas=1)),
        13: ("scale up", edit),
        14: ("compress", partial(edit, compression="s2")),
        15: ("purge no message", partial(request, "$JS.API.STREAM.PURGE.s", {"keep": 10**6})),
        16: ("add a stream", partial(replace, "STREAM", "other", STREAM | {"name": "other"})),
        17: ("add a consumer", partial(replace, "CONSUMER", "s.c", CONSUMER)),
    }


# The cluster forms meanwhile.
time.sleep(1.5)
insist("create", "s", create)
for step in steps():
    time.sleep(step["pause"] / 1000)
    if task := maintenance(step["id"]).get(step.get("task", 0)):
        maintain(*task)
    while not perform(step["id"], "publish", step["id"], partial(publish, step["id"])):
        pass
insist("drain", "s", drain)
