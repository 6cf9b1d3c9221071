"""The same client (wrk) and destination (nginx with a fixed answer): directly, through nginx, and through the gateway."""

import json
import os
import statistics
import subprocess
import time
from pathlib import Path

import rig

PROXY, ROUNDS, SECONDS = 8789, 3, 3
WAYS = {"direct": rig.DESTINATION, "nginx": PROXY, "gateway": rig.GATEWAY}
TEXT = "".join(path.read_text() for path in sorted((Path(__file__).resolve().parents[3] / "book/src").rglob("*.md")))
SCRIPT = """
wrk.method, wrk.body, wrk.headers["content-type"] = "POST", io.open("payload"):read("*a"), "application/json"
function done(all, latency)
  local errors = all.errors.status + all.errors.connect + all.errors.read + all.errors.write + all.errors.timeout
  print(errors, all.requests, latency:percentile(50) / 1e3, latency:percentile(99) / 1e3, all.requests / all.duration * 1e6)
end
"""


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


def measure(way, clients):
    url = f"http://127.0.0.1:{WAYS[way]}/model/v1"
    output = subprocess.check_output(["wrk", "-t1", f"-c{clients}", f"-d{SECONDS}", "-s", "wrk.lua", url], cwd=rig.FOLDER, text=True)
    errors, requests, *figures = map(float, output.splitlines()[-1].split())
    assert errors == 0, output
    if way == "gateway":
        answered.append(requests)
        # This also keeps the delivery of evidence from disturbing the next measurement.
        assert rig.report("destination")["total"]["answered"] >= sum(answered), "every answer has its evidence"
    return figures


os.environ["PATH"] += ":/usr/sbin"
rig.prepare(["nginx", "wrk"], f"""version = 1
budgets.all.money = 1e6
destinations.model = {{ url = 'http://127.0.0.1:{rig.DESTINATION}', prices.m = {{ input = 1, output = 1 }} }}""")
(rig.FOLDER / "wrk.lua").write_text(SCRIPT)
nginx("destination", rig.DESTINATION, """default_type application/json; return 200 '{"usage":{"input_tokens":9,"output_tokens":9}}';""")
nginx("proxy", PROXY, "proxy_pass http://model; proxy_http_version 1.1; proxy_set_header Connection ''; proxy_buffering off;")
rig.gateway()
with open(rig.FOLDER / "syncs", "wb", buffering=0) as file:
    print(f"A sync of this disk takes {statistics.median(sync_time(file) for _ in range(200)):.2f} ms. Medians of {ROUNDS} rounds:\n")
print("| payload | clients | way | p50, ms | p99, ms | requests/s |\n|--:|--:|---|--:|--:|--:|")
answered = []
for kilobytes, clients in ((2, 1), (100, 1), (2, 64)):
    messages = [{"role": "user", "content": TEXT[at * 1000 :][:2000]} for at in range(0, kilobytes, 2)]
    (rig.FOLDER / "payload").write_text(json.dumps({"model": "m", "max_tokens": 100, "messages": messages}))
    rounds = [[measure(way, clients) for way in WAYS] for _ in range(ROUNDS)]
    for way, figures in zip(WAYS, zip(*rounds)):
        p50, p99, rate = map(statistics.median, zip(*figures))
        print(f"| {kilobytes} kB | {clients} | {way} | {p50:.2f} | {p99:.2f} | {rate:,.0f} |", flush=True)
