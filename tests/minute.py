"""`make minute`: plants each defect in the sound scenarios, and sweeps them as for a change of the files that it is in.

The negative scenarios, which were written to provoke the defects, take no part.
"""

import argparse
import json
import re
import shutil
import statistics
import subprocess
import time
from pathlib import Path

from places import planted

FOLDERS = ("scenarios/fast", "scenarios/regress")


def plant(defect, folder):
    """Copies the sound scenarios, with the defect switched on."""
    for name in FOLDERS:
        shutil.copytree(name, folder / name, dirs_exist_ok=True)
        for file in (folder / name).glob("*.toml"):
            text = file.read_text()
            text += "" if re.search(r"^\[expect\]", text, re.M) else "\n[expect]\n"
            # Any failure counts here, but a file with a defect has to name one of its judges.
            judge = re.search(r'^oracles *= *\[\s*("\w+")', text, re.M)
            keys = f'defect = "{defect}"' + (f"\ncaught_by = {judge[1]}" if judge else "")
            file.write_text(re.sub(r"^\[expect\]", f"[expect]\n{keys}", text, flags=re.M))


def first_failure(program, folder, files, limit):
    """The first run that fails, and after how many seconds; None if none does in time."""
    begun = time.monotonic()
    command = [program, "sweep", *FOLDERS, "--json", "--time", f"{limit}s", "--changed", *files]
    with subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as sweep:
        line, seconds = json.loads(sweep.stdout.readline()), time.monotonic() - begun
        sweep.kill()
    return (line, seconds) if "signature" in line and seconds <= limit else None


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=lambda it: Path(it).resolve())
    parser.add_argument("folder", type=Path)
    parser.add_argument("defects", nargs="*")
    parser.add_argument("--seconds", type=int, default=60)
    args = parser.parse_intermixed_args()
    lines, times = planted(), []
    defects = args.defects or sorted(file.name.split("_")[0].upper() for file in Path("scenarios/negative").glob("*.toml"))
    for defect in defects:
        plant(defect, args.folder)
        found = first_failure(args.program, args.folder, {Path(file).resolve() for file, _ in lines[defect]}, args.seconds)
        if found:
            run, seconds = found
            times.append(seconds)
            print(f"{defect} {seconds:>5.1f} s  {run['scenario']}, seed {run['seed']}: {run['signature']:.80}", flush=True)
        else:
            print(f"{defect}  missed", flush=True)
    print(f"found in {args.seconds} s: {len(times)} of {len(defects)}; median {statistics.median(times or [0]):.1f} s")


main()
