"""Measures the failing runs that a processor second yields, with each planted defect in a general scenario.

Run it in the top folder. With `--before`, another built checkout runs its own scenarios in turn with this one.
"""

import argparse
import json
import os
import re
import statistics
import subprocess
import tempfile
import tomllib
from dataclasses import dataclass
from pathlib import Path

# The general scenario of each defect whose negative scenario was written for it, and so has no `like`.
GENERAL = {
    "edge_custody": (1, 2, 3, 4),
    "workspace_locks": (5, 6, 7),
    "workspace_ledger": (8, 9, 10, 11, 12),
    "workspace_files": (13, 14, 15),
    "dss_snapshots": (17,),
    "rcs_main": (31, 32, 33, 34, 35),
    "territory_moves": (37, 38),
    "territory_hubs": (44,),
    "territory_growth": (46,),
    "territory_shadow": (49,),
    "archive_main": (55,),
}


@dataclass
class Defect:
    name: str
    scenario: str

    @property
    def number(self) -> int:
        return int(self.name[1:])


@dataclass
class Yield:
    runs: int
    failures: int
    seconds: float

    @property
    def rate(self) -> float:
        """Failures a second. Half a failure is added, so that a defect that was missed has a ratio too."""
        return (self.failures + 0.5) / self.seconds


def defects() -> list[Defect]:
    """All planted defects that have a negative scenario."""
    general = {number: name for name, numbers in GENERAL.items() for number in numbers}
    found = []
    for file in Path("scenarios/negative").glob("*.toml"):
        negative = tomllib.loads(file.read_text())
        name = negative["expect"]["defect"]
        found.append(Defect(name, Path(negative["like"]).stem if "like" in negative else general[int(name[1:])]))
    return sorted(found, key=lambda defect: defect.number)


def measure(program: Path, checkout: Path, defect: Defect, seeds: str, seconds: float) -> Yield:
    """Sweeps the defect's general scenario on one thread."""
    text = (checkout / "scenarios/fast" / f"{defect.scenario}.toml").read_text()
    # Any failure counts here, but a file with a defect has to name one of its oracles.
    oracle = tomllib.loads(text)["expect"]["oracles"][0]
    keys = f'[expect]\ndefect = "{defect.name}"\ncaught_by = "{oracle}"'
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder) / "planted.toml"
        file.write_text(re.sub(r"^\[expect\]", keys, text, flags=re.M))
        options = ["--seeds", seeds, "--time", f"{seconds}s", "--all", "--json", "--jobs", "1", "--recheck", "0"]
        # Some defects make a run go on until the memory is full.
        options += ["--run-limit", "2s"]
        before = os.times()
        output = subprocess.run([program, "sweep", file, *options], stdout=subprocess.PIPE, check=False).stdout
        after = os.times()
    result = json.loads(output.splitlines()[-1])["scenarios"][0]
    used = after.children_user + after.children_system - before.children_user - before.children_system
    return Yield(result["runs"], result["runs"] - result["passed"], used)


def summarise(title: str, now: list[Yield], before: list[Yield]) -> None:
    """Prints geometric means over the defects."""
    found = sum(one.failures > 0 for one in now)
    failures = statistics.geometric_mean(one.rate for one in now)
    runs = statistics.geometric_mean(one.runs / one.seconds for one in now)
    print(f"{title}: {found} of {len(now)} found, {failures:.2f} failures and {runs:.1f} runs a second")
    if before:
        summarise("  before", before, [])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("--before", type=Path, help="a checkout with target/release/stormproof")
    parser.add_argument("--seconds", type=float, default=5, help="for each defect and build")
    parser.add_argument("--seeds", default="0..1000000")
    parser.add_argument("--only", choices=["even", "odd"], help="tune on the even defects, and judge on the odd ones")
    args = parser.parse_args()
    for half, parity in (("even", 0), ("odd", 1)):
        if args.only not in (None, half):
            continue
        now: list[Yield] = []
        before: list[Yield] = []
        for defect in (defect for defect in defects() if defect.number % 2 == parity):
            now.append(measure(args.program, Path(), defect, args.seeds, args.seconds))
            if args.before:
                program = args.before / "target/release/stormproof"
                before.append(measure(program, args.before, defect, args.seeds, args.seconds))
            cells = [f"{one.failures:>4} of {one.runs:>4} in {one.seconds:4.1f} s" for one in now[-1:] + before[-1:]]
            print(f"{defect.name:<5} {defect.scenario:<28} {'   before: '.join(cells)}", flush=True)
        summarise(f"{half} defects", now, before)


if __name__ == "__main__":
    main()
