"""Shows without the simulator two ways in which Redis 8.8.0 does not start again.

It exits with 0 if Redis refuses its log.

redis_real.py REDIS_SERVER
    Redis appends to a torn time stamp. A limit on the size of files cuts one write short and kills the server,
    as a crash inside that write would.
unshare --mount redis_real.py REDIS_SERVER ext4|xfs|btrfs [everysec|always]
    On ext4 with the default `appendfsync`, a power loss leaves zeros at the end of the log.
    This needs root, because it mounts loop images of its own. They lie on an XFS, which clones a file atomically,
    and the clone of a mounted image is what a power loss would leave.
"""

import fcntl
import os
import resource
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

SETTINGS = "--port 0 --unixsocket socket --appendonly yes --aof-timestamp-enabled yes"
# From linux/fs.h.
FICLONE = 0x40049409
POWER_LOSSES = 100


class Server:
    """Runs in `folder` until the end of the `with` block, where it is killed."""

    def __init__(self, folder: Path, syncs: str = "always") -> None:
        self.socket = folder / "socket"
        command = [str(Path(sys.argv[1]).absolute()), *SETTINGS.split(), "--appendfsync", syncs]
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


@contextmanager
def mounted(image: Path) -> Iterator[Path]:
    point = image.with_name("mounted")
    point.mkdir(exist_ok=True)
    subprocess.run(["mount", "-o", "loop", image, point], check=True)
    try:
        yield point
    finally:
        subprocess.run(["umount", point], check=True)


def make_image(image: Path, file_system: str, mebibytes: int) -> None:
    with image.open("wb") as file:
        file.truncate(mebibytes << 20)
    # Otherwise so small an ext4 gets blocks of 1,024 bytes.
    options = ["-b", "4096"] if file_system == "ext4" else []
    subprocess.run([f"mkfs.{file_system}", "-q", *options, image], check=True, stdout=subprocess.DEVNULL)


def write_until_down(server: Server) -> None:
    while server.ask("RPUSH list value").startswith(":"):
        pass


def commit_until_down(server: Server, path: Path) -> None:
    """Another program on the same disk, whose syncs commit the journal as its timer does every five seconds."""
    with path.open("wb", buffering=0) as file:
        while server.process.returncode is None:
            file.write(b"x")
            os.fsync(file.fileno())


def power_losses(image: Path, syncs: str) -> list[Path]:
    """What power losses at different moments would leave of the image, while Redis works on it."""
    clones = [image.with_name(f"left-{nth}") for nth in range(POWER_LOSSES)]
    with mounted(image) as disk, image.open("rb") as running:
        with Server(disk, syncs) as server:
            writers = [
                threading.Thread(target=write_until_down, args=[server]),
                threading.Thread(target=commit_until_down, args=[server, disk / "other"]),
            ]
            for writer in writers:
                writer.start()
            for clone in clones:
                time.sleep(0.03)
                with clone.open("wb") as file:
                    fcntl.ioctl(file, FICLONE, running.fileno())
        for writer in writers:
            writer.join()
    return clones


def starts_from(image: Path) -> bool:
    with mounted(image) as disk:
        with Server(disk) as server:
            has_started = server.ask("PING") == "+PONG"
        if not has_started:
            tail = next(disk.glob("appendonlydir/*.incr.aof")).read_bytes()[-40:]
            print(f"the log ends in {tail!r}: {server.output.splitlines()[-1][:110]}")
    return has_started


def count_refusals(file_system: str, syncs: str = "everysec") -> int:
    with tempfile.TemporaryDirectory() as folder:
        make_image(Path(folder, "outer"), "xfs", 1 << 16)
        with mounted(Path(folder, "outer")) as outer:
            make_image(outer / "running", file_system, 320)
            return sum(not starts_from(left) for left in power_losses(outer / "running", syncs))


if sys.argv[2:]:
    refusals = count_refusals(*sys.argv[2:])
    print(f"Redis did not start after {refusals} of {POWER_LOSSES} power losses")
    sys.exit(0 if refusals else 1)
# The time stamp has 16 bytes. Redis removes a torn command behind it, as `aof-load-truncated` promises.
sys.exit(0 if starts_after_torn_write(20) and not starts_after_torn_write(8) else 1)
