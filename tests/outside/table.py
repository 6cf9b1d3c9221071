"""`make outside-bugs`: looks for each bug of bugs.toml in both of its versions, and prints the book's table.

It fails if a bug is not found although no reason is given, or if a good version fails in any way but through a bug
that `also` names. A shrunk file must fail on the bad version and pass on the good one.
"""

import argparse
import functools
import json
import re
import sys
import tomllib
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from programs import HERE, OUT, Json, Program, build, seeds_of

SHRINK_TIME = "5s"
FOUND = """\
| bug | bad | good | seeds to failure | seconds | good passes | steps | shrunk | events | shrunk | file shown | aimed |
|---|---|---|--:|--:|--:|--:|--:|--:|--:|---|---|"""
MISSED = """| missed | bad | good | seeds | reason |
|---|---|---|--:|---|"""


@dataclass(frozen=True)
class Bug:
    """An entry of bugs.toml, which explains the fields."""

    crate: str
    about: str
    link: str
    bad: str
    good: str
    scenario: str | None = None
    failure: str = ""
    aimed: str = "no"
    also: Sequence[str] = ()
    also_seeds: Sequence[int] = ()
    fix: Json | None = None
    miss: str | None = None

    def row(self, *cells: object) -> str:
        first = f"[{self.crate}]({self.link}): {self.about}", self.bad, self.good
        return f"| {' | '.join(map(str, first + cells))} |"


def first_failure(program: Program, scenario: str, signature: str) -> int | None:
    """The first of the scenario's seeds that fails with a matching signature."""
    seeds = seeds_of(scenario)
    while seeds:
        swept = program.sweep(scenario, seeds, "--stop-after-failures", "8").lines[-1]
        failures = swept["scenarios"][0]["failures"]
        if matching := [it["first_seed"] for it in failures if re.search(signature, it["signature"])]:
            return int(min(matching))
        seeds = seeds[swept["runs"] :]
    return None


@functools.cache
def failures_of(program: Program, scenario: str) -> list[Json]:
    return list(program.sweep(scenario, seeds_of(scenario)).lines[-1]["scenarios"][0]["failures"])


def unexplained_failures(bug: Bug, scenario: str) -> list[Json]:
    """The failures of the good version, except those of `also_seeds` with the signature of a file in `also`."""
    good = build(bug.crate, bug.good)
    others = set()
    for file in bug.also:
        signature = good.run("run", file).lines[-1]["signature"]
        if signature is None or re.search(bug.failure, signature):
            sys.exit(f"{file} must show another failure than {bug.link} on {bug.good}, but shows {signature}")
        others.add(signature)
    # A signature may be as general as "a batch is lost", so it excuses only one seed whose cause is known.
    return [
        it
        for it in failures_of(good, scenario)
        if it["signature"] not in others or it["count"] > 1 or it["first_seed"] not in bug.also_seeds
    ]


def shows_fixed_file(program: Program, shrunk: Path, fix: Json | None) -> bool:
    """Whether a step on the screen has a line of the file that the fix changed."""
    assert fix, "a bug that is found needs its `fix` in bugs.toml"
    story = program.run("explain", shrunk).lines[-1]["story"]
    shrunk.with_suffix(".json").write_text(json.dumps(story))
    places = [step["place"] for step in story["steps"] if step["place"] and step["rank"] <= story["shown"]]
    return any(place["file"].endswith(fix["file"]) for place in places)


def measure(bug: Bug, scenario: str, seed: int, problems: list[str]) -> str:
    """The row of a bug that this seed shows first."""
    bad, seeds = build(bug.crate, bug.bad), seeds_of(scenario)
    tried = seeds[: seeds.index(seed) + 1]
    seconds = bad.sweep(scenario, tried).seconds
    file = OUT / f"{bug.crate}-{bug.link.rsplit('/', 1)[1]}.toml"
    options = ["--seed", str(seed), "--time", SHRINK_TIME, "--jobs", "1"]
    shrunk = bad.run("shrink", scenario, *options, "--out", file).lines[-1]
    if bad.run("run", file).lines[-1]["signature"] != shrunk["signature"]:
        problems.append(f"{file} does not fail on {bug.bad}")
    if signature := build(bug.crate, bug.good).run("run", file).lines[-1]["signature"]:
        problems.append(f"{file} fails on {bug.good}: {signature}")
    steps = f"{shrunk['steps']['before']:,} | {shrunk['steps']['after']:,}"
    events = f"{shrunk['before']['events']:,} | {shrunk['after']['events']:,}"
    shown = "yes" if shows_fixed_file(bad, file, bug.fix) else "no"
    failing = sum(it["count"] for it in failures_of(build(bug.crate, bug.good), scenario))
    passes = f"{len(seeds) - failing:,} of {len(seeds):,}" if failing else f"{len(seeds):,}"
    return bug.row(len(tried), f"{seconds:.1f}", passes, steps, events, shown, bug.aimed)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("crates", nargs="*", help="only the bugs of these")
    bugs = [Bug(**entry) for entry in tomllib.loads((HERE / "bugs.toml").read_text())["bug"]]
    known = sorted({bug.crate for bug in bugs})
    crates = parser.parse_args().crates or known
    if unknown := set(crates) - set(known):
        parser.error(f"bugs.toml has no bug of {', '.join(unknown)}; choose from {', '.join(known)}")
    missed: list[str] = []
    problems: list[str] = []
    print(FOUND, flush=True)
    for bug in (bug for bug in bugs if bug.crate in crates):
        if bug.scenario is None:
            missed.append(bug.row("not run", bug.miss))
        elif (seed := first_failure(build(bug.crate, bug.bad), bug.scenario, bug.failure)) is None:
            missed.append(bug.row(len(seeds_of(bug.scenario)), bug.miss or "unknown"))
            if bug.miss is None:
                problems.append(f"{bug.link} was not found in {bug.bad}")
        elif failures := unexplained_failures(bug, bug.scenario):
            missed.append(bug.row(len(seeds_of(bug.scenario)), "both versions fail"))
            problems.append(f"{bug.crate} {bug.good} fails {bug.scenario}: {failures}")
        else:
            print(measure(bug, bug.scenario, seed, problems), flush=True)
    print("", MISSED, *missed, sep="\n")
    if problems:
        sys.exit("\n".join(problems))


if __name__ == "__main__":
    main()
