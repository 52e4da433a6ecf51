"""The shop section: three instances of samples/Shop on PostgreSQL, in five variants, through five phases."""

import os
import re
import socket
import time
from pathlib import Path

from builds import NATIVE, RELEASE, ROOT, precompiled
from postgres import Postgres
from processes import TIMEOUT_SECONDS, Processes, cpu_seconds, http_request, next_port, wait_until_ready
from rounds import progress
from shop_traffic import INITIAL_CENTS, Instance, Traffic

SAMPLE = ROOT / "samples/Shop"
AUTOMATIC, EMBEDDED, CLIENT, MICROSOFT, FUSION = CACHES = (
    "Pinyon, automatic tags", "Pinyon, embedded", "Pinyon, client", "HybridCache, Redis", "FusionCache, Redis")
INSTANCES = 3
L2_MEGABYTES = 192
RESTART_SECONDS = 2
ROUND_TRIP_MS = 1
# The JIT compiler needs most of the warm-up to optimize the code of an embedded node. The psql phase is last,
# because it leaves stale pages in the caches without a listener.
PHASE_SECONDS = {"cold": 10, "warmup": 60, "steady": 15, "deployment": 30, "kill": 15, "psql": 10}

# With the runtime's defaults, which expect a machine per process, the instances would saturate two cores by compiling
# and spinning. All caches run with the same settings.
SHARED_CORES = {"DOTNET_gcServer": "0", "DOTNET_TieredPGO": "0", "DOTNET_ThreadPool_UnfairSemaphoreSpinLimit": "0"}


def measure(plan):
    """Returns {cache: [{phase: sample} per round]}."""
    results = {cache: [] for cache in CACHES}
    order = list(CACHES)
    with Postgres() as database:
        create_tables(database)
        for seed in range(plan.slow_rounds):
            for cache in order:
                progress(f"  {cache}")
                results[cache].append(measure_cache(plan, database, cache, seed))
            order.reverse()
    return results


def create_tables(database):
    with Processes(SHARED_CORES) as processes:  # The first instance fills the database.
        shop = Deployment(processes, database, MICROSOFT)
        shop.wait_for(shop.start_instance())
    database.execute('CREATE PUBLICATION pinyon FOR TABLE "Products", "DataProtectionKeys"')


def count_queries(database):
    """Returns the number of queries so far: all that the cache causes, and those for each kind of page.

    With every cache, a price change first looks up its product. PostgreSQL counts that lookup together with a product
    page's, so one is subtracted for each update."""
    reads, lookups, lists, updates = database.count_statements(
        'SELECT%FROM "Products"%', 'SELECT p.%FROM "Products"%WHERE%"Id" =%',
        'SELECT%FROM "Products"%WHERE%"Category" =%', 'UPDATE "Products"%')
    return {"queries": reads - updates, "product_queries": lookups - updates, "list_queries": lists}


def measure_cache(plan, database, cache, seed):
    database.execute(f'UPDATE public."Products" SET "Cents" = {INITIAL_CENTS}')
    samples, periods = {}, {}
    with Processes(SHARED_CORES) as processes, database.session() as psql:
        shop = Deployment(processes, database, cache)
        with Traffic(shop.start_instances(), seed) as traffic:
            for phase, seconds in PHASE_SECONDS.items():
                start = time.monotonic()
                queries, cpu = count_queries(database), shop.cpu_seconds()
                if phase == "deployment":
                    shop.replace_instances(traffic)
                elif phase == "kill":
                    shop.kill_cache_process(traffic)
                elif phase == "psql":
                    traffic.psql = psql
                time.sleep(max(0, start + plan.seconds(seconds) - time.monotonic()))
                periods[phase] = start, time.monotonic()
                samples[phase] = {
                    "seconds": time.monotonic() - start,
                    "cpu": shop.cpu_seconds() - cpu,
                    **{kind: count - queries[kind] for kind, count in count_queries(database).items()},
                    "memory": shop.memory_bytes(),
                }
        if cache == AUTOMATIC:  # Fails the section, instead of reporting the figures of a misconfigured listener.
            shop.wait_for_listener(traffic.instances[0])

    for phase, sample in samples.items():
        sample |= traffic.summarize(*periods[phase])
        sample["cpu"] /= sample["requests"]
        progress(f"    {phase}: " + ", ".join(f"{name} {value:.4g}" for name, value in sample.items()))
    for cause, count in traffic.failures.most_common():
        progress(f"    {count} failed in {cause}")
    return samples


class Deployment:
    """The shop's instances, and the one cache server that all caches except the embedded ones need."""

    def __init__(self, processes, database, cache):
        self.processes, self.cache = processes, cache
        self.relay = processes.start_relay(ROUND_TRIP_MS)
        self.connection_string = database.connection_string(self.relay)
        self.server_port, self.server_http_port = next_port(), next_port()
        self.server_address = self.relayed(self.server_port)
        self.applications, self.peer_addresses = {}, {}
        self.server = None if cache in (AUTOMATIC, EMBEDDED) else self.start_server()

    def relayed(self, port):
        return f"127.0.0.1:{self.relay.add(port, port)}"

    def cpu_seconds(self):
        return total_cpu_seconds() - cpu_seconds([self.relay.process])

    def memory_bytes(self):
        return sum(proportional_bytes(child) for child in self.processes.children
                   if child.poll() is None and child is not self.relay.process)

    def start_server(self):
        if self.cache == CLIENT:
            server = self.processes.start_node(
                NATIVE, "cache", self.server_http_port, self.server_port, "--memory", f"{L2_MEGABYTES}MB",
                "--advertise", self.server_address)
        else:
            server = self.processes.start(
                "redis-server", "--bind", "127.0.0.1", "--port", self.server_port, "--save", "",
                "--maxmemory", f"{L2_MEGABYTES}mb", "--maxmemory-policy", "allkeys-lru")
        wait_until_ready(server, lambda: socket.create_connection(("127.0.0.1", self.server_port)).close())
        return server

    def start_instances(self):
        instances = [self.start_instance() for _ in range(INSTANCES)]
        return [self.wait_for(instance) for instance in instances]

    def start_instance(self):
        instance = Instance(next_port())
        settings = self.cache_settings(instance) | {
            "urls": f"http://127.0.0.1:{instance.port}",
            "contentRoot": SAMPLE,
            "ConnectionStrings:PostgreSql": f"{self.connection_string};Maximum Pool Size=20",
        }
        self.applications[instance] = self.processes.start(
            "dotnet", precompiled(SAMPLE / RELEASE / "Shop.dll"),
            *(f"--{key}={value}" for key, value in settings.items()))
        return instance

    def cache_settings(self, instance):
        server = self.server_address
        if self.cache == CLIENT:
            return {"Pinyon:Servers": server}
        if self.cache in (MICROSOFT, FUSION):
            return {"Cache": "FusionCache" if self.cache == FUSION else "Microsoft", "ConnectionStrings:Redis": server}

        peer_port = next_port()
        self.peer_addresses[instance] = self.relayed(peer_port)
        return {
            "Cache": "PinyonAutomatic" if self.cache == AUTOMATIC else "Pinyon",
            "Pinyon:Name": f"shop{len(self.applications)}",
            "Pinyon:PeerEndpoint": f"127.0.0.1:{peer_port}",
            "Pinyon:AdvertisedEndpoint": self.peer_addresses[instance],
            "Pinyon:Seeds": ",".join(self.peer_addresses.values()),
            "Pinyon:MinMembers": 2,
            "Pinyon:MemoryBytes": f"{L2_MEGABYTES // INSTANCES}MB",
        }

    def wait_for(self, instance):
        wait_until_ready(self.applications[instance], lambda: http_request(instance.port, "/healthz/ready"))
        return instance

    def wait_for_listener(self, instance):
        def probe():
            if http_request(instance.port, "/healthz/listener") != b"Healthy":
                raise OSError("No instance listens to PostgreSQL.")

        wait_until_ready(self.applications[instance], probe)

    def replace_instances(self, traffic):
        """Deploys as Kubernetes does: a new instance becomes ready before an old one is drained and stopped."""
        for old in traffic.instances:
            self.replace(old, traffic)
            while old.active_requests:
                time.sleep(0.05)
            self.applications[old].terminate()
            self.applications[old].wait(TIMEOUT_SECONDS)

    def kill_cache_process(self, traffic):
        """Kills the cache server, or an instance that embeds the cache. A supervisor then starts a new process."""
        victim = self.server or self.applications[traffic.instances[0]]
        victim.kill()
        victim.wait()
        time.sleep(RESTART_SECONDS)
        if self.server:
            self.server = self.start_server()
        else:
            self.replace(traffic.instances[0], traffic)

    def replace(self, old, traffic):
        self.peer_addresses.pop(old, None)
        new = self.wait_for(self.start_instance())
        traffic.instances = [new if instance is old else instance for instance in traffic.instances]


def total_cpu_seconds():
    """Returns the CPU time of all descendants of this process, including those that have ended."""
    parents, ticks = {}, {}
    for file in Path("/proc").glob("[0-9]*/stat"):
        try:
            fields = file.read_text().rpartition(")")[2].split()
        except OSError:
            continue
        process = int(file.parent.name)
        parents[process] = int(fields[1])
        ticks[process] = sum(map(int, fields[11:15]))  # utime, stime, cutime and cstime in proc(5)

    def ticks_below(parent):
        return sum(ticks[child] + ticks_below(child) for child in parents if parents[child] == parent)

    ended = os.times()
    return ended.children_user + ended.children_system + ticks_below(os.getpid()) / os.sysconf("SC_CLK_TCK")


def proportional_bytes(process):
    """Returns a process's resident memory, in which pages that several processes share are divided among them."""
    return int(re.search(r"Pss: +(\d+)", Path(f"/proc/{process.pid}/smaps_rollup").read_text())[1]) << 10
