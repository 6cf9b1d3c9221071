"""Prints the processor seconds to the first failure of each flawed application, for two builds of the simulator.

Then it checks that the correct applications raise no alarm. Run it from the project's top folder.
"""

import argparse
import json
import os
import select
import shutil
import signal
import subprocess
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

import truth_table
from checking import HERE, OUT, STORMPROOF, demand, stormproof

SHOP4 = truth_table.Library(
    "shop4", "1", "", {"curl": "curl", "redis-server": "redis-server", "sqlite3": "sqlite3"}, home=HERE
)
START_VALUES = truth_table.Library("start_values", "1", "", {"curl": "curl"}, home=HERE)
# What the audit of shop4 prints for each mistake.
HARMS = {"A": "a mail is lost", "B": "an order is paid twice", "C": "a refund is lost", "D": "a receipt is lost"}
POLL_SECONDS = 1


@dataclass(frozen=True)
class Case:
    name: str
    install: Callable[[], Path]
    # A part of the signature, unless the application is correct.
    harm: str | None


def own_scenario(library: truth_table.Library, name: str, mistake: str = "none") -> Path:
    library.install(OUT / name)
    scenario = OUT / name / "stormproof.toml"
    scenario.write_text(scenario.read_text().replace('MISTAKE = "none"', f'MISTAKE = "{mistake}"'))
    return scenario


def cases() -> list[Case]:
    found = [Case(row.name, row.scenario, row.signature) for row in truth_table.rows() if not row.library.pins]
    for mistake in [*HARMS, "none"]:
        name = f"shop4-{mistake}"
        found.append(Case(name, partial(own_scenario, SHOP4, name, mistake), HARMS.get(mistake)))
    return [*found, Case("start_values", partial(own_scenario, START_VALUES, "start-values"), None)]


def seconds_of_tree(root: int) -> float:
    """The processor time of a running process and all its descendants, living or reaped."""
    ticks: dict[int, int] = {}
    children: dict[int, list[int]] = {}
    for stat in Path("/proc").glob("[0-9]*/stat"):
        # A process may end in the meantime.
        with suppress(OSError):
            process, fields = int(stat.parent.name), stat.read_text().rpartition(")")[2].split()
            ticks[process] = sum(map(int, fields[11:15]))
            children.setdefault(int(fields[1]), []).append(process)
    tree = [root]
    for process in tree:
        tree += children.get(process, [])
    return sum(ticks.get(process, 0) for process in tree) / os.sysconf("SC_CLK_TCK")


def first_failure(program: str, scenario: Path, harm: str, first_seed: int, budget: float) -> str:
    """Sweeps until the first failure is printed, so that its diagnosis does not count."""
    flags = ["--seeds", f"{first_seed}..{first_seed + 10_000}", "--jobs", "1", "--recheck", "0", "--json"]
    with (
        TemporaryDirectory() as scratch,
        subprocess.Popen(
            [program, "sweep", str(scenario), *flags],
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            env=os.environ | {"TMPDIR": scratch},
            start_new_session=True,
        ) as sweep,
    ):
        assert sweep.stdout
        try:
            while not select.select([sweep.stdout], [], [], POLL_SECONDS)[0]:
                if seconds_of_tree(sweep.pid) > budget:
                    return f"over {budget:.0f}"
            seconds = seconds_of_tree(sweep.pid)
            verdict = json.loads(sweep.stdout.readline() or "{}")
        finally:
            os.killpg(sweep.pid, signal.SIGKILL)
    demand(bool(verdict.get("signature")), f"this ends without a failure: {program} sweep {scenario}")
    cell = f"{seconds:.0f}, seed {verdict['seed']}"
    return cell if harm in verdict["signature"] else f"{cell}, but {verdict['signature']}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("before", help="the build to compare with")
    parser.add_argument("cases", nargs="*")
    parser.add_argument("--budget", type=float, default=120, help="processor seconds for each cell")
    parser.add_argument("--first-seed", type=int, default=0)
    parser.add_argument("--safe-seeds", type=int, default=8, help="seeds for each correct application")
    given = parser.parse_intermixed_args()
    names = [case.name for case in cases()]
    demand(set(given.cases) <= set(names), f"the cases are {', '.join(names)}")
    demand(shutil.which(given.before) is not None, f"there is no program {given.before}")
    chosen = [case for case in cases() if case.name in (given.cases or names)]

    print("| processor seconds to the first failure | now | before |\n|---|--:|--:|", flush=True)
    for case in chosen:
        if case.harm:
            scenario, programs = case.install(), (STORMPROOF, given.before)
            cells = [
                first_failure(program, scenario, case.harm, given.first_seed, given.budget) for program in programs
            ]
            print(f"| {case.name} | {' | '.join(cells)} |", flush=True)
    for case in chosen:
        if not case.harm:
            seeds = f"{given.first_seed}..{given.first_seed + given.safe_seeds}"
            swept = stormproof("sweep", case.install(), "--seeds", seeds, "--jobs", 1, "--recheck", 0)
            demand(swept.returncode == 0, f"{case.name} does not pass:\n{swept.stdout}{swept.stderr}")
            print(f"{case.name} passes seeds {seeds}", flush=True)


main()
