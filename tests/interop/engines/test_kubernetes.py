"""A real kube-apiserver on our own server of etcd's protocol, while its leader is killed."""

import json
import ssl
import threading
import urllib.error
import urllib.request
from collections.abc import Iterator
from typing import Any

from harness import PATIENCE, SECRET, Case, Node, Word, call, until

PORT = 16443
MEMBERS = {f"rcs-{at}": f"127.0.0.1:{12379 + at}" for at in range(3)}
MAPS = "/api/v1/namespaces/default/configmaps"
# Kubernetes' limit for a ConfigMap.
LARGE = "x" * ((1 << 20) - 10)
Json = dict[str, Any]


class Kubernetes(Case):
    def setUp(self) -> None:
        super().setUp()
        self.nodes = self.cluster(*MEMBERS, rest="[etcd]\n" + "".join(f'{n} = "{at}"\n' for n, at in MEMBERS.items()))
        (self.folder / "tokens.csv").write_text(f"{SECRET},admin,admin,system:masters\n")
        tls, accounts = self.authority.server, self.authority.create("accounts").key
        call("openssl", "ec", "-in", accounts, "-pubout", "-out", accounts.with_suffix(".pub"))
        settings: dict[str, Word | int] = {
            "etcd-servers": ",".join(f"http://{address}" for address in MEMBERS.values()),
            "bind-address": "127.0.0.1",
            # It must name an address other than loopback, and never uses it without a reconciler.
            "advertise-address": "192.0.2.1",
            "endpoint-reconciler-type": "none",
            "secure-port": PORT,
            "tls-cert-file": tls.cert,
            "tls-private-key-file": tls.key,
            "token-auth-file": "tokens.csv",
            "service-account-issuer": "https://localhost",
            "service-account-key-file": accounts.with_suffix(".pub"),
            "service-account-signing-key-file": accounts,
            "service-cluster-ip-range": "10.0.0.0/24",
            "feature-gates": "WatchList=true",
        }
        self.leader()
        self.server("kube-apiserver", *(f"--{name}={value}" for name, value in settings.items()), port=PORT)
        until("the default namespace exists", lambda: self.ask("GET", "/api/v1/namespaces/default"))

    def lines(self, method: str, path: str, body: Json | None = None) -> Iterator[Json]:
        headers = {"authorization": f"Bearer {SECRET}", "content-type": "application/json"}
        data = json.dumps(body).encode() if body else None
        request = urllib.request.Request(f"https://127.0.0.1:{PORT}{path}", data, headers, method=method)
        trust = ssl.create_default_context(cafile=self.authority.ca)
        with urllib.request.urlopen(request, timeout=PATIENCE, context=trust) as answer:
            yield from map(json.loads, answer)

    def ask(self, method: str, path: str, body: Json | None = None) -> Json | None:
        """None if it fails."""
        try:
            return next(self.lines(method, path, body))
        except urllib.error.HTTPError as refusal:
            refusal.close()
            return None

    def create(self, name: str, text: str) -> None:
        """A request that failed may have been executed."""
        made = {"metadata": {"name": name}, "data": {"text": text}}
        until(f"{name} exists", lambda: self.ask("POST", MAPS, made) or self.ask("GET", f"{MAPS}/{name}"))

    def leader(self) -> str:
        return until(
            "one leads", lambda: [n for n, it in self.nodes.items() if "\nrcs_leader 1" in it.get("/metrics")]
        )[0]

    def listed(self) -> list[str]:
        names: list[str] = []
        rest = ""
        while True:
            page = next(self.lines("GET", f"{MAPS}?limit=7&continue={rest}"))
            names += [item["metadata"]["name"] for item in page["items"]]
            if not (rest := page["metadata"].get("continue")):
                return names

    def test_objects_are_created_listed_and_watched(self) -> None:
        names, watched = [f"map-{number:02}" for number in range(60)], list[str]()
        start = until("it lists", lambda: self.ask("GET", MAPS))["metadata"]["resourceVersion"]

        def watch() -> None:
            for event in self.lines("GET", f"{MAPS}?watch=true&resourceVersion={start}"):
                watched.append(event["object"]["metadata"].get("name", event["type"]))
                if watched[-1] == names[-1]:
                    return

        threading.Thread(target=watch, daemon=True).start()
        for number, name in enumerate(names):
            killed = self.leader() if number % 20 == 10 else None
            if killed:
                self.nodes[killed].kill()
            self.create(name, LARGE if number % 20 == 11 else name)
            if killed:
                self.nodes[killed] = node = Node(self.folder / "cluster.toml", killed, self.nodes[killed].port, {})
                self.addCleanup(node.kill)
        until("the watch has seen all", lambda: len(watched) >= len(names))
        self.assertEqual(watched, names)
        self.assertEqual(self.listed(), names)
        self.assertEqual(next(self.lines("GET", f"{MAPS}/map-11"))["data"]["text"], LARGE)

        # A streaming list ends with a bookmark once the cache knows from watch progress that it is current.
        streamed = "watch=true&sendInitialEvents=true&allowWatchBookmarks=true&resourceVersionMatch=NotOlderThan"
        kinds = (event["type"] for event in self.lines("GET", f"{MAPS}?{streamed}"))
        self.assertEqual([next(kinds) for _ in range(len(names) + 1)], ["ADDED"] * len(names) + ["BOOKMARK"])
