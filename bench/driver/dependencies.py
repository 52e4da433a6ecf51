"""The dependencies section: how precise automatic tags are, how soon psql's commits arrive, and what tracking costs."""

import asyncio
import itertools
import json
import random
import subprocess
import time
from contextlib import ExitStack

import shop_deployment
from builds import CURRENT
from postgres import Postgres
from processes import Processes
from rounds import interleave, progress
from shop_traffic import INITIAL_CENTS, TIMEOUT_SECONDS, format_request, price_update, read_prices

LISTENER, DIRECT = "Listener", "Direct removal"
TRACKED, UNTRACKED = "With tracking", "Without tracking"
CHANGES_PER_ROUND = 200
CHANGED_PRODUCTS = 50
POLL_MS = 1
MAX_PAUSE_SECONDS = 0.02
BLOG_REQUESTS = 10_000


def measure(plan):
    return {"blog": measure_blog(plan), "freshness": measure_freshness(plan), "overhead": measure_overhead(plan)}


def measure_blog(plan):
    """Returns {kind of page: counts}. The requests are seeded and sequential, so one run is enough."""
    progress("  The blog")
    with Postgres() as database:
        requests = BLOG_REQUESTS // 10 if plan.quick else BLOG_REQUESTS
        command = ["dotnet", CURRENT.worker, "blog", database.connection_string(), str(requests)]
        return json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=True).stdout)


def measure_freshness(plan):
    """Returns {subject: [sample per round]}. Each shop has its own database, so the listener sees only one subject."""
    with ExitStack() as scope:
        probes = {LISTENER: FreshnessProbe(scope, shop_deployment.LISTENER),
                  DIRECT: FreshnessProbe(scope, shop_deployment.TAGGED)}
        return asyncio.run(take_turns(plan, probes))


async def take_turns(plan, probes):
    count = CHANGES_PER_ROUND // 10 if plan.quick else CHANGES_PER_ROUND
    progress("  From a commit to fresh pages")
    for probe in probes.values():  # Warms up.
        await probe.measure(count)

    samples = {name: [] for name in probes}
    order = list(probes)
    for _ in range(plan.rounds):
        for name in order:
            sample = await probes[name].measure(count)
            samples[name].append(sample)
            progress(f"    {name}: p50 {sample['p50'] * 1000:.1f} ms, p99 {sample['p99'] * 1000:.1f} ms")
        order.reverse()
    return samples


class FreshnessProbe:
    """Starts a shop, changes its prices in psql, and measures the time until every instance shows the new price."""

    def __init__(self, scope, cache):
        deployment = shop_deployment.Deployment(scope, cache)
        deployment.start()
        self.instances = deployment.traffic.instances
        self.has_listener = cache == shop_deployment.LISTENER
        if self.has_listener:
            deployment.wait_for_listener()
        self.psql = scope.enter_context(deployment.database.session())
        self.chance = random.Random(1)
        self.next_cents = itertools.count(INITIAL_CENTS + 1)

    async def measure(self, count):
        times = sorted([await asyncio.wait_for(self.time_change(), TIMEOUT_SECONDS) for _ in range(count)])
        return {"p50": times[count // 2], "p99": times[count * 99 // 100]}

    async def time_change(self):
        product, cents = self.chance.randint(1, CHANGED_PRODUCTS), next(self.next_cents)
        await self.wait_for_price(product, INITIAL_CENTS)  # Caches the old page on every instance.
        await asyncio.sleep(self.chance.uniform(0, MAX_PAUSE_SECONDS))  # Avoids running in step with a timer.

        self.psql(price_update(product, cents))
        committed = time.monotonic()
        if not self.has_listener:
            await self.instances[0].send(format_request("DELETE", f"/tags/product:{product}"))
        await self.wait_for_price(product, cents)
        return time.monotonic() - committed

    async def wait_for_price(self, product, min_cents):
        async def poll(instance):
            while True:
                _, body = await instance.send(format_request("GET", f"/products/{product}"))
                if read_prices(body)[product] >= min_cents:
                    return
                await asyncio.sleep(POLL_MS / 1000)

        await asyncio.gather(*map(poll, self.instances))


def measure_overhead(plan):
    """Returns {case: {subject: [sample per turn]}}. Each case has new processes."""
    results = {}
    for case, workload in (("L1 hit", "hit"), ("L1 hit while another factory runs", "hit-beside-factory")):
        with Processes() as processes:
            subjects = {name: worker.in_process(workload) for name, worker in start_workers(processes).items()}
            results[case] = interleave(plan, case, subjects, warmup=2, seconds=0.5, turns=10)
    with Postgres() as database:
        for product, arguments in (("SQLite", []), ("PostgreSQL", [database.connection_string()])):
            with Processes() as processes:
                workers = start_workers(processes, *arguments)
                for workload in ("query", "save"):
                    case = f"{workload.capitalize()}, {product}"
                    subjects = {name: worker.remote(workload, callers=1) for name, worker in workers.items()}
                    results[case] = interleave(plan, case, subjects, warmup=8, seconds=1, turns=10)
    return results


def start_workers(processes, *arguments):
    return {name: processes.start_worker(CURRENT, "efcore", name == TRACKED, *arguments)
            for name in (TRACKED, UNTRACKED)}
