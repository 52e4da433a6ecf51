"""A private PostgreSQL server that counts the statements that it executes."""

import glob
import os
import shutil
import signal
import subprocess
import tempfile
from pathlib import Path

from processes import free_ports, wait_until_ready


def find_programs():
    """Returns the folder of PostgreSQL's programs, which Debian keeps out of PATH."""
    candidates = [shutil.which("initdb"), *glob.glob("/usr/lib/postgresql/*/bin/initdb")]
    for initdb in filter(None, candidates):
        return Path(initdb).resolve().parent
    raise RuntimeError("PostgreSQL's initdb is missing. bench/README.md lists the packages to install.")


class Postgres:
    """A scope with a server on a free loopback port. Commits do not wait for the disk, whose speed is not measured."""

    def __enter__(self):
        self.programs = find_programs()
        self.directory = tempfile.TemporaryDirectory()
        [self.port] = free_ports(1)

        options = {"cwd": self.directory.name, "stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
        if os.geteuid() == 0:  # PostgreSQL refuses to run as root.
            options["user"] = "nobody"
            shutil.chown(self.directory.name, "nobody")
        subprocess.run([self.programs / "initdb", "-D", ".", "-U", "shop", "-A", "trust", "-N"], check=True, **options)
        self.process = subprocess.Popen(
            [self.programs / "postgres", "-D", ".", "-h", "127.0.0.1", "-p", str(self.port), "-k", "", "--fsync=off",
             "--shared_preload_libraries=pg_stat_statements"], **options)
        try:
            wait_until_ready(self.process, lambda: self.execute("CREATE EXTENSION pg_stat_statements"))
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.process.send_signal(signal.SIGQUIT)
        self.process.wait()
        self.directory.cleanup()

    def connection_string(self, relay):
        return f"Host=127.0.0.1;Port={relay.add(self, self.port)};Username=shop;Database=postgres"

    def execute(self, statement):
        command = [self.programs / "psql", "-XAtc", statement, f"postgresql://shop@127.0.0.1:{self.port}/postgres"]
        result = subprocess.run(command, capture_output=True, text=True)
        if result.returncode != 0:
            raise OSError(result.stderr)
        return result.stdout.strip()

    def count_queries(self, table):
        """Returns how many SELECT statements on a table the server has executed."""
        statements = f"""pg_stat_statements WHERE query LIKE 'SELECT%FROM "{table}"%'"""
        return int(self.execute(f"SELECT coalesce(sum(calls), 0) FROM {statements}"))
