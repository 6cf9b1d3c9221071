"""Shows a bug of nats-server without the simulator. It starts three servers on loopback, and exits with 0 if it shows.

Usage: nats_real.py NATS_SERVER [CASE]
  duplicate  2.10.27 loses a message which it has acknowledged as a duplicate. This is the default.
  s2         2.15.1 destroys a compressed stream when it recovers from a crash.
  none       The same steps without compression, which do no harm.
"""

import json
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path

NODES = range(3)
CASE = sys.argv[2] if len(sys.argv) > 2 else "duplicate"
if CASE not in ("duplicate", "s2", "none"):
    sys.exit(__doc__)


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return int(listener.getsockname()[1])


class Cluster:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.ports = [free_port() for _ in NODES]
        self.peers = [f"127.0.0.1:{free_port()}" for _ in NODES]
        self.running: dict[int, subprocess.Popen[bytes]] = {}

    def start(self, *nodes: int) -> None:
        for node in nodes:
            routes = [f"nats://{peer}" for peer in self.peers]
            settings = {
                "server_name": str(node),
                "listen": f"127.0.0.1:{self.ports[node]}",
                "jetstream": {"store_dir": str(self.folder / str(node)), "sync_interval": "always"},
                "cluster": {"name": "test", "listen": self.peers[node], "routes": routes},
            }
            file = self.folder / f"{node}.conf"
            file.write_text(json.dumps(settings))
            self.running[node] = subprocess.Popen([sys.argv[1], "--config", file], stderr=subprocess.DEVNULL)

    def kill(self, *nodes: int) -> None:
        for node in nodes:
            self.running[node].kill()
            self.running.pop(node).wait()

    def restart(self, node: int) -> None:
        self.running[node].terminate()
        self.running[node].wait()
        self.start(node)

    def request(self, node: int, subject: str, body: str) -> str:
        return self.reply(node, subject, body) or sys.exit(f"node {node} does not answer {subject}")

    def reply(self, node: int, subject: str, body: str) -> str | None:
        """Repeats a request with the same message id until the reply is no error, for 20 seconds at least."""
        head = f"NATS/1.0\r\nNats-Msg-Id: {body}\r\n\r\n"
        # A server that replays its log answers earlier requests again.
        inbox = f"reply.{time.monotonic_ns()}"
        message = f"HPUB {subject} {inbox} {len(head)} {len(head + body)}\r\n{head}{body}\r\n"
        for _ in range(100):
            try:
                with socket.create_connection(("127.0.0.1", self.ports[node]), timeout=0.5) as server:
                    server.sendall(f'CONNECT {{"headers": true}}\r\nSUB {inbox} 1\r\n{message}'.encode())
                    reply = next(line for line in server.makefile() if line.startswith("{"))
                if "error" not in json.loads(reply):
                    return reply.strip()
            except OSError:
                pass
            time.sleep(0.2)
        return None


def loses_message(cluster: Cluster) -> bool:
    cluster.start(*NODES)
    cluster.request(0, "$JS.API.STREAM.CREATE.s", '{"name": "s", "num_replicas": 3}')
    print("first: ", cluster.request(0, "s", "first"))
    leader = int(json.loads(cluster.request(0, "$JS.API.STREAM.INFO.s", "{}"))["cluster"]["leader"])
    followers = [node for node in NODES if node != leader]
    cluster.kill(*followers)
    print("second:", cluster.request(leader, "s", "second"))
    cluster.kill(leader)
    cluster.start(*followers)
    third = cluster.request(followers[0], "s", "third")
    print("third: ", third)
    return int(json.loads(third)["seq"]) == 2


def loses_stream(cluster: Cluster, compression: str) -> bool:
    cluster.start(*NODES)
    # A small stream has small blocks, and a block is compressed once it is full.
    stream = {"name": "s", "num_replicas": 3, "compression": compression, "max_bytes": 120_000}
    cluster.request(0, "$JS.API.STREAM.CREATE.s", json.dumps(stream))
    # A server that is asked to stop takes a snapshot. After a crash, it truncates the stream to that.
    for node in NODES:
        cluster.request(node, "s", f"before the restart of {node}")
        cluster.restart(node)
    for number in range(40):
        cluster.request(0, "s", f"{number:0>600}")
    time.sleep(1)
    cluster.kill(*NODES)
    cluster.start(*NODES)
    first = cluster.reply(0, "$JS.API.STREAM.MSG.GET.s", '{"seq": 1}')
    print("the first message:", first or "cannot be read")
    return first is None


with tempfile.TemporaryDirectory() as scratch:
    servers = Cluster(Path(scratch))
    try:
        is_lost = loses_message(servers) if CASE == "duplicate" else loses_stream(servers, CASE)
        sys.exit(0 if is_lost else "nothing was lost")
    finally:
        servers.kill(*servers.running)
