"""`make places`: shrinks the first failure of each planted defect, and checks whether `explain` names the planted line.

A line counts as named if it is in the code that the page shows around one of its places. A planted defect is a
condition in the code, and a real bug often is not, so the column `without` leaves out places that are that very condition.
Shrunk scenarios are kept in the folder; remove it to shrink again.
"""

import argparse
import json
import re
import statistics
import subprocess
import time
from pathlib import Path

SIZES = ("events", "occurrences", "nodes")


def call(program, root, *arguments):
    done = subprocess.run([program, *map(str, arguments)], cwd=root, capture_output=True, text=True)
    return done.stdout


def shrunk(program, root, defect, folder, limit):
    """The file of a defect's first failure after shrinking, and its size; None if this checkout lacks the defect."""
    scenario = next(root.glob(f"scenarios/negative/{defect.lower()}_*.toml"), None)
    if scenario is None:
        return None
    file, kept = folder / f"{defect}.toml", folder / f"{defect}.json"
    if not kept.exists():
        folder.mkdir(parents=True, exist_ok=True)
        token = re.search(r"SP1:[^\s']+", call(program, root, "sweep", scenario.relative_to(root), "--seeds", "0..5000"))
        if not token:
            raise SystemExit(f"{defect} was not found in 5,000 seeds of {scenario}")
        size = json.loads(call(program, root, "shrink", token[0], "--time", limit, "--out", file, "--json"))["after"]
        kept.write_text(json.dumps(size))
    return file, json.loads(kept.read_text())


def planted():
    """The files and lines that ask for each defect."""
    found = {}
    for folder in [*Path("actors").iterdir(), Path("sim/component")]:
        # The outbound gateway's defects are declared with the edge's.
        declared = [Path("actors/edge/protocol/src/planted.rs")] if folder.name == "outbound" else []
        texts = {file: file.read_text() for file in [*folder.rglob("src/**/*.rs"), *declared]}
        ids = {name: defect for text in texts.values() for defect, name in re.findall(r'^(?!\s*//).*\b(P\d+) (\w+) = "', text, re.M)}
        for file, text in texts.items():
            for number, line in enumerate(text.splitlines(), 1):
                for name in re.findall(r"^(?!\s*//).*?has\(Defect::(\w+)\)", line):
                    found.setdefault(ids.get(name, name), set()).add((str(file), number))
    return found


def rank(places, lines, but_itself):
    """The number of the first place that shows one of the lines."""
    for number, place in enumerate(places, 1):
        is_itself = place["decides"] and (place["file"], place["line"]) in lines
        if any((place["file"], shown) in lines for shown, _ in place["code"]) and not (but_itself and is_itself):
            return number
    return None


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=lambda it: Path(it).resolve())
    parser.add_argument("folder", type=lambda it: Path(it).resolve())
    parser.add_argument("defects", nargs="*")
    parser.add_argument("--time", default="10s", help="how long to shrink each failure")
    parser.add_argument("--before", type=lambda it: Path(it).resolve(), help="another checkout with a release build, to compare sizes with")
    args = parser.parse_intermixed_args()
    root, lines, rows = Path.cwd(), planted(), []
    defects = args.defects or sorted(file.name.split("_")[0].upper() for file in root.glob("scenarios/negative/*.toml"))
    print(f"{'':<4}{'events, faults, nodes':>22}{'before':>18}  named  without  seconds  first place")
    for defect in defects:
        file, size = shrunk(args.program, root, defect, args.folder, args.time)
        before = args.before and shrunk(args.before / "target/release/stormproof", args.before, defect, args.folder / "before", args.time)
        begun = time.monotonic()
        places = json.loads(call(args.program, root, "explain", file, "--json", "--out", file.with_suffix(".html")))["places"]
        named, without = (rank(places, lines[defect], but_itself) for but_itself in (False, True))
        rows.append((size, before and before[1], named, without, [bool(rank([it], lines[defect], False)) for it in places]))
        sizes = [" ".join(f"{it[key]:>4}" for key in SIZES) if it else "" for it in rows[-1][:2]]
        first = f"{places[0]['file']}:{places[0]['line']}" if places else ""
        print(f"{defect:<4}{sizes[0]:>22}{sizes[1]:>18}{named or '-':>7}{without or '-':>9}{time.monotonic() - begun:>9.1f}  {first}", flush=True)
    named, first, without = (sum(map(bool, it)) for it in zip(*((row[2], row[2] == 1, row[3]) for row in rows)))
    print(f"named: {named} of {len(rows)}, as the first place: {first}; without the planted condition itself: {without}")
    shown = [right for row in rows for right in row[4]]
    print(f"places shown: {len(shown)}, right: {sum(shown)}, wrong: {len(shown) - sum(shown)}; reports without one: {sum(not row[4] for row in rows)}")
    print("median events:", statistics.median(row[0]["events"] for row in rows))
    if both := [row for row in rows if row[1]]:
        for key in SIZES:
            now, then = (statistics.median(row[side][key] for row in both) for side in (0, 1))
            print(f"median {key} of the {len(both)} defects that both have: {now}, before {then}")


if __name__ == "__main__":
    main()
