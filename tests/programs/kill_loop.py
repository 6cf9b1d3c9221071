"""The alternative to a simulator: runs a scenario's servers for real, keeps them busy, and kills one at random.

    kill_loop.py SCENARIO HARM

It prints a line once the scenario's check shows that harm. It needs namespaces of its own, in which every
role's name leads to the loopback address; `first_failures.py` provides them.
"""

import http.client
import os
import random
import shlex
import signal
import subprocess
import sys
import threading
import time
import tomllib
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

KILLS_A_ROUND = 3
# Orders between two kills, and the seconds without news after which the work counts as finished.
ORDERS_A_KILL = 5
QUIET_SECONDS = 2
FIRST_ID = 7_000_000


@dataclass
class Stack:
    programs: dict[str, dict[str, Any]]
    variables: dict[str, str]
    running: dict[str, subprocess.Popen[bytes]] = field(default_factory=dict)
    acknowledged: list[str] = field(default_factory=list)
    is_sending: threading.Event = field(default_factory=threading.Event)
    order: threading.Lock = field(default_factory=threading.Lock)

    def supervise(self, until: Callable[[], bool]) -> None:
        """Starts each server that is not running, until then."""
        while True:
            for role, program in self.programs.items():
                if "command" in program and (role not in self.running or self.running[role].poll() is not None):
                    self.running[role] = subprocess.Popen(
                        ["sh", "-c", f"exec {program['command']}"],
                        env=self.variables,
                        stdout=subprocess.DEVNULL,
                        stderr=subprocess.DEVNULL,
                        start_new_session=True,
                    )
            if until():
                return
            time.sleep(0.02)

    def kill_one(self) -> None:
        wanted = len(self.acknowledged) + ORDERS_A_KILL
        self.supervise(lambda: len(self.acknowledged) >= wanted)
        time.sleep(random.uniform(0, 0.05))
        victim = random.choice(list(self.running.values()))
        with suppress(ProcessLookupError):
            os.killpg(victim.pid, signal.SIGKILL)
        victim.wait()

    def send(self) -> None:
        """Does what the step's `curl` does, without the cost of a process."""
        words = shlex.split(self.programs["client"]["step"])
        address = next(word for word in words if "/" in word)
        body = words[words.index("-d") + 1] if "-d" in words else ""
        while self.is_sending.wait():
            # As in the simulator, the thousands count the steps. Checks rely on the first digit, so they wrap around.
            rounds, step = divmod(len(self.acknowledged), 1_000)
            order = str(FIRST_ID + 1_000 * step + rounds)
            with self.order:
                while not post(*(text.replace("{{step.id}}", order) for text in (address, body))):
                    time.sleep(0.05)
                self.acknowledged.append(order)

    def audit(self) -> str:
        """What is wrong now, in the words of a signature."""
        check = next(program["finally"] for program in self.programs.values() if "finally" in program)
        command = check if isinstance(check, str) else check["received"]
        printed = subprocess.run(["sh", "-c", command], env=self.variables, capture_output=True, text=True, check=False)
        ids = printed.stdout.split()
        if isinstance(check, str):
            return printed.stdout if printed.returncode else ""
        if len(set(ids)) < len(ids):
            return "delivery/E1: message delivered twice"
        missing = len(set(self.acknowledged) - set(ids))
        return f"delivery/E3: acknowledged message lost in worker, {missing} times" if missing else ""

    def settle(self) -> str:
        """Audits until the result is good, or no longer changes."""
        self.is_sending.clear()
        self.supervise(lambda: not self.order.locked())
        harm, since = self.audit(), time.monotonic()
        while harm and time.monotonic() < since + QUIET_SECONDS:
            time.sleep(QUIET_SECONDS / 4)
            self.supervise(lambda: True)
            if (later := self.audit()) != harm:
                harm, since = later, time.monotonic()
        return harm


def post(address: str, body: str) -> bool:
    url = urlsplit(f"//{address}")
    link = http.client.HTTPConnection(url.netloc, timeout=2)
    try:
        link.request("POST", url.path, body, {"Content-Type": "application/x-www-form-urlencoded"})
        return link.getresponse().status < http.HTTPStatus.MULTIPLE_CHOICES
    except (OSError, http.client.HTTPException):
        return False
    finally:
        link.close()


def main() -> None:
    path, harm = Path(sys.argv[1]).resolve(), sys.argv[2]
    scenario = tomllib.loads(path.read_text())
    os.chdir(path.parent)
    variables = os.environ | scenario.get("env", {}) | {"PATH": f"{path.parent}/.venv/bin:{os.environ['PATH']}"}
    stack = Stack(scenario["program"], variables)
    threading.Thread(target=stack.send, daemon=True).start()
    while True:
        stack.is_sending.set()
        for _ in range(KILLS_A_ROUND):
            stack.kill_one()
        if harm in stack.settle():
            print(f"found {harm}", flush=True)
            signal.pause()


main()
