"""The stream on tansu, a broker of Kafka's protocol, behind a front with mutual TLS, a login and faults."""

import itertools
import json
import struct
import threading
import time
from collections.abc import Callable

from harness import SECRET, Case, Node, Running, Server, Word, until
from kafka_front import CREATE_TOPICS, FETCH, PRODUCE, USER, Fields, Front, Request, compressed, stored, string
from test_s3 import BUCKET, Seaweed

FRONT, BROKER = 19092, 19093
TOPIC_AUTHORIZATION_FAILED = 29
# The exit status of a run that cannot start.
UNUSABLE = 7
NODES = ["rcs-0", "bookie-0", "bookie-1", "bookie-2", "rls-0", "dss_store-0", "dss_controller-0", "territory-0"]
NODES += ["manager-0", "egress-0", "stream-0", "proxy-0", "proxy-1", "proxy-2"]
SETTINGS = """
[settings]
rls = { logs = 1 }
manager = { territories = 1, subgraphs = 1 }
territory = { published = true }
"""
Forward = Callable[[Request], bytes]


class KafkaCase(Case):
    def setUp(self) -> None:
        super().setUp()
        self.front = Front(FRONT, BROKER, self.authority)
        threading.Thread(target=self.front.serve_forever).start()
        self.addCleanup(self.front.server_close)
        self.addCleanup(self.front.shutdown)

    def tansu(self, storage: str = "memory://tansu/", env: dict[str, str] | None = None) -> Server:
        urls = [f"--listener-url=tcp://127.0.0.1:{BROKER}", f"--advertised-listener-url=tcp://127.0.0.1:{FRONT}"]
        return self.server("tansu", "broker", *urls, f"--storage-engine={storage}", port=BROKER, env=env)

    def url(self, **changes: Word | None) -> str:
        """The engine's URL. `changes` add or replace options, and None removes one."""
        tls = self.authority
        options: dict[str, Word | None] = {"ca": tls.ca, "cert": tls.client.cert, "key": tls.client.key}
        options |= {"user": USER, "password": f"file:{self.secret}"} | changes
        query = "&".join(f"{name}={value}" for name, value in options.items() if value)
        return f"kafka://127.0.0.1:{FRONT}/graph" + (f"?{query}" if query else "")

    def assert_once(self, topic: str) -> int:
        """Each record names its own log entry, so no two are equal."""
        values = stored(BROKER, topic)
        self.assertEqual(len(values), len(set(values)), "a record is stored twice")
        return len(values)


class Scenarios(KafkaCase):
    def hubs(self) -> Running:
        """This seed kills and pauses processes, and asks for no fault that a real run may be unable to cause."""
        return self.scenario("fast/territory_hubs.toml", f"stream={self.url()}", seed=7)

    def test_each_record_is_stored_once_although_answers_are_lost_or_throttled_and_batches_compressed(self) -> None:
        self.tansu()
        numbers = itertools.count()

        def unreliable(request: Request, forward: Forward) -> bytes | None:
            response, number = forward(compressed(request)), next(numbers)
            return None if number % 8 == 3 else response[:-4] + struct.pack(">i", 50 * (number % 2))

        self.front.faults[PRODUCE] = unreliable
        self.hubs().finish()
        self.assertGreater(self.assert_once("graph-0") + self.assert_once("graph-1"), 20)
        self.assertGreater(next(numbers), 8)

    def test_the_oracles_pass_while_the_broker_is_paused_killed_and_restarted(self) -> None:
        weed = Seaweed(self.folder / "s3")
        self.addCleanup(weed.stop)
        env = {"AWS_ENDPOINT": f"http://127.0.0.1:{weed.plain}", "AWS_ALLOW_HTTP": "true", "AWS_REGION": "us-east-1"}
        broker = self.tansu(f"s3://{BUCKET}/", env | {"AWS_ACCESS_KEY_ID": "admin", "AWS_SECRET_ACCESS_KEY": SECRET})
        run = self.hubs()
        until("the run publishes", lambda: self.front.seen.count(PRODUCE) > 3 or run.process.poll() is not None)
        broker.pause()
        time.sleep(2)
        broker.resume()
        time.sleep(1)
        broker.kill()
        broker.start()
        before = self.front.seen.count(PRODUCE)
        run.finish()
        self.assertGreater(self.front.seen.count(PRODUCE), before)
        self.assertGreater(self.assert_once("graph-0") + self.assert_once("graph-1"), 20)


class Graph(KafkaCase):
    """One territory with an egress and three proxies."""

    def setUp(self) -> None:
        super().setUp()
        self.broker = self.tansu()
        self.nodes = self.cluster(*NODES, rest=f'{SETTINGS}[engines]\nstream = "{self.url()}"\n')
        self.weights = itertools.count(1)

    def change(self) -> None:
        (self.folder / "edge.csv").write_text(f"from,to,weight\n1,2,{next(self.weights)}\n")
        self.stormproof("territory", "import", "edge.csv", "--deadline=200")

    def publish(self) -> None:
        before = len(stored(BROKER, "graph-0"))
        self.change()
        until("the change is in the topic", lambda: len(stored(BROKER, "graph-0")) > before)

    def test_idle_readers_cost_the_broker_nothing_and_an_outage_shows(self) -> None:
        until("the topic is made", lambda: CREATE_TOPICS in self.front.seen)
        self.publish()
        time.sleep(2)
        before = self.front.seen.count(FETCH)
        time.sleep(5)
        self.assertLessEqual(self.front.seen.count(FETCH) - before, 3, "only the probe fetches, every two seconds")
        self.broker.pause()
        self.nodes["stream-0"].wait_troubled("no answer")
        self.broker.resume()
        self.nodes["stream-0"].wait_ready()
        self.publish()

    def test_a_quota_that_empties_the_answers_shows(self) -> None:
        until("the topic is made", lambda: CREATE_TOPICS in self.front.seen)
        self.publish()
        # A throttle time, no error, no session and no topics.
        self.front.faults[FETCH] = lambda request, _: request.answer(struct.pack(">ihii", 50, 0, 0, 0))
        self.nodes["stream-0"].wait_troubled("ThrottlingQuotaExceeded")
        del self.front.faults[FETCH]
        self.nodes["stream-0"].wait_ready()
        self.publish()

    def test_a_batch_of_a_killed_gateway_that_arrives_late_is_not_stored_again(self) -> None:
        until("the topic is made", lambda: CREATE_TOPICS in self.front.seen)
        self.publish()
        held: list[Request] = []

        def overtaken(request: Request, forward: Forward) -> bytes:
            del self.front.faults[PRODUCE]
            forward(held[0])
            return forward(request)

        self.front.faults[PRODUCE] = lambda request, _: held.append(request)
        self.change()
        until("a batch is on its way", lambda: held)
        gateway = self.nodes["stream-0"]
        gateway.kill()
        time.sleep(0.5)
        self.front.faults[PRODUCE] = overtaken
        self.addCleanup(Node(self.folder / "cluster.toml", "stream-0", gateway.port, {}).kill)
        until("the late batch has arrived", lambda: PRODUCE not in self.front.faults)
        self.publish()
        self.assertGreaterEqual(self.assert_once("graph-0"), 3)


class Refusals(KafkaCase):
    def gateway(self, url: str, *others: str) -> Node:
        return self.cluster(
            "stream-0", *others, rest=f"{SETTINGS if others else ''}[engines]\nstream = {json.dumps(url)}\n"
        )["stream-0"]

    def test_each_mechanism_logs_in(self) -> None:
        self.tansu()
        for mechanism in ["SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN"]:
            gateway = self.gateway(self.url(mechanism=mechanism))
            gateway.wait_ready()
            gateway.kill()

    def test_a_run_says_what_it_lacks(self) -> None:
        self.tansu()
        plain = self.url(ca=None, cert=None, key=None)
        for url, remedy in [
            (plain, "need TLS"),
            (self.url(cert=None, key=None), "client certificate"),
            (self.url(ca=self.authority.create("stranger").cert), "TLS: invalid peer certificate"),
            (self.url(user=None, password=None), "`user` and `password`"),
            (self.url(user="stranger"), "stranger cannot log in"),
        ]:
            self.assertIn(remedy, self.scenario("fast/territory_hubs.toml", f"stream={url}").finish(UNUSABLE))

    def test_a_wrong_password_shows_and_the_right_one_needs_no_restart(self) -> None:
        self.tansu()
        self.secret.write_text("wrong")
        gateway = self.gateway(self.url())
        gateway.wait_troubled("cannot log in")
        self.secret.write_text(SECRET)
        gateway.wait_ready()

    def test_a_topic_that_may_not_be_created_shows_with_the_reason(self) -> None:
        self.tansu()

        def refuse(request: Request, _: Forward) -> bytes:
            name = Fields(request.body[4:])
            topic = string(name.take(name.number(2)).decode())
            return request.answer(
                struct.pack(">ii", 0, 1) + topic + struct.pack(">h", TOPIC_AUTHORIZATION_FAILED) + string("no")
            )

        self.front.faults[CREATE_TOPICS] = refuse
        gateway = self.gateway(self.url(), *(name for name in NODES if name != "stream-0"))
        gateway.wait_troubled("graph-0: it cannot be created.*TopicAuthorizationFailed")
        del self.front.faults[CREATE_TOPICS]
        gateway.wait_ready()
