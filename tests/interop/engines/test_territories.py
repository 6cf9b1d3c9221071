"""A graph whose routes are in an etcd, whose logs are in an S2 and whose snapshots are in an S3, all with TLS."""

import csv
import random

from harness import Case, until
from test_etcd import Etcd
from test_s2 import S2
from test_s3 import Seaweed

HOSTS = [f"territory-{number}" for number in range(5)]
NODES = ["rcs-0", "bookie-0", "rls-0", "dss_store-0", "dss_controller-0", *HOSTS, "manager-0", "manager-1"]
# Snapshots come often enough to need the S3.
SETTINGS = """
[settings]
rls = { logs = 4 }
manager = { territories = 4, subgraphs = 16 }
territory = { snapshot_entries = 4 }
"""


class Elsewhere(Case):
    def territory(self, *words: str) -> None:
        self.stormproof("territory", *words, "--deadline=200")

    def exported(self, name: str) -> dict[str, int]:
        self.territory("export", name)
        with (self.folder / name).open() as file:
            return {f"{row['from']},{row['to']}": int(row["weight"]) for row in csv.DictReader(file)}

    def test_the_graph_comes_back_edge_by_edge_after_moves_and_the_loss_of_a_host(self) -> None:
        weed = Seaweed(self.folder / "s3")
        self.addCleanup(weed.stop)
        engines = f'rcs = "{Etcd(self, 1).url()}"\nrls = "{S2(self).url()}"\ndss_store = "{weed.url()}"\n'
        nodes = self.cluster(*NODES, rest=f"{SETTINGS}[engines]\n{engines}")
        dice = random.Random(7)
        edges = {f"{dice.randrange(900)},{dice.randrange(900)}": dice.randint(1, 9) for _ in range(5_000)}
        lines = [f"{edge},{weight}\n" for edge, weight in edges.items()]
        (self.folder / "graph.csv").write_text("from,to,weight\n" + "".join(lines))
        self.territory("import", "graph.csv")
        self.territory("migrate", "3", "--to=0")
        self.assertEqual(self.exported("moved.csv"), edges)

        nodes["territory-1"].kill()
        self.territory("migrate", "5", "--to=3")
        decayed = self.exported("decayed.csv")
        # An outage lets weights decay, and nothing else.
        self.assertEqual({edge: weight for edge, weight in decayed.items() if weight > edges.get(edge, 0)}, {})
        self.assertGreater(len(decayed), 4_000)
        until("there are snapshots", lambda: self.stormproof("snapshot", "list").count("COMMITTED") >= 4)
        self.assertGreaterEqual(self.stormproof("snapshot", "verify").count("correct"), 4)
