"""`make bench-seeds`: seeds a second on one core for each fast scenario, beside earlier builds.

All programs run the file of the oldest checkout that has it, with the same seeds. They take turns, and only processor
time counts. Instructions are those of a whole short sweep, start-up included, for each event that it reports.
"""

import argparse
import json
import os
import statistics
import subprocess
from dataclasses import dataclass, field
from pathlib import Path

PROGRAM = "target/release/stormproof"
VALGRIND = ["valgrind", "--tool=cachegrind", "--cache-sim=no", "--cachegrind-out-file=/dev/stdout"]


@dataclass
class Side:
    """One program on one scenario file."""

    program: Path
    root: Path
    file: Path
    rates: list[float] = field(default_factory=list)

    def command(self, seeds: int) -> list[str]:
        options = ["--seeds", f"0..{seeds}", "--jobs", "1", "--recheck", "0", "--json"]
        return [str(self.program), "sweep", str(self.file), *options]

    def seconds(self, seeds: int) -> float:
        child = subprocess.Popen(self.command(seeds), cwd=self.root, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        lines = child.stdout.read().splitlines() if child.stdout else []
        usage = os.wait4(child.pid, 0)[2]
        summary = json.loads(lines[-1]) if lines else {}
        if summary.get("runs") != seeds or summary["scenarios"][0]["failures"]:
            raise SystemExit(f"not all seeds pass in {self.root}: {' '.join(self.command(seeds))}")
        return usage.ru_utime + usage.ru_stime

    def instructions(self, seeds: int) -> float:
        ran = subprocess.run(VALGRIND + self.command(seeds), cwd=self.root, capture_output=True, text=True)
        lines = ran.stdout.splitlines()
        events = int(json.loads(next(line for line in lines if line.startswith("{")))["events"])
        return int(lines[-1].removeprefix("summary:")) / events


def measure(file: Path, checkouts: dict[str, Path], args: argparse.Namespace) -> dict[str, float]:
    """The figures of one scenario, by the title of their column."""
    older = {name: root for name, root in checkouts.items() if (root / file).exists()}
    root = next(iter(older.values()), Path())
    now = Side(args.program, root, file)
    others = {name: Side(checkout / PROGRAM, root, file) for name, checkout in older.items()}
    sides = [now, *others.values()]
    # Starting a program is no part of a seed's cost.
    starts = [min(side.seconds(1) for _ in range(2)) for side in sides]
    seeds = args.seeds or min(500, max(10, round(5 / max(0.01, now.seconds(11) - starts[0]))))
    for _ in range(args.rounds):
        for side, start in zip(sides, starts, strict=True):
            side.rates.append(seeds / max(1e-3, side.seconds(seeds + 1) - start))
    figures = {"seeds/s": statistics.median(now.rates)}
    for name, side in others.items():
        figures[f"times {name}"] = statistics.median(a / b for a, b in zip(now.rates, side.rates, strict=True))
    if args.instructions:
        counted = {"instructions": now} | {"of the oldest": side for side in sides[1:2]}
        figures |= {title: side.instructions(max(3, seeds // 5)) for title, side in counted.items()}
    return figures


def print_row(name: str, figures: dict[str, float], titles: list[str]) -> None:
    def cell(title: str) -> str:
        return f"{figures[title]:,.{2 if title.startswith('times') else 0}f}" if title in figures else ""

    print(f"| {name:<28} |" + "".join(f" {cell(title):>14} |" for title in titles), flush=True)


def print_mean(name: str, rows: list[dict[str, float]], titles: list[str]) -> None:
    """Prints the geometric means of the columns that all rows have."""
    full = [title for title in titles if rows and all(title in row for row in rows)]
    if full:
        means = {title: statistics.geometric_mean(row[title] for row in rows) for title in full}
        print_row(f"{name} ({len(rows)})", means, titles)


def main() -> None:
    def resolved(path: str) -> Path:
        return Path(path).resolve()

    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=resolved)
    parser.add_argument("files", nargs="*", type=Path)
    parser.add_argument("--seeds", type=int, help="seeds in each round; by default about half a second's worth")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--before", type=resolved, help="another checkout with a release build")
    parser.add_argument("--released", type=resolved, help="a still older checkout with a release build")
    parser.add_argument("--instructions", action="store_true", help="also counts instructions; needs Valgrind")
    args = parser.parse_intermixed_args()
    checkouts = {name: root for name, root in [("released", args.released), ("before", args.before)] if root}
    titles = ["seeds/s", *(f"times {name}" for name in checkouts)]
    titles += ["instructions", "of the oldest"][: len(checkouts) + 1] if args.instructions else []
    print(f"| {'':<28} |" + "".join(f" {title:>14} |" for title in titles) + "\n|---|" + "--:|" * len(titles))
    rows = {}
    for file in args.files or sorted(Path("scenarios/fast").glob("*.toml")):
        rows[file.stem] = measure(file, checkouts, args)
        print_row(file.stem, rows[file.stem], titles)
    released = {name: row for name, row in rows.items() if "times released" in row}
    for family in sorted({name.split("_")[0] for name in released}):
        print_mean(f"released: {family}", [row for name, row in released.items() if name.startswith(family)], titles)
    print_mean("released", list(released.values()), titles)
    print_mean("newer", [row for name, row in rows.items() if released and name not in released], titles)
    print_mean("all", list(rows.values()), titles)


if __name__ == "__main__":
    main()
