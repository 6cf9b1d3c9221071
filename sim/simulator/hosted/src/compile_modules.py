"""Compiles modules for the simulator, which starts this with the interpreter of a virtualenv.

Each message is a length of four bytes and that much data. The first two name this version's bytecode.
Then each path and source is answered with the marshalled code, or with nothing if it does not compile.
"""

import importlib.util
import marshal
import os
import sys


def send(data: bytes) -> None:
    sys.stdout.buffer.write(len(data).to_bytes(4, "little") + data)
    sys.stdout.buffer.flush()


def receive() -> bytes:
    header = sys.stdin.buffer.read(4)
    if not header:
        os._exit(1)
    return sys.stdin.buffer.read(int.from_bytes(header, "little"))


def answer() -> None:
    path, source = receive().decode(), receive()
    try:
        code = marshal.dumps(compile(source, path, "exec", dont_inherit=True))
    except (SyntaxError, ValueError, RecursionError):
        code = b""
    send(code)


send(sys.implementation.cache_tag.encode())
send(importlib.util.MAGIC_NUMBER)
# Marshalled code shows reference counts and interned strings. A fork for each module keeps earlier ones out of it.
while os.fork():
    if os.wait()[1]:
        sys.exit()
answer()
os._exit(0)
