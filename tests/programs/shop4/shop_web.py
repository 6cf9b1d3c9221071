"""Accepts orders, and notes a mail for each. The variable MISTAKE selects one of the shop's four mistakes."""

import os

from flask import Flask, request

from redis import Redis  # type: ignore[attr-defined]  # mypy takes tests/programs/redis.py for this package.

app = Flask(__name__)
queue = Redis("redis", socket_timeout=2)


@app.post("/orders")  # type: ignore[untyped-decorator]
def place() -> tuple[str, int]:
    order = request.form["id"]
    queue.rpush("orders", order)
    is_new = queue.sadd("known", order)
    # Mistake A: a crash here loses the mail, because the retry finds the order known.
    if is_new or os.environ["MISTAKE"] != "A":
        queue.sadd("mails", order)
    return "accepted\n", 202
