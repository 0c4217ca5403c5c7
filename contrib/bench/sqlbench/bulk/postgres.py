"""PostgreSQL, used through its programs."""

import csv
import io
import os
import shutil
import time
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from pathlib import Path

from ..engines import QueryError, free_ports, process_cpu_seconds
from .orders import COLUMNS, Row, literals, pieces
from .system import System, Usage, proc_number, run


def find_programs() -> Path:
    """The folder that POSTGRES_BIN names, or else that of the installed server. Debian keeps it out of PATH."""
    folder = os.environ.get("POSTGRES_BIN")
    if not folder and (initdb := shutil.which("initdb")):
        folder = os.path.dirname(initdb)
    if not folder and shutil.which("pg_config"):
        folder = run("pg_config", "--bindir").strip()
    if not folder or not Path(folder, "initdb").is_file():
        raise QueryError("initdb was not found; set POSTGRES_BIN to the folder of PostgreSQL's programs")
    return Path(folder).resolve()


class Postgres(System):
    """With standbys, a commit waits for the disk of one of them."""

    def __init__(self, programs: Path, folder: Path, servers: int, cleanup: ExitStack) -> None:
        self.programs = programs
        self.folder = folder / "postgres"
        self.folder.mkdir()
        self.owner = ["runuser", "-u", "postgres", "--"] if os.geteuid() == 0 else []
        if self.owner:
            folder.chmod(0o711)
            shutil.chown(self.folder, "postgres")
        self.urls = [f"postgresql://postgres@127.0.0.1:{port}/postgres" for port in free_ports(servers)]
        self.postmasters: list[int] = []
        self.dump = folder / "postgres.dump"
        for url in self.urls:
            self.start(url, cleanup)

    def administer(self, program: str, *words: object) -> None:
        run(*self.owner, self.programs / program, *words, cwd=self.folder)

    def start(self, url: str, cleanup: ExitStack) -> None:
        data = self.folder / str(len(self.postmasters))
        if self.postmasters:
            self.administer("pg_basebackup", "-d", self.urls[0], "-c", "fast", "-R", "-D", data)
        else:
            self.administer("initdb", "-A", "trust", "-U", "postgres", "--locale", "C", "-E", "UTF8", data)
        port = url.split(":")[-1].split("/")[0]
        options = f"-p {port} -h 127.0.0.1 -k {self.folder} -c autovacuum=off -c wal_keep_size=1GB"
        if len(self.urls) > 1:
            options += " -c synchronous_standby_names='ANY 1 (*)'"
        self.administer("pg_ctl", "-D", data, "-l", f"{data}.log", "-o", options, "-w", "start")
        cleanup.callback(self.administer, "pg_ctl", "-D", data, "-m", "immediate", "stop")
        self.postmasters.append(int((data / "postmaster.pid").read_text().split()[0]))

    def psql(self, script: str, server: int = 0) -> str:
        return run(self.programs / "psql", "-Xqt", "--csv", "-v", "ON_ERROR_STOP=1", self.urls[server], stdin=script)

    def running_usage(self) -> Usage:
        """Waits for sessions to end, so that the usage of each is in its postmaster's sum of ended children."""
        time.sleep(0.1)
        total = Usage()
        for postmaster in self.postmasters:
            fields = Path(f"/proc/{postmaster}/stat").read_text().rsplit(") ", 1)[1].split()
            total += Usage(sum(map(int, fields[13:15])) / os.sysconf("SC_CLK_TCK"))
            children = Path(f"/proc/{postmaster}/task/{postmaster}/children").read_text().split()
            for pid in [postmaster, *map(int, children)]:
                with suppress(OSError):
                    total += Usage(process_cpu_seconds(pid), proc_number(pid, "io", "write_bytes"))
        return total

    def prepare(self) -> None:
        self.psql("VACUUM ANALYZE")
        self.checkpoint()

    def checkpoint(self) -> None:
        position = self.psql("CHECKPOINT; SELECT pg_current_wal_flush_lsn()").strip()
        for standby in range(1, len(self.urls)):
            while self.psql(f"SELECT pg_last_wal_replay_lsn() >= '{position}'", standby).strip() != "t":
                time.sleep(0.3)
            self.psql("CHECKPOINT", standby)

    def transaction(self, statements: Sequence[str]) -> None:
        self.psql(";\n".join(["BEGIN", *statements, "COMMIT"]))

    def insert_each(self, table: str, rows: Sequence[Row]) -> None:
        """psql cannot bind parameters, so PostgreSQL has to parse each EXECUTE. A thousand share one message."""
        prepare = f"PREPARE put AS INSERT INTO {table} ({COLUMNS}) VALUES ($1, $2, $3, $4, $5, $6, $7)"
        batches = ["\\;".join(f"EXECUTE put {literals(row)}" for row in batch) for batch in pieces(rows, 1_000)]
        self.transaction([prepare, *batches])

    def create_trigger(self, table: str, statement: str) -> None:
        function = (
            f"CREATE FUNCTION changed() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN {statement}; RETURN NULL; END $$"
        )
        trigger = f"CREATE TRIGGER changed AFTER UPDATE ON {table} FOR EACH ROW EXECUTE FUNCTION changed()"
        self.transaction([function, trigger])

    def import_csv(self, table: str, path: Path) -> None:
        with self.charged():
            run(self.programs / "psql", "-X", self.urls[0], "-c", f"\\copy {table} FROM '{path}' CSV HEADER")

    def back_up(self, table: str) -> None:
        run(self.programs / "pg_dump", "-Fc", "-Z0", "-t", table, "-f", self.dump, self.urls[0])

    def restore(self, table: str) -> None:
        with self.charged():
            run(self.programs / "pg_restore", "--single-transaction", "-d", self.urls[0], self.dump)

    def rows(self, query: str) -> list[list[str]]:
        return list(csv.reader(io.StringIO(self.psql(query))))
