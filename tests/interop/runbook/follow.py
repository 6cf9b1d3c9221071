"""Follows the book's chapter "Secure a cluster" in an empty folder, and checks what an operator would look at.

The commands are taken from the chapter. Then the cluster with all services takes the place of the small one, and every query
of the dashboard and of the alert rules must find data in a real Prometheus. Takes the path of the program.
"""
import json, os, re, shutil, signal, subprocess, sys, tempfile, time, tomllib, urllib.parse, urllib.request
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
os.environ["PATH"] = f"{Path(sys.argv[1]).resolve().parent}:{os.environ['PATH']}"


def sh(command):
    print("$", command, flush=True)
    subprocess.run(command, shell=True, check=True)


def api(path, **parameters):
    with urllib.request.urlopen(f"http://127.0.0.1:9090/api/v1/{path}?{urllib.parse.urlencode(parameters)}") as answer:
        return json.load(answer)["data"]


def await_data(query):
    for _ in range(120):
        if any(series["value"][1] != "NaN" for series in api("query", query=query)["result"]):
            return
        time.sleep(1)
    sys.exit(f"no data for {query}")


def follow_chapter(background):
    for block in re.findall(r"```sh\n(.*?)```", (ROOT / "book/src/systems/secure.md").read_text(), re.S):
        for line in block.splitlines():
            if line.endswith("&"):
                background.append(subprocess.Popen(f"exec {line[:-1]}", shell=True))
                time.sleep(5)
                await_data("sum(host_ready) == 3")
            else:
                sh(line)
    sh("stormproof cluster kill rcs-0 rcs-1")
    for alert, node in [("NodeDown", "rcs-0"), ("NodeNotReady", "rcs-2")]:
        await_data(f'ALERTS{{alertname="{alert}", instance="{node}", alertstate="firing"}}')
        print(f"{alert} fires for {node}")


def check_queries(prometheus):
    sh("stormproof cluster down && rm -r certs data")
    text = 'tls = "certs"\n' + Path("deploy/cluster.toml").read_text()
    for index, role in enumerate(["territory", "manager", "boundary", "purse", "directory", "pds", "relay", "archive"]):
        for section, port in [("[nodes]", 7700), ("[metrics]", 9700)]:
            text = text.replace(section, f'{section}\n{role}-0 = "127.0.0.1:{port + index}"')
    text += "[settings.rls]\nlogs = 2\n[settings.manager]\nterritories = 1\n"
    text += '[engines]\ndirectory = "simulated"\npds = "simulated"\n'
    Path("cluster.toml").write_text(text)
    with open("monitoring/prometheus.yml", "a") as config:
        others = [address for node, address in tomllib.loads(text)["metrics"].items() if not node.startswith("rcs")]
        config.write(f"      - {{ targets: {json.dumps(others)} }}\n")
    sh("stormproof certs > /dev/null && stormproof cluster up > /dev/null")
    prometheus.send_signal(signal.SIGHUP)
    await_data(f"sum(host_ready) == {3 + len(others)}")
    sh("stormproof rcs put a b && stormproof edge put c && stormproof log append --log 1 d && stormproof top")
    panels = json.loads(Path("monitoring/dashboard.json").read_text())["panels"]
    for target in (target for panel in panels for target in panel["targets"]):
        await_data(target["expr"].replace("$job", "stormproof").replace("$__rate_interval", "1m"))
    rules = api("rules")["groups"][0]["rules"]
    for rule in rules:
        assert rule["health"] == "ok", rule
        for selector in re.findall(r"\b(?!group_)(?:up|[a-z]+_\w+)\b(?![(\w])(?:\{.*?\})?", rule["query"]):
            await_data(selector)
    print(f"PASSED: {len(panels)} panels have data, and all that {len(rules)} alert rules read is exported")


sh(f"promtool test rules {ROOT}/tests/interop/runbook/alerts.yml")
with tempfile.TemporaryDirectory() as folder:
    os.chdir(folder)
    shutil.copytree(ROOT / "deploy", "deploy")
    started = []
    try:
        follow_chapter(started)
        check_queries(started[0])
    finally:
        subprocess.run(["stormproof", "cluster", "down"])
        for process in started:
            process.kill()
            process.wait()
