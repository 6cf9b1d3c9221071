"""Pays for each order, refunds its voucher if it has one, and writes a receipt."""

import os
import sqlite3

from redis import Redis  # type: ignore[attr-defined]  # mypy takes tests/programs/redis.py for this package.

MISTAKE = os.environ["MISTAKE"]

queue = Redis("redis", socket_timeout=2, decode_responses=True)
ledger = sqlite3.connect("ledger.db", isolation_level=None)
ledger.execute("PRAGMA journal_mode = WAL")
for table in ("payments (id TEXT)", "done (id TEXT PRIMARY KEY)", "vouchers (id TEXT PRIMARY KEY)"):
    ledger.execute(f"CREATE TABLE IF NOT EXISTS {table}")
receipts = os.open("receipts", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
os.fsync(os.open(".", os.O_RDONLY))


def pay(order: str) -> None:
    with ledger:
        # Mistake B: without one transaction, a crash between the two rows pays twice.
        if MISTAKE != "B":
            ledger.execute("BEGIN")
        if not ledger.execute("SELECT 1 FROM done WHERE id = ?", [order]).fetchone():
            ledger.execute("INSERT INTO payments VALUES (?)", [order])
            ledger.execute("INSERT INTO done VALUES (?)", [order])


def refund(order: str) -> None:
    is_unused = ledger.execute("INSERT OR IGNORE INTO vouchers VALUES (?)", [order]).rowcount
    # Mistake C: a crash here loses the refund, because the retry finds the voucher used.
    if is_unused or MISTAKE != "C":
        queue.sadd("refunds", order)


def finish(order: str) -> None:
    line = f"\n{order}\n".encode()
    if os.write(receipts, line) < len(line):
        raise OSError("the disk is full")
    # Mistake D: the order is given up before its receipt is durable.
    if MISTAKE == "D":
        queue.lrem("taken", 1, order)
    os.fsync(receipts)
    if MISTAKE != "D":
        queue.lrem("taken", 1, order)


while True:
    if order := queue.lindex("taken", 0) or queue.blmove("orders", "taken", 1):
        pay(order)
        # One order in eight has a voucher.
        if int(order) // 1000 % 8 == 5:
            refund(order)
        finish(order)
