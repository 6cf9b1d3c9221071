"""The AT Protocol's directory and relay, and an OpenTelemetry collector, behind a private authority."""

import shutil

from harness import SECRET, Authority, Case, Node, until
from https import Https

PORT = 8443
URL = f"https://localhost:{PORT}"


class Private(Case):
    def setUp(self) -> None:
        super().setUp()
        self.service = Https(self.authority, PORT)
        self.addCleanup(self.service.stop)
        self.other = Authority(self.folder / "other")


class Atproto(Private):
    def nodes(self, directory: str, relay: str) -> dict[str, Node]:
        engines = f'[engines]\ndirectory = "{directory}"\nrelay = "{relay}"\npds = "sockets://public"'
        return self.cluster("directory-0", "pds-0", "relay-0", "mesh-0", "audit-0", rest=engines)

    def test_the_gateways_follow_the_health_of_their_service_alone(self) -> None:
        shutil.copy(self.other.ca, self.folder / "ca.pem")
        url = f"{URL}?ca=ca.pem&cert=tls/client.pem&key=tls/client.key"
        nodes = self.nodes(url, url)
        gateways = [nodes["directory-0"], nodes["relay-0"]]
        for gateway in gateways:
            gateway.wait_troubled("certificate.*check the options `ca`")
        shutil.copy(self.authority.ca, self.folder / "ca.pem")
        for gateway in gateways:
            gateway.wait_ready()
        # Questions and the stream use the options too, not only the probes.
        for path in "/export", "/xrpc/com.atproto.sync.subscribeRepos":
            until(f"{path} is asked for", lambda: any(it.startswith(path) for it, _ in self.service.requests))  # noqa: B023
        self.service.status = 503
        for gateway in gateways:
            gateway.wait_troubled("503")
        self.service.status = 429
        for gateway in gateways:
            gateway.wait_ready()
        self.service.stop()
        for gateway in gateways:
            gateway.wait_troubled("refused")
        nodes["pds-0"].wait_for("^ready")

    def test_a_url_without_options_still_leads_only_to_public_addresses(self) -> None:
        self.nodes(URL, URL)["directory-0"].wait_troubled("no public address")

    def test_a_login_that_the_release_accepted_gives_a_warning_and_is_never_printed(self) -> None:
        url = f"https://me:{SECRET}@localhost:{PORT}?ca=tls/ca.pem&cert=tls/client.pem&key=tls/client.key"
        nodes = self.nodes(url, url)
        for gateway in nodes["directory-0"], nodes["relay-0"]:
            gateway.wait_ready()
            self.assertEqual(gateway.metric("engine_warnings"), 1)

    def test_options_that_cannot_be_honoured_are_refused(self) -> None:
        for url, why in {
            f"{URL}?token=env:TOKEN": "option 1 of the URL is unknown",
            f"https://me:{SECRET}/@localhost:{PORT}": "takes no login",
            f"http://localhost:{PORT}?ca=tls/ca.pem": "the scheme decides",
            f"{URL}?ca=missing.pem": "name a PEM file",
        }.items():
            self.assertIn(why, self.scenario("fast/atproto_consumers.toml", f"directory={url}").finish(7))


class Otlp(Private):
    def node(self, **options: object) -> Node:
        env = {f"OTEL_EXPORTER_OTLP_{name}": str(value) for name, value in options.items()}
        env |= {"OTEL_EXPORTER_OTLP_ENDPOINT": f"{URL}/{SECRET}", "OTEL_METRIC_EXPORT_INTERVAL": "200"}
        return self.cluster("rcs-0", rest="", env=env | {"SSL_CERT_FILE": str(self.folder / "system.pem")})["rcs-0"]

    def test_the_variables_for_metrics_come_first_and_failures_name_their_cause(self) -> None:
        ca = self.folder / "ca.pem"
        shutil.copy(self.other.ca, ca)
        node = self.node(
            CERTIFICATE=self.authority.ca,
            METRICS_CERTIFICATE=ca,
            CLIENT_CERTIFICATE=self.authority.client.cert,
            METRICS_CLIENT_KEY=self.authority.client.key,
            HEADERS="general=1",
            METRICS_HEADERS=f"api-key={SECRET}",
        )
        until("the cause is logged", lambda: "invalid peer certificate" in node.output())
        shutil.copy(self.authority.ca, ca)
        until("the export works", lambda: "takes the metrics again" in node.output())
        path, headers = self.service.requests[0]
        self.assertEqual((path, headers["api-key"], headers["general"]), (f"/{SECRET}/v1/metrics", SECRET, None))
        self.service.status = 401
        until("the status is logged", lambda: "http status: 401" in node.output())

    def test_the_authorities_of_the_system_are_trusted(self) -> None:
        shutil.copy(self.authority.ca, self.folder / "system.pem")
        self.node(CLIENT_CERTIFICATE=self.authority.client.cert, CLIENT_KEY=self.authority.client.key)
        until("metrics arrive", lambda: self.service.requests)

    def test_a_wrong_file_stops_the_node_at_its_start(self) -> None:
        cert = self.authority.client.cert
        cases: dict[str, dict[str, object]] = {
            "no certificate": {"CERTIFICATE": self.secret},
            "belong together": {"CLIENT_CERTIFICATE": cert},
            "name the key of": {"CLIENT_CERTIFICATE": cert, "CLIENT_KEY": self.other.client.key},
        }
        for why, options in cases.items():
            self.assertIn(why, self.node(**options).finish(22))
