"""etcd's clients against our routing service, whose leader is killed meanwhile: peers.py PROGRAM FOLDER."""

import signal
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import rig  # First: it installs the others.
import same

import etcd3
import grpc

# What each example of etcd-client prints near its end. The others administer etcd, and must be told that this is not served.
EXAMPLES = {
    "kv": "After transaction: {Alice: 18}",
    "namespace": "Delete kv: {Alice: 15}",
    "watch": "all watches canceled",
    "lease": "keep alive error",
    "lock": "lock-test2/",
    "election": 'value is Ok("123")',
}


def ctl(*words, **options):
    done = rig.run(*rig.etcdctl("--command-timeout=20s", *words), **options)
    assert done.returncode == 0, (words, done.stderr)
    return done.stdout.split()


def background(*words):
    """An etcdctl that keeps running, with the lines that it has printed."""
    process = rig.spawn(*rig.etcdctl(*words), stdout=subprocess.PIPE)
    process.lines = []
    threading.Thread(target=lambda: [process.lines.append(line.strip()) for line in process.stdout], daemon=True).start()
    return process


def with_etcdctl(cluster):
    lease, forgotten = (ctl("lease", "grant", "8")[1] for _ in range(2))
    keeper = background("lease", "keep-alive", lease)
    ctl("put", "ctl/kept", "yes", f"--lease={lease}")
    ctl("put", "ctl/forgotten", "yes", f"--lease={forgotten}")
    revision = same.Server(rig.OURS[0]).call("Range", key=b"any").header.revision
    watcher, observer = background("watch", "count", f"--rev={revision}"), background("elect", "-l", "chief")
    holders = [background("lock", "door"), background("elect", "chief", "first")]
    rig.until("lock and election are won", lambda: all(it.lines for it in holders))
    waiters = [background("lock", "door"), background("elect", "chief", "second")]
    for count in range(0, 10, 2):
        cluster.kill_leader()
        assert ctl("put", "count", str(count)) == ["OK"]
        txn = f'value("count") = "{count}"\n\nput count {count + 1}\n\nget count\n\n'
        assert ctl("txn", input=txn) == ["SUCCESS", "OK"]
        assert ctl("txn", input=txn) == ["FAILURE", "count", str(count + 1)]
    rig.until("the watch has each change once", lambda: watcher.lines[2::3] == [str(count) for count in range(10)])
    rig.until("only the renewed lease is left", lambda: ctl("get", "--prefix", "ctl/") == ["ctl/kept", "yes"])
    assert "keys([ctl/kept])" in ctl("lease", "timetolive", "--keys", lease) and lease in ctl("lease", "list")
    assert not any(it.lines for it in waiters), "there is one holder at a time"
    for holder, waiter in zip(holders, waiters):
        holder.send_signal(signal.SIGINT)
        rig.until("the next one holds", lambda: waiter.lines)
    rig.until("both leaders were observed", lambda: observer.lines[1::2] == ["first", "second"])
    ctl("lease", "revoke", lease)
    assert ctl("get", "ctl/kept") == [] and ctl("del", "count") == ["1"]
    assert all(f"http://{address}," in ctl("member", "list") for address in rig.OURS)
    for process in (keeper, watcher, observer, *waiters):
        process.kill()
    print("etcdctl: put, get, del, txn, watch, lease, lock, elect, member list, endpoint status and health")


def with_examples(cluster):
    """The examples know one address and never retry, so each starts just after the leader was killed on another node."""
    for name in sorted(file.stem for file in (rig.FOLDER / "src/bin").iterdir()):
        cluster.kill_leader()
        while 0 not in cluster.nodes:
            cluster.kill_leader()
        done = rig.run(rig.FOLDER / "target/debug" / name)
        assert done.returncode == 0 and EXAMPLES[name] in done.stdout if name in EXAMPLES else "Unimplemented" in done.stderr, done
        print(f"etcd-client's example {name}: {'runs' if name in EXAMPLES else 'is told UNIMPLEMENTED'}")


def with_python(cluster):
    """Four threads count with compare-and-swap at a follower. None may see an error, and no step may be lost or doubled."""
    cluster.heal()
    client = etcd3.client(*rig.OURS[(cluster.leader() + 1) % 3].split(":"), timeout=20)
    client.put("total", "0")
    (events, cancel), lease, end = client.watch("total"), client.lease(30), time.monotonic() + 4
    client.put("alive", "yes", lease)

    def count(_):
        steps = 0
        while time.monotonic() < end:
            value = client.get("total")[0]
            steps += client.replace("total", value, str(int(value) + 1))
        return steps

    with client.lock("job") as lock, ThreadPoolExecutor(4) as threads:
        counts = threads.map(count, range(4))
        time.sleep(1)
        cluster.kill_leader()
        total = sum(counts)
        assert lock.is_acquired()
    assert total > 0 and int(client.get("total")[0]) == total
    assert [int(next(events).value) for _ in range(total)] == list(range(1, total + 1))
    assert lease.refresh()[0].TTL == 30 and list(lease.keys) == [b"alive"] and client.status().leader.name.startswith("rcs-")
    cancel()
    # The client's watch thread can only end with an exception.
    threading.excepthook = lambda _: None
    client.close()
    print(f"etcd3 for Python: {total} swaps, each watched once; lease, lock and status")


def under_contention(cluster):
    cluster.heal()
    put, server = same.Server(rig.OURS[0]).method("Put"), same.Server(rig.OURS[1])
    put(dict(key=b"race", value=b"0"))
    for value in range(1, 300):
        keeping = put.future(dict(key=b"race", ignore_value=True))
        assert int(server.call("Put", key=b"race", value=b"%d" % value, prev_kv=True).prev_kv.value) == value - 1
        keeping.result()
    watches = [same.watch(server, key=b"race")[1] for _ in range(1_000)]
    put(dict(key=b"race", value=b"all"))
    assert all(next(responses).events[0].kv.value == b"all" for responses in watches)
    print("a put that keeps the value undoes no other put; 1,000 watches on one node see a change")


def with_slow_requests(_):
    server, sent = same.Server(rig.OURS[0]), threading.Event()
    call = server.method("Put", "stream_unary").future(iter(sent.wait, True), timeout=30)
    assert call.details() == "the request did not arrive in time", call.details()
    sent.set()
    print("a call whose request never arrives is ended")


def without_a_majority(cluster):
    cluster.heal()
    server = same.Server(rig.OURS[0])
    _, responses = server.stream("Watch", metadata=[("hasleader", "true")])
    cluster.kill(1)
    cluster.kill(2)
    assert server.call("Range", key=b"total") is None and server.transcript[-1][2].startswith("UNAVAILABLE")
    assert server.call("Range", key=b"total", serializable=True).count == 1
    assert (responses.code(), responses.details()) == (grpc.StatusCode.UNAVAILABLE, "etcdserver: no leader")
    print("without a majority: only serializable reads are answered")


def with_certificates(_):
    file, certs, at = rig.DATA / "secure.toml", rig.DATA / "certs", "127.0.0.1:23431"
    file.write_text(f"name = 'secure'\ndata = 'secure'\ntls = 'certs'\nnodes.rcs-0 = '127.0.0.1:23430'\netcd.rcs-0 = '{at}'")
    rig.run(rig.PROGRAM, "certs", file, check=True)
    rig.spawn(rig.PROGRAM, "node", "--all", "--config", file)

    def puts(*flags):
        return rig.run(*rig.etcdctl("put", "a", "b", "--command-timeout=2s", *flags, at=at)).returncode == 0

    def holder(name):
        return f"--cacert={certs}/ca.pem", f"--cert={certs}/{name}.pem", f"--key={certs}/{name}.key"

    rig.until("the client is served", lambda: puts(*holder("client")))
    assert not (puts() or puts(holder("client")[0]) or puts(*holder("metrics")))
    print("with TLS: only a certificate for the routing service is served")


def beside_components():
    file, at = rig.DATA / "shared.toml", "127.0.0.1:23441"
    text = f"name = 'shared'\ndata = 'shared'\netcd.rcs-0 = '{at}'\nnodes = {{ rcs-0 = '127.0.0.1:23440', dss_store-0 = '127.0.0.1:23442' }}"
    for settings, is_allowed in (("", False), ("\nsettings.rcs.etcd_guard = false", True)):
        file.write_text(text + settings)
        nodes = rig.spawn(rig.PROGRAM, "node", "--all", "--config", file)
        rig.healthy(at)
        assert rig.run(*rig.etcdctl("put", "posts/1", "no graph runs", at=at)).returncode == 0
        for words in (("put", "latest/a", "b"), ("del", "snap", "--prefix"), ("del", "a", "--from-key")):
            done = rig.run(*rig.etcdctl(*words, at=at))
            assert done.returncode == 0 if is_allowed else "belongs to the snapshot store" in done.stderr, done
        # `mkdir` fails while another holder is inside.
        job = "job", "--", "sh", "-c", "mkdir inside || touch overlap; sleep 0.5; rmdir inside"
        commands = rig.etcdctl("lock", *job, at=at), (rig.PROGRAM, "rcs", "lock", "--cluster", file, *job)
        holders = [rig.spawn(*command) for command in commands * 3]
        assert not any(holder.wait() for holder in holders) and not (rig.DATA / "overlap").exists()
        nodes.terminate()
        nodes.wait()
    print("beside components: their keys are refused unless the file allows them; both kinds of lock exclude each other")


signal.signal(signal.SIGALRM, signal.default_int_handler)
signal.alarm(600)
ours = rig.Cluster()
same.check()
for part in (with_etcdctl, with_examples, with_python, under_contention, with_slow_requests, without_a_majority, with_certificates):
    part(ours)
beside_components()
print(f"all passed; the leader was killed {ours.kills} times")
