"""Runs transactions, and at the end reads everything.

Usage: mariadb.py CLIENT_NUMBER SECONDS_OF_FAULTS [rebuild]
"""

import sys

from simulator import Connection, RejectedError
from transactions import read_all, work

# The capabilities are CONNECT_WITH_DB, PROTOCOL_41 and SECURE_CONNECTION. The password is empty.
LOGIN = (0x8208).to_bytes(32, "little") + b"root\0\0test\0"
OK, LONG_TEXT, END, ERROR = 0x00, 0xFC, 0xFE, 0xFF
MAINTENANCE = ["ANALYZE TABLE lists", "FLUSH TABLES", "FLUSH ENGINE LOGS"]
# A power loss after this can keep the server from starting: see `mariadb-rebuild` in losses.toml.
if "rebuild" in sys.argv:
    MAINTENANCE.insert(0, "OPTIMIZE TABLE lists")
server = Connection("mariadb-0", 3306, timeout=2)


def send(sequence: int, body: bytes) -> None:
    server.socket.sendall(len(body).to_bytes(3, "little") + bytes([sequence]) + body)


def receive(failure: type[Exception] = RejectedError) -> bytes:
    body = server.read(int.from_bytes(server.read(4)[:3], "little"))
    if body[0] == ERROR:
        raise failure(body[3:].decode())
    return body


def query(statement: str) -> str:
    is_new = not server.is_open
    with server:
        if is_new:
            receive(ConnectionError)
            send(1, LOGIN)
            receive(ConnectionError)
        send(0, b"\3" + statement.encode())
        value = b""
        if receive()[0] != OK:
            # The definitions of the columns precede the rows.
            while receive()[0] != END:
                pass
            while (row := receive())[0] != END:
                value = row[3 if row[0] == LONG_TEXT else 1 :]
        return value.decode()


work(query, MAINTENANCE, float(sys.argv[2]))
read_all(query, int(sys.argv[1]))
