"""Two processes share a database. Each appends to a table of its own, reads it back, makes checkpoints and reconnects.

Usage: sqlite.py SYNCHRONOUS
"""

import os
import sqlite3
import sys
from functools import partial

from simulator import RejectedError, perform, report, steps

TABLES = ["a", "b"]
CHECKPOINTS = ["PASSIVE", "FULL", "RESTART", "TRUNCATE"]
# Faults and the other process cause these. Any other error fails the run.
TEMPORARY = ("SQLITE_BUSY", "SQLITE_CANTOPEN", "SQLITE_FULL", "SQLITE_IOERR", "SQLITE_PROTOCOL")


class Worker:
    def __init__(self, table: str) -> None:
        self.table = table
        self.connection: sqlite3.Connection | None = None

    def column(self, statement: str) -> list[object]:
        try:
            if self.connection is None:
                connection = sqlite3.connect("/db", timeout=0.1, isolation_level=None)
                connection.executescript(
                    f"PRAGMA synchronous = {sys.argv[1]}; PRAGMA journal_mode = WAL;"
                    f"CREATE TABLE IF NOT EXISTS {self.table} (value, padding)"
                )
                self.connection = connection
            return [row[0] for row in self.connection.execute(statement)]
        except sqlite3.Error as error:
            # If a full disk keeps SQLite from creating a file, it opens it for reading, and the connection stays so.
            is_read_only = error.sqlite_errorname.startswith("SQLITE_READONLY")
            if is_read_only:
                self.close()
            if is_read_only or error.sqlite_errorname.startswith(TEMPORARY):
                raise RejectedError(error) from error
            raise

    def append(self, value: int, size: int) -> None:
        [index] = self.column(f"INSERT INTO {self.table} VALUES ({value}, zeroblob({size})) RETURNING rowid - 1")
        report("log.acked", log=self.table, index=index, digest=value)

    def scan(self) -> None:
        values = self.column(f"SELECT value FROM {self.table} ORDER BY rowid")
        report("log.read", log=self.table, digests=values, **{"from": 0})

    def close(self) -> None:
        if self.connection is not None:
            self.connection.close()
            self.connection = None

    def check(self) -> None:
        self.scan()
        findings = self.column("PRAGMA integrity_check")
        assert findings == ["ok"], findings
        self.close()

    def work(self) -> None:
        for step in steps():
            if step["action"] < 10:
                perform(step["id"], "append", self.table, partial(self.append, step["id"], step["size"]))
            elif step["action"] < 18:
                mode = CHECKPOINTS[step["mode"]]
                perform(step["id"], "checkpoint", mode, partial(self.column, f"PRAGMA wal_checkpoint({mode})"))
            elif step["action"] < 19:
                perform(step["id"], "scan", self.table, self.scan)
            else:
                perform(step["id"], "close", self.table, self.close)
        self.close()


def fail_run(_kind: object, error: BaseException, _traceback: object) -> None:
    """An exit code would only get the node restarted, and a corrupt database stays corrupt."""
    report("assert.always", condition=False, message=f"SQLite reports no error, but got: {error}")


sys.excepthook = fail_run
for name in TABLES:
    if os.fork() == 0:
        Worker(name).work()
        os._exit(0)
for _ in TABLES:
    if os.wait()[1] != 0:
        sys.exit(1)
for name in TABLES:
    while not perform(0, "check", name, Worker(name).check):
        pass
report("workload.done")
