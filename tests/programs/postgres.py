"""Runs transactions on the primary, and at the end reads everything from both servers.

Usage: postgres.py CLIENT_NUMBER SECONDS_OF_FAULTS

It speaks the simple query protocol, so that the example needs no driver.
"""

import sys
from functools import partial

from simulator import Connection, RejectedError
from transactions import read_all, wait_for, work


def framed(body: bytes) -> bytes:
    return (4 + len(body)).to_bytes(4, "big") + body


def reply(server: Connection) -> str:
    """Reads messages until the server is ready for the next query."""
    value = error = kind = b""
    while kind != b"Z":
        kind = server.read(1)
        body = server.read(int.from_bytes(server.read(4), "big") - 4)
        if kind == b"D":
            # The number of columns and the length of the first precede it.
            value = body[6:]
        elif kind == b"E":
            error = next(field[1:] for field in body.split(b"\0") if field.startswith(b"M"))
    if error:
        raise RejectedError(error.decode())
    return value.decode()


def query(server: Connection, statement: str) -> str:
    is_new = not server.is_open
    with server:
        if is_new:
            reply(server)
        server.socket.sendall(b"Q" + framed(f"{statement}\0".encode()))
        return reply(server)


# https://www.postgresql.org/docs/15/maintenance.html
MAINTENANCE = ["VACUUM FREEZE lists", "VACUUM FULL lists", "REINDEX TABLE lists", "CHECKPOINT"]
STARTUP = framed(b"\0\3\0\0user\0postgres\0\0")
primary, standby = (partial(query, Connection(host, 5432, 2, STARTUP)) for host in ["primary-0", "standby-0"])
client = int(sys.argv[1])
work(primary, MAINTENANCE, float(sys.argv[2]))
read_all(primary, client)
# This commit returns once the standby has applied it, and so all earlier ones.
wait_for(primary, "SET synchronous_commit = remote_apply; UPDATE lists SET items = items WHERE id = 0")
read_all(standby, client)
