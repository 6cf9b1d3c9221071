"""The replicated log on s2-lite with TLS. That server checks neither tokens nor client certificates."""

import json
import time
from typing import Any

from harness import Case, Node, Server, Word, call, until

PORT = 18443
BASIN = "stormproof-logs"
TABLE_BYTES = 32_768
# The exit status of a run that cannot start.
UNUSABLE = 7


class S2:
    """A server that keeps its records in the test's folder."""

    def __init__(self, case: Case) -> None:
        self.case, tls = case, case.authority.server
        (case.folder / "s2").mkdir()
        secured: list[Word] = ["--tls-cert", tls.cert, "--tls-key", tls.key]
        # It drops expired records when it writes or merges tables, so those are small.
        env = {"SL8_L0_SST_SIZE_BYTES": str(TABLE_BYTES)}
        self.server: Server = case.server("s2-lite", f"--port={PORT}", "--local-root=s2", *secured, port=PORT, env=env)

    def url(self, ca: Word | None = None) -> str:
        return f"s2://127.0.0.1:{PORT}/{BASIN}?ca={ca or self.case.authority.ca}&token=file:{self.case.secret}"

    def ask(self, method: str, path: str, body: object = None) -> Any:  # noqa: ANN401 (it is any JSON)
        command: list[Word] = ["curl", "--silent", "--cacert", self.case.authority.ca, "-H", f"s2-basin: {BASIN}"]
        command += ["-H", "content-type: application/json", "-d", json.dumps(body)] if body else []
        return json.loads(call(*command, "-X", method, f"https://127.0.0.1:{PORT}/v1/{path}") or "{}")

    def tail(self, stream: str = "log-0") -> int:
        return int(self.ask("GET", f"streams/{stream}/records/tail").get("tail", {}).get("seq_num", 0))


class Logs(Case):
    def setUp(self) -> None:
        super().setUp()
        self.s2 = S2(self)

    def gateway(self) -> Node:
        settings = f'[settings.rls]\nlogs = 1\n[engines]\nrls = "{self.s2.url()}"\n'
        nodes = self.cluster("rcs-0", "rls-0", "bookie-0", rest=settings)
        # The file must name a bookie, but nothing uses it.
        nodes["bookie-0"].kill()
        node = nodes["rls-0"]
        node.wait_ready()
        return node

    def append(self, text: str) -> str:
        return self.stormproof("log", "append", text, "--json", "--deadline=200")

    def test_the_oracles_pass_while_the_server_is_paused_killed_and_restarted(self) -> None:
        run, server = self.scenario("fast/rls_engines.toml", f"rls={self.s2.url()}"), self.s2.server
        until("the run is under way", lambda: self.s2.tail() > 20 or run.process.poll() is not None)
        server.pause()
        time.sleep(2)
        server.resume()
        time.sleep(1)
        server.kill()
        server.start()
        before = self.s2.tail()
        run.finish()
        self.assertGreater(self.s2.tail(), before)

    def test_a_log_goes_on_after_all_its_records_have_expired_and_keeps_its_retention(self) -> None:
        retention = {"retention_policy": {"age": 2}}
        self.s2.ask("POST", "basins", {"basin": BASIN})
        self.s2.ask("POST", "streams", {"stream": "log-0", "config": retention})
        gateway = self.gateway()
        self.assertEqual(gateway.metric("engine_warnings"), 1)
        self.assertIn("log-0 deletes records after 2 s", gateway.output())
        for text in ["first", "second"]:
            self.append(text)
        gateway.kill()
        self.s2.ask("POST", "streams", {"stream": "filler"})

        def have_expired() -> bool:
            time.sleep(3)
            self.s2.ask("POST", "streams/filler/records", {"records": [{"body": "x" * 2 * TABLE_BYTES}]})
            return not self.s2.ask("GET", "streams/log-0/records?seq_num=0").get("records")

        until("all have expired", have_expired)
        self.gateway()
        self.assertEqual(json.loads(self.append("third"))["lsn"], 3)
        self.assertEqual(self.s2.ask("GET", "streams/log-0")["retention_policy"], retention["retention_policy"])

    def test_an_outage_shows_until_it_is_over(self) -> None:
        gateway = self.gateway()
        self.s2.server.kill()
        gateway.wait_troubled(f"{PORT}/{BASIN}")
        self.s2.server.start()
        gateway.wait_ready()
        self.append("after")
        self.assertEqual(self.s2.tail("log-0-epochs"), 1, "a probe writes nothing")

    def test_a_record_of_another_program_shows(self) -> None:
        gateway = self.gateway()
        self.s2.ask("POST", "streams/log-0/records", {"records": [{"body": "stray"}]})
        self.start("log", "append", "text", "--deadline=200")
        gateway.wait_troubled("log 0: record 0 of the stream was not written by a log")

    def test_a_server_of_another_authority_is_refused(self) -> None:
        url = self.s2.url(self.authority.create("stranger").cert)
        self.assertIn("certificate", self.scenario("fast/rls_engines.toml", f"rls={url}").finish(UNUSABLE))
