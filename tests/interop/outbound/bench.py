"""The same client (wrk) and destination (nginx with a fixed answer): directly, through nginx, and through the gateway.

The part `memory` measures the peak memory of the gateway and of its reports, with a ledger of two sizes.
"""

import argparse
import json
import os
import statistics
import subprocess
import time
from pathlib import Path

import rig

PROXY, GROWTH_MAX = 8789, 1.5
# A burst must end before its evidence fills the boundary's backlog.
BURST_SECONDS, BURST_REQUESTS = 3, 50_000
WAYS = {"direct": rig.DESTINATION, "nginx": PROXY, "gateway": rig.GATEWAY}
TEXT = "".join(path.read_text() for path in sorted((Path(__file__).resolve().parents[3] / "book/src").rglob("*.md")))
SCRIPT = """
wrk.method, wrk.body, wrk.headers["content-type"] = "POST", io.open("payload"):read("*a"), "application/json"
function done(all, latency)
  local errors = all.errors.status + all.errors.connect + all.errors.read + all.errors.write + all.errors.timeout
  print(errors, all.requests, latency:percentile(50) / 1e3, latency:percentile(99) / 1e3, latency.max / 1e3, all.requests / all.duration * 1e6)
end
"""
# Every payload is different, so that a report has as many chunks to compare as possible.
FILL = """
local left
function init(args) left = tonumber(args[1]); math.randomseed(tonumber(args[2])) end
function request()
  local words = {}
  for at = 1, 300 do words[at] = math.random(999999) end
  local body = '{"model":"m","max_tokens":100,"input":"' .. table.concat(words, " ") .. '"}'
  return wrk.format("POST", nil, { ["content-type"] = "application/json" }, body)
end
function response(status)
  left = left - 1
  if left == 0 or status ~= 200 then os.exit(status == 200 and 0 or 1) end
end
"""
REPORTS = ("report --since 1s", "report --page page.html", "report --by id --json")


def nginx(name, port, location):
    folders = "".join(f"{kind}_temp_path temp;" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (rig.FOLDER / f"{name}.conf").write_text(f"""daemon off; worker_processes auto; pid {name}.pid; events {{}}
        http {{ access_log off; keepalive_requests 100000000; client_body_buffer_size 1m; {folders}
        upstream model {{ server 127.0.0.1:{rig.DESTINATION}; keepalive 64; }}
        server {{ listen 127.0.0.1:{port}; location / {{ {location} }} }} }}""")
    rig.start(["nginx", "-p", ".", "-e", "stderr", "-c", f"{name}.conf"], port, f"{name}.log")


def sync_time(file):
    start = time.perf_counter()
    file.write(bytes(300))
    os.fsync(file)
    return (time.perf_counter() - start) * 1e3


def measure(way, clients, seconds):
    url = f"http://127.0.0.1:{WAYS[way]}/model/v1"
    output = subprocess.check_output(["wrk", "-t1", f"-c{clients}", f"-d{seconds}", "-s", "wrk.lua", url], cwd=rig.FOLDER, text=True)
    errors, requests, *figures = map(float, output.splitlines()[-1].split())
    assert errors == 0, output
    if way == "gateway":
        answered.append(requests)
        # This also keeps the delivery of evidence from disturbing the next measurement.
        assert rig.report("destination")["total"]["answered"] >= sum(answered), "every answer has its evidence"
    return figures


def latency():
    with open(rig.FOLDER / "syncs", "wb", buffering=0) as file:
        print(f"A sync of this disk takes {statistics.median(sync_time(file) for _ in range(200)):.2f} ms.\n")
    print("| payload | clients | route | seconds | p50 in ms | p99 in ms | maximum in ms | requests a second |\n|--:|--:|---|--:|--:|--:|--:|--:|")
    for kilobytes, clients, seconds in ((2, 1, args.seconds), (100, 1, BURST_SECONDS), (2, 64, BURST_SECONDS)):
        messages = [{"role": "user", "content": TEXT[at * 1000 :][:2000]} for at in range(0, kilobytes, 2)]
        (rig.FOLDER / "payload").write_text(json.dumps({"model": "m", "max_tokens": 100, "messages": messages}))
        for way in WAYS:
            p50, p99, longest, rate = measure(way, clients, seconds)
            print(f"| {kilobytes} kB | {clients} | {way} | {seconds} | {p50:.2f} | {p99:.2f} | {longest:.1f} | {rate:,.0f} |", flush=True)


def peak_megabytes(report):
    """GNU time starts the report, because the peak of a child includes the memory of its parent before `exec`."""
    command = ["time", "-f", "%M", "-o", "peak", *rig.OUTBOUND, *report.split()]
    subprocess.run(command, cwd=rig.FOLDER, stdout=subprocess.DEVNULL, check=True)
    return int((rig.FOLDER / "peak").read_text()) * 1024 / 1e6


def memory():
    print("| requests in the ledger | the gateway |", " | ".join(f"`{report}`" for report in REPORTS), "|\n|--:|--:|--:|--:|--:|")
    sent, peaks = 0, []
    for size in (args.requests, 10 * args.requests):
        while sent < size:
            burst = min(size - sent, BURST_REQUESTS)
            url = f"http://127.0.0.1:{rig.GATEWAY}/model/v1"
            command = ["wrk", "-t1", f"-c{args.clients}", "-d1h", "-s", "fill.lua", url, str(burst), str(sent)]
            subprocess.run(command, cwd=rig.FOLDER, stdout=subprocess.DEVNULL, check=True)
            sent += burst
            assert rig.report("destination")["total"]["answered"] >= sent, "every answer has its evidence"
        reports = [peak_megabytes(report) for report in REPORTS]
        kilobytes = Path(f"/proc/{gateway.pid}/status").read_text().split("VmHWM:")[1].split()[0]
        peaks.append([int(kilobytes) * 1024 / 1e6, *reports])
        print(f"| {size:,} |", " | ".join(f"{peak:.0f} MB" for peak in peaks[-1]), "|", flush=True)
    growth = [large / small for small, large in zip(*peaks)]
    print("| growth |", " | ".join(f"{factor:.2f}" for factor in growth), "|")
    assert max(growth) <= GROWTH_MAX, f"memory may grow at most {GROWTH_MAX} times"


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("target", help="the build folder")
parser.add_argument("part", nargs="?", choices=("latency", "memory"), default="latency")
parser.add_argument("--seconds", type=int, default=30, help="how long a single client sends short requests")
parser.add_argument("--requests", type=int, default=20_000, help="the size of the smaller ledger")
parser.add_argument("--clients", type=int, default=4, help="the connections that fill the ledger")
args = parser.parse_args()
os.environ["PATH"] += ":/usr/sbin"
rig.prepare(["nginx", "wrk", "time"], f"""version = 1
budgets.all.money = 1e6
destinations.model = {{ url = 'http://127.0.0.1:{rig.DESTINATION}', prices.m = {{ input = 1, output = 1 }} }}""")
(rig.FOLDER / "wrk.lua").write_text(SCRIPT)
(rig.FOLDER / "fill.lua").write_text(FILL)
nginx("destination", rig.DESTINATION, """default_type application/json; return 200 '{"usage":{"input_tokens":9,"output_tokens":9}}';""")
nginx("proxy", PROXY, "proxy_pass http://model; proxy_http_version 1.1; proxy_set_header Connection ''; proxy_buffering off;")
gateway, answered = rig.gateway(), []
{"latency": latency, "memory": memory}[args.part]()
