"""`make outside-bugs`: looks for each bug of bugs.toml in both of its versions, and prints the book's table.

It fails if a bug is not found although no reason is given, or if a good version fails with the bug's signature, or with
one that bugs.toml does not list for it. A shrunk file must fail on the bad version and pass on the good one.
The scenario files of the last release must still run.
"""

import argparse
import functools
import json
import re
import sys
import tomllib
from collections import Counter
from dataclasses import dataclass
from pathlib import Path

from programs import HERE, OUT, Json, Program, build, seed_range, seeds_of

LISTS = tomllib.loads((HERE / "bugs.toml").read_text())
SHRINK_TIME = "5s"
FOUND = """\
| bug | bad | good | scenario | seeds | show it | first | seconds | good passes | steps | shrunk | file shown | aimed |\
 disk |
|---|---|---|---|--:|--:|--:|--:|--:|--:|--:|---|---|---|"""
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
    seeds: str | None = None
    failure: str = ""
    aimed: str = "no"
    fix: Json | None = None
    miss: str | None = None

    def sweep(self, version: str) -> "Swept":
        assert self.scenario, "only a bug with a scenario is looked for"
        seeds = seed_range(self.seeds) if self.seeds else seeds_of(self.scenario)
        return sweep(self.crate, version, self.scenario, seeds)

    def row(self, *cells: object) -> str:
        first = f"[{self.crate}]({self.link}): {self.about}", self.bad, self.good
        return f"| {' | '.join(map(str, first + cells))} |"


@dataclass(frozen=True)
class Swept:
    """The failures of all seeds of a scenario, one entry for each signature."""

    failures: list[Json]
    seeds: range
    seconds: float

    @property
    def span(self) -> str:
        return f"{self.seeds.start}..{self.seeds.stop}"

    def matching(self, pattern: str) -> list[Json]:
        return [it for it in self.failures if re.search(pattern, it["signature"])]

    def count(self, pattern: str = "") -> int:
        return sum(it["count"] for it in self.matching(pattern))

    def disk(self, pattern: str) -> str:
        """What the first failures need from the disk: `any` if one of them needs nothing, or else each weakness."""
        needs: Counter[str] = Counter()
        for failure in self.matching(pattern):
            needs.update(failure["disk_needs"])
        sample = sum(it["disk_sample"] for it in self.matching(pattern))
        return "any" if needs.total() < sample else "; ".join(label for label, _ in needs.most_common())


@functools.cache
def sweep(crate: str, version: str, scenario: str, seeds: range) -> Swept:
    output = build(crate, version).sweep(scenario, seeds)
    if (runs := output.lines[-1]["runs"]) != len(seeds):
        sys.exit(f"{crate} {version} ran only {runs} seeds of {scenario}")
    return Swept(output.lines[-1]["scenarios"][0]["failures"], seeds, output.seconds)


def unexplained_failures(bug: Bug) -> list[str]:
    """The failures of the good version that have this bug's signature, or that of no other known one."""
    others = [it for it in LISTS["other"] if (it["crate"], it["version"]) == (bug.crate, bug.good)]
    for other in others:
        if "file" in other:
            build(bug.crate, bug.good).check_failure(HERE / other["file"])
    unexplained = []
    for failure in bug.sweep(bug.good).failures:
        signature = failure["signature"]
        if re.search(bug.failure, signature) or not any(re.search(it["failure"], signature) for it in others):
            unexplained.append(f"seed {failure['first_seed']}: {signature}")
    return unexplained


def shows_fixed_file(program: Program, shrunk: Path, fix: Json | None) -> bool:
    """Whether a step on the screen has a line of the file that the fix changed."""
    assert fix, "a bug that is found needs its `fix` in bugs.toml"
    story = program.run("explain", shrunk).lines[-1]["story"]
    shrunk.with_suffix(".json").write_text(json.dumps(story))
    places = [step["place"] for step in story["steps"] if step["place"] and step["rank"] <= story["shown"]]
    return any(place["file"].endswith(fix["file"]) for place in places)


def measure(bug: Bug, scenario: str, problems: list[str]) -> str:
    """The row of a bug that the bad version shows."""
    bad, swept = build(bug.crate, bug.bad), bug.sweep(bug.bad)
    seed = min(it["first_seed"] for it in swept.matching(bug.failure))
    file = OUT / f"{bug.crate}-{re.sub('[^a-z]+', '-', bug.about.lower()).strip('-')}.toml"
    options = ["--seed", str(seed), "--time", SHRINK_TIME, "--jobs", "1"]
    shrunk = bad.run("shrink", scenario, *options, "--out", file).lines[-1]
    if bad.run("run", file).lines[-1]["signature"] != shrunk["signature"]:
        problems.append(f"{file} does not fail on {bug.bad}")
    if signature := build(bug.crate, bug.good).run("run", file).lines[-1]["signature"]:
        problems.append(f"{file} fails on {bug.good}: {signature}")
    steps = f"{shrunk['steps']['before']:,} | {shrunk['steps']['after']:,}"
    shown = "yes" if shows_fixed_file(bad, file, bug.fix) else "no"
    good = bug.sweep(bug.good)
    found = swept.count(bug.failure), seed, f"{swept.seconds:.0f}"
    passes = len(good.seeds) - good.count()
    return bug.row(Path(scenario).stem, swept.span, *found, passes, steps, shown, bug.aimed, swept.disk(bug.failure))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("crates", nargs="*", help="only the bugs of these")
    bugs = [Bug(**entry) for entry in LISTS["bug"]]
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
        elif not (swept := bug.sweep(bug.bad)).matching(bug.failure):
            missed.append(bug.row(swept.span, bug.miss or "unknown"))
            if bug.miss is None:
                problems.append(f"{bug.link} was not found in {bug.bad}")
        elif failures := unexplained_failures(bug):
            missed.append(bug.row(swept.span, "both versions fail"))
            problems.append(f"{bug.crate} {bug.good} fails {bug.scenario}: {failures}")
        else:
            print(measure(bug, bug.scenario, problems), flush=True)
    print("", MISSED, *missed, sep="\n")
    for crate, version in {bug.crate: bug.bad for bug in bugs if bug.crate in crates and bug.scenario}.items():
        build(crate, version).check_released()
    if problems:
        sys.exit("\n".join(problems))


if __name__ == "__main__":
    main()
