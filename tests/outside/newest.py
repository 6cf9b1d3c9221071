"""`make outside-newest`: sweeps the versions in the lock, and prints each kind of failure.

It fails if a program with threads does not repeat its runs, or a file in `found` no longer shows its failure.
"""

import argparse
import shutil
import sys

from programs import HERE, OUT, build, seeds_of

OWN_SCENARIO = ["cacache", "chitchat", "hyper", "openraft", "quinn", "rumqttc", "tarpc"]
SCENARIOS = {crate: f"{crate}/general.toml" for crate in OWN_SCENARIO} | {
    "fjall": "stores/general.toml",
    "okaywal": "stores/power.toml",
    "raft-engine": "stores/power.toml",
    "redb": "stores/general.toml",
    "surrealkv": "stores/general.toml",
}
THREADS = "threads/threads.toml"


def check_threads() -> None:
    """Sweeps twice, in separate processes and on different numbers of real threads."""
    program, seeds, results = build("threads"), seeds_of(THREADS), []
    for jobs in ("1", "4"):
        out = OUT / f"threads-{jobs}"
        shutil.rmtree(out, ignore_errors=True)
        swept = program.run("sweep", THREADS, "--jobs", jobs, "--out", out).lines[-1]
        if swept["exit"] != 0 or swept["runs"] != len(seeds):
            sys.exit(f"{THREADS} fails: see {out}")
        results.append((out / "results.jsonl").read_text())
    if results[0] != results[1]:
        sys.exit(f"two sweeps of {THREADS} differ: compare threads-1 and threads-4 in {OUT}")
    distinct = {part.split('"')[0] for part in results[0].split('"fingerprint":"')[1:]}
    print(f"threads: {len(seeds):,} seeds repeat their runs, with {len(distinct):,} different fingerprints", flush=True)


def check_found(crate: str) -> None:
    file = HERE / "found" / f"{crate}.toml"
    if file.exists():
        build(crate).check_failure(file)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="name", help=f"only these of: threads, {', '.join(SCENARIOS)}")
    parser.add_argument("--seeds", type=int, default=40, help="how many for each crate")
    args = parser.parse_args()
    for name in args.names or ["threads", *SCENARIOS]:
        if name == "threads":
            check_threads()
            continue
        if name not in SCENARIOS:
            parser.error(f"there is no harness for {name}")
        check_found(name)
        scenario = SCENARIOS[name]
        failures = build(name).sweep(scenario, range(args.seeds)).lines[-1]["scenarios"][0]["failures"]
        print(f"{name}, {scenario}: {sum(it['count'] for it in failures)} of {args.seeds} seeds fail", flush=True)
        for it in failures:
            print(f"  {it['count']}, first seed {it['first_seed']}: {it['signature']}", flush=True)


if __name__ == "__main__":
    main()
