"""Reads, writes and swaps keys through etcd's JSON gateway. At the end every member must answer for every key.

Now and then it does an operator's maintenance instead: https://etcd.io/docs/v3.5/op-guide/maintenance/

Usage: etcd.py MEMBER,MEMBER...
"""

import json
import sys
import time
from binascii import a2b_base64, b2a_base64
from contextlib import suppress
from functools import partial

from simulator import Connection, insist, maintain, perform, steps

members = [Connection(name, 2379, timeout=0.5) for name in sys.argv[1].split(",")]
# The last value that this client has written to each key.
written: dict[int, int] = {}


def encoded(number: int) -> str:
    return b2a_base64(str(number).encode(), newline=False).decode()


def post(member: Connection, method: str, request: object) -> bytes:
    body = json.dumps(request)
    with member:
        member.socket.sendall(
            f"POST /v3/{method} HTTP/1.1\r\nHost: etcd\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()
        )
        status = member.line().decode()
        headers = dict(line.split(b": ", 1) for line in iter(member.line, b""))
        if " 200 " not in status:
            raise ConnectionError(status)
        return member.read(int(headers[b"Content-Length"]))


def read(member: Connection, key: int) -> int | None:
    found = json.loads(post(member, "kv/range", {"key": encoded(key)})).get("kvs")
    return int(a2b_base64(found[0]["value"])) if found else None


def write(member: Connection, key: int, value: int) -> None:
    written[key] = value
    post(member, "kv/put", {"key": encoded(key), "value": encoded(value)})


def swap(member: Connection, key: int, old: int, new: int) -> bool:
    written[key] = new
    condition = {"key": encoded(key), "target": "VALUE", "value": encoded(old)}
    put = {"request_put": {"key": encoded(key), "value": encoded(new)}}
    return bool(json.loads(post(member, "kv/txn", {"compare": [condition], "success": [put]})).get("succeeded"))


def compact(member: Connection) -> None:
    revision = json.loads(post(member, "maintenance/status", {}))["header"]["revision"]
    post(member, "kv/compaction", {"revision": revision})


def defragment(member: Connection) -> None:
    post(member, "maintenance/defragment", {})


def promote(member: Connection) -> None:
    """Only the leader accepts this request."""
    target = json.loads(post(member, "maintenance/status", {}))["header"]["member_id"]
    for leader in members:
        with suppress(OSError):
            post(leader, "maintenance/transfer-leadership", {"targetID": target})
            return
    raise ConnectionError("no member leads")


def checksum(member: Connection) -> None:
    post(member, "maintenance/hash", {})


def lease(member: Connection) -> None:
    """It expires soon, and takes a key with it that no client reads."""
    granted = json.loads(post(member, "lease/grant", {"TTL": 1}))["ID"]
    post(member, "kv/put", {"key": encoded(-1), "lease": granted})


def add_user(member: Connection) -> None:
    post(member, "auth/user/add", {"name": f"user-{time.monotonic_ns()}", "options": {"no_password": True}})


def change_members(member: Connection) -> None:
    """Adds a learner that never starts, or removes it again. It has no vote, so the quorum stays the same."""
    learners = [it for it in json.loads(post(member, "cluster/member/list", {}))["members"] if it.get("isLearner")]
    if learners:
        post(member, "cluster/member/remove", {"ID": learners[0]["ID"]})
    else:
        post(member, "cluster/member/add", {"peerURLs": ["http://127.0.0.1:2381"], "isLearner": True})


MAINTENANCE = [compact, defragment, promote, checksum, lease, add_user, change_members]


def take(step: dict[str, int]) -> None:
    time.sleep(step["pause"] / 1000)
    member, key, value = members[step["member"] % len(members)], step["key"], step["id"]
    if step["action"] >= 8:
        task = MAINTENANCE[step["task"]]
        maintain(task.__name__, partial(task, member))
    elif step["action"] < 4 or key not in written:
        perform(value, "write", [key, value], partial(write, member, key, value))
    elif step["action"] < 6:
        perform(value, "read", key, partial(read, member, key))
    else:
        perform(value, "cas", [key, written[key], value], partial(swap, member, key, written[key], value))


# The cluster forms meanwhile.
time.sleep(0.7)
for each_step in steps():
    take(each_step)
for each_member in members:
    for each_key in written:
        insist("read", each_key, partial(read, each_member, each_key))
