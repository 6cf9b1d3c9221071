"""The routing service on a real etcd with TLS, client certificates and a user who has rights on one prefix only."""

import json
import re
import time
from collections.abc import Callable
from typing import Any

from harness import SECRET, Authority, Case, Node, Running, Server, Word, call, until

MIB = 1 << 20
# The name of the user, of its role, and of the prefix that it may use.
NAME = "stormproof"


class Etcd:
    """A secured cluster that is ready when this returns. `flags` go to every member."""

    def __init__(self, case: Case, members: int = 3, *flags: Word) -> None:
        self.case, authority = case, case.authority
        signed: list[Word] = ["-CA", authority.ca, "-CAkey", authority.ca.with_suffix(".key")]
        # Without a login, etcd takes the name in a client's certificate for its user.
        self.root = authority.create("root", *signed, "-addext", "basicConstraints=CA:FALSE")
        self.addresses = [f"127.0.0.1:{12379 + 2 * at}" for at in range(members)]
        self.members = [self.launch(at, flags) for at in range(members)]
        until("etcd has a leader", self.leader)
        self.ctl("user", "add", "root", "--no-password")
        self.ctl("user", "grant-role", "root", "root")
        self.ctl("user", "add", f"{NAME}:{SECRET}")
        self.ctl("role", "add", NAME)
        self.grant()
        self.ctl("user", "grant-role", NAME, NAME)
        self.ctl("auth", "enable")

    def launch(self, at: int, flags: tuple[Word, ...]) -> Server:
        peers = [f"http://127.0.0.1:{12380 + 2 * number}" for number in range(len(self.addresses))]
        client, authority = f"https://{self.addresses[at]}", self.case.authority
        settings = {
            "name": f"m{at}",
            "data-dir": self.case.folder / f"etcd-{at}",
            "listen-client-urls": client,
            "advertise-client-urls": client,
            "listen-peer-urls": peers[at],
            "initial-advertise-peer-urls": peers[at],
            "initial-cluster": ",".join(f"m{number}={peer}" for number, peer in enumerate(peers)),
            "cert-file": authority.server.cert,
            "key-file": authority.server.key,
            "trusted-ca-file": authority.ca,
            "client-cert-auth": "true",
            "bcrypt-cost": 4,
        }
        words = [f"--{name}={value}" for name, value in settings.items()]
        return self.case.launch("etcd", *words, *flags, port=12379 + 2 * at)

    def url(self, **changes: Word | None) -> str:
        """The engine's URL. `changes` add or replace options, and None removes one."""
        authority = self.case.authority
        options: dict[str, Word | None] = {
            "ca": authority.ca,
            "cert": authority.client.cert,
            "key": authority.client.key,
            "user": NAME,
            "password": f"file:{self.case.secret}",
        }
        query = "&".join(f"{name}={value}" for name, value in (options | changes).items() if value)
        return f"etcd://{','.join(self.addresses)}/{NAME}?{query}"

    def root_url(self, **changes: Word) -> str:
        """A URL that may compact, which newer servers allow only root."""
        return self.url(cert=self.root.cert, key=self.root.key, user=None, password=None, **changes)

    def ctl(self, *words: Word, at: int | None = None) -> str:
        """Runs etcdctl as root, against one member or any."""
        endpoints = ",".join(f"https://{it}" for it in (self.addresses if at is None else [self.addresses[at]]))
        tls: list[Word] = ["--cacert", self.case.authority.ca, "--cert", self.root.cert, "--key", self.root.key]
        return call("etcdctl", f"--endpoints={endpoints}", *tls, *words, env={"ETCDCTL_API": "3"})

    def ask(self, *words: Word, at: int | None = None) -> Any:  # noqa: ANN401 (it is any JSON)
        """The answer as JSON; None if there is none now."""
        try:
            return json.loads(self.ctl("--write-out=json", "--command-timeout=2s", *words, at=at))
        except AssertionError:
            return None

    def grant(self) -> None:
        self.ctl("role", "grant-permission", NAME, "--prefix", "readwrite", f"{NAME}/")

    def leader(self) -> Server | None:
        for at, member in enumerate(self.members):
            answer = member.process.poll() is None and self.ask("endpoint", "status", at=at)
            if answer and answer[0]["Status"].get("leader") == answer[0]["Status"]["header"]["member_id"]:
                return member
        return None

    def revision(self) -> int:
        return int(until("etcd answers", lambda: self.ask("get", "any"))["header"]["revision"])

    def used_bytes(self) -> int:
        statuses = until("etcd answers", lambda: self.ask("endpoint", "status"))
        return max(int(it["Status"]["dbSizeInUse"]) for it in statuses)

    def has_revision(self, revision: int) -> bool:
        try:
            self.ctl("get", "any", f"--rev={revision}")
        except AssertionError as error:
            assert "has been compacted" in str(error), error
            return False
        return True


class EtcdCase(Case):
    def gateways(self, url: str, count: int = 1) -> list[Node]:
        names = [f"rcs-{at}" for at in range(count)]
        return list(self.cluster(*names, rest=f'[engines]\nrcs = "{url}"\n').values())

    def put(self, key: str, value: str = "v") -> int:
        return int(json.loads(self.stormproof("rcs", "put", key, value, "--json", "--deadline=200"))["revision"])

    def watch(self, key: str) -> Running:
        """Starts a watcher, and waits until it has seen a change."""
        watcher = self.start("rcs", "watch", key, f"--from={self.put(key, 'first')}", "--deadline=200")
        self.sees(watcher, "first")
        return watcher

    def sees(self, watcher: Running, value: str) -> None:
        until(f"the watcher sees {value}", lambda: value in watcher.output() or watcher.process.poll() is not None)
        self.assertIsNone(watcher.process.poll(), watcher.output())

    def short_tokens(self) -> str:
        """A flag for tokens that expire even while they are in use."""
        key = self.authority.create("tokens").key
        public = key.with_suffix(".pub")
        call("openssl", "ec", "-in", key, "-pubout", "-out", public)
        call("openssl", "ec", "-in", key, "-out", key.with_suffix(".ec"))
        return f"--auth-token=jwt,pub-key={public},priv-key={key.with_suffix('.ec')},sign-method=ES256,ttl=3s"


class Scenarios(EtcdCase):
    def disturbed(self, etcd: Etcd, run: Running, disturb: Callable[[], None]) -> None:
        """The run must pass, and write both before and after the disturbance."""
        start = etcd.revision()
        until("the run is under way", lambda: etcd.revision() > start + 30 or run.process.poll() is not None)
        self.assertIsNone(run.process.poll(), run.output())
        disturb()
        after = etcd.revision()
        run.finish()
        self.assertGreater(etcd.revision(), after)

    def test_the_exam_passes_while_the_leader_is_killed(self) -> None:
        etcd = Etcd(self, 3, f"--quota-backend-bytes={16 * MIB}")
        run = self.scenario("fast/rcs_engines.toml", f"rcs={etcd.root_url()}")
        self.disturbed(etcd, run, lambda: until("etcd has a leader", etcd.leader).kill())

    def test_registers_and_locks_pass_while_the_leader_is_paused_and_tokens_expire(self) -> None:
        etcd = Etcd(self, 3, f"--quota-backend-bytes={16 * MIB}", self.short_tokens())

        def pause() -> None:
            leader = until("etcd has a leader", etcd.leader)
            leader.pause()
            until("another member leads", etcd.leader)
            leader.resume()

        self.disturbed(etcd, self.scenario("fast/rcs_registers.toml", f"rcs={etcd.url()}"), pause)

    def test_registers_and_locks_pass_while_all_members_are_killed_and_restarted(self) -> None:
        # Members that restart from a snapshot have forgotten their tokens.
        etcd = Etcd(self, 3, f"--quota-backend-bytes={16 * MIB}", "--snapshot-count=10")

        def restart() -> None:
            for member in etcd.members:
                member.kill()
            for member in etcd.members:
                member.launch()

        self.disturbed(etcd, self.scenario("fast/rcs_registers.toml", f"rcs={etcd.url()}"), restart)


class OldAge(EtcdCase):
    QUOTA = 16 * MIB
    VALUE = "v" * (100 << 10)

    def test_twice_the_quota_is_written_and_watchers_go_on(self) -> None:
        etcd = Etcd(self, 3, f"--quota-backend-bytes={self.QUOTA}")
        nodes = self.gateways(etcd.root_url(quota=str(self.QUOTA)), 2)
        watcher = self.watch("quiet")
        written = 0
        while written < 2 * self.QUOTA:
            # The last ten seconds are never compacted, and must fit into the rest of this small quota.
            until("the history is compacted", lambda: etcd.used_bytes() < 0.6 * self.QUOTA)
            for _ in range(10):
                self.put("large", self.VALUE)
                written += len(self.VALUE)
            if written < self.QUOTA / 4:
                self.assertTrue(etcd.has_revision(1), "there is no need to compact yet")
        self.assertEqual(etcd.ctl("alarm", "list"), "")
        self.put("quiet", "last")
        self.sees(watcher, "last")
        self.assertIn("--auto-compaction-retention", "".join(node.output() for node in nodes))

    def fill(self, etcd: Etcd, share: float) -> None:
        while etcd.used_bytes() < share * self.QUOTA:
            for _ in range(5):
                etcd.ctl("put", "other", self.VALUE)

    def test_a_server_that_somebody_else_compacts_is_left_alone(self) -> None:
        etcd = Etcd(self, 1)
        self.fill(etcd, 0.55)
        etcd.ctl("compact", "2")
        (node,) = self.gateways(etcd.root_url(quota=str(self.QUOTA), compact="true"))
        node.wait_ready()
        # Something must not happen, so there is no condition to wait for. It would be due after ten seconds.
        time.sleep(15)
        self.assertTrue(etcd.has_revision(2))

    def test_the_history_of_other_users_is_kept_by_default(self) -> None:
        etcd = Etcd(self, 1)
        self.fill(etcd, 0.55)
        (node,) = self.gateways(etcd.root_url(quota=str(self.QUOTA)))
        until("the gateway warns", lambda: "`compact=true`" in node.output())
        self.assertTrue(etcd.has_revision(2))

    def test_a_quiet_watcher_survives_the_compactions_of_a_shared_server(self) -> None:
        etcd = Etcd(self, 1)
        (node,) = self.gateways(etcd.url(compact="false"))
        watcher = self.watch("quiet")
        for _ in range(3):
            etcd.ctl("put", "other", "v")
        floor = etcd.revision()
        until("the gateway has caught up", lambda: etcd.ask("get", f"{NAME}/progress").get("kvs"))
        # A poll lasts a second. The watcher learns of the progress when its poll ends.
        time.sleep(5)
        etcd.ctl("compact", str(floor))
        etcd.members[0].kill()
        etcd.members[0].start()
        self.put("quiet", "last")
        self.sees(watcher, "last")
        late = self.stormproof("rcs", "watch", "quiet", "--from=2", status=5)
        self.assertIn(f"before revision {floor} are no longer stored", late)
        node.wait_ready()

    def test_two_idle_clusters_on_one_server_stop_writing(self) -> None:
        etcd = Etcd(self, 1)
        self.gateways(etcd.url(), 3)
        watcher = self.watch("quiet")
        file = self.folder / "second/cluster.toml"
        file.parent.mkdir()
        url = etcd.root_url().replace(f"/{NAME}?", "/second?")
        file.write_text(f'name = "second"\n[nodes]\nrcs-0 = "127.0.0.1:7200"\n[engines]\nrcs = "{url}"\n')
        self.start("node", "--node=rcs-0", "--config", file)
        self.stormproof("rcs", "put", "quiet", "first", "--cluster", file, "--deadline=200")
        self.sees(self.start("rcs", "watch", "quiet", "--from=1", "--cluster", file, "--deadline=200"), "first")

        def is_quiet() -> bool:
            before = etcd.revision()
            time.sleep(6)
            return etcd.revision() == before

        until("nobody writes", is_quiet, 60)
        etcd.ctl("compact", str(etcd.revision()))
        # The watcher starts a new poll meanwhile.
        time.sleep(2)
        self.put("quiet", "last")
        self.sees(watcher, "last")

    def test_a_full_server_shows_with_a_remedy_that_works(self) -> None:
        etcd = Etcd(self, 1, f"--quota-backend-bytes={2 * MIB}")
        (node,) = self.gateways(etcd.url(compact="false"))
        node.wait_ready()
        until(
            "the quota is used up", lambda: etcd.ask("put", "other", self.VALUE) is None and etcd.ctl("alarm", "list")
        )
        node.wait_troubled("NOSPACE.*etcdctl compact.*etcdctl defrag.*etcdctl alarm disarm")
        self.assertTrue(etcd.has_revision(1))
        etcd.ctl("compact", "--physical", str(etcd.revision()))
        etcd.ctl("defrag", "--cluster")
        etcd.ctl("alarm", "disarm")
        node.wait_ready()
        self.put("key")


class Health(EtcdCase):
    def test_a_lost_quorum_and_a_silent_cluster_show_without_traffic(self) -> None:
        etcd = Etcd(self)
        (node,) = self.gateways(etcd.url())
        node.wait_ready()
        for member in etcd.members[:2]:
            member.kill()
        node.wait_troubled("no leader: start or reconnect a majority")
        etcd.members[0].start()
        node.wait_ready()
        for member in etcd.members[::2]:
            member.pause()
        node.wait_troubled("no reply within")
        for member in etcd.members[::2]:
            member.resume()
        node.wait_ready()
        self.put("key")

    def test_a_watcher_leaves_a_paused_member(self) -> None:
        etcd = Etcd(self)
        self.gateways(etcd.url())
        watcher = self.watch("key")
        for at, member in enumerate(etcd.members):
            member.pause()
            self.put("key", f"without-{at}")
            self.sees(watcher, f"without-{at}")
            member.resume()

    def test_a_changed_password_and_lost_rights_show_and_clear(self) -> None:
        etcd = Etcd(self, 1, self.short_tokens())
        (node,) = self.gateways(etcd.url())
        watcher = self.watch("key")
        self.secret.write_text("wrong")
        node.wait_troubled("refuses the login: correct `user` and `password`")
        self.secret.write_text(SECRET)
        node.wait_ready()
        etcd.ctl("role", "revoke-permission", NAME, "--prefix", f"{NAME}/")
        node.wait_troubled("permission denied.*readwrite")
        etcd.grant()
        node.wait_ready()
        self.put("key", "last")
        self.sees(watcher, "last")

    def test_a_replaced_authority_is_read_without_a_restart(self) -> None:
        etcd = Etcd(self, 1)
        trusted = self.folder / "trusted.pem"
        trusted.write_text(Authority(self.folder / "other").ca.read_text())
        (node,) = self.gateways(etcd.url(ca=trusted))
        node.wait_troubled("invalid peer certificate.*`ca=PATH`")
        trusted.write_text(self.authority.ca.read_text())
        node.wait_ready()

    def test_an_old_version_is_only_advice(self) -> None:
        etcd = Etcd(self, 1)
        (node,) = self.gateways(etcd.root_url())
        version = tuple(map(int, re.findall(r"\d+", call("etcd", "--version"))[:3]))
        sound = [(3, 4, 42), (3, 5, 28), (3, 6, 9)]
        is_old = any(version[:2] == it[:2] and version < it for it in sound)
        self.put("key")
        node.wait_ready()
        until("the advice fits the version", lambda: node.metric("engine_warnings") == is_old)
        self.assertEqual("known consistency bugs: upgrade to" in node.output(), is_old)

    def test_a_run_does_not_start_with_wrong_access_and_says_why(self) -> None:
        etcd = Etcd(self, 1)
        other, wrong = Authority(self.folder / "other"), self.folder / "wrong"
        wrong.write_text("wrong")
        for url, remedy in [
            (etcd.url(password=f"file:{wrong}"), "refuses the login"),
            (etcd.url(password="file:missing"), "write the secret into this file"),
            (etcd.url(password=SECRET), "password=file:PATH"),
            (etcd.url(user=None, password=None), "permission denied"),
            (etcd.url().replace(f"/{NAME}?", "/foreign?"), "permission denied"),
            (etcd.url(ca=other.ca), "name its authority"),
            (etcd.url(cert=other.client.cert, key=other.client.key), "`cert"),
            (etcd.url(cert=None, key=None), "`cert"),
            (etcd.url(ca=None, cert=None, key=None), "`tls`"),
        ]:
            with self.subTest(remedy):
                run = self.scenario("fast/rcs_engines.toml", f"rcs={url}")
                self.assertIn(remedy, run.finish(7))
