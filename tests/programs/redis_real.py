"""Shows without the simulator that Redis 8.8.0 does not start again once it has appended to a torn time stamp.

Usage: redis_real.py REDIS_SERVER. It exits with 0 if the server refuses its own log.
A limit on the size of files cuts one write short and kills the server, as a crash inside that write would.
"""

import resource
import socket
import subprocess
import sys
import tempfile
import time
from contextlib import suppress
from pathlib import Path

SETTINGS = "--port 0 --unixsocket socket --appendonly yes --appendfsync always --aof-timestamp-enabled yes"


class Server:
    """Runs in `folder` until the end of the `with` block, where it is killed."""

    def __init__(self, folder: Path) -> None:
        self.socket = folder / "socket"
        command = [str(Path(sys.argv[1]).absolute()), *SETTINGS.split()]
        self.process = subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE, text=True)

    def __enter__(self) -> "Server":
        while self.process.poll() is None and self.ask("PING") != "+PONG":
            time.sleep(0.05)
        return self

    def __exit__(self, kind: object, error: object, traceback: object) -> None:
        self.process.kill()
        self.output = self.process.communicate()[0]

    def ask(self, command: str) -> str:
        """The reply, or nothing if the server is down."""
        with suppress(OSError), socket.socket(socket.AF_UNIX) as connection:
            connection.connect(str(self.socket))
            connection.sendall(f"{command}\r\n".encode())
            return connection.recv(100).decode().strip()
        return ""


def starts_after_torn_write(length: int) -> bool:
    """Cuts the first write to the log after `length` bytes, and then starts the server twice."""
    with tempfile.TemporaryDirectory() as folder:
        with Server(Path(folder)) as server:
            resource.prlimit(server.process.pid, resource.RLIMIT_CORE, (0, 0))
            resource.prlimit(server.process.pid, resource.RLIMIT_FSIZE, (length, length))
            assert server.ask("RPUSH list torn") == ""
        with Server(Path(folder)) as server:
            # The torn line swallows the next one, which does no harm if that is another time stamp.
            assert server.ask("CONFIG SET aof-timestamp-enabled no") == "+OK"
            assert server.ask("RPUSH list acknowledged") == ":1"
        with Server(Path(folder)) as server:
            is_whole = server.ask("LLEN list") == ":1"
        print(f"cut after {length} bytes: {'the list is whole' if is_whole else server.output.splitlines()[-1]}")
        return is_whole


# The time stamp has 16 bytes. Redis removes a torn command behind it, as `aof-load-truncated` promises.
sys.exit(0 if starts_after_torn_write(20) and not starts_after_torn_write(8) else 1)
