"""Appends to a list of its own, reads it back, and lets Redis rewrite its log.

An `action` of 10 or more is other maintenance: https://redis.io/docs/latest/operate/oss_and_stack/management/persistence/

Usage: redis.py SECONDS. An entry counts as promised once the server has outlived its reply by that long.
"""

import socket
import sys
import time
from collections.abc import Callable
from functools import partial

from simulator import Connection, RejectedError, insist, maintain, perform, report, steps

GRACE = float(sys.argv[1])
LOG = socket.gethostname()
LOG_IS_READY = {
    b"aof_enabled:1",
    b"aof_rewrite_in_progress:0",
    b"aof_rewrite_scheduled:0",
    b"aof_last_bgrewrite_status:ok",
}
server = Connection("redis-0", 6379, timeout=0.3)
# The time, index and value of each entry that is not promised yet.
recent: list[tuple[float, int, int]] = []
# Where Redis has put each value.
indices: dict[int, int] = {}


def ask(command: str) -> list[bytes]:
    """Returns the items of an array, or the one value of another reply."""
    if not server.is_open:
        recent.clear()
    asked = time.monotonic()
    with server:
        server.socket.sendall(f"{command}\r\n".encode())
        line = server.line()
        if line.startswith(b"-"):
            raise RejectedError(line.decode())
        promise(asked - GRACE)
        if line.startswith(b"*"):
            return [server.read(int(server.line()[1:]) + 2)[:-2] for _ in range(int(line[1:]))]
        if line.startswith(b"$"):
            return [server.read(int(line[1:]) + 2)[:-2]]
        return [line[1:]]


def promise(until: float) -> None:
    while recent and recent[0][0] <= until:
        _, index, value = recent.pop(0)
        report("log.acked", log=LOG, index=index, digest=value)


def append(value: int) -> None:
    length = int(ask(f"RPUSH {LOG} {value}")[0])
    indices[value] = length - 1
    recent.append((time.monotonic(), length - 1, value))
    if GRACE == 0:
        promise(time.monotonic())


def scan() -> None:
    values = [int(value) for value in ask(f"LRANGE {LOG} 0 -1")]
    report("log.read", log=LOG, digests=values, **{"from": 0})
    # A log may lose its end, but nothing from its middle. So whatever survives is where it was put.
    if values and values[-1] in indices:
        survivors = f"{LOG} up to {values[-1]}"
        report("log.acked", log=survivors, index=indices[values[-1]], digest=values[-1])
        report("log.read", log=survivors, digests=values, **{"from": 0})


def confirm_log() -> None:
    # A request to turn the log off may still be under way on an old connection.
    ask("CLIENT KILL TYPE normal")
    ask("CONFIG SET appendonly yes")
    state = ask("INFO persistence")[0].split()
    if b"aof_rewrite_in_progress:0" in state and b"aof_last_bgrewrite_status:err" in state:
        ask("BGREWRITEAOF")
    if not LOG_IS_READY.issubset(state):
        raise RejectedError("the log is not rewritten yet")


def restart_log() -> None:
    """Redis promises nothing about new writes until it has rewritten the log, so this waits."""
    # Once this is answered, the server knows the connection, and `confirm_log` can end it.
    ask("ECHO hello")
    try:
        ask("CONFIG SET appendonly no")
    finally:
        insist("confirm", "the log", confirm_log)


def toggle(setting: str) -> None:
    ask(f"CONFIG SET {setting} {'no' if ask(f'CONFIG GET {setting}')[1] == b'yes' else 'yes'}")


MAINTENANCE: dict[str, Callable[[], object]] = {
    "save": partial(ask, "SAVE"),
    "save in the background": partial(ask, "BGSAVE SCHEDULE"),
    "change the log's format": partial(toggle, "aof-use-rdb-preamble"),
    "change the log's timestamps": partial(toggle, "aof-timestamp-enabled"),
    "rewrite automatically": partial(ask, "CONFIG SET auto-aof-rewrite-min-size 1 auto-aof-rewrite-percentage 20"),
    "pause writes": partial(ask, "CLIENT PAUSE 100 WRITE"),
    "turn the log off and on": restart_log,
}

for step in steps():
    time.sleep(step["pause"] / 1000)
    if step["action"] < 7:
        perform(step["id"], "append", step["id"], partial(append, step["id"]))
    elif step["action"] < 9:
        perform(step["id"], "scan", LOG, scan)
    elif step["action"] == 9:
        perform(step["id"], "rewrite", None, lambda: ask("BGREWRITEAOF")[0].decode())
    else:
        maintain(*list(MAINTENANCE.items())[step["action"] - 10])
insist("scan", LOG, scan)
