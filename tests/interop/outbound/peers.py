"""Four real clients stream through a gateway that is killed again and again. Then the ledger is compared with what arrived."""

import hashlib
import json
import os
import random
import shutil
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import rig

HERE, PACKAGES = Path(__file__).resolve().parent, rig.FOLDER.parent
REQUESTS = 150
SECRET, ADDRESS = "ghp_" + "a1B2" * 9, "anna@example.com"
# Each sender's purpose, and how many turns its conversations have.
SENDERS = {"openai-pypi": ("review", 2), "openai-npm": ("chat", 6), "anthropic-pypi": ("agent", 30), "anthropic-npm": ("chat", 10)}


def policy():
    text = "version = 1\nbudgets.everyone = { money = 50, per = 'month' }\n"
    for name in ("openai", "anthropic"):
        text += f"[destinations.{name}]\nurl = 'http://127.0.0.1:{rig.DESTINATION}'\ndrop = ['metadata']\n"
        text += "prices.model = { input = 3, output = 15 }\n"
    for name, (purpose, _) in SENDERS.items():
        text += f"[senders.{name}]\npurpose = '{purpose}'\nkey_sha256 = '{hashlib.sha256(name.encode()).hexdigest()}'\n"
    return text


def install():
    shutil.copytree(HERE, PACKAGES, dirs_exist_ok=True)
    subprocess.run(["npm", "install", "--silent"], cwd=PACKAGES, check=True)
    subprocess.run([sys.executable, "-m", "venv", "venv"], cwd=PACKAGES, check=True)
    subprocess.run(["venv/bin/pip", "install", "-q", "--disable-pip-version-check", "-r", "requirements.txt"], cwd=PACKAGES, check=True)


def converse(sender):
    """Returns how many answers were complete. Each must have the address and the secret back."""
    interface, registry = sender.split("-")
    requests, expected, history = "", [], []
    for number in range(REQUESTS):
        history = history if number % SENDERS[sender][1] else []
        history += [{"role": "user", "content": " ".join(random.randbytes(3).hex() for _ in range(random.randrange(600)))}]
        question = f"Tell {ADDRESS} that {SECRET if number % 10 == 0 else number} is wrong"
        messages = [*history, {"role": "user", "content": question}]
        requests += json.dumps({"model": "model", "max_tokens": 100, "metadata": {"user_id": "u"}, "messages": messages}) + "\n"
        expected.append(question)
    base = f"http://127.0.0.1:{rig.GATEWAY}"
    env = {"OPENAI_BASE_URL": f"{base}/openai/v1", "ANTHROPIC_BASE_URL": f"{base}/anthropic", "PATH": os.environ["PATH"]}
    env |= {"OPENAI_API_KEY": sender, "ANTHROPIC_API_KEY": sender}
    client = ["node", "client.js"] if registry == "npm" else ["venv/bin/python", "client.py"]
    answers = subprocess.check_output([*client, interface], cwd=PACKAGES, env=env, input=requests, text=True).splitlines()
    for answer, right in zip(answers, expected, strict=True):
        assert json.loads(answer) in (right, None), f"{sender} got {answer}"
    return REQUESTS - answers.count("null")


def compare():
    ledger = {row["id"]: row for row in rig.report("id")["rows"]}
    arrived = [json.loads(line) for line in open(rig.FOLDER / "arrived")]
    for request in arrived:
        assert request["id"] in ledger, f"{request['id']} arrived twice, or without evidence"
        row = ledger.pop(request["id"])
        assert not row["refused"], row
        assert row["tokens"] >= request["tokens"] if row["unknown"] else row["tokens"] == request["tokens"], row
        assert not any(private in request["body"] for private in (SECRET, ADDRESS, "metadata")), request
        rig.outbound("show", request["id"], "--payload", "/dev/stdin", given=request["body"])
    assert not any(row["answered"] for row in ledger.values()), ledger
    print(f"{len(arrived)} requests arrived, each once, and the ledger has the hash of each")
    print(f"{len(ledger)} more are in the ledger without having arrived; none of them is called answered\n")


rig.prepare(["node", "npm"], policy())
install()
rig.start(["node", PACKAGES / "standin.js", str(rig.DESTINATION)], rig.DESTINATION, "arrived")
gateway, kills = rig.gateway(), 0
with ThreadPoolExecutor(len(SENDERS)) as pool:
    clients = {sender: pool.submit(converse, sender) for sender in SENDERS}
    while not all(client.done() for client in clients.values()):
        # On a busy machine, a timer alone would kill each gateway before it has served a request.
        size = (rig.FOLDER / "arrived").stat().st_size
        while (rig.FOLDER / "arrived").stat().st_size == size and not all(client.done() for client in clients.values()):
            time.sleep(0.1)
        time.sleep(random.uniform(1, 3))
        gateway.kill()
        gateway.wait()
        gateway, kills = rig.gateway(), kills + 1
print(f"the gateway was killed {kills} times")
for sender, client in clients.items():
    print(f"{sender}: {client.result()} of {REQUESTS} answers were complete and right; the others broke off")
    assert client.result() >= REQUESTS - kills, "an answer broke off without a kill"
    assert client.result() > 0, "no answer was complete, so nothing was tested"
compare()
print(rig.outbound("report", "--by", "sender", "--page", "report.html"), f"page: {rig.FOLDER}/report.html", sep="")
