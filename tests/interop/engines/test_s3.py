"""The snapshot store on a SeaweedFS, behind a proxy that counts and falsifies requests, and on a local folder."""

import http.client
import json
import os
import random
import re
import shutil
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable
from contextlib import closing, suppress
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl, urlsplit

from harness import PATIENCE, ROOT, SECRET, Authority, Case, Node, Server, Word, call, until

BUCKET = "snapshots"
PROBE = ".stormproof-probe"
SCENARIO = "fast/dss_engines.toml"
# The exit status of a run that cannot start.
UNUSABLE = 7
# Access key ids and their rights. The secret key of each is SECRET.
KEYS = {"admin": ["Admin"], "gateway": ["Read", "Write", "List"], "reader": ["Read", "List"]}


class Seaweed:
    """A SeaweedFS in `folder`, with the bucket BUCKET. It has a plain port, and one that demands mutual TLS."""

    def __init__(self, folder: Path) -> None:
        self.authority = tls = Authority(folder / "tls")
        self.secret = folder / "secret"
        self.secret.write_text(SECRET + "\n")
        identities = [
            {"name": name, "credentials": [{"accessKey": name, "secretKey": SECRET}], "actions": actions}
            for name, actions in KEYS.items()
        ]
        (folder / "s3.json").write_text(json.dumps({"identities": identities}))
        (folder / "data").mkdir()
        # It names sockets in /tmp after its ports, so runs in different networks still need different ports.
        self.ports = range(first := random.randrange(10_000, 12_000, 5), first + 5)
        self.master, volume, filer, self.plain, self.secure = self.ports
        command: list[Word] = ["weed", "server", "-dir=data", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-filer", "-s3"]
        command += [f"-master.port={self.master}", "-master.peers=none", "-master.telemetry=false"]
        command += [f"-volume.port={volume}", "-volume.max=100", "-master.volumeSizeLimitMB=4"]
        command += ["-volume.minFreeSpace=0", f"-filer.port={filer}", "-s3.port.iceberg=0", "-s3.config=s3.json"]
        command += [f"-s3.port={self.plain}", f"-s3.port.https={self.secure}", "-s3.tlsVerifyClientCert"]
        command += [f"-s3.cert.file={tls.server.cert}", f"-s3.key.file={tls.server.key}", f"-s3.cacert.file={tls.ca}"]
        self.server = Server(command, self.plain, folder / "weed.log", {})
        self.server.wait()
        self.create(BUCKET)

    def stop(self) -> None:
        self.server.kill()
        for port in self.ports:
            for socket in [
                *Path("/tmp").glob(f"seaweedfs-*-{port}.sock"),
                *Path("/tmp").glob(f"seaweedfs-*-{port + 10_000}.sock"),
            ]:
                socket.unlink()

    def url(self, place: str = BUCKET, **changes: Word) -> str:
        """The engine's URL for `BUCKET[/PREFIX]`, with TLS and credentials."""
        tls = self.authority
        options: dict[str, Word] = {"endpoint": f"https://127.0.0.1:{self.secure}", "region": "us-east-1"}
        options |= {"ca": tls.ca, "cert": tls.client.cert, "key": tls.client.key}
        options |= {"user": "gateway", "password": f"file:{self.secret}"} | changes
        return f"s3://{place}?" + "&".join(f"{name}={value}" for name, value in options.items())

    def ask(self, method: str, path: str, body: str | None = None) -> str | None:
        """A request of the administrator; None if it fails. `[1-9]` in the path makes several."""
        command = ["curl", "--silent", "--fail", "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", f"admin:{SECRET}"]
        command += ["-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "-X", method, *(["-d", body] if body else [])]
        command += [f"http://127.0.0.1:{self.plain}/{path}"]
        done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE)
        return done.stdout if done.returncode == 0 else None

    def put(self, path: str, body: str | None = None) -> None:
        until(f"{path} is stored", lambda: self.ask("PUT", path, body) is not None)

    def create(self, bucket: str) -> None:
        """The first writes to a bucket can wait many seconds for volumes."""
        self.put(bucket)
        self.put(f"{bucket}/first[1-5]", "x")
        self.ask("DELETE", f"{bucket}/first[1-5]")

    def keys(self, place: str) -> set[str]:
        """The first thousand keys below `BUCKET/PREFIX`."""
        bucket, prefix = place.split("/")
        listing = until("it lists", lambda: self.ask("GET", f"{bucket}?list-type=2&prefix={prefix}%2F"))
        return set(re.findall(f"<Key>{prefix}/([^<]*)", listing)) - {PROBE}

    def shell(self, *commands: str) -> str:
        command = ["weed", "shell", f"-master=127.0.0.1:{self.master}"]
        lines = "\n".join(commands) + "\n"
        return subprocess.run(command, input=lines, capture_output=True, text=True, timeout=PATIENCE, check=True).stdout


@dataclass
class Request:
    method: str
    target: str
    headers: dict[str, str]
    body: bytes

    @property
    def query(self) -> dict[str, str]:
        return dict(parse_qsl(urlsplit(self.target).query))

    @property
    def is_listing(self) -> bool:
        return "list-type" in self.query

    @property
    def is_upload(self) -> bool:
        return self.method == "PUT" and PROBE not in self.target


@dataclass
class Reply:
    status: int
    body: bytes
    headers: dict[str, str] = field(default_factory=dict)


def refusal(status: int, code: str, more: str = "") -> Reply:
    return Reply(status, f"<Error><Code>{code}</Code><Message>Refused.</Message>{more}</Error>".encode())


class Proxy(ThreadingHTTPServer):
    """Records each request, and lets `serve` answer it."""

    def __init__(self, port: int) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.behind = port
        self.endpoint = f"http://127.0.0.1:{self.server_port}"
        self.requests: list[Request] = []
        self.serve: Callable[[Request], Reply] = self.forward
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def forward(self, request: Request) -> Reply:
        with closing(http.client.HTTPConnection("127.0.0.1", self.behind, timeout=PATIENCE)) as server:
            server.request(request.method, request.target, request.body, request.headers)
            answer = server.getresponse()
            return Reply(answer.status, answer.read(), {name.lower(): value for name, value in answer.getheaders()})

    def count(self, matches: Callable[[Request], bool]) -> int:
        return sum(map(matches, self.requests))


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: Proxy

    def handle(self) -> None:
        # Tests end by killing the program.
        with suppress(ConnectionError):
            super().handle()

    def relay(self) -> None:
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        request = Request(self.command, self.path, {name.lower(): value for name, value in self.headers.items()}, body)
        self.server.requests.append(request)
        reply = self.server.serve(request)
        self.send_response_only(reply.status)
        for name, value in ({"content-length": str(len(reply.body))} | reply.headers).items():
            if name != "transfer-encoding":
                self.send_header(name, value)
        self.end_headers()
        self.wfile.write(reply.body)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = relay


def listing_of(keys: list[str], request: Request) -> Reply:
    """A page of sorted keys, as Amazon answers. Storing so many would take minutes."""
    after = request.query.get("continuation-token", request.query.get("start-after", ""))
    rest = [key for key in keys if key > after]
    row = "<Contents><Key>{}</Key><Size>1</Size><LastModified>2026-01-01T00:00:00Z</LastModified></Contents>"
    token = f"<NextContinuationToken>{rest[999]}</NextContinuationToken>" if len(rest) > 1000 else ""
    return Reply(200, f"<ListBucketResult>{''.join(map(row.format, rest[:1000]))}{token}</ListBucketResult>".encode())


class Snapshots(Case):
    def store(self, url: str, env: dict[str, str] | None = None) -> Node:
        """Starts a cluster that keeps its snapshots at `url`, and returns the node of the gateway."""
        rest = f'[settings.dss_controller]\ngrace = "0s"\nstale = "600s"\n[engines]\ndss_store = "{url}"\n'
        return self.cluster("rcs-0", "dss_store-0", "dss_controller-0", rest=rest, env=env)["dss_store-0"]

    def upload(self, lsn: int, size: int = 300_000) -> None:
        (self.folder / "state").write_bytes(random.Random(lsn).randbytes(size))
        self.stormproof("snapshot", "put", "t", "state", f"--lsn={lsn}", f"--deadline={PATIENCE}")

    def verify(self, count: int) -> None:
        self.assertEqual(self.stormproof("snapshot", "verify", f"--deadline={PATIENCE}").count("correct"), count)


class OnSeaweed(Snapshots):
    """The tests share one server, and each has a prefix of its own."""

    weed: Seaweed

    @classmethod
    def setUpClass(cls) -> None:
        folder = Path(tempfile.mkdtemp(prefix="engines-"))
        cls.addClassCleanup(shutil.rmtree, folder)
        cls.weed = Seaweed(folder)
        cls.addClassCleanup(cls.weed.stop)

    def setUp(self) -> None:
        super().setUp()
        self.prefix = self.folder.name
        self.place = f"{BUCKET}/{self.prefix}"
        self.proxy = Proxy(self.weed.plain)
        self.addCleanup(self.proxy.server_close)
        self.addCleanup(self.proxy.shutdown)
        self.proxied = f"s3://{self.place}?endpoint={self.proxy.endpoint}&user=gateway&password=file:{self.secret}"

    def test_it_answers_like_our_own_store(self) -> None:
        crates = os.environ.get("STORMPROOF_CRATES", "--locked -p stormproof-systems --features all,objects")
        command = ["cargo", "test", "--offline", *crates.split(), "--test=real", "dss::"]
        env = os.environ | {"STORMPROOF_S3": self.weed.url(self.place), "CI": "true"}
        done = subprocess.run(command, cwd=ROOT, env=env, capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertIn("an_s3_conforms ... ok", done.stdout)

    def test_the_scenario_passes_while_the_server_is_paused_and_killed(self) -> None:
        run = self.scenario(SCENARIO, f"dss_store={self.weed.url(self.place)}")

        def wait_for_an_upload() -> None:
            before = self.weed.keys(self.place)
            until("a part is stored", lambda: run.process.poll() is not None or self.weed.keys(self.place) - before)
            self.assertIsNone(run.process.poll(), run.output())

        wait_for_an_upload()
        self.weed.server.pause()
        time.sleep(3)  # The length of the fault: uploads count as abandoned after it.
        self.weed.server.resume()
        wait_for_an_upload()
        self.weed.server.kill()
        self.weed.server.start()
        wait_for_an_upload()
        run.finish()

    def test_an_idle_node_reports_a_server_that_is_paused_or_down(self) -> None:
        node = self.store(self.weed.url(self.place))
        node.wait_ready()
        self.upload(1)
        self.weed.server.pause()
        try:
            node.wait_troubled("has not answered for 5s; check that it is running")
        finally:
            self.weed.server.resume()
        node.wait_ready()
        self.weed.server.kill()
        try:
            node.wait_troubled("Connection refused.*check that it is running")
        finally:
            self.weed.server.start()
        node.wait_ready()
        self.verify(1)

    def test_a_wrong_authority_key_and_bucket_are_reported_and_mended_without_a_restart(self) -> None:
        ca = Path(shutil.copy(self.authority.ca, self.folder))
        self.secret.unlink()
        node = self.store(self.weed.url("missing", ca=ca, password=f"file:{self.secret}"))
        node.wait_troubled("write the secret into this file")
        self.secret.write_text(f"{SECRET}-not")
        node.wait_troubled("invalid peer certificate.*`ca")
        shutil.copy(self.weed.authority.ca, ca)
        node.wait_troubled("SignatureDoesNotMatch.*check `user` and `password`")
        self.secret.write_text(SECRET)
        node.wait_troubled("NoSuchBucket.*create the bucket")
        self.weed.create("missing")
        node.wait_ready()
        self.upload(1)

    def test_a_real_run_does_not_start_on_a_store_that_cannot_be_used(self) -> None:
        for url, why in {
            self.weed.url(self.place, user="nobody"): "InvalidAccessKeyId",
            self.weed.url(self.place, user="reader"): "writes fail: .*AccessDenied.*s3:PutObject",
            self.weed.url("absent", user="admin"): "NoSuchBucket",
            re.sub("&(cert|key)=[^&]*", "", self.weed.url(self.place)): "cannot be reached",
        }.items():
            self.assertRegex(self.scenario(SCENARIO, f"dss_store={url}").finish(UNUSABLE), why)
        self.assertIsNone(self.weed.ask("GET", "absent"), "the check has created a bucket")

    def test_a_full_bucket_is_reported_and_still_read(self) -> None:
        self.weed.create("small")
        node = self.store(self.weed.url("small/x"))
        node.wait_ready()
        for lsn in 1, 2, 3:
            self.upload(lsn, 500_000)
        until("the oldest snapshot is collected", lambda: len(self.weed.keys("small/x")) == 4)
        self.weed.put("small/ballast", "x" * 100_000)
        quota, enforce = "s3.bucket.quota -name=small -op=set -sizeMB=", "s3.bucket.quota.enforce -apply"
        until("the quota is reached", lambda: "to read only" in self.weed.shell(f"{quota}1", enforce))
        node.wait_troubled("writes fail.*full or read-only")
        self.verify(2)
        self.weed.shell(f"{quota}100", enforce)
        node.wait_ready()
        self.upload(4)

    def test_rules_that_delete_snapshots_or_keep_deleted_ones_get_a_warning(self) -> None:
        self.weed.create("ruled")
        self.weed.put(
            "ruled?versioning=", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
        )
        rule = "<Rule><ID>r</ID><Status>Enabled</Status><Filter><Prefix>a/</Prefix></Filter>{}</Rule>"
        rule = rule.format("<Expiration><Days>3</Days></Expiration>")
        self.weed.put("ruled?lifecycle=", f"<LifecycleConfiguration>{rule}</LifecycleConfiguration>")
        for prefix, expires in {"a": True, "ab": False}.items():
            node = self.store_alone(self.weed.url(f"ruled/{prefix}"))
            self.assertEqual(node.metric("engine_warnings"), 1 + expires)
            self.assertIn("keeps every deleted snapshot", node.output())
            self.assertEqual("deletes snapshots" in node.output(), expires)
            node.kill()

    def test_amazons_forms_of_such_rules_get_a_warning(self) -> None:
        def rule(status: str, condition: str, action: str) -> str:
            return f"<Rule><Status>{status}</Status><Filter>{condition}</Filter>{action}</Rule>"

        expire = "<Expiration><Days>1</Days></Expiration>"
        archive = "<Transition><Days>1</Days><StorageClass>GLACIER</StorageClass></Transition>"
        rules = rule("Disabled", "", expire) + rule("Enabled", "<Tag><Key>k</Key><Value>v</Value></Tag>", expire)
        rules += rule(
            "Enabled", "", "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>"
        )
        rules += rule("Enabled", f"<And><Prefix>{self.prefix}/t</Prefix></And>", archive)
        readable = Reply(200, f"<LifecycleConfiguration>{rules}</LifecycleConfiguration>".encode())
        announced = {"x-amz-expiration": 'expiry-date="Fri, 01 Jan 2027 00:00:00 GMT", rule-id="r"'}
        for lifecycle, headers, warning in [
            (readable, {}, "moves snapshots to an archive"),
            (refusal(403, "AccessDenied"), announced, "deletes snapshots"),
        ]:

            def serve(request: Request, lifecycle: Reply = lifecycle, headers: dict[str, str] = headers) -> Reply:
                reply = lifecycle if "lifecycle=" in request.target else self.proxy.forward(request)
                return Reply(reply.status, reply.body, reply.headers | headers)

            self.proxy.serve = serve
            node = self.store_alone(self.proxied)
            self.assertEqual(node.metric("engine_warnings"), 1)
            self.assertIn(warning, node.output())
            node.kill()

    def store_alone(self, url: str, env: dict[str, str] | None = None) -> Node:
        node = self.cluster("dss_store-0", rest=f'[engines]\ndss_store = "{url}"\n', env=env)["dss_store-0"]
        node.wait_ready()
        return node

    def test_a_store_that_overwrites_gets_no_snapshot(self) -> None:
        def overwrite(request: Request) -> Reply:
            if request.method == "PUT":
                self.weed.ask("DELETE", request.target[1:])
            return self.proxy.forward(request)

        self.proxy.serve = overwrite
        self.assertIn("ignores If-None-Match", self.scenario(SCENARIO, f"dss_store={self.proxied}").finish(UNUSABLE))
        node = self.store(self.proxied)
        node.wait_troubled("ignores If-None-Match")
        (self.folder / "state").write_text("x")
        upload = self.start("snapshot", "put", "t", "state", "--lsn=1", f"--deadline={PATIENCE}")
        until("the upload begins", lambda: "UPLOADING" in self.stormproof("snapshot", "list", f"--deadline={PATIENCE}"))
        failures = node.metric("engine_failures_total")
        until("the store is probed again", lambda: node.metric("engine_failures_total") > failures)
        self.assertEqual(self.proxy.count(lambda request: request.is_upload), 0)
        self.proxy.serve = self.proxy.forward
        upload.finish()

    def test_a_write_is_repeated_after_a_conflict_but_not_while_it_is_slow(self) -> None:
        def serve(request: Request) -> Reply:
            if request.is_upload and self.proxy.count(lambda request: request.is_upload) == 1:
                time.sleep(3)  # The client repeats its request after a second.
                return refusal(409, "ConditionalRequestConflict")
            return self.proxy.forward(request)

        self.proxy.serve = serve
        self.store(self.proxied).wait_ready()
        self.upload(1, 100)
        self.verify(1)
        steps = [request.method for request in self.proxy.requests if "/t/" in request.target]
        self.assertEqual(steps[:3], ["PUT", "HEAD", "PUT"])

    def test_a_bucket_that_is_gone_does_not_make_snapshots_absent(self) -> None:
        node = self.store(self.proxied)
        self.upload(1)
        self.proxy.serve = lambda _: refusal(404, "NoSuchBucket")
        before = len(self.proxy.requests)
        verify = self.start("snapshot", "verify", f"--deadline={PATIENCE}")
        until("a part is asked for", lambda: any("/t/" in request.target for request in self.proxy.requests[before:]))
        node.wait_troubled("NoSuchBucket")
        self.proxy.serve = self.proxy.forward
        self.assertIn("correct", verify.finish())

    def test_a_token_that_the_server_quotes_is_not_shown(self) -> None:
        self.proxy.serve = lambda it: refusal(
            400, "ExpiredToken", f"<Token>{it.headers['x-amz-security-token']}</Token>"
        )
        env = {"AWS_ACCESS_KEY_ID": "gateway", "AWS_SECRET_ACCESS_KEY": "x", "AWS_SESSION_TOKEN": SECRET}
        self.store(f"s3://{self.place}?endpoint={self.proxy.endpoint}", env).wait_troubled("ExpiredToken")

    def test_the_usual_variables_work_and_plain_http_needs_no_other(self) -> None:
        env = {"AWS_ACCESS_KEY_ID": "gateway", "AWS_SECRET_ACCESS_KEY": SECRET, "AWS_ENDPOINT_URL": self.proxy.endpoint}
        no_authorities = {"SSL_CERT_FILE": os.devnull, "SSL_CERT_DIR": str(self.folder / "none")}
        for more in no_authorities, {"AWS_ALLOW_HTTP": "true", "AWS_USER_AGENT": "tuned", "AWS_REGION": "eu-west-1"}:
            self.store_alone(f"s3://{self.place}", env | more).kill()
        last = self.proxy.requests[-1]
        self.assertEqual(last.headers["user-agent"], "tuned")
        self.assertIn("/eu-west-1/", last.headers["authorization"])
        self.store(f"s3://{self.place}", env | {"AWS_ALLOW_HTTP": "false"}).wait_troubled("AWS_ALLOW_HTTP forbids")

    def test_many_objects_are_listed_once_and_an_idle_cluster_lists_nothing(self) -> None:
        # The controller leaves other keys alone, and comes to the orphan on its last page.
        keys = [f"{self.prefix}/other-{number:05}" for number in range(99_999)] + [f"{self.prefix}/t/orphan.1/0"]
        self.proxy.serve = lambda it: listing_of(keys, it) if it.is_listing else self.proxy.forward(it)
        self.store(self.proxied).wait_ready()
        self.stormproof("rcs", "put", "snapshots-collected/t/orphan.1", "x", "--force")
        until("the orphan is deleted", lambda: self.proxy.count(lambda request: b"orphan" in request.body))
        before = len(self.proxy.requests)
        until("it has probed twice", lambda: sum(it.method == "GET" for it in self.proxy.requests[before:]) >= 2)
        self.assertEqual(self.proxy.count(lambda request: request.is_listing), 100)

    def test_orphans_are_collected_although_the_server_lists_in_another_order(self) -> None:
        for territory in "t", "t-1":
            self.weed.put(f"{self.place}/{territory}/orphan.1/[0-549]")
        self.weed.put(f"{self.place}/notes", "x")
        self.store(self.proxied).wait_ready()
        for territory in "t", "t-1":
            self.stormproof("rcs", "put", f"snapshots-collected/{territory}/orphan.1", "x", "--force")
        until("only the foreign object is left", lambda: self.weed.keys(self.place) == {"notes"})
        self.assertEqual(self.proxy.count(lambda request: request.is_listing), 2)


class OnDisk(Snapshots):
    def test_the_scenario_passes_on_our_own_store(self) -> None:
        self.scenario(SCENARIO).finish()

    def test_the_scenario_passes_on_a_folder(self) -> None:
        self.scenario(SCENARIO, f"dss_store=file://{self.folder}/objects").finish()
        self.assertTrue(any(self.folder.glob("objects/*/*/0")))

    def test_a_full_or_read_only_disk_is_reported_and_still_read(self) -> None:
        disk = self.folder / "disk"
        disk.mkdir()
        call("mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", disk)
        self.addCleanup(call, "umount", "--lazy", disk)
        node = self.store(f"file://{disk}/objects")
        self.upload(1)
        # There is room for a short probe, but not for a part.
        (disk / "ballast").write_bytes(bytes(600_000))
        upload = self.start("snapshot", "put", "t", "state", "--lsn=2", f"--deadline={PATIENCE}")
        node.wait_troubled("No space left.*make room")
        upload.kill()
        call("mount", "-o", "remount,ro,bind", disk)
        node.wait_troubled("Read-only file system")
        self.verify(1)
        call("mount", "-o", "remount,rw,bind", disk)
        (disk / "ballast").unlink()
        node.wait_ready()
        self.upload(3)
