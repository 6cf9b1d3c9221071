"""`make bench-seeds`: seeds a second on one core for each fast scenario, perhaps beside another checkout's.

Each program runs its own checkout's file with the same seeds. The two take turns, and only processor time counts.
`ms/minute` is the processor time for a simulated minute.
"""

import argparse
import json
import os
import statistics
import subprocess
from pathlib import Path


def sweep(program, root, file, seeds):
    """Processor seconds, events and simulated seconds of a sweep."""
    command = [program, "sweep", file, "--seeds", seeds, "--jobs", "1", "--recheck", "0", "--json"]
    child = subprocess.Popen(command, cwd=root, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
    summary = json.loads(child.stdout.read().splitlines()[-1])
    usage = os.wait4(child.pid, 0)[2]
    return usage.ru_utime + usage.ru_stime, summary["events"], summary["scenarios"][0]["virtual_time"]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=lambda it: Path(it).resolve())
    parser.add_argument("files", nargs="*")
    parser.add_argument("--seeds", type=int, help="seeds in each round; by default about a second's worth")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--before", type=lambda it: Path(it).resolve(), help="another checkout with a release build")
    args = parser.parse_intermixed_args()
    print(f"{'':<28}{'seeds/s':>9}{'events':>9}{'ms/minute':>11}" + (f"{'before':>9}{'events':>9}{'ratio':>8}" if args.before else ""))
    for file in map(Path, args.files or sorted(Path("scenarios/fast").glob("*.toml"))):
        sides = [(args.program, ".")]
        if args.before and (args.before / file).exists():
            sides.append((args.before / "target/release/stormproof", args.before))
        # Starting a program is no part of a seed's cost.
        starts = [min(sweep(*side, file, "0..1")[0] for _ in range(2)) for side in sides]
        seeds = args.seeds or min(500, max(10, round(10 / max(0.01, sweep(*sides[0], file, "0..11")[0] - starts[0]))))
        rounds = [[sweep(*side, file, f"0..{seeds + 1}") for side in sides] for _ in range(args.rounds)]
        rates = [[seeds / (swept[0] - start) for swept, start in zip(it, starts)] for it in rounds]
        line = f"{file.stem:<28}"
        for side, (_, events, simulated) in enumerate(rounds[0]):
            rate = statistics.median(it[side] for it in rates)
            line += f"{rate:>9.1f}{events // (seeds + 1):>9}"
            if side == 0:
                line += f"{60_000 * (seeds + 1) / rate / simulated:>11.0f}"
        if len(sides) == 2:
            line += f"{statistics.median(now / then for now, then in rates):>8.2f}"
        print(line, flush=True)


main()
