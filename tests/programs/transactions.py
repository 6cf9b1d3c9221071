"""Transactions that read lists and append to them, for any SQL database with the table `lists (id, items)`."""

import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial

from simulator import RETRY_SECONDS, RejectedError, maintain, report, steps

# Runs a statement, and returns the first column of its last row.
Query = Callable[[str], str]
# "append" with a key and a number, or "r" with a key and the list that was read.
Access = tuple[str, int, object]
KEYS = range(3)


def carry_out(query: Query, access: Access) -> Access:
    verb, key, value = access
    if verb == "append":
        query(f"UPDATE lists SET items = concat(items, ' {value}') WHERE id = {key}")
        return access
    return verb, key, [int(item) for item in query(f"SELECT items FROM lists WHERE id = {key}").split()]


def transact(query: Query, operation: int, accesses: list[Access]) -> bool:
    """Records a transaction, and returns whether it is known to have committed."""
    report("history.invoke", id=operation, action="txn", input=accesses)
    outcome = "fail"
    try:
        query("BEGIN")
        results = [carry_out(query, access) for access in accesses]
        # A commit may take effect although its reply is lost.
        outcome = "info"
        query("COMMIT")
    except (OSError, RejectedError) as error:
        report("history.complete", id=operation, outcome=outcome, output=str(error))
        with suppress(OSError, RejectedError):
            query("ROLLBACK")
        return False
    report("history.complete", id=operation, outcome="ok", output=results)
    return True


def wait_for(query: Query, statement: str) -> None:
    while True:
        with suppress(OSError, RejectedError):
            query(statement)
            return
        time.sleep(RETRY_SECONDS)


def work(query: Query, maintenance: list[str], fault_seconds: float) -> None:
    """Takes all steps, and returns when the faults have ended. Some steps begin with a statement of `maintenance`."""
    end = time.monotonic() + fault_seconds
    for step in steps():
        # Otherwise one outage would use up all steps.
        wait_for(query, "SELECT 1")
        if 1 <= step["task"] <= len(maintenance):
            statement = maintenance[step["task"] - 1]
            maintain(statement, partial(query, statement))
        transact(query, step["id"], [("r", step["read"], None), ("append", step["append"], step["id"])])
    time.sleep(max(0, end - time.monotonic()))


def read_all(query: Query, operation: int) -> None:
    """Only a read after the faults tells a lost commit from a stale snapshot."""
    while not transact(query, operation, [("r", key, None) for key in KEYS]):
        time.sleep(RETRY_SECONDS)
