"""`make culprits`: commits five mistakes to the book's bank, each at another place in a copy of this repository's history,
and checks that `bisect` names each one."""

import argparse
import json
import subprocess
import sys
from pathlib import Path

FILE = "book/bank/src/lib.rs"
MISTAKES = {
    "Compare a credit with the last one only": ("!self.booked.contains(&call.id)", "self.booked.last() != Some(&call.id)"),
    "Ask again only for large transfers": ("in &account.pending {", "in account.pending.iter().filter(|(_, it)| it.amount > 1 << 40) {"),
    "Skip debits at the start": ("in entries {", "in entries.into_iter().filter(|it| !matches!(it, Entry::Debit { .. })) {"),
    "Keep credits in memory": ("self.write(Entry::Credit { id: call.id, amount: credit.amount }, ctx)?;", "self.apply(Entry::Credit { id: call.id, amount: credit.amount });"),
    "Forget finished transfers": ("} else if self.booked.contains(&call.id) {", "} else if self.booked.first() == Some(&call.id) {"),
}


def git(clone, *arguments):
    return subprocess.check_output(["git", "-c", "user.name=Test", "-c", "user.email=test@example.invalid", *arguments], cwd=clone, text=True).strip()


def plant(clone, commits, place, subject):
    """Repeats the commits, with the mistake after so many of them. Returns the mistake's commit."""
    git(clone, "checkout", "--quiet", "--force", "--detach", commits[place])
    text, (right, wrong) = (clone / FILE).read_text(), MISTAKES[subject]
    assert right in text, f"{FILE} has changed: it lacks `{right}`"
    (clone / FILE).write_text(text.replace(right, wrong))
    git(clone, "commit", "--quiet", "--all", "--message", subject)
    culprit = git(clone, "rev-parse", "HEAD")
    for commit in commits[place + 1 :]:
        git(clone, "cherry-pick", "--mainline", "1", commit)
    return culprit


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("bank", type=lambda it: Path(it).resolve())
    parser.add_argument("clone", type=lambda it: Path(it).resolve())
    parser.add_argument("--until", default="HEAD", help="the last commit of the history")
    parser.add_argument("--commits", type=int, default=10)
    args = parser.parse_args()
    if not args.clone.exists():
        git(".", "clone", "--quiet", "--shared", ".", args.clone)
    commits = git(".", "rev-list", "--first-parent", "--reverse", f"-{args.commits}", args.until).split()
    named = 0
    for nth, subject in enumerate(MISTAKES):
        culprit = plant(args.clone, commits, nth * (len(commits) - 1) // (len(MISTAKES) - 1), subject)
        command = [args.bank, "bisect", "book/bank/scenarios/transfers.toml", "--good", commits[0], "--json"]
        done = subprocess.run([*command, "--", "--profile", "first", "-p", "stormproof-bank"], cwd=args.clone, capture_output=True, text=True)
        found = json.loads(done.stdout or sys.exit(done.stderr))
        is_named = [it["commit"] for it in found["suspects"]] == [culprit]
        named += is_named
        print(f"{subject:<45}{'named' if is_named else 'NOT NAMED'} with {found['builds']} builds", flush=True)
    sys.exit(named < len(MISTAKES))


main()
