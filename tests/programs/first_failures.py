"""Prints the processor seconds to the verdict, the story and the shrunk file of each flawed application.

It does so for two builds of the simulator, and for a loop that kills real processes. Then it checks that the correct
applications raise no alarm. Run it from the project's top folder.
"""

import argparse
import os
import re
import select
import shutil
import signal
import subprocess
import sys
import time
import tomllib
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
GUIDE = Path("book/src/guide/applications.md")
POLL_SECONDS = 1
# Real servers wait in real time.
KILL_LOOP_SECONDS = 120
# Every role's name leads to the loopback address of a network that has no other. PostgreSQL refuses to run as root.
ISOLATED = 'ip link set lo up && mount --bind "$0" /etc/hosts && exec unshare --map-user=1000 --map-group=1000 "$@"'


@dataclass(frozen=True)
class Case:
    name: str
    # Gets the program that writes the scenario.
    install: Callable[[str], Path]
    # A part of the signature, unless the application is correct.
    harm: str | None


def own_scenario(library: truth_table.Library, name: str, mistake: str, _program: str) -> Path:
    library.install(OUT / name)
    scenario = OUT / name / "stormproof.toml"
    scenario.write_text(scenario.read_text().replace('MISTAKE = "none"', f'MISTAKE = "{mistake}"'))
    return scenario


def shop_of_the_guide(program: str) -> Path:
    project, guide = OUT / "shop", GUIDE.read_text()
    # It has the same libraries.
    SHOP4.install(project)
    (project / "stormproof.toml").unlink()
    for name, text in re.findall(r"(?ms)^<!-- file: (\S+) -->\n```\w+\n(.*?)^```", guide):
        (project / name).write_text(text.replace("web: gunicorn", "web: python -m gunicorn"))
    [flags] = re.findall(r"(?m)^stormproof (new .*)", guide)
    subprocess.run(
        ["sh", "-c", f'"$0" {flags}', os.path.abspath(program)], cwd=project, capture_output=True, check=True
    )
    return truth_table.without_date(project / "stormproof.toml")


def cases() -> list[Case]:
    found = [Case("shop", shop_of_the_guide, "acknowledged message lost")]
    for mistake in [*HARMS, "none"]:
        name = f"shop4-{mistake}"
        found.append(Case(name, partial(own_scenario, SHOP4, name, mistake), HARMS.get(mistake)))
    found += [Case(row.name, row.scenario, row.signature) for row in truth_table.rows() if not row.library.pins]
    return [*found, Case("start_values", partial(own_scenario, START_VALUES, "start-values", "none"), None)]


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


def seconds_until(command: list[str], phrases: list[str], budget: float, real_seconds: float) -> list[str]:
    """The processor time that a command has taken when it prints each phrase. It is ended after the last one."""
    found: dict[str, float] = {}
    printed, deadline = b"", time.monotonic() + real_seconds
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, start_new_session=True) as process:
        assert process.stdout
        try:
            while len(found) < len(phrases):
                has_output = select.select([process.stdout], [], [], POLL_SECONDS)[0]
                seconds = seconds_of_tree(process.pid)
                if seconds > budget or time.monotonic() > deadline:
                    break
                if has_output:
                    more = os.read(process.stdout.fileno(), 1 << 16)
                    demand(bool(more), f"{command} ends before it says {phrases}:\n{printed.decode()}")
                    printed += more
                    found = {it: seconds for it in phrases if it.encode() in printed} | found
        finally:
            os.killpg(process.pid, signal.SIGKILL)
    return [f"{found[phrase]:.1f}" if phrase in found else f"over {seconds:.0f}" for phrase in phrases]


def sweep(program: str, scenario: Path, harm: str, first_seed: int, budget: float) -> list[str]:
    with TemporaryDirectory() as out:
        flags = ["--seeds", f"{first_seed}..{first_seed + 10_000}", "--jobs", "1", "--stop-after-failures", "1"]
        command = ["env", f"TMPDIR={out}", program, "sweep", str(scenario), *flags, "--out", f"{out}/storm"]
        return seconds_until(command, [harm, "wrote the story", "kept in"], budget, float("inf"))


def kill_loop(scenario: Path, harm: str, budget: float) -> list[str]:
    """It changes the files of the project, so it comes last."""
    hosts = scenario.with_name("hosts")
    hosts.write_text(f"127.0.0.1 localhost {' '.join(tomllib.loads(scenario.read_text())['program'])}\n")
    namespaces = ["unshare", "--map-root-user", "--net", "--mount", "--pid", "--mount-proc", "--kill-child"]
    loop = [sys.executable, str(HERE / "kill_loop.py"), str(scenario), harm]
    return seconds_until([*namespaces, "sh", "-c", ISOLATED, str(hosts), *loop], ["found"], budget, KILL_LOOP_SECONDS)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("before", help="the build to compare with")
    parser.add_argument("cases", nargs="*")
    parser.add_argument("--budget", type=float, default=180, help="processor seconds for each cell")
    parser.add_argument("--first-seed", type=int, default=0)
    parser.add_argument("--safe-seeds", type=int, default=8, help="seeds for each correct application")
    given = parser.parse_intermixed_args()
    names = [case.name for case in cases()]
    demand(set(given.cases) <= set(names), f"the cases are {', '.join(names)}")
    demand(shutil.which(given.before) is not None, f"there is no program {given.before}")
    chosen = [case for case in cases() if case.name in (given.cases or names)]

    columns = ["verdict", "story", "shrunk", "before: verdict", "story", "shrunk", "kill loop"]
    print(f"| processor seconds | {' | '.join(columns)} |\n|---|{'--:|' * len(columns)}", flush=True)
    for case in chosen:
        if case.harm:
            # Both builds can read a scenario of the older one.
            scenario, cells = case.install(given.before), []
            for program in (STORMPROOF, given.before):
                cells += sweep(program, scenario, case.harm, given.first_seed, given.budget)
            cells += kill_loop(scenario, case.harm, given.budget / 3)
            print(f"| {case.name} | {' | '.join(cells)} |", flush=True)
    for case in chosen:
        if not case.harm:
            seeds = f"{given.first_seed}..{given.first_seed + given.safe_seeds}"
            swept = stormproof("sweep", case.install(STORMPROOF), "--seeds", seeds, "--jobs", 1, "--recheck", 0)
            demand(swept.returncode == 0, f"{case.name} does not pass:\n{swept.stdout}{swept.stderr}")
            print(f"{case.name} passes seeds {seeds}", flush=True)


main()
