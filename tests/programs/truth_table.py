"""Checks that the verdicts on real job queues are those of queues/table.toml."""

import json
import re
import shutil
import subprocess
import tomllib
from dataclasses import dataclass, replace
from hashlib import sha256
from pathlib import Path
from typing import NoReturn

from checking import HERE, OUT, STORMPROOF, demand, fail, processor_seconds, stormproof

QUEUES = HERE / "queues"
STEP = "curl -fsS -m 2 -X POST web:5000/{{step.id}}"
# For each kind of file that pins versions, the commands that install them beside it.
INSTALLERS = {
    "requirements.txt": [
        "/usr/bin/python3 -m venv .venv",
        ".venv/bin/pip install --quiet --disable-pip-version-check --compile --requirement requirements.txt",
    ],
    "package-lock.json": ["npm ci --omit=optional --ignore-scripts --no-audit --no-fund --loglevel error"],
}


def kills(role: str, scenario: Path, seed: int) -> bool:
    programs = tomllib.loads(scenario.read_text())["program"]
    # A history numbers the servers in the order of their names.
    victim = sorted(name for name, program in programs.items() if "command" in program).index(role)
    history = map(json.loads, stormproof("history", scenario, "--seed", seed).stdout.splitlines())
    exits = [fact["mark"] for fact in history if fact["process"] == victim and fact["mark"]["kind"] == "system.exit"]
    return any(dict(mark["facts"])["reason"] in ("crash", "power") for mark in exits)


def without_date(scenario: Path) -> Path:
    """With today's date, each night would have other runs."""
    scenario.write_text(re.sub(r"(?m)^date .*\n", "", scenario.read_text()))
    return scenario


@dataclass(frozen=True)
class Library:
    name: str
    version: str
    received: str
    needs: dict[str, str]
    home: Path = QUEUES
    # A folder of `versions` whose pins replace those of the application.
    pins: str | None = None

    @property
    def pinned(self) -> Path:
        return self.home / "versions" / self.pins if self.pins else self.home / self.name

    def install(self, project: Path) -> None:
        """Makes a fresh copy of the application, with its dependencies."""
        missing = [package for program, package in self.needs.items() if not shutil.which(program)]
        demand(not missing, f"{self.name} needs programs: apt-get install {' '.join(missing)}")
        shutil.rmtree(project, ignore_errors=True)
        for pins in INSTALLERS:
            if (self.pinned / pins).exists():
                shutil.copytree(self.dependencies(pins), project, symlinks=True)
        for folder in (self.home / self.name, self.pinned):
            shutil.copytree(folder, project, dirs_exist_ok=True)

    def dependencies(self, pins: str) -> Path:
        folder = Path("target/programs") / "-".join([self.name, self.pins or self.version])
        stamp, digest = folder / "installed", sha256((self.pinned / pins).read_bytes()).hexdigest()
        if not stamp.exists() or stamp.read_text() != digest:
            shutil.rmtree(folder, ignore_errors=True)
            folder.mkdir(parents=True)
            for manifest in [self.pinned / pins, *self.pinned.glob("package.json")]:
                shutil.copy(manifest, folder)
            for command in INSTALLERS[pins]:
                subprocess.run(command.split(), cwd=folder, check=True)
            stamp.write_text(digest)
        return folder


@dataclass(frozen=True)
class Row:
    library: Library
    variant: str
    documented: str
    addresses: list[str]
    seeds: int
    signature: str | None = None
    # The role that must have been killed in the failing run.
    victim: str = "worker"

    @property
    def name(self) -> str:
        return f"{self.library.name}-{self.variant}"

    def check(self) -> None:
        scenario = self.scenario()
        before = processor_seconds()
        verdict = self.fails(scenario) if self.signature else self.passes(scenario)
        print(f"{self.name}: {verdict}; {processor_seconds() - before:.0f} processor seconds", flush=True)

    def scenario(self, program: str = STORMPROOF) -> Path:
        project = OUT / self.name
        self.library.install(project)
        variant = "unsafe" if self.variant == "unsafe" else "safe"
        flags = ["--env", f"VARIANT={variant}", "--step", STEP, "--received", self.library.received]
        made = subprocess.run([program, "new", project, *flags], capture_output=True, text=True, check=False)
        demand(made.returncode == 0, made.stderr)
        return without_date(project / "stormproof.toml")

    def passes(self, scenario: Path) -> str:
        swept = stormproof("sweep", scenario, "--seeds", f"0..{self.seeds}", "--recheck", 0)
        if swept.returncode != 0:
            self.refute(f"does not pass:\n{swept.stdout}{swept.stderr}")
        return f"passes {self.seeds} seeds"

    def fails(self, scenario: Path) -> str:
        """A lost acknowledgement can do what a killed worker does. That is no false alarm, but it does not count."""
        start = 0
        while start < self.seeds and (seed := self.first_failure(scenario, start)) is not None:
            if kills(self.victim, scenario, seed):
                return f"{self.signature}, after {seed + 1} of {self.seeds} seeds"
            start = seed + 1
        self.refute(f"does not fail after a crash of its {self.victim} in {self.seeds} seeds of {scenario}")

    def first_failure(self, scenario: Path, start: int) -> int | None:
        flags = ["--seeds", f"{start}..{self.seeds}", "--stop-after-failures", 1, "--jobs", 1, "--recheck", 0]
        swept = stormproof("sweep", scenario, *flags, "--json")
        if swept.returncode not in (0, 1):
            self.refute(f"gets no verdict:\n{swept.stdout}{swept.stderr}")
        [summary] = json.loads(swept.stdout.splitlines()[-1])["scenarios"]
        seeds: dict[str, int] = {failure["signature"]: failure["first_seed"] for failure in summary["failures"]}
        for signature, seed in seeds.items():
            # The signature of a loss ends with the role that has lost the job.
            if signature != self.signature and not signature.startswith(f"{self.signature} in "):
                self.refute(f"fails with {signature}, not {self.signature}: {STORMPROOF} run {scenario} --seed {seed}")
        return min(seeds.values(), default=None)

    def refute(self, complaint: str) -> NoReturn:
        fail("\n".join([f"{self.name} {complaint}", self.documented, *self.addresses]))


def rows() -> list[Row]:
    found = []
    for name, table in tomllib.loads((QUEUES / "table.toml").read_text()).items():
        variants = {key: table.pop(key) for key in list(table) if key != "needs" and isinstance(table[key], dict)}
        for variant, row in variants.items():
            found.append(Row(replace(Library(name, **table), pins=row.pop("pins", None)), variant, **row))
    return found
