"""The application section: the operations on which a web application spends its cache time, on three instances."""

import socket
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

from builds import CURRENT
from markup import duration, number, size, table
from postgres import Postgres
from processes import Processes, Relay, Worker, cpu_seconds, next_port, wait_until_ready
from rounds import Plan, median, progress

Sample = dict[str, float]
Results = dict[str, dict[str, list[Sample]]]

PINYON, MICROSOFT, FUSION = CACHES = "Pinyon", "Microsoft", "FusionCache"
INSTANCES = 3
ROUND_TRIP_MS = 40
TIMED_CALLS = 4
TURN_SECONDS = 0.1
TURNS_PER_ROUND = 3
WARMUP_PASS_SECONDS = 0.5
MAX_WARMUP_SECONDS = 60

# Compilation has ended when a cache's instances together compile at most this many methods in a pass of the warm-up.
# Timers that run a few times a second keep reaching the compiler's threshold for minutes.
MAX_COMPILED_METHODS = 5

# Background work has ended when all processes together use less than this share of a core for this long.
MAX_QUIET_LOAD = 0.05
QUIET_SECONDS = 0.1
MAX_BACKGROUND_SECONDS = 2
BACKGROUND_ROUND_TRIPS = 6

# The time that the short form divides among its rows, and the most turns that it measures for one row.
SHORT_SECONDS = 22
SHORT_TURNS = 5

# The short form has no time for tiered compilation, so the runtime optimizes each method at its first call.
OPTIMIZE_AT_ONCE = {"DOTNET_TieredCompilation": "0"}

CREATE_TABLE = """CREATE TABLE "Products" (
        "Id" integer PRIMARY KEY, "Category" integer NOT NULL, "Price" numeric NOT NULL, "Text" text NOT NULL);
    INSERT INTO "Products" SELECT id, 1, 1, '' FROM generate_series(1, 101) AS id"""


@dataclass(frozen=True)
class Row:
    """A workload of ApplicationWorkloads.cs. A batch has the calls between two readings of the clock."""

    label: str
    caches: tuple[str, ...] = CACHES
    batch_size: int = 1
    has_background_work: bool = False


# FusionCache leaves sessions and responses to Microsoft's stores.
ROWS = {
    "hit-object": Row("L1 hit of the object", batch_size=1000),
    "hit-list": Row("L1 hit of the list", batch_size=50),
    "set-list": Row("Set of the list"),
    "set-page": Row("Set of the page"),
    "miss-list": Row("Miss of the list"),
    "miss-page": Row("Miss of the page"),
    "output-hit": Row("Output cache hit", (PINYON, MICROSOFT)),
    "session-read": Row("Session read", (PINYON, MICROSOFT)),
    "session-write": Row("Session write", (PINYON, MICROSOFT)),
    "remove-tags": Row("Removal of two tags", has_background_work=True),
    "save": Row("Save with its invalidation", has_background_work=True),
    "idle": Row("One second of an idle instance"),
}


class Deployment:
    """The instances and servers of one cache. With a relay, every link between them has the relay's delay."""

    def __init__(self, processes: Processes, database: Postgres, cache: str, relay: Relay | None) -> None:
        self.processes, self.database, self.relay = processes, database, relay
        self.servers: list[Any] = []
        self.session_servers: list[Any] = []
        common = ["dotnet", CURRENT.worker, "application", f"Cache={cache.lower()}",
                  f"Postgres={database.connection_string(relay)}"]
        settings = self.configure_nodes() if cache == PINYON else [self.start_redis(cache)] * INSTANCES
        self.instances = [Worker(processes.start(*common, *own, piped=True)) for own in settings]

    def address(self, port: int) -> str:
        return f"127.0.0.1:{self.relay.add(port, port) if self.relay else port}"

    def configure_nodes(self) -> list[list[str]]:
        ports = {f"instance{index}": next_port() for index in range(INSTANCES)}
        members = ",".join(f"{name}={self.address(port)}" for name, port in ports.items())
        return [[f"Members={members}", f"Pinyon:Name={name}", f"Pinyon:PeerEndpoint=127.0.0.1:{port}"]
                for name, port in ports.items()]

    def start_redis(self, cache: str) -> list[str]:
        """Starts a Redis for the cache. Sessions get another one with a replica, because Pinyon replicates them."""
        redis, port = self.processes.start_redis()
        self.servers = [redis]
        if cache == FUSION:
            return [f"Redis={self.address(port)}"]

        (primary, primary_port), (replica, replica_port) = self.processes.start_redis(), self.processes.start_redis()
        self.session_servers = [primary, replica]
        ask_redis(primary_port, "CONFIG SET repl-diskless-sync-delay 0", b"+OK")
        ask_redis(replica_port, f"REPLICAOF 127.0.0.1 {primary_port}", b"+OK")
        wait_until_ready(replica, lambda: ask_redis(replica_port, "INFO replication", b"master_link_status:up"))
        return [f"Redis={self.address(port)}", f"SessionRedis={self.address(primary_port)}"]

    def run(self, name: str, seconds: float) -> Sample:
        """Runs a row on the first instance, and counts the CPU time of all instances and of the row's servers."""
        caller, *others = self.instances
        servers = self.session_servers if name.startswith("session") else self.servers
        processes = [instance.process for instance in others] + servers
        if name == "idle":
            return measure_idle([caller.process, *processes], seconds)

        if ROWS[name].has_background_work:
            return self.run_until_quiet(name, seconds, [caller.process, *processes])

        sample: Sample = caller.measure(name, 1, ROWS[name].batch_size, seconds, processes)
        ask(caller, "clean-up")
        return sample

    def run_until_quiet(self, name: str, seconds: float, processes: list[Any]) -> Sample:
        """Runs a row, and also counts the CPU time of the work that its calls leave to the background."""
        def used() -> float:
            return float(cpu_seconds(processes) + (self.database.cpu_seconds() if name == "save" else 0))

        before = used()
        sample: Sample = self.instances[0].measure(name, 1, 1, seconds, [])
        latest, deadline = used(), time.monotonic() + MAX_BACKGROUND_SECONDS
        while time.monotonic() < deadline:
            time.sleep(QUIET_SECONDS)
            previous, latest = latest, used()
            if latest - previous < QUIET_SECONDS * MAX_QUIET_LOAD:
                break
        return sample | {"cpu": (latest - before) / sample["operations"]}

    def count_compiled_methods(self) -> int:
        return sum(int(ask(instance, "compiled")) for instance in self.instances)

    def count_round_trips(self, name: str) -> int:
        """Returns the round trips for which a call waits, from its shortest time over delayed links."""
        def time_call() -> float:
            if ROWS[name].has_background_work:  # The previous call's rounds must not delay this one.
                time.sleep(BACKGROUND_ROUND_TRIPS * ROUND_TRIP_MS / 1000)
            return float(self.instances[0].measure(name, 1, 1, 1e-6, [])["time"])

        time_call()
        return int(min(time_call() for _ in range(TIMED_CALLS)) * 1000 / ROUND_TRIP_MS)


def ask(worker: Worker, command: str) -> str:
    print(command, file=worker.process.stdin, flush=True)
    return str(worker.read_line())


def ask_redis(port: int, command: str, expected: bytes) -> None:
    with socket.create_connection(("127.0.0.1", port)) as connection:
        connection.sendall(f"{command}\r\n".encode())
        if expected not in (reply := connection.recv(4096)):
            raise OSError(f"Redis answered {command} with {reply!r}")


def measure_idle(processes: list[Any], seconds: float) -> Sample:
    before, start = cpu_seconds(processes), time.monotonic()
    time.sleep(seconds)
    return {"cpu": (cpu_seconds(processes) - before) / (time.monotonic() - start) / INSTANCES}


@contextmanager
def deploy(database: Postgres, variables: dict[str, str], is_delayed: bool) -> Iterator[dict[str, Deployment]]:
    with Processes(variables) as processes:
        relay = processes.start_relay(ROUND_TRIP_MS) if is_delayed else None
        deployments = {cache: Deployment(processes, database, cache, relay) for cache in CACHES}
        for deployment in deployments.values():
            for instance in deployment.instances:
                instance.read_line()
        yield deployments


def warm_up(name: str, subjects: dict[str, Deployment], seconds: float) -> set[str]:
    """Runs a row on each cache until its compilation ends, and returns the caches that ran out of time."""
    deadline = time.monotonic() + seconds
    compiling = set(subjects)
    while True:
        for cache in sorted(compiling):
            before = subjects[cache].count_compiled_methods()
            subjects[cache].run(name, min(WARMUP_PASS_SECONDS, seconds / 4))
            if subjects[cache].count_compiled_methods() - before <= MAX_COMPILED_METHODS:
                compiling.remove(cache)
        if not compiling or time.monotonic() > deadline:
            return compiling


def measure_row(plan: Plan, name: str, subjects: dict[str, Deployment], end: float | None) -> dict[str, list[Sample]]:
    """Measures the caches in turns. In the short form, the row has the time until `end`."""
    turns, seconds, warmup = plan.rounds * TURNS_PER_ROUND, plan.seconds(TURN_SECONDS), plan.seconds(MAX_WARMUP_SECONDS)
    if end is not None:
        available = max(1.0, end - time.monotonic())
        turns, warmup = SHORT_TURNS, available / 2
        seconds = min(TURN_SECONDS, available / 3 / turns / len(subjects))

    compiling = warm_up(name, subjects, warmup)
    order = list(subjects)

    def take_turn(cache: str, seconds: float) -> Sample:
        return subjects[cache].run(name, seconds) | {"is_compiling": cache in compiling}

    if name == "idle":
        # A turn must span the timers that run once a second. Idle caches do not disturb each other.
        with ThreadPoolExecutor() as pool:
            series = pool.map(lambda cache: [take_turn(cache, 1) for _ in range(turns)], order)
            return dict(zip(order, series, strict=True))

    samples: dict[str, list[Sample]] = {cache: [] for cache in subjects}
    for _ in range(turns):
        for cache in order:
            samples[cache].append(take_turn(cache, seconds))
        order.reverse()
    return samples


def add_round_trips(results: Results, deployments: dict[str, Deployment]) -> None:
    def count(cache: str) -> None:
        for name, samples in results.items():
            if cache in samples and waits(name):
                trips = deployments[cache].count_round_trips(name)
                samples[cache] = [sample | {"trips": trips} for sample in samples[cache]]

    with ThreadPoolExecutor() as pool:  # The calls mostly wait, so the caches hardly disturb each other.
        list(pool.map(count, CACHES))


def waits(name: str) -> bool:
    return name != "idle" and not name.startswith("hit")


def measure(plan: Plan) -> Results:
    """Returns {row: {cache: [sample per turn]}}."""
    names = [name for name in ROWS if name in plan.rows] or list(ROWS)
    results: Results = {}
    with Postgres() as database:
        database.execute(CREATE_TABLE)
        with deploy(database, OPTIMIZE_AT_ONCE if plan.short else {}, is_delayed=False) as deployments:
            deadline = time.monotonic() + SHORT_SECONDS
            for index, name in enumerate(names):
                progress(f"  {ROWS[name].label}")
                end = time.monotonic() + (deadline - time.monotonic()) / (len(names) - index)
                subjects = {cache: deployments[cache] for cache in ROWS[name].caches}
                results[name] = measure_row(plan, name, subjects, end if plan.short else None)
                progress("    " + ", ".join(
                    f"{cache}: {duration(median(samples, 'cpu'))}" for cache, samples in results[name].items()))
        if any(map(waits, names)):
            progress("  Round trips")
            with deploy(database, {}, is_delayed=True) as deployments:
                add_round_trips(results, deployments)
    return results


def format_cells(subjects: dict[str, list[Sample]], field: str, format_value: Callable[[float], str]) -> list[str]:
    """Returns the median of each cache, or an empty cell if the cache has no such figure."""
    return [format_value(median(subjects[cache], field)) if field in subjects.get(cache, [{}])[0] else ""
            for cache in CACHES]


def summarize(results: Results) -> str:
    """Returns the table that a run prints if it does not write the page."""
    rows = []
    for name, subjects in results.items():
        ratio = median(subjects[PINYON], "cpu") / median(subjects[MICROSOFT], "cpu")
        rows.append([name, *format_cells(subjects, "cpu", duration), number(ratio),
                     " / ".join(filter(None, format_cells(subjects, "trips", "{:.0f}".format))),
                     " / ".join(filter(None, format_cells(subjects, "allocated", size))),
                     ", ".join(cache for cache, samples in subjects.items() if samples[0]["is_compiling"])])
    return str(table(["CPU time", *CACHES, "Ratio to Microsoft", "Round trips", "Allocated", "Still compiling"], rows))
