"""`make bench NAME=seeds`: seeds a second on one core for each fast scenario, beside earlier builds.

All programs run the file of the oldest checkout that has it, with the same seeds. They take turns, and only processor
time counts. The last rows are geometric means. Their instructions are those of one sweep over three seeds of each of
their files, start-up included, for each event that it reports.
"""

import argparse
import json
import os
import statistics
import subprocess
from dataclasses import dataclass
from pathlib import Path

PROGRAM = "target/release/stormproof"
VALGRIND = ["valgrind", "--tool=cachegrind", "--cache-sim=no", "--demangle=no", "--cachegrind-out-file=/dev/stdout"]
Figures = dict[str, float]


@dataclass
class Sweeper:
    """A program, and the checkout whose scenario files it runs."""

    program: Path
    root: Path

    def command(self, files: list[Path], seeds: int) -> list[str]:
        options = ["--seeds", f"0..{seeds}", "--jobs", "1", "--recheck", "0", "--json"]
        return [str(self.program), "sweep", *map(str, files), *options]

    def seconds(self, file: Path, seeds: int) -> float:
        command = self.command([file], seeds)
        child = subprocess.Popen(command, cwd=self.root, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        lines = child.stdout.read().splitlines() if child.stdout else []
        usage = os.wait4(child.pid, 0)[2]
        summary = json.loads(lines[-1]) if lines else {}
        if summary.get("runs") != seeds or summary["scenarios"][0]["failures"]:
            raise SystemExit(f"not all seeds pass in {self.root}: {' '.join(command)}")
        return usage.ru_utime + usage.ru_stime

    def instructions(self, files: list[Path]) -> float:
        # Valgrind is slow enough to run into the limit of a run's time.
        command = [*VALGRIND, *self.command(files, 3), "--run-limit", "0"]
        lines = subprocess.run(command, cwd=self.root, capture_output=True, text=True).stdout.splitlines()
        events = int(json.loads(next(line for line in lines if line.startswith("{")))["events"])
        return int(lines[-1].removeprefix("summary:")) / events


def sweepers(file: Path, args: argparse.Namespace) -> dict[str, Sweeper]:
    """This build, then those of the checkouts that have the file, oldest first."""
    checkouts = {"released": args.released, "before": args.before}
    older = {name: root for name, root in checkouts.items() if root and (root / file).exists()}
    root = next(iter(older.values()), Path())
    return {"now": Sweeper(args.program, root)} | {name: Sweeper(it / PROGRAM, root) for name, it in older.items()}


def speed(file: Path, args: argparse.Namespace) -> Figures:
    sides = sweepers(file, args)
    # Starting a program is no part of a seed's cost.
    starts = {name: min(side.seconds(file, 1) for _ in range(2)) for name, side in sides.items()}
    seeds = args.seeds or min(500, max(10, round(5 / max(0.01, sides["now"].seconds(file, 11) - starts["now"]))))
    rounds = [
        {name: seeds / max(1e-3, side.seconds(file, seeds + 1) - starts[name]) for name, side in sides.items()}
        for _ in range(args.rounds)
    ]
    ratios = {f"times {name}": statistics.median(it["now"] / it[name] for it in rounds) for name in list(sides)[1:]}
    return {"seeds/s": statistics.median(it["now"] for it in rounds)} | ratios


def means(rows: list[Figures]) -> Figures:
    common = [title for title in rows[0] if all(title in row for row in rows)]
    return {title: statistics.geometric_mean(row[title] for row in rows) for title in common}


def print_row(name: str, figures: Figures, titles: list[str]) -> None:
    def cell(title: str) -> str:
        return f"{figures[title]:,.{2 if title.startswith('times') else 0}f}" if title in figures else ""

    print(f"| {name:<28} |" + "".join(f" {cell(title):>14} |" for title in titles), flush=True)


def print_groups(rows: dict[Path, Figures], titles: list[str], args: argparse.Namespace) -> None:
    """One row for each component's released files, and one for the other files that have the same builds."""
    groups: dict[str, list[Path]] = {}
    for file, row in rows.items():
        others = "newer" if "times before" in row else "without comparison"
        groups.setdefault(f"released: {file.stem.split('_')[0]}" if "times released" in row else others, []).append(
            file
        )
    for name, files in sorted(groups.items()):
        figures = means([rows[file] for file in files])
        if args.instructions:
            counted = zip(["instructions", "of the oldest"], sweepers(files[0], args).values(), strict=False)
            figures |= {title: side.instructions(files) for title, side in counted}
        print_row(f"{name} ({len(files)})", figures, titles)
    released = [row for row in rows.values() if "times released" in row]
    if released:
        print_row(f"released ({len(released)})", means(released), titles)
    print_row(f"all ({len(rows)})", means(list(rows.values())), titles)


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
    older = [f"times {name}" for name in ["released", "before"] if getattr(args, name)]
    titles = ["seeds/s", *older, *(["instructions", "of the oldest"][: len(older) + 1] if args.instructions else [])]
    print(f"| {'':<28} |" + "".join(f" {title:>14} |" for title in titles) + "\n|---|" + "--:|" * len(titles))
    rows = {}
    for file in args.files or sorted(Path("scenarios/fast").glob("*.toml")):
        rows[file] = speed(file, args)
        print_row(file.stem, rows[file], titles)
    print_groups(rows, titles, args)


if __name__ == "__main__":
    main()
