"""Installs the clients, and runs the servers. Arguments: the program, and a folder for what is installed."""

import atexit
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
import tomllib
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
PROGRAM, FOLDER = Path(sys.argv[1]).resolve(), Path(sys.argv[2]).resolve() / "etcd-peers"
OURS, ETCD = [f"127.0.0.1:{23400 + node}" for node in range(3)], "127.0.0.1:23420"
DATA = Path(tempfile.mkdtemp(prefix="etcd-peers-"))
atexit.register(shutil.rmtree, DATA)
os.environ |= {"ETCDCTL_API": "3", "no_proxy": "127.0.0.1," + os.environ.get("no_proxy", ""), "GRPC_ENABLE_FORK_SUPPORT": "0"}


def install():
    """The Python client; and from the crate etcd-client its examples, with our address, and etcd's .proto files."""
    if not (FOLDER / "python").exists():
        subprocess.check_call([sys.executable, "-m", "pip", "install", "-qt", FOLDER / "python", "-r", HERE / "requirements.txt"])
    sys.path.insert(0, str(FOLDER / "python"))
    if (FOLDER / "etcd.pb").exists():
        return
    versions = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["dependencies"]
    (FOLDER / "src/bin").mkdir(parents=True, exist_ok=True)
    (FOLDER / "src/lib.rs").touch()
    shutil.copy(ROOT / "Cargo.lock", FOLDER)
    (FOLDER / "Cargo.toml").write_text(f"""workspace = {{}}
        package = {{ name = "examples-of-etcd-client", edition = "2021" }}
        profile.dev.debug = false
        dependencies.etcd-client = "{versions["etcd-client"]["version"]}"
        dependencies.tokio = {{ version = "{versions["tokio"]["version"]}", features = ["macros", "rt-multi-thread"] }}""")
    packages = json.loads(subprocess.check_output(["cargo", "metadata", "-q", "--format-version=1"], cwd=FOLDER))["packages"]
    crate = next(Path(package["manifest_path"]).parent for package in packages if package["name"] == "etcd-client")
    for example in crate.glob("examples/*.rs"):
        (FOLDER / "src/bin" / example.name).write_text(example.read_text().replace("localhost:2379", OURS[0]))
    subprocess.check_call(["cargo", "build", "-q", "--target-dir=target"], cwd=FOLDER)
    subprocess.check_call(["protoc", "--include_imports", "-I", crate / "proto", "-o", FOLDER / "etcd.pb", *crate.rglob("v3*.proto")])


def spawn(*command, **options):
    process = subprocess.Popen(command, **{"cwd": DATA, "text": True, "stderr": subprocess.DEVNULL} | options)
    atexit.register(lambda: (process.kill(), process.wait()))
    return process


def run(*command, **options):
    return subprocess.run(command, capture_output=True, text=True, timeout=60, **options)


def etcdctl(*words, at=",".join(OURS)):
    return "etcdctl", f"--endpoints={at}", *words


def until(what, condition):
    for _ in range(300):
        if result := condition():
            return result
        time.sleep(0.1)
    sys.exit(f"waited in vain until {what}")


def healthy(address):
    until(f"{address} is healthy", lambda: run(*etcdctl("endpoint", "health", at=address)).returncode == 0)


def start_etcd():
    urls = [f"--listen-client-urls=http://{ETCD}", f"--advertise-client-urls=http://{ETCD}"]
    spawn("etcd", *urls, "--listen-peer-urls=http://127.0.0.1:23421")
    healthy(ETCD)


class Cluster:
    """Three nodes of the routing service."""

    def __init__(self):
        lines = [f"nodes.rcs-{n} = '127.0.0.1:{23410 + n}'\netcd.rcs-{n} = '{OURS[n]}'\n" for n in range(3)]
        (DATA / "cluster.toml").write_text("name = 'peers'\n" + "".join(lines))
        self.nodes, self.kills = {}, 0
        self.heal()

    def heal(self):
        for node in {0, 1, 2} - self.nodes.keys():
            self.nodes[node] = spawn(PROGRAM, "node", "--node", f"rcs-{node}", stderr=None, env=os.environ | {"RUST_LOG": "error"})
        healthy(",".join(OURS))

    def leader(self):
        def named():
            return json.loads(run(*etcdctl("endpoint", "status", "-w", "json")).stdout)[0]["Status"].get("leader")

        return until("there is a leader", named) - 1

    def kill(self, node):
        process = self.nodes.pop(node)
        process.kill()
        process.wait()

    def kill_leader(self):
        self.heal()
        self.kill(self.leader())
        self.kills += 1


install()
