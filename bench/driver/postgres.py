"""A private PostgreSQL server that counts the statements that it executes."""

import glob
import os
import shutil
import signal
import subprocess
import tempfile
from contextlib import contextmanager, suppress
from pathlib import Path
from types import SimpleNamespace

from processes import cpu_seconds, free_ports, wait_until_ready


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
        self.psql = [self.programs / "psql", "-XAt", "-d", f"postgresql://shop@127.0.0.1:{self.port}/postgres"]

        options = {"cwd": self.directory.name, "stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
        if os.geteuid() == 0:  # PostgreSQL refuses to run as root.
            options["user"] = "nobody"
            shutil.chown(self.directory.name, "nobody")
        subprocess.run([self.programs / "initdb", "-D", ".", "-U", "shop", "-A", "trust", "-N"], check=True, **options)
        self.process = subprocess.Popen(
            [self.programs / "postgres", "-D", ".", "-h", "127.0.0.1", "-p", str(self.port), "-k", "", "--fsync=off",
             "--shared_preload_libraries=pg_stat_statements", "--wal_level=logical"], **options)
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

    def connection_string(self, relay=None):
        port = relay.add(self, self.port) if relay else self.port
        return f"Host=127.0.0.1;Port={port};Username=shop;Database=postgres"

    def cpu_seconds(self) -> float:
        """Returns the CPU time of the server's processes. Those that have ended count only in steps of 10 ms."""
        parent = self.process.pid
        fields = Path(f"/proc/{parent}/stat").read_text().rpartition(")")[2].split()
        seconds = (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")  # cutime and cstime in proc(5)
        for pid in (parent, *map(int, Path(f"/proc/{parent}/task/{parent}/children").read_text().split())):
            with suppress(OSError):  # The process has ended.
                seconds += cpu_seconds([SimpleNamespace(pid=pid)])
        return seconds

    def execute(self, statement):
        result = subprocess.run([*self.psql, "-c", statement], capture_output=True, text=True)
        if result.returncode != 0:
            raise OSError(result.stderr)
        return result.stdout.strip()

    @contextmanager
    def session(self):
        """Starts one psql, and yields a function that returns once psql has committed a statement without rows."""
        command = [*self.psql, "-v", "ON_ERROR_STOP=1"]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as psql:
            def commit(statement):
                print(f"{statement};", file=psql.stdin, flush=True)
                if not psql.stdout.readline():
                    raise RuntimeError(f"psql failed: {statement}")

            yield commit

    def count_statements(self, *patterns):
        """Returns how many statements the server has executed, for each of some LIKE patterns."""
        sums = ", ".join(f"coalesce(sum(calls) FILTER (WHERE query LIKE '{pattern}'), 0)" for pattern in patterns)
        return [int(count) for count in self.execute(f"SELECT {sums} FROM pg_stat_statements").split("|")]
