"""The processes of samples/Shop with one cache: three instances, PostgreSQL, and Redis if the cache needs it."""

import json
import re
import resource
import socket
import subprocess
import time
from contextlib import ExitStack
from pathlib import Path

from builds import RELEASE, ROOT, precompiled
from postgres import Postgres
from processes import (SHARED_CORES, TIMEOUT_SECONDS, Processes, cpu_seconds, http_request, next_port,
                       wait_until_ready)
from shop_traffic import INITIAL_CENTS, Instance, Traffic

SAMPLE = ROOT / "samples/Shop"
PINYON, LISTENER, TAGGED = "Pinyon", "Pinyon, listener", "Pinyon, hand-written tags"
MICROSOFT, FUSION, FLOOR = "HybridCache, Redis", "FusionCache, Redis", "Floor"
CACHE_SETTINGS = {PINYON: "PinyonAutomatic", LISTENER: "PinyonListener", TAGGED: "Pinyon",
                  MICROSOFT: "Microsoft", FUSION: "FusionCache", FLOOR: "Floor"}
INSTANCES = 3
RESTART_SECONDS = 2
ROUND_TRIP_MS = 1


def kill_and_wait(process: subprocess.Popen[str]) -> None:
    """Kills a process, and waits for as long as a supervisor needs before it starts a new one."""
    process.kill()
    process.wait()
    time.sleep(RESTART_SECONDS)


class Deployment:
    """Has a database of its own, so that its statements, CPU time and listener are separate from the others'."""

    def __init__(self, scope: ExitStack, cache: str) -> None:
        """Starts and fills the database. `scope` stops all processes."""
        self.cache = cache
        self.database = scope.enter_context(Postgres())
        self.processes = scope.enter_context(Processes(SHARED_CORES))
        self.relay = self.processes.start_relay(ROUND_TRIP_MS)
        self.connection_string = self.database.connection_string(self.relay)
        self.redis: subprocess.Popen[str] | None = None
        self.redis_port = next_port()
        self.redis_address = self.relayed(self.redis_port)
        self.applications: dict[Instance, subprocess.Popen[str]] = {}
        self.traffic = Traffic([])

        self.wait_for(self.start_instance(FLOOR))  # The first instance fills the database.
        self.stop()
        self.database.execute('CREATE PUBLICATION pinyon FOR TABLE "Products", "DataProtectionKeys"')

    @property
    def running(self) -> list[subprocess.Popen[str]]:
        """The instances and Redis."""
        return [child for child in self.processes.children if child.poll() is None and child is not self.relay.process]

    def relayed(self, port: int) -> str:
        return f"127.0.0.1:{self.relay.add(port, port)}"

    def start(self) -> None:
        """Starts the shop as for the first time, and waits until its instances are ready."""
        self.database.execute(
            f'DROP TABLE IF EXISTS pinyon_members; UPDATE public."Products" SET "Cents" = {INITIAL_CENTS}')
        if self.cache in (MICROSOFT, FUSION):
            self.start_redis()
        instances = [self.start_instance(self.cache) for _ in range(INSTANCES)]
        self.traffic = Traffic([self.wait_for(instance) for instance in instances])

    def stop(self) -> None:
        for instance in self.traffic.instances:
            instance.close()
        for child in self.running:
            child.kill()
            child.wait()

    def start_redis(self) -> None:
        self.redis = self.processes.start(
            "redis-server", "--bind", "127.0.0.1", "--port", self.redis_port, "--save", "")
        wait_until_ready(self.redis, lambda: socket.create_connection(("127.0.0.1", self.redis_port)).close())

    def start_instance(self, cache: str) -> Instance:
        instance, peer_port = Instance(next_port()), next_port()
        settings = {
            "urls": f"http://127.0.0.1:{instance.port}",
            "contentRoot": SAMPLE,
            "Cache": CACHE_SETTINGS[cache],
            "ConnectionStrings:PostgreSql": f"{self.connection_string};Maximum Pool Size=20",
            "ConnectionStrings:Redis": self.redis_address,
            # These two only lead the peer connections through the relay.
            "Pinyon:PeerEndpoint": f"127.0.0.1:{peer_port}",
            "Pinyon:AdvertisedEndpoint": self.relayed(peer_port),
        }
        self.applications[instance] = self.processes.start(
            "dotnet", precompiled(SAMPLE / RELEASE / "Shop.dll"),
            *(f"--{key}={value}" for key, value in settings.items()))
        return instance

    def wait_for(self, instance: Instance) -> Instance:
        wait_until_ready(self.applications[instance], lambda: http_request(instance.port, "/healthz/ready"))
        return instance

    def wait_for_listener(self) -> None:
        instance = self.traffic.instances[0]

        def probe() -> None:
            if http_request(instance.port, "/healthz/listener") != b"Healthy":
                raise OSError("No instance listens to PostgreSQL.")

        wait_until_ready(self.applications[instance], probe)

    def deploy_instance(self) -> None:
        """Replaces the oldest instance as Kubernetes does: it is drained and stopped when the new one is ready."""
        old = self.replace_oldest()
        while old.active_requests:
            time.sleep(0.05)
        self.applications[old].terminate()
        self.applications[old].wait(TIMEOUT_SECONDS)

    def kill_instance(self) -> None:
        kill_and_wait(self.applications[self.traffic.instances[0]])
        self.replace_oldest()

    def kill_redis(self) -> None:
        assert self.redis
        kill_and_wait(self.redis)
        self.start_redis()

    def replace_oldest(self) -> Instance:
        oldest, *others = self.traffic.instances
        self.traffic.instances = [*others, self.wait_for(self.start_instance(self.cache))]
        return oldest

    def cpu_seconds(self) -> float:
        """Returns a running total, whose increase is valid while only this deployment's processes end."""
        live = cpu_seconds(self.running)
        ended = resource.getrusage(resource.RUSAGE_CHILDREN)
        return float(live + ended.ru_utime + ended.ru_stime + self.database.cpu_seconds())

    def memory_bytes(self) -> int:
        """Returns the resident memory, in which pages that several processes share are divided among them."""
        reports = (Path(f"/proc/{child.pid}/smaps_rollup").read_text() for child in self.running)
        return sum(int(re.findall(r"^Pss: +(\d+)", report, re.MULTILINE)[0]) << 10 for report in reports)

    def count_compiled_methods(self) -> int:
        return sum(json.loads(http_request(instance.port, "/status"))["compiledMethods"]
                   for instance in self.traffic.instances)

    def count_statements(self) -> dict[str, int]:
        """Returns the numbers of all statements so far, and of the queries for products that the cache causes.

        With every cache, a price change first looks up its product, so one query is subtracted for each update."""
        total, own, reads, updates = self.database.count_statements(
            "%", "%pg_stat_statements%", 'SELECT%FROM "Products"%', 'UPDATE "Products"%')
        return {"statements": total - own, "queries": reads - updates}
