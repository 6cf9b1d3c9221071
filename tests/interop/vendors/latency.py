"""Compares the latency that the gateways of several builds add. Requests alternate, so other load affects all alike."""

import argparse
import json
import random
import statistics
import time
from contextlib import ExitStack, closing
from http.client import HTTPConnection
from pathlib import Path

from gateway import ROOT, Handler, destination, running

WARM_UP = 10
USAGE = b'{"choices":[],"usage":{"prompt_tokens":9,"completion_tokens":9}}'
EVENT = b'data: {"choices":[{"index":0,"delta":{"content":" word"}}],"usage":null}\n\n'


class Fixed(Handler):
    def do_POST(self) -> None:
        if self.read_body().startswith(b'{"stream": true'):
            self.reply(EVENT * 200 + b"data: " + USAGE + b"\n\ndata: [DONE]\n\n", "text/event-stream")
        else:
            self.reply(USAGE)


def request(text: str, stream: bool = False) -> bytes:
    messages = [{"role": "user", "content": text[at : at + 2000]} for at in range(0, len(text), 2000)]
    return json.dumps({"stream": stream, "model": "m", "max_tokens": 100, "messages": messages}).encode()


def measure(connections: list[HTTPConnection], body: bytes, rounds: int) -> list[list[float]]:
    """The deciles of each connection's latency, in milliseconds."""
    times: dict[HTTPConnection, list[float]] = {connection: [] for connection in connections}
    for _ in range(WARM_UP + rounds):
        for connection in random.sample(connections, len(connections)):
            # Lets the previous gateway finish writing its outcome.
            time.sleep(0.002)
            start = time.perf_counter()
            connection.request("POST", "/up/v1/chat/completions", body, {"content-type": "application/json"})
            reply = connection.getresponse()
            text = reply.read()
            times[connection].append((time.perf_counter() - start) * 1e3)
            assert reply.status == 200, text
    return [statistics.quantiles(each[WARM_UP:], n=10) for each in times.values()]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", nargs="+", type=Path)
    parser.add_argument("--rounds", type=int, default=300)
    args = parser.parse_args()
    prose = "".join(path.read_text() for path in sorted(ROOT.glob("book/src/**/*.md")))
    code = "".join(path.read_text() for path in sorted(ROOT.glob("sim/simulator/kernel/src/**/*.rs")))
    bodies = {
        "2 kB of prose": request(prose[:2000]),
        "100 kB of prose": request(prose[:100_000]),
        "100 kB of code": request(code[:100_000]),
        "2 kB, 200 events back": request(prose[:2000], stream=True),
        "the same with an address": request("anna@mail.test " + prose[:2000], stream=True),
    }
    with destination(Fixed) as port, ExitStack() as stack:
        policy = f"version = 1\nbudgets.all.money = 1e6\n[destinations.up]\nurl = 'http://127.0.0.1:{port}'\n"
        policy += "prices.m = { input = 1, output = 1 }"
        ports = [port, *(stack.enter_context(running(program, policy)).port for program in args.programs)]
        connections = [stack.enter_context(closing(HTTPConnection("127.0.0.1", each, timeout=30))) for each in ports]
        print(f"Added latency in ms (p50, p90) over {args.rounds} requests:\n")
        print("| request |", *(f"{program} |" for program in args.programs))
        print("|---|" + "--:|" * len(args.programs))
        for name, body in bodies.items():
            direct, *gateways = measure(connections, body, args.rounds)
            print(f"| {name} |", *(f"{it[4] - direct[4]:.2f}, {it[8] - direct[4]:.2f} |" for it in gateways))


if __name__ == "__main__":
    main()
