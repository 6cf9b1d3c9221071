"""What all clients share: steps from the simulator, facts for its oracles, and a connection that is made on demand."""

import json
import socket
import time
from collections.abc import Callable, Iterator

FACTS = open("/dev/facts", "w", encoding="utf-8")  # noqa: SIM115
RETRY_SECONDS = 0.1


class RejectedError(Exception):
    """The server has answered with an error."""


def report(kind: str, **facts: object) -> None:
    FACTS.write(json.dumps({"kind": kind, **facts}) + "\n")


def steps() -> Iterator[dict[str, int]]:
    with open("/dev/steps", encoding="utf-8") as lines:
        for line in lines:
            yield json.loads(line)


def perform(operation: int, action: str, argument: object, call: Callable[[], object]) -> bool:
    """Records an operation, and returns whether it succeeded. After an error it may still take effect."""
    report("history.invoke", id=operation, action=action, input=argument)
    try:
        output = call()
    except (OSError, RejectedError) as error:
        report("history.complete", id=operation, outcome="info", output=str(error))
        time.sleep(RETRY_SECONDS)
        return False
    report("history.complete", id=operation, outcome="ok", output=output)
    return True


def maintain(task: str, call: Callable[[], object]) -> None:
    """Does an operator's task. It may fail, but not always, and must not change the data either way."""
    try:
        call()
        succeeded = True
    except (OSError, RejectedError):
        succeeded = False
    report("assert.sometimes", condition=succeeded, message=f"maintenance succeeds: {task}")


def insist(action: str, argument: object, call: Callable[[], object]) -> None:
    """Repeats an operation outside of the steps until it succeeds. The oracle `convergence` limits the time."""
    # The ids of steps begin at 1000.
    operation = int(socket.gethostname().rpartition("-")[2])
    while not perform(operation, action, argument, call):
        pass


class Connection:
    """Use it in `with`. It is closed after an error, so that a late reply is never taken for the next one."""

    def __init__(self, host: str, port: int, timeout: float, greeting: bytes = b"") -> None:
        self.address = (host.encode(), port)
        self.timeout = timeout
        self.greeting = greeting
        self.is_open = False

    def __enter__(self) -> "Connection":
        if not self.is_open:
            self.socket = socket.socket()
            self.socket.settimeout(self.timeout)
            self.socket.connect(self.address)
            self.replies = self.socket.makefile("rb")
            self.socket.sendall(self.greeting)
            self.is_open = True
        return self

    def __exit__(self, kind: object, error: object, traceback: object) -> None:
        if isinstance(error, OSError):
            self.is_open = False
            self.replies.close()
            self.socket.close()

    def line(self) -> bytes:
        line = self.replies.readline()
        if not line.endswith(b"\r\n"):
            raise ConnectionError("the connection is closed")
        return line[:-2]

    def read(self, count: int) -> bytes:
        data = self.replies.read(count)
        if len(data) < count:
            raise ConnectionError("the connection is closed")
        return data
