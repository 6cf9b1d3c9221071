"""Sweeps over a real NATS server."""

import contextlib
import json
import re
import select
import signal
import socket
import ssl
import threading
from pathlib import Path
from typing import Any

from harness import PATIENCE, ROOT, SECRET, Authority, Case, Pair, Running, Server, Word, until

PORT = 4222
HOST = f"127.0.0.1:{PORT}"
CUSTODY = ROOT / "scenarios/fast/edge_custody.toml"
# The search for a planted defect ends early, which withdraws its ranges.
FILES = [CUSTODY, ROOT / "scenarios/negative/p01_teardown_unlink.toml"]
# The rights that the book lists.
RIGHTS = 'publish: ["stormproof.>", "$JS.API.>", "$JS.ACK.>"], subscribe: "_INBOX.>"'
RECOVERED = "the queue works again"


def request(subject: str, body: object = None) -> dict[str, Any]:
    """Asks a server that has neither TLS nor a login."""
    payload = b"" if body is None else json.dumps(body).encode()
    with socket.create_connection(("127.0.0.1", PORT), PATIENCE) as server, server.makefile("rb") as lines:
        server.sendall(b"CONNECT {}\r\nSUB reply 1\r\n")
        server.sendall(b"PUB %s reply %d\r\n%s\r\n" % (subject.encode(), len(payload), payload))
        next(line for line in lines if line.startswith(b"MSG"))
        return dict(json.loads(next(lines)))


def create(stream: dict[str, Any]) -> None:
    """A new cluster has a leader before that knows of enough members to place a stream."""
    until("the stream is made", lambda: "error" not in request(f"$JS.API.STREAM.CREATE.{stream['name']}", stream))


def wait_for(program: Running, text: str, times: int = 1) -> None:
    until(f"it prints {text}", lambda: program.output().count(text) >= times or program.process.poll() is not None)
    assert program.output().count(text) >= times, program.output()


def terminate_tls(listener: socket.socket, pair: Pair) -> None:
    """Passes one connection on to the server. Debian's NATS is too old for `handshake_first`, which looks the same."""
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(pair.cert, pair.key)
    with (
        contextlib.suppress(OSError),
        context.wrap_socket(listener.accept()[0], server_side=True) as client,
        socket.create_connection(("127.0.0.1", PORT)) as server,
    ):
        while True:
            for source in select.select([client, server], [], [])[0]:
                if not (data := source.recv(1 << 16)):
                    return
                (server if source is client else client).sendall(data)


class Queue(Case):
    def nats(self, *settings: str, store: str = "", port: int = PORT) -> Server:
        """`store` has further settings of JetStream, or is "off"."""
        jetstream = "" if store == "off" else f"jetstream {{ store_dir: store-{port}, {store} }}"
        file = self.folder / f"nats-{port}.conf"
        file.write_text("\n".join([f"listen: 127.0.0.1:{port}", jetstream, *settings]))
        return self.server("nats-server", "-c", file, port=port)

    def tls(self, verify: bool = False, pair: Pair | None = None) -> str:
        pair, ca = pair or self.authority.server, self.authority.ca
        files = f'cert_file: "{pair.cert}", key_file: "{pair.key}", ca_file: "{ca}"'
        return f"tls {{ {files}, verify: {verify}, timeout: 30 }}"

    def login(self, rights: str = RIGHTS) -> str:
        user = f'user: me, password: "{SECRET}", permissions: {{ {rights} }}'
        return f"authorization {{ users: [{{ {user} }}], timeout: 30 }}"

    def worker(self, url: str) -> Running:
        return self.start("worker", "--queue", url, "--jobs=1")

    def sweep(self, out: str, seeds: int, url: str = "") -> Running:
        queue = ["--queue", url, "--range=4"] if url else ["--jobs=1"]
        return self.start("sweep", *FILES, f"--seeds=0..{seeds}", "--out", out, "--shrink-time=0", "--json", *queue)

    def results(self, out: str) -> bytes:
        file = self.folder / out / "results.jsonl"
        return file.read_bytes() if file.exists() else b""

    def assert_like_local(self, sweep: Running, out: str, seeds: int) -> None:
        """Compares the exit status, the runs and the summary."""
        local = self.sweep("local", seeds)
        sweep.finish(local.process.wait(PATIENCE))
        self.assertGreater(self.results("local").count(b"\n"), seeds)
        self.assertEqual(self.results(out), self.results("local"))
        summaries = [json.loads(re.findall(r"^\{.*", it.output(), re.MULTILINE)[-1]) for it in (sweep, local)]
        self.assertEqual(*(summary | {"wall_time": 0} for summary in summaries))

    def works(self, url: str, env: dict[str, str] | None = None) -> str:
        return self.stormproof("worker", "--queue", url, "--jobs=1", "--idle=1ms", env=env)

    def refused(self, url: str, why: str, env: dict[str, str] | None = None) -> None:
        self.assertIn(why, self.stormproof("worker", "--queue", url, "--idle=1ms", status=7, env=env))


class Sweeps(Queue):
    def test_a_secured_sweep_survives_its_workers_and_its_server(self) -> None:
        server, seeds = self.nats(self.tls(verify=True), self.login()), 160
        tls = f"ca={self.authority.ca}&cert={self.authority.client.cert}&key={self.authority.client.key}"
        url = f"nats://{HOST}?{tls}&user=me&password=file:{self.secret}"
        sweep = self.sweep("queued", seeds, f"tls://me:{SECRET}@{HOST}?{tls}")
        done = [0]

        def progress(worker: Running) -> None:
            """Lets a worker run until there are more results, then stops it, so that the sweep outlasts the test."""
            worker.process.send_signal(signal.SIGCONT)
            done.append(until("results come", lambda: (size := len(self.results("queued"))) > done[-1] and size))
            worker.process.send_signal(signal.SIGSTOP)

        def outage(worker: Running, why: str) -> None:
            worker.process.send_signal(signal.SIGCONT)
            wait_for(worker, why)
            wait_for(sweep, why)

        victim = self.worker(url)
        progress(victim)
        victim.kill()
        worker = self.worker(url)
        wait_for(worker, "waiting for ranges")
        server.pause()
        outage(worker, "no answer within 5 s")
        server.resume()
        wait_for(worker, RECOVERED)
        server.kill()
        outage(worker, "is it running?")
        # The server comes back with a new password in its file, and the old one in the worker's.
        self.secret.write_text("stale")
        server.start()
        wait_for(worker, "it refuses the login")
        self.assertIsNone(sweep.process.poll(), "the sweep ended before the last disturbance")
        self.secret.write_text(SECRET)
        self.assert_like_local(sweep, "queued", seeds)
        self.assertIn(RECOVERED, sweep.output())
        worker.process.terminate()
        self.assertGreaterEqual(worker.finish().count(RECOVERED), 2)
        for file in [*(self.folder / "queued").rglob("*"), *(self.folder / f"store-{PORT}").rglob("*")]:
            self.assertFalse(file.is_file() and SECRET.encode() in file.read_bytes(), file)

    def test_a_sweep_may_outgrow_the_store_and_leaves_it_empty(self) -> None:
        quota, seeds = 60_000, 120
        self.nats(store=f"max_file_store: {quota}")
        sweep = self.sweep("queued", seeds, f"nats://{HOST}")
        worker = self.worker(f"nats://{HOST}")
        until("the sweep ends", lambda: sweep.process.poll() is not None)
        worker.kill()
        self.assert_like_local(sweep, "queued", seeds)
        self.assertGreater(len(self.results("queued")), 2 * quota)
        # One result may have come after the end.
        self.assertLess(request("$JS.API.INFO")["storage"], quota / 4)

    def test_a_store_that_others_have_filled_is_named_and_costs_no_work(self) -> None:
        self.nats(store="max_file_store: 100000")
        sweep = self.sweep("queued", 16, f"nats://{HOST}")
        until(
            "all is posted",
            lambda: request("$JS.API.STREAM.INFO.stormproof-work").get("state", {}).get("messages") == 8,
        )
        request("$JS.API.STREAM.CREATE.other", {"name": "other", "subjects": ["other"]})
        self.assertNotIn("error", request("other", "x" * 100_000))
        worker = self.worker(f"nats://{HOST}")
        wait_for(worker, "raise `max_file_store`")
        wait_for(sweep, "raise `max_file_store`")
        (consumer,) = request("$JS.API.CONSUMER.LIST.stormproof-work")["consumers"]
        self.assertEqual(consumer["delivered"]["consumer_seq"], 1, "the worker keeps its range, and takes no other")
        request("$JS.API.STREAM.DELETE.other")
        self.assert_like_local(sweep, "queued", 16)

    def test_a_worker_moves_to_another_member_of_the_cluster(self) -> None:
        routes = ", ".join(f"nats://127.0.0.1:{6222 + at}" for at in range(3))
        cluster = "server_name: n{0}\ncluster {{ name: c, listen: 127.0.0.1:{1}, routes: [{2}] }}"
        named, *_ = [self.nats(cluster.format(at, 6222 + at, routes), port=PORT + at) for at in range(3)]
        until(
            "the cluster has a leader",
            lambda: (
                "JetStream cluster new metadata leader" in named.log.read_text()
                or "Self is new JetStream cluster metadata leader" in named.log.read_text()
            ),
        )
        for name, subjects in {"work": ["work"], "results": ["result", "batch"]}.items():
            stream = {"name": f"stormproof-{name}", "subjects": [f"stormproof.{it}.>" for it in subjects]}
            settings = {"num_replicas": 3, "retention": "workqueue" if name == "work" else "limits"}
            create(stream | settings)
        worker = self.worker(f"nats://{HOST}")
        wait_for(worker, "waiting for ranges")
        named.kill()
        until(
            "the streams have leaders",
            lambda: self.start("worker", f"--queue=nats://127.0.0.1:{PORT + 1}", "--idle=1ms").process.wait() == 0,
        )
        self.assert_like_local(self.sweep("queued", 8, f"nats://127.0.0.1:{PORT + 1}"), "queued", 8)


class Failover(Queue):
    def member(self, at: int, host: str, authority: Authority) -> Server:
        """A member whose certificate has one host name, and no address."""
        signed: list[Word] = ["-CA", authority.ca, "-CAkey", authority.ca.with_suffix(".key")]
        extensions = ["-addext", "basicConstraints=CA:FALSE", "-addext", f"subjectAltName=DNS:{host}"]
        tls = self.tls(pair=authority.create(f"member-{at}", *signed, *extensions))
        routes = ", ".join(f"nats://127.0.0.1:{6222 + other}" for other in range(3))
        cluster = f"server_name: n{at}\ncluster {{ name: c, listen: 127.0.0.1:{6222 + at}, routes: [{routes}] }}"
        return self.nats(cluster, tls, port=PORT + at, store="" if at else "off")

    def orphan(self, host: str, authority: Authority) -> tuple[Running, list[Server]]:
        """A worker whose server was killed, and the members that are left. Those have the streams."""
        named = self.member(0, "localhost", self.authority)
        others = [self.member(at, host, authority) for at in (1, 2)]
        url = f"nats://localhost:{PORT}?ca={self.authority.ca}"
        until("the cluster works", lambda: self.start("worker", "--queue", url, "--idle=1ms").process.wait() == 0)
        worker = self.worker(url)
        wait_for(worker, "waiting for ranges")
        named.kill()
        return worker, others

    def test_a_member_may_have_a_certificate_for_the_host_of_the_url(self) -> None:
        worker, _ = self.orphan("localhost", self.authority)
        sweep = self.sweep("queued", 8, f"nats://localhost:{PORT + 1}?ca={self.authority.ca}")
        until("one of them ends", lambda: sweep.process.poll() is not None or worker.process.poll() is not None)
        self.assertIsNone(worker.process.poll(), worker.output())
        self.assert_like_local(sweep, "queued", 8)

    def assert_distrusted(self, worker: Running, others: list[Server]) -> None:
        until("both are refused", lambda: all("remote error: tls" in it.log.read_text() for it in others))
        wait_for(worker, "is it running?")

    def test_a_member_with_a_certificate_for_another_host_is_refused(self) -> None:
        self.assert_distrusted(*self.orphan("other.invalid", self.authority))

    def test_a_member_of_another_authority_is_refused(self) -> None:
        self.assert_distrusted(*self.orphan("localhost", Authority(self.folder / "other")))

    def test_a_url_may_list_a_server_that_is_down(self) -> None:
        self.nats(self.login())
        self.works(f"nats://me:{SECRET}@127.0.0.1:{PORT + 1},{HOST}")
        self.refused(f"nats://127.0.0.1:{PORT + 1},{HOST}", "it demands a login")


class Checks(Queue):
    def test_tls_may_precede_the_greeting(self) -> None:
        self.nats()
        url = f"nats://127.0.0.1:4000?ca={self.authority.ca}"
        with socket.create_server(("127.0.0.1", 4000)) as listener:
            for _ in range(2):
                threading.Thread(target=terminate_tls, args=[listener, self.authority.server], daemon=True).start()
            self.refused(url, "add `tls_first=true`")
            self.works(f"{url}&tls_first=true")
        self.refused(f"nats://{HOST}?ca={self.authority.ca}&tls_first=true", "remove `tls_first`")

    def test_a_private_key_is_never_sent_as_a_token(self) -> None:
        self.nats()
        seed = "SU" + "A" * 56
        for text in seed, f"-----BEGIN USER NKEY SEED-----\r\n{seed}\r\n------END USER NKEY SEED------\r\n":
            self.secret.write_text(text)
            self.refused(f"nats://{HOST}?token=file:{self.secret}", "NKeys and credentials files are not supported")

    def test_a_refused_login_is_told_from_a_server_that_is_down(self) -> None:
        self.refused(f"nats://me:{SECRET}@{HOST}", "is it running?")
        server = self.nats(self.login())
        self.works(f"nats://me:{SECRET}@{HOST}")
        self.works(f"nats://{HOST}?user=me&password=env:PASSWORD", {"PASSWORD": SECRET})
        self.refused(f"nats://me:{SECRET}x@{HOST}", "it refuses the login")
        self.refused(f"nats://{HOST}", "it demands a login")
        self.refused(f"nats://{HOST}?user=me&password=file:missing", "write the secret into this file")
        self.refused(f"nats://me:{SECRET}@{HOST}/other?ca={self.authority.ca}", "check that the server has TLS")
        server.kill()
        server = self.nats(f'authorization {{ token: "{SECRET}", timeout: 30 }}')
        self.works(f"nats://{HOST}?token=file:{self.secret}")
        self.works(f"nats://{SECRET}@{HOST}")
        server.kill()
        self.nats(self.login('publish: "stormproof.>"'))
        self.refused(f"nats://me:{SECRET}@{HOST}", 'Permissions Violation for Publish to "$JS.API.')

    def test_tls_needs_the_right_authority_and_certificate(self) -> None:
        server = self.nats(self.tls())
        other = Authority(self.folder / "other")
        for url in f"tls://{HOST}", f"nats://{HOST}":
            self.works(url, {"SSL_CERT_FILE": str(self.authority.ca)})
            self.refused(url, "name its authority with `ca=PATH`")
        self.refused(f"nats://{HOST}?ca={other.ca}", "name its authority with `ca=PATH`")
        server.kill()
        self.nats(self.tls(verify=True))
        self.refused(f"nats://{HOST}?ca={self.authority.ca}", "cert=PATH&key=PATH")

    def test_a_system_without_authorities_needs_them_only_for_tls(self) -> None:
        self.nats()
        empty = self.folder / "empty"
        empty.mkdir()
        env = {"SSL_CERT_FILE": "/dev/null", "SSL_CERT_DIR": str(empty)}
        self.works(f"nats://{HOST}", env)
        self.refused(f"tls://{HOST}", "install ca-certificates", env)

    def test_an_old_server_and_one_without_jetstream_are_refused(self) -> None:
        def old(listener: socket.socket) -> None:
            with listener.accept()[0] as client, client.makefile("rb") as lines:
                client.sendall(b'INFO {"version":"2.8.4","max_payload":1048576}\r\n')
                next(line for line in lines if line.startswith(b"PING"))
                client.sendall(b"PONG\r\n")
                lines.read()

        with socket.create_server(("127.0.0.1", 4000)) as listener:
            threading.Thread(target=old, args=[listener], daemon=True).start()
            self.refused("nats://127.0.0.1:4000", "it is NATS 2.8.4: upgrade to 2.9")
        self.nats(store="off")
        self.refused(f"nats://{HOST}", "it has no JetStream")

    def test_existing_streams_are_checked_and_never_changed(self) -> None:
        self.nats()
        cases: list[tuple[dict[str, object], int, str]] = [
            ({"retention": "interest"}, 7, "which drops every result"),
            ({"subjects": ["elsewhere"]}, 7, "lacks the subject n1.result.*.*"),
            ({"max_age": 3_600 * 10**9}, 0, "warning: stream n2-results drops messages after 3600 s"),
            ({"max_bytes": 10**6}, 0, "warning: stream n3-results drops messages when it is full"),
            ({"deny_purge": True}, 0, "warning: stream n4-results cannot be cleaned up"),
        ]
        for at, (settings, status, said) in enumerate(cases):
            stream = {"name": f"n{at}-results", "subjects": [f"n{at}.result.*.*", f"n{at}.batch.*"]} | settings
            made = request(f"$JS.API.STREAM.CREATE.n{at}-results", stream)["config"]
            self.assertIn(said, self.stormproof("worker", f"--queue=nats://{HOST}/n{at}", "--idle=1ms", status=status))
            self.assertEqual(request(f"$JS.API.STREAM.INFO.n{at}-results")["config"], made)


class Printing(Queue):
    def test_mistakes_show_no_secret(self) -> None:
        url = f"nats://me:{SECRET}@{HOST}"
        mistakes: list[list[Word]] = [
            ["worker", url],
            ["worker", f"--jobs={url}"],
            ["sweep", url],
            ["run", CUSTODY, "--real", f"--engine=etcd://{HOST}?password={SECRET}"],
            ["run", CUSTODY, "--real", "--engine", f"rcs=me:{SECRET}@{HOST}"],
        ]
        for words in mistakes:
            self.assertIn("***", self.stormproof(*words, status=2))
        for wrong in f"{url}/a.b", f"nats://{HOST}?user=me&password={SECRET}", f"nats://me:{SECRET}?a=b@{HOST}":
            self.refused(wrong, "is not a queue URL")

    def test_the_command_that_resumes_is_quoted_and_has_no_secret(self) -> None:
        self.nats(self.login())
        sweep = self.sweep("queued", 8, f"nats://me:{SECRET}@{HOST}?tls=false")
        until("the sweep begins", Path(self.folder / "queued/results.jsonl").exists)
        sweep.process.send_signal(signal.SIGINT)
        wait_for(sweep, f"--queue 'nats://***@{HOST}?tls=false' --range=4 --resume")

    def test_the_command_that_replays_a_real_run_is_quoted(self) -> None:
        engine = f"dss_store=file://{self.folder}/a&b"
        (self.folder / "a&b").mkdir()
        replay = self.scenario("fast/dss_engines.toml", engine).finish().split("replay: ")[1]
        self.assertTrue(replay.endswith(f" --engine '{engine}'\n"), replay)
