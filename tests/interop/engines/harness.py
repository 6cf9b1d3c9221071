"""What the tests of all engines share: certificates, servers to disturb, scenario runs and clusters."""

import os
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import time
import unittest
import urllib.error
import urllib.request
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TypeVar

ROOT = Path(__file__).resolve().parents[3]
PROGRAM = os.environ["STORMPROOF_PROGRAM"]
# Every server's password or token. A test fails if the program prints it.
SECRET = "correct-horse-battery-staple"
# No step should take this many seconds, even on a busy machine.
PATIENCE = 240

Found = TypeVar("Found")
Word = str | Path


def until(what: str, look: Callable[[], Found | None], patience: float = PATIENCE) -> Found:
    """Waits until `look` returns something true."""
    deadline = time.monotonic() + patience
    while not (found := look()):
        assert time.monotonic() < deadline, f"waited in vain until {what}"
        time.sleep(0.1)
    return found


def listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def call(*command: Word, env: dict[str, str] | None = None) -> str:
    """Runs a server's own tool, which must succeed, and returns its output."""
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, env=os.environ | (env or {}))
    assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
    return done.stdout


@dataclass(frozen=True)
class Pair:
    cert: Path
    key: Path


class Authority:
    """A private authority in `folder`, with a certificate for a server on loopback and one for a client."""

    def __init__(self, folder: Path) -> None:
        folder.mkdir(parents=True)
        self.folder = folder
        own = self.create("ca")
        self.ca = own.cert
        signed: list[Word] = ["-CA", own.cert, "-CAkey", own.key, "-addext", "basicConstraints=CA:FALSE"]
        self.server = self.create("server", *signed, "-addext", "subjectAltName=IP:127.0.0.1,DNS:localhost")
        self.client = self.create("client", *signed)

    def create(self, name: str, *options: Word) -> Pair:
        pair = Pair(self.folder / f"{name}.pem", self.folder / f"{name}.key")
        kind = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc", "-subj", f"/CN={name}"]
        call("openssl", "req", "-x509", *kind, "-keyout", pair.key, "-out", pair.cert, *options)
        return pair


class Server:
    """A server that a test kills, pauses and restarts. It counts as started once `port` is open."""

    def __init__(self, command: Sequence[Word], port: int, log: Path, env: dict[str, str]) -> None:
        self.command, self.port, self.log, self.env = command, port, log, env
        self.launch()

    def launch(self) -> None:
        with self.log.open("a") as log:
            self.process = subprocess.Popen(
                self.command, stdout=log, stderr=log, cwd=self.log.parent, env=os.environ | self.env
            )

    def wait(self) -> None:
        until(f"{self.command[0]} listens", lambda: self.process.poll() is not None or listens(self.port))
        assert self.process.poll() is None, self.log.read_text()[-4000:]

    def start(self) -> None:
        self.launch()
        self.wait()

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def pause(self) -> None:
        self.process.send_signal(signal.SIGSTOP)

    def resume(self) -> None:
        self.process.send_signal(signal.SIGCONT)


class Running:
    """The program, in the background."""

    def __init__(self, words: Sequence[Word], folder: Path, env: dict[str, str]) -> None:
        descriptor, name = tempfile.mkstemp(dir=folder, prefix="program-", suffix=".log")
        self.words, self.log = words, Path(name)
        with os.fdopen(descriptor, "w") as log:
            self.process = subprocess.Popen(
                [PROGRAM, *words], stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=folder, env=os.environ | env
            )

    def output(self) -> str:
        text = self.log.read_text(errors="replace")
        assert SECRET not in text, f"the program printed a secret: {text}"
        return text

    def finish(self, status: int = 0) -> str:
        """Waits for the end, checks the exit status, and returns all output."""
        ended = self.process.wait(PATIENCE)
        assert ended == status, f"{self.words}: exit status {ended}\n{self.output()[-6000:]}"
        return self.output()

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


class Node(Running):
    """A node of a cluster file, with its metrics on `port`."""

    def __init__(self, file: Path, name: str, port: int, env: dict[str, str]) -> None:
        super().__init__(["node", "--node", name, "--config", file], file.parent, env)
        self.port = port

    def get(self, path: str) -> str:
        """The body of the answer, whatever its status; empty while the node does not listen."""
        assert self.process.poll() is None, self.output()
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{self.port}{path}", timeout=PATIENCE) as answer:
                body: bytes = answer.read()
        except urllib.error.HTTPError as refusal:
            with refusal:
                body = refusal.read()
        except OSError:
            return ""
        assert SECRET not in body.decode(), f"{path} shows a secret"
        return body.decode()

    def metric(self, name: str) -> float:
        found = re.search(rf"^{name} (\S+)$", self.get("/metrics"), re.MULTILINE)
        assert found, f"there is no metric {name}"
        return float(found[1])

    def wait_ready(self) -> None:
        self.wait_for("^ready")
        assert self.metric("engine_up") == 1

    def wait_troubled(self, pattern: str = "") -> None:
        """Waits until /readyz, the metrics and the log all say that the engine cannot be used."""
        self.wait_for(f"^not ready: (?!the check .* has no result yet)(?=.).*(?:{pattern})")
        assert self.metric("engine_up") == 0 and self.metric("engine_failures_total") > 0
        assert "the engine cannot be used" in self.output()

    def wait_for(self, pattern: str) -> None:
        try:
            until(f"/readyz matches {pattern}", lambda: re.search(pattern, self.get("/readyz"), re.DOTALL))
        except AssertionError as error:
            raise AssertionError(f"{error}; it says {self.get('/readyz')}{self.output()[-4000:]}") from None


class Case(unittest.TestCase):
    """A test with its own folder, authority and file of the secret. What it starts ends with it."""

    def setUp(self) -> None:
        self.folder = Path(tempfile.mkdtemp(prefix="engines-"))
        self.addCleanup(shutil.rmtree, self.folder)
        self.authority = Authority(self.folder / "tls")
        self.secret = self.folder / "secret"
        self.secret.write_text(SECRET + "\n")

    def launch(self, *command: Word, port: int, env: dict[str, str] | None = None) -> Server:
        """Starts a server without waiting for it, as the members of a cluster need."""
        server = Server(command, port, self.folder / f"server-{port}.log", env or {})
        self.addCleanup(server.kill)
        return server

    def server(self, *command: Word, port: int, env: dict[str, str] | None = None) -> Server:
        server = self.launch(*command, port=port, env=env)
        server.wait()
        return server

    def start(self, *words: Word, env: dict[str, str] | None = None) -> Running:
        running = Running(words, self.folder, env or {})
        self.addCleanup(running.kill)
        return running

    def stormproof(self, *words: Word, status: int = 0, env: dict[str, str] | None = None) -> str:
        """Runs the program in the test's folder."""
        return self.start(*words, env=env).finish(status)

    def scenario(self, name: str, *engines: str, seed: int = 1) -> Running:
        """Starts a real run of a file in scenarios/. Each engine is `ROLE=URL`."""
        options = [f"--engine={engine}" for engine in engines]
        return self.start("run", ROOT / "scenarios" / name, "--real", f"--seed={seed}", *options)

    def cluster(self, *names: str, rest: str, env: dict[str, str] | None = None) -> dict[str, Node]:
        """Writes cluster.toml, where the program's commands find it, and starts its nodes. `rest` ends the file."""
        file = self.folder / "cluster.toml"
        lines = ['name = "engines"']
        for section, first in {"nodes": 7100, "metrics": 7300}.items():
            lines += [f"[{section}]", *(f'{name} = "127.0.0.1:{first + at}"' for at, name in enumerate(names))]
        file.write_text("\n".join([*lines, rest]))
        nodes = {name: Node(file, name, 7300 + at, env or {}) for at, name in enumerate(names)}
        for node in nodes.values():
            self.addCleanup(node.output)
            self.addCleanup(node.kill)
        return nodes
