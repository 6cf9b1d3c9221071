"""Installs real programs and sweeps them. Run it from the project's top folder.

Usage: check.py STORMPROOF SEEDS [CASE]...
"""

import json
import os
import shutil
import subprocess
import sys
import tomllib
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path
from re import findall

import stacks
import truth_table
from checking import HERE, OUT, STORMPROOF, demand, processor_seconds, stormproof

# These scenarios run our own program.
OURS = ["stormproof", "starts", "restores", "commands", "workspace"]
# These cases run Debian's packages, which expect to be installed in their usual places.
PACKAGES = {
    "postgres": "postgresql-15",
    "mariadb": "mariadb-server-core mariadb-client-core",
    "apache": "apache2-bin",
    "beanstalkd": "beanstalkd",
    "erlang": "erlang-base",
    "haproxy": "haproxy",
    "influxdb": "influxdb",
    "java": "default-jdk-headless",
    "memcached": "memcached",
    "nginx": "nginx",
    "node": "nodejs",
    "webrick": "ruby ruby-webrick",
    "zookeeper": "default-jre-headless libzookeeper-java",
}
# A program of the folder `tried` only has to serve and to repeat, which few seeds show.
TRIED_SEEDS = "0..2"


@dataclass(frozen=True)
class Run:
    seed: int
    signature: str | None
    fingerprint: str
    virtual_seconds: float


@cache
def install_ours() -> None:
    folder = Path("target/programs/stormproof")
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    shutil.copy(STORMPROOF, folder / "stormproof")
    made = stormproof("certs", shutil.copy("deploy/secure.toml", folder), "--days", 3650)
    demand(made.returncode == 0, made.stderr)


def changed(source: Path, changes: dict[str, str]) -> str:
    text = source.read_text()
    for old, new in changes.items():
        demand(old in text, f"{source} has no {old!r}")
        text = text.replace(old, new)
    return text


def install_programs(scenario: str) -> None:
    subprocess.run([HERE / "install.sh", *findall(r"target/programs/(\w+-[\w.]+)", scenario)], check=True)


def variant(name: str, source: Path, changes: dict[str, str]) -> Path:
    """Copies a scenario with these texts replaced, and installs its programs."""
    text = changed(source, changes)
    if source.parent.name == "tried":
        text = (HERE / "tried.template").read_text() + text
    if source.stem in PACKAGES:
        paths = [program["path"] for program in tomllib.loads(text)["program"].values()]
        is_installed = all(map(shutil.which, paths)) and all(map(os.path.exists, findall(r"/usr/[\w/.]+", text)))
        demand(is_installed, f"{name} needs a program: apt-get install {PACKAGES[source.stem]}")
    if source.stem in OURS:
        install_ours()
    install_programs(text)
    path = OUT / f"{name}.toml"
    path.write_text(text)
    return path


def sweep(scenario: Path, seeds: str, jobs: int, checkpoints: bool) -> list[Run]:
    folder = OUT / f"{scenario.stem}-{jobs}"
    shutil.rmtree(folder, ignore_errors=True)
    before = processor_seconds()
    flags = ["--seeds", seeds, "--jobs", jobs, "--recheck", 0, "--shrink-time", 0, "--out", folder]
    swept = stormproof("sweep", scenario, *flags, STORMPROOF_CHECKPOINTS="1" if checkpoints else "0")
    seconds = processor_seconds() - before
    demand((folder / "results.jsonl").exists(), swept.stdout + swept.stderr)
    records = map(json.loads, (folder / "results.jsonl").read_text().splitlines())
    runs = [Run(it["seed"], it["signature"], it["fingerprint"], it["virtual_time"]) for it in records]
    first, _, end = seeds.partition("..")
    demand(len(runs) == int(end) - int(first), f"{scenario} has run only {len(runs)} seeds")
    demand(swept.returncode == 0 or bool(failed(runs)), swept.stdout)
    speed = sum(run.virtual_seconds for run in runs) / seconds
    cost = f"{seconds / len(runs):.2f} processor seconds a seed, {speed:.1f} times real time"
    how = f"--jobs {jobs}" + (", resumed from checkpoints" if checkpoints else "")
    print(f"{scenario.stem}, {how}: {len(failed(runs))} of {len(runs)} seeds fail; {cost}", flush=True)
    return runs


def failed(runs: list[Run]) -> list[Run]:
    return [run for run in runs if run.signature]


def failures(scenario: Path, seeds: str) -> dict[str, int]:
    """The first seed of each signature. Without a folder for its results, a sweep spends no time on reports."""
    swept = stormproof("sweep", scenario, "--seeds", seeds, "--recheck", 0, "--json")
    demand(bool(swept.stdout), swept.stderr)
    [summary] = json.loads(swept.stdout.splitlines()[-1])["scenarios"]
    demand(swept.returncode == 0 or bool(summary["failures"]), swept.stdout)
    print(f"{scenario.stem}: {summary['runs'] - summary['passed']} of {summary['runs']} seeds fail", flush=True)
    for failure in summary["failures"]:
        print(f"  {failure['count']} with {failure['signature']}", flush=True)
        for label, count in failure["disk_needs"].items():
            print(f"    {count} of the first {failure['disk_sample']} need {label}", flush=True)
    return {failure["signature"]: failure["first_seed"] for failure in summary["failures"]}


def repeats(name: str, seeds: str, folder: Path = HERE) -> None:
    scenario = variant(name, folder / f"{name}.toml", {})
    runs = sweep(scenario, seeds, 1, checkpoints=False)
    different = set(runs) ^ set(sweep(scenario, seeds, 4, checkpoints=True))
    demand(not different, f"{name} does not repeat these runs: {different}")
    demand(len({run.fingerprint for run in runs}) == len(runs), f"two seeds of {name} are the same run")
    print("  every run repeats", flush=True)
    demand(not failed(runs), f"{name} fails: {failed(runs)}")


def replay(shrunk: Path) -> None:
    install_programs(shrunk.read_text())
    demand("it still fails the same way" in stormproof("replay", shrunk).stdout, f"{shrunk} does not reproduce")
    print(f"  {STORMPROOF} replay {shrunk}", flush=True)


@dataclass(frozen=True)
class Loss:
    """A table of losses.toml."""

    example: str
    seeds: str
    oracle: str
    changes: dict[str, str] = field(default_factory=dict)
    script: dict[str, str] | None = None
    fix: dict[str, str] | None = None

    def find(self, name: str) -> None:
        changes = dict(self.changes)
        if self.script:
            script = OUT / f"{name}.sh"
            script.write_text(changed(HERE / f"{self.example}.sh", self.script))
            script.chmod(0o755)
            changes[f"./{self.example}.sh"] = f"./{script.name}"
        bad = variant(name, HERE / f"{self.example}.toml", changes)
        found = [seed for signature, seed in failures(bad, self.seeds).items() if signature.startswith(self.oracle)]
        demand(bool(found), f"{self.oracle} finds nothing in {bad}")
        small = OUT / f"{name}-shrunk.toml"
        shrunk = stormproof("shrink", bad, "--seed", min(found), "--time", "20s", "--out", small)
        demand(shrunk.returncode == 0, shrunk.stderr)
        replay(small)
        if self.fix:
            alarms = failures(variant(f"{name}-fixed", bad, self.fix), self.seeds)
            demand(not alarms, f"the fixed version fails: {alarms}")


@dataclass(frozen=True)
class Hunt:
    """A table of hunts.toml."""

    example: str
    changes: dict[str, str]
    faults: list[str]

    def sweep(self, name: str, seeds: str) -> None:
        faults = "".join(f'[[fault]]\nkind = "{kind}"\n\n' for kind in self.faults)
        scenario = variant(name, HERE / f"{self.example}.toml", self.changes | {"[expect]": f"{faults}[expect]"})
        found = failures(scenario, seeds)
        for seed in found.values():
            print(f"  {STORMPROOF} shrink {scenario} --seed {seed}", flush=True)
        demand(not found, f"{name} has found failures")


def main() -> None:
    shutil.copytree(HERE, OUT, dirs_exist_ok=True, ignore=shutil.ignore_patterns("*.toml"))
    losses = tomllib.loads((HERE / "losses.toml").read_text())
    hunts = tomllib.loads((HERE / "hunts.toml").read_text())
    tried = sorted(path.stem for path in HERE.glob("tried/*.toml"))
    found = sorted(path.stem for path in HERE.glob("found/*.toml"))
    rows = truth_table.rows()
    queues = dict.fromkeys(row.library.name for row in rows)
    known = [
        "sqlite",
        "redis",
        "nats",
        "etcd",
        *OURS,
        *losses,
        *found,
        *queues,
        *stacks.CASES,
        "postgres",
        "mariadb",
        *tried,
    ]
    names = [*known, *hunts, *(row.name for row in rows)]
    for name in sys.argv[3:] or known:
        demand(name in names, f"there is no case {name}: name one of {', '.join(names)}")
        if chosen := [row for row in rows if name in (row.name, row.library.name)]:
            for row in chosen:
                row.check()
        elif name in stacks.CASES:
            stacks.CASES[name]()
        elif name in hunts:
            Hunt(**hunts[name]).sweep(name, sys.argv[2])
        elif name in losses:
            Loss(**losses[name]).find(name)
        elif name in found:
            print(f"{name}:", flush=True)
            replay(HERE / "found" / f"{name}.toml")
        elif name in tried:
            repeats(name, TRIED_SEEDS, HERE / "tried")
        else:
            repeats(name, sys.argv[2])


main()
