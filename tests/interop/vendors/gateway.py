"""Runs a gateway, and an HTTP server as its destination, on free loopback ports."""

import json
import re
import socket
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[3]
Json = dict[str, Any]


class Handler(BaseHTTPRequestHandler):
    """A quiet handler that keeps its connection open."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, format: str, *args: object) -> None:
        pass

    def read_body(self) -> bytes:
        return self.rfile.read(int(self.headers.get("content-length", 0)))

    def reply(self, body: bytes, kind: str = "application/json", status: int = 200) -> None:
        self.send_response(status)
        self.send_header("content-type", kind)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


@contextmanager
def destination(handler: type[Handler]) -> Iterator[int]:
    """Yields the server's port."""
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server.server_port
        finally:
            server.shutdown()


@dataclass
class Gateway:
    program: Path
    folder: Path
    port: int

    def command(self, *arguments: str) -> str:
        command = [str(self.program), "outbound", *arguments, "--cluster", "cluster.toml"]
        return subprocess.check_output(command, cwd=self.folder, text=True)

    def report(self) -> Json:
        """The report by id, once every outcome is in the ledger."""
        for _ in range(100):
            time.sleep(0.3)
            report: Json = json.loads(self.command("report", "--by", "id", "--json"))
            if not report["gaps"] and not report["total"]["unknown"]:
                return report
        raise TimeoutError(f"evidence is missing: {report['gaps']} {report['total']}")


@contextmanager
def running(program: Path, policy: str) -> Iterator[Gateway]:
    """Starts a gateway with the default cluster settings in a temporary folder."""
    with tempfile.TemporaryDirectory() as name:
        with ExitStack() as held:

            def free_port() -> int:
                return int(held.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1])

            gateway = Gateway(program.resolve(), Path(name), free_port())
            template = (ROOT / "deploy/outbound.toml").read_text()
            cluster = re.sub(r"127\.0\.0\.1:\d+", lambda _: f"127.0.0.1:{free_port()}", template)
        (gateway.folder / "cluster.toml").write_text(cluster)
        (gateway.folder / "policy.toml").write_text(policy)
        log = gateway.folder / "log"
        serve = f"outbound serve --policy policy.toml --cluster cluster.toml --listen 127.0.0.1:{gateway.port}".split()
        with log.open("w") as output, subprocess.Popen([gateway.program, *serve], cwd=name, stderr=output) as process:
            try:
                deadline = time.monotonic() + 60
                while "leads to" not in log.read_text():
                    assert process.poll() is None and time.monotonic() < deadline, log.read_text()
                    time.sleep(0.05)
                yield gateway
            finally:
                process.kill()
