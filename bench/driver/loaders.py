"""The loaders section: a cold start on PostgreSQL, and the hits of entities that JSON cannot restore."""

import random
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from typing import Any

from application import FUSION, MICROSOFT, ask
from builds import CURRENT
from group_calls import MEMORY_CACHE, Samples, warm_up
from markup import duration
from postgres import Postgres
from processes import SHARED_CORES, Processes, Worker
from rounds import Plan, interleave, median, progress

INSTANCES = 2
# Two full pools leave room for Pinyon's own connections and psql within PostgreSQL's default limit of 100.
POOL_SIZE = 45

# The values are the names that Pinyon.Benchmarks/Loaders/LoaderWorkloads.cs gives the readers.
BATCH, SINGLE = "Pinyon, batch loader", "Pinyon, single loader"
ITEM_READERS = {BATCH: "batch", SINGLE: "single", MICROSOFT: "hybrid", FUSION: "fusion"}
TYPED, HYBRID, RECORD = "Typed group, entity", "HybridCache, entity", "Typed group, record"
ORDER_READERS = {TYPED: "entity", HYBRID: "hybrid.entity", RECORD: "record"}
RIVAL_ORDER_READERS = {f"{MICROSOFT}, record": "hybrid.record", f"{MEMORY_CACHE}, shared record": "memory"}

# The keys and the callers of each case, on both instances together.
COLD_KEYS, BURST_KEYS = 5_000, 500
CASES = {"32 callers": (COLD_KEYS, 32), "500 callers": (COLD_KEYS, 500), "One burst": (BURST_KEYS, BURST_KEYS)}
WARMUP_KEYS, WARMUP_PASSES = 1_000, 5
QUERY_PATTERNS = ("SELECT%", "WITH%")

ORDERS, LINES, REQUESTS, WRITE_SHARE = 200, 20, 2_000, 0.05
HIT_ORDERS = 10  # Matches LoaderWorkloads.cs.
FAILED = -1

CREATE_ITEMS = """CREATE TABLE "Items" ("Id" integer PRIMARY KEY, "Name" text NOT NULL, "Price" numeric NOT NULL);
    INSERT INTO "Items" SELECT id, 'Item number ' || id, 19.99 FROM generate_series(1, {count}) AS id;
    ANALYZE"""
CREATE_ORDERS = f"""CREATE TABLE "Orders" ("Id" integer PRIMARY KEY, "Customer" text NOT NULL);
    CREATE TABLE "OrderLines" ("Id" integer PRIMARY KEY, "OrderId" integer NOT NULL REFERENCES "Orders",
        "Product" text NOT NULL, "Price" numeric NOT NULL, "Quantity" integer NOT NULL);
    CREATE INDEX ON "OrderLines" ("OrderId");
    INSERT INTO "Orders" SELECT id, 'Customer number ' || id FROM generate_series(0, {ORDERS - 1}) AS id;
    INSERT INTO "OrderLines" SELECT id, id / {LINES}, 'Item number ' || id, 19.99, 1
        FROM generate_series(0, {ORDERS * LINES - 1}) AS id;
    ANALYZE"""


def measure(plan: Plan) -> dict[str, Any]:
    return {"cold": measure_cold_starts(plan)} | measure_orders(plan)


def connection_string(database: Postgres) -> str:
    return f"{database.connection_string()};Maximum Pool Size={POOL_SIZE}"


def start_pinyon(processes: Processes, database: Postgres) -> list[Worker]:
    return list(processes.start_embedded_pair(CURRENT, "loaders", [connection_string(database)]))


def start_rivals(processes: Processes, database: Postgres, count: int) -> list[Worker]:
    return list(processes.start_workers(*[["dotnet", CURRENT.worker, "loaders", connection_string(database)]] * count))


def report_failures(processes: Processes) -> None:
    for line in processes.read_log().splitlines():
        progress(f"    {line}")


class ColdStart:
    """The two instances of one cache. They have their own PostgreSQL, so that it counts only their queries."""

    def __init__(self, scope: ExitStack, cache: str, items: int) -> None:
        self.database = scope.enter_context(Postgres())
        self.database.execute(CREATE_ITEMS.format(count=items))
        self.processes = scope.enter_context(Processes(SHARED_CORES))
        self.instances = (start_pinyon(self.processes, self.database) if cache in (BATCH, SINGLE)
                          else start_rivals(self.processes, self.database, INSTANCES))
        self.reader = ITEM_READERS[cache]
        self.next_id = 1

    def count_queries(self) -> int:
        """Counts Pinyon's readings of PostgreSQL's counters too, but not the query that counts."""
        *counts, own = self.database.count_statements(*QUERY_PATTERNS, "%FROM pg_stat_statements")
        return int(sum(counts) - own)

    def count_compiled_methods(self) -> int:
        return sum(int(ask(instance, "compiled")) for instance in self.instances)

    def run(self, keys: int, callers: int) -> dict[str, float]:
        """Reads keys that nobody has read yet. Each instance has half of the keys and of the callers."""
        queries, compiled = self.count_queries(), self.count_compiled_methods()
        start = time.monotonic()
        for instance in self.instances:
            request = f"count cold-{self.reader}-{self.next_id}-{keys // INSTANCES}-{callers // INSTANCES}"
            print(request, file=instance.process.stdin, flush=True)
            self.next_id += keys // INSTANCES
        failed = sum(int(instance.read_line()) for instance in self.instances)
        return {"time": time.monotonic() - start, "failed": failed, "queries": self.count_queries() - queries,
                "compiled": self.count_compiled_methods() - compiled}


def count_failed(samples: Samples) -> float:
    """Returns the failed reads of all rounds, because a median would hide those of one round."""
    return sum(sample["failed"] for sample in samples)


def measure_cold_starts(plan: Plan) -> dict[str, dict[str, Samples]]:
    """Returns {case: {cache: [sample per round]}}."""
    warmup = [(WARMUP_KEYS, callers) for callers in (32, 500)] * (1 if plan.quick else WARMUP_PASSES)
    items = sum(keys for keys, _ in warmup) + sum(keys for keys, _ in CASES.values()) * plan.rounds
    with ExitStack() as scope:
        caches = {cache: ColdStart(scope, cache, items) for cache in ITEM_READERS}
        progress("  Warm-up")
        for keys, callers in warmup:
            for cache, deployment in caches.items():
                if failed := deployment.run(keys, callers)["failed"]:
                    progress(f"    {cache}: {failed:,.0f} failed reads with {callers} callers")

        results: dict[str, dict[str, Samples]] = {case: {cache: [] for cache in caches} for case in CASES}
        order = list(caches)
        for case, samples in results.items():
            progress(f"  {case}")
            keys, callers = CASES[case]
            for _ in range(plan.rounds if keys == BURST_KEYS else plan.slow_rounds):
                for cache in order:
                    samples[cache].append(caches[cache].run(keys, callers))
                order.reverse()
            for cache, rounds in samples.items():
                progress(f"    {cache}: {duration(median(rounds, 'time'))}, {median(rounds, 'queries'):,.0f} queries, "
                         f"{count_failed(rounds):,.0f} failed, {median(rounds, 'compiled'):,.0f} methods compiled")
        for deployment in caches.values():
            report_failures(deployment.processes)
        return results


@dataclass(frozen=True)
class Request:
    """A read of an order, or a save of one of its lines."""

    instance: int
    order: int
    saved_line: int | None


def generate_requests(count: int) -> Iterator[Request]:
    """Yields the same requests for every call. The orders have a Zipf distribution with the exponent 1."""
    chance = random.Random(1)
    for order in chance.choices(range(ORDERS), [1 / rank for rank in range(1, ORDERS + 1)], k=count):
        line = order * LINES + chance.randrange(LINES) if chance.random() < WRITE_SHARE else None
        yield Request(chance.randrange(INSTANCES), order, line)


def count_ideal_hits(count: int) -> int:
    """Returns the hits of one shared cache that loses an order only to a save, as a check of the possible hits."""
    cached: set[int] = set()
    hits = 0
    for request in generate_requests(count):
        if request.saved_line is None:
            hits += request.order in cached
            cached.add(request.order)
        else:
            cached.discard(request.order)
    return hits


def replay(send: Callable[[int, str], int], reader: str, count: int, units: list[int]) -> dict[str, int]:
    """Sends one request after another to the numbered instances. `units` has each order's committed units."""
    def count_loads() -> int:
        return sum(send(instance, "loads") for instance in range(INSTANCES))

    counts = dict.fromkeys(("reads", "hits", "wrong", "failed"), 0)
    loads = count_loads()
    for request in generate_requests(count):
        if request.saved_line is not None:
            send(request.instance, f"save-{request.saved_line}")
            units[request.order] += 1
            continue

        reply = send(request.instance, f"read-{reader}-{request.order}")
        loads_before, loads = loads, count_loads()
        counts["reads"] += 1
        if reply == FAILED:
            counts["failed"] += 1
        elif reply != units[request.order]:
            counts["wrong"] += 1
        elif loads == loads_before:
            counts["hits"] += 1
    return counts


def measure_orders(plan: Plan) -> dict[str, Any]:
    requests = REQUESTS // 10 if plan.quick else REQUESTS
    with Postgres() as database, Processes() as processes:
        database.execute(CREATE_ORDERS)
        instances = start_pinyon(processes, database)

        def send(instance: int, request: str) -> int:
            return int(ask(instances[instance], f"count {request}"))

        # The record comes last. In new processes, its run could outlast MaxStaleness, and so lower the possible hits.
        units = [LINES] * ORDERS
        counts: dict[str, dict[str, int]] = {}
        for name, reader in ORDER_READERS.items():
            [before] = database.count_statements('%JOIN "OrderLines"%')
            counts[name] = replay(send, reader, requests, units)
            counts[name]["queries"] = database.count_statements('%JOIN "OrderLines"%')[0] - before
            progress(f"  {name}: {counts[name]}")
        report_failures(processes)
    cached = [name for name in counts if counts[name]["hits"]]
    return {"orders": counts, "ideal_hits": count_ideal_hits(requests), "hits": measure_hits(plan, cached)}


def measure_hits(plan: Plan, cached: list[str]) -> dict[str, Samples]:
    """Starts new processes for each reader, because the runtime optimizes the loop for the first call that it sees."""
    with Postgres() as database, Processes() as processes:
        database.execute(CREATE_ORDERS)
        workers = {name: start_pinyon(processes, database)[0] for name in cached}
        workers |= zip(RIVAL_ORDER_READERS, start_rivals(processes, database, len(RIVAL_ORDER_READERS)), strict=True)
        readers = ORDER_READERS | RIVAL_ORDER_READERS
        subjects = {name: worker.in_process(readers[name]) for name, worker in workers.items()}
        for name, worker in workers.items():
            warm_up(plan, worker, subjects[name])
        samples: dict[str, Samples] = interleave(plan, "A hit", subjects, warmup=0.06, seconds=0.09, turns=3)
        return samples
