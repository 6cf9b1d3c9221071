"""`make mutants`: switches one path of a component off, and checks that a minute's sweep does not stay green.

A mutant is an `if` that never holds, or a function that returns at once. A copy of the sources gets a switch at each such
place, so one build serves all. Mutants are drawn from the paths that the first seeds of the fast scenarios take, and that
state a mark; with --any also from those that state none. Results are kept in the folder, so a larger --count goes on.
"""

import argparse
import json
import os
import random
import re
import subprocess
import time
from pathlib import Path

# An `if` at the start of a statement, or a function without a result.
PLACE = re.compile(r"^( +)if ([^{};]+?)\s\{$|^( *)(?:pub(?:\(\w+\))? )?fn \w+(?:(?!->)[^{};])+?\)\s\{$", re.M)
MARK = re.compile(r"\.(mark|mark_of|state)\(")
# Judges, clients and the equipment of tests are not the system.
OTHERS = re.compile(r"judge|tests|workload|planted|/files")
# The copy is built without planted defects, so it misses this mark even without a mutant.
ONLY_PLANTED = "objects.mangled"
SWITCH = """
fn mutant(number: usize) -> bool {
    static CHOSEN: std::sync::LazyLock<Option<usize>> = std::sync::LazyLock::new(|| std::env::var("MUTANT").ok()?.parse().ok());
    *CHOSEN == Some(number)
}
fn taken(number: usize) {
    use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
    static TOLD: [AtomicBool; 20_000] = [const { AtomicBool::new(false) }; 20_000];
    if !TOLD[number].load(Relaxed) && !TOLD[number].swap(true, Relaxed) {
        eprintln!("taken {number}");
    }
}
"""


def with_switches(file, text, places):
    """The source with its switches, which are added to `places`."""

    def switch(found):
        number, indent, condition = len(places), found[1] or found[3], found[2]
        # Guards of match arms, switches of planted defects, and tests.
        if "=>" in found[0] or "Defect::" in found[0] or "mod tests {" in text[: found.start()]:
            return found[0]
        body = text[found.end() : text.find(f"\n{indent}}}", found.end())]
        line = text.count("\n", 0, found.start()) + 1
        places.append({"number": number, "file": file, "line": line, "code": " ".join(found[0].split()), "marks": bool(MARK.search(body))})
        if text[: text.rfind("fn ", 0, found.end())].endswith("const "):
            return found[0]
        if condition is None:
            return f"{found[0]} if crate::mutant({number}) {{ return; }} crate::taken({number});"
        condition = condition if re.search(r"\blet\b", condition) else f"({condition})"
        return f"{indent}if !crate::mutant({number}) && {condition} {{ crate::taken({number});"

    return PLACE.sub(switch, text)


def prepare(folder):
    """Builds the copy, and returns the places that runs take."""
    places, source = [], folder / "source"
    for file in subprocess.check_output(["git", "ls-files"], text=True).splitlines():
        data = Path(file).read_bytes()
        if re.fullmatch(r"actors/\w+/src/.*\.rs", file) and not OTHERS.search(file):
            data = (with_switches(file, data.decode(), places) + SWITCH * file.endswith("src/lib.rs")).encode()
        (source / file).parent.mkdir(parents=True, exist_ok=True)
        if not (source / file).exists() or (source / file).read_bytes() != data:
            (source / file).write_bytes(data)
    environment = {"CARGO_TARGET_DIR": str(folder), "CARGO_PROFILE_RELEASE_DEBUG": "0", "RUSTFLAGS": "-A warnings"}
    subprocess.run("cargo build --release --locked --no-default-features".split(), cwd=source, env=os.environ | environment, check=True)
    said = subprocess.run([folder / "release/stormproof", "sweep", "scenarios/fast", "--seeds", "0..16"], capture_output=True, text=True)
    assert all(ONLY_PLANTED in line for line in said.stdout.splitlines() if "fallen silent" in line), said.stdout
    assert "replay:" not in said.stdout, said.stdout
    taken = set(map(int, re.findall(r"taken (\d+)", said.stderr)))
    return [place for place in places if place["number"] in taken]


def noticed(folder, place, seconds):
    """Why a sweep with this mutant is not green; None if it is."""
    command = [folder / "release/stormproof", "sweep", "scenarios/fast", "scenarios/regress", "--json", "--time", f"{seconds}s"]
    command += ["--run-limit", "20s", "--changed", place["file"]]
    environment = os.environ | {"MUTANT": str(place["number"])}
    with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as sweep:
        line = json.loads(sweep.stdout.readline() or '{"signature": "the program crashed"}')
        sweep.kill()
    whys = (why for scenario in line.get("scenarios", []) for why in scenario["why"])
    return line.get("signature") or next((why for why in whys if ONLY_PLANTED not in why), None)


def kept(file, make):
    if not file.exists():
        file.write_text(json.dumps(make()))
    return json.loads(file.read_text())


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=lambda it: Path(it).resolve(), help="remove its *.json after a change of the sources")
    parser.add_argument("--count", type=int, default=30)
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--any", action="store_true")
    parser.add_argument("--each", action="store_true", help="draws --count mutants in each component")
    parser.add_argument("--seconds", type=int, default=60, help="of the longest sweep")
    args = parser.parse_args()
    args.folder.mkdir(parents=True, exist_ok=True)
    places = [place for place in kept(args.folder / "places.json", lambda: prepare(args.folder)) if args.any or place["marks"]]
    random.Random(args.seed).shuffle(places)
    groups = {}
    for place in places:
        groups.setdefault(place["file"].split("/")[1] if args.each else "all", []).append(place)
    for name, group in sorted(groups.items()):
        score(name, group, args)


def score(name, places, args):
    whys = []
    for place in places[: args.count]:
        # A silence is reported at the end of a sweep, so shorter ones come first.
        def sweeps():
            begun = time.monotonic()
            return next(filter(None, (noticed(args.folder, place, it) for it in (3, args.seconds))), None), time.monotonic() - begun

        why, seconds = kept(args.folder / f"{place['number']}-{args.seconds}.json", sweeps)
        whys.append(why)
        print(f"{place['file']}:{place['line']}  {place['code']:.70}\n  {seconds:>4.0f} s  {why or 'GREEN':.110}", flush=True)
    silent = sum("fallen silent" in (why or "") for why in whys)
    print(f"{name}: of {len(whys)} mutants, drawn from {len(places)}: {whys.count(None)} green, {silent} noticed by a silent mark", flush=True)


main()
