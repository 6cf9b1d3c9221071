"""Two processes share a database. Each appends to a table of its own, reads it back, makes checkpoints and reconnects.

An `action` of 20 or more is other maintenance.

Usage: sqlite.py SYNCHRONOUS
"""

import os
import sqlite3
import sys
from collections.abc import Callable
from contextlib import suppress
from functools import partial

from simulator import RejectedError, maintain, perform, report, steps

TABLES = ["a", "b"]
CHECKPOINTS = ["PASSIVE", "FULL", "RESTART", "TRUNCATE"]
JOURNALS = ["DELETE", "TRUNCATE", "PERSIST", "WAL"]
SETTINGS = ["mmap_size = 100000000", "journal_size_limit = 0", "wal_autocheckpoint = 2", "cache_size = 2"]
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

    def scan(self, database: str = "main") -> None:
        values = self.column(f"SELECT value FROM {database}.{self.table} ORDER BY rowid")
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

    def back_up(self) -> None:
        """The copy must hold every earlier commit. See https://sqlite.org/lang_vacuum.html#vacuuminto"""
        copy = f"/copy-{self.table}"
        for path in (copy, f"{copy}-journal"):
            with suppress(FileNotFoundError):
                os.remove(path)
        self.column(f"VACUUM INTO '{copy}'")
        try:
            self.column(f"ATTACH '{copy}' AS copy")
            self.scan("copy")
        finally:
            self.close()

    def vacuum(self, mode: int) -> None:
        self.column(f"PRAGMA auto_vacuum = {mode % 3}")
        self.column("VACUUM")

    def reindex(self) -> None:
        self.column(f"DROP INDEX IF EXISTS by_{self.table}")
        self.column(f"CREATE INDEX by_{self.table} ON {self.table} (padding)")

    def maintenance(self, mode: int) -> list[tuple[str, Callable[[], object]]]:
        return [
            ("back up", self.back_up),
            ("vacuum", partial(self.vacuum, mode)),
            ("rebuild an index", self.reindex),
            ("analyse", partial(self.column, "ANALYZE")),
            ("change the journal", partial(self.column, f"PRAGMA journal_mode = {JOURNALS[mode]}")),
            ("change a setting", partial(self.column, f"PRAGMA {SETTINGS[mode]}")),
        ]

    def work(self) -> None:
        for step in steps():
            if step["action"] < 10:
                perform(step["id"], "append", self.table, partial(self.append, step["id"], step["size"]))
            elif step["action"] < 18:
                mode = CHECKPOINTS[step["mode"]]
                perform(step["id"], "checkpoint", mode, partial(self.column, f"PRAGMA wal_checkpoint({mode})"))
            elif step["action"] < 19:
                perform(step["id"], "scan", self.table, self.scan)
            elif step["action"] == 19:
                perform(step["id"], "close", self.table, self.close)
            else:
                maintain(*self.maintenance(step["mode"])[step["action"] - 20])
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
