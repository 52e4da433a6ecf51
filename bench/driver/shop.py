"""The shop section: samples/Shop on four caches, from a cold start through steady and busy traffic to failures.

The runtime needs far longer to compile a shop than a round needs to measure it. All deployments therefore run at the
same time, and take turns to receive traffic.
"""

import asyncio
import itertools
import time
from collections.abc import Awaitable, Callable
from contextlib import ExitStack
from typing import Any

from rounds import Plan, progress
from shop_deployment import FLOOR, FUSION, INSTANCES, LISTENER, MICROSOFT, PINYON, Deployment
from shop_traffic import (CART, CATEGORY, CHANGE, OBJECTS, PRODUCT, STRINGS, Outcomes, choose_requests,
                          list_all_pages)

Sample = dict[str, Any]
Rounds = dict[str, list[Sample]]
Turn = Callable[[Deployment, int], Awaitable[Sample]]

CACHES = (PINYON, LISTENER, MICROSOFT, FUSION, FLOOR)

# The length of one round.
COLD_SECONDS = 3
STEADY_SECONDS = {STRINGS: 4, OBJECTS: 2}
BUSY_REQUESTS = 2000
DEPLOYMENT_SECONDS = 5
KILL_SECONDS = 6
PSQL_SECONDS = 20  # Pinyon without its listener may take 15 seconds to notice a change.
PSQL_REQUESTS_PER_SECOND = 100

# After a pause, a cache first renews its leases and connections, which it need not do under steady traffic.
LEAD_IN_SECONDS = 0.5

# The compiler optimizes a method after 30 calls, which the usual share of price changes would take minutes to reach.
WARMUP_PERCENT = {PRODUCT: 70, CATEGORY: 5, CART: 15, CHANGE: 10}
WARMUP_PASS_REQUESTS = 500
MAX_WARMUP_SECONDS = {STRINGS: 160, OBJECTS: 40}

# Timers that run once in a few seconds keep reaching the compiler's threshold for minutes. At this rate for all
# instances of a shop, the compiler needs up to 5% of their CPU time under steady traffic.
MAX_COMPILED_METHODS_PER_SECOND = 5


def measure(plan: Plan) -> dict[str, Rounds]:
    """Returns {phase: {cache: [sample per round]}}."""
    with ExitStack() as scope:
        shops = [Deployment(scope, cache) for cache in CACHES]
        return asyncio.run(Phases(plan, shops).measure())


class Phases:
    """Takes all deployments through the phases together."""

    def __init__(self, plan: Plan, shops: list[Deployment]) -> None:
        self.plan, self.shops = plan, shops
        self.pages = STRINGS

    async def measure(self) -> dict[str, Rounds]:
        plan, shops = self.plan, self.shops
        *caches, floor = shops  # The floor has no shared state that a start, a deployment or a kill could affect.
        results = {"cold": await take_turns("cold", caches, plan.slow_rounds, self.start_cold)}
        floor.start()
        shops[CACHES.index(LISTENER)].wait_for_listener()  # Fails the section if the listener is misconfigured.

        for pages, suffix in ((STRINGS, ""), (OBJECTS, "-objects")):
            self.pages = pages
            results[f"warmup{suffix}"] = await self.warm_up()
            for phase, turn in ((f"steady{suffix}", self.send_steadily), (f"busy{suffix}", self.send_busily)):
                results[phase] = await take_turns(phase, shops, plan.rounds, turn)
        floor.stop()

        results["deployment"] = await take_turns("deployment", caches, plan.rounds, self.deploy)
        results["kill"] = await take_turns("kill", caches, plan.slow_rounds, self.kill_instance)
        with_redis = [shop for shop in caches if shop.redis]
        results["kill-redis"] = await take_turns("kill-redis", with_redis, plan.slow_rounds, self.kill_redis)
        begin_phase("psql", caches)  # This phase is last, because it leaves stale pages in the caches.
        samples = await asyncio.gather(*map(self.change_in_psql, caches))
        results["psql"] = {shop.cache: [sample] for shop, sample in zip(caches, samples, strict=True)}
        return results

    async def start_cold(self, shop: Deployment, seed: int) -> Sample:
        shop.stop()
        shop.start()
        requests = choose_requests(("cold", seed))
        return await observe(shop, shop.traffic.send_on_schedule(requests, self.plan.seconds(COLD_SECONDS)))

    async def warm_up(self) -> Rounds:
        """Sends each shop requests until its compilation ends, and then has every instance read every page."""
        begin_phase("warm-up", self.shops)
        deadline = time.monotonic() + self.plan.seconds(MAX_WARMUP_SECONDS[self.pages])
        compiled_rates = {}

        async def send(shop: Deployment) -> None:
            shop.traffic.pages = self.pages
            requests = choose_requests(("warm-up", self.pages), WARMUP_PERCENT)
            while True:
                before, start = await asyncio.to_thread(shop.count_compiled_methods), time.monotonic()
                await shop.traffic.send_at_once(itertools.islice(requests, WARMUP_PASS_REQUESTS))
                # Steady traffic takes other paths than busy traffic, and leaves the compiler time to work.
                await shop.traffic.send_on_schedule(requests, seconds=1)
                compiled = await asyncio.to_thread(shop.count_compiled_methods) - before
                compiled_rates[shop] = compiled / (time.monotonic() - start)
                if compiled_rates[shop] <= MAX_COMPILED_METHODS_PER_SECOND or time.monotonic() > deadline:
                    break
            await shop.traffic.send_at_once(list_all_pages(INSTANCES))

        samples = await asyncio.gather(*(observe(shop, send(shop)) for shop in self.shops))
        return {shop.cache: [sample | {"is_compiling": compiled_rates[shop] > MAX_COMPILED_METHODS_PER_SECOND}]
                for shop, sample in zip(self.shops, samples, strict=True)}

    async def send_steadily(self, shop: Deployment, seed: int) -> Sample:
        requests = choose_requests(("steady", self.pages, seed))
        await self.lead_in(shop, seed)
        compiled = shop.count_compiled_methods()
        seconds = self.plan.seconds(STEADY_SECONDS[self.pages])
        sample = await observe(shop, shop.traffic.send_on_schedule(requests, seconds))
        return sample | {"compiled": shop.count_compiled_methods() - compiled}

    async def send_busily(self, shop: Deployment, seed: int) -> Sample:
        count = BUSY_REQUESTS // 10 if self.plan.quick else BUSY_REQUESTS
        requests = itertools.islice(choose_requests(("busy", self.pages, seed)), count)
        return await observe(shop, shop.traffic.send_at_once(requests))

    async def deploy(self, shop: Deployment, seed: int) -> Sample:
        return await self.send_during(shop.deploy_instance, DEPLOYMENT_SECONDS, shop, seed)

    async def kill_instance(self, shop: Deployment, seed: int) -> Sample:
        await self.lead_in(shop, seed)
        return await self.send_during(shop.kill_instance, KILL_SECONDS, shop, seed)

    async def kill_redis(self, shop: Deployment, seed: int) -> Sample:
        await self.lead_in(shop, ("redis", seed))
        return await self.send_during(shop.kill_redis, KILL_SECONDS, shop, seed)

    async def send_during(self, action: Callable[[], None], seconds: float, shop: Deployment, seed: int) -> Sample:
        requests = choose_requests((action.__name__, seed))
        return await observe(shop, shop.traffic.send_on_schedule(
            requests, self.plan.seconds(seconds), action=asyncio.to_thread(action)))

    async def change_in_psql(self, shop: Deployment) -> Sample:
        with shop.database.session() as shop.traffic.psql:
            return await observe(shop, shop.traffic.send_on_schedule(
                choose_requests("psql"), self.plan.seconds(PSQL_SECONDS), PSQL_REQUESTS_PER_SECOND))

    async def lead_in(self, shop: Deployment, seed: object) -> None:
        await shop.traffic.send_on_schedule(choose_requests(("lead-in", self.pages, seed)), LEAD_IN_SECONDS)


def begin_phase(name: str, shops: list[Deployment]) -> None:
    """Forgets the earlier price changes, so that a page that stays stale counts only in the phase of its change."""
    progress(f"  {name}")
    for shop in shops:
        shop.traffic.changes.clear()


async def take_turns(phase: str, shops: list[Deployment], rounds: int, turn: Turn) -> Rounds:
    begin_phase(phase, shops)
    samples: Rounds = {shop.cache: [] for shop in shops}
    order = list(shops)
    for seed in range(rounds):
        for shop in order:
            samples[shop.cache].append(await turn(shop, seed))
        order.reverse()
    return samples


async def observe(shop: Deployment, requests: Awaitable[None]) -> Sample:
    """Awaits the requests, and returns their figures. The CPU time is valid only if no other shop is observed."""
    outcomes = shop.traffic.outcomes = Outcomes()
    statements = shop.count_statements()
    cpu, start = shop.cpu_seconds(), time.monotonic()
    await requests
    cpu, seconds = shop.cpu_seconds() - cpu, time.monotonic() - start
    shop.traffic.outcomes = Outcomes()

    sample = outcomes.summarize()
    sample |= {name: count - statements[name] for name, count in shop.count_statements().items()}
    sample |= {"seconds": seconds, "rate": sample["requests"] / seconds, "cpu": cpu / sample["requests"],
               "memory": shop.memory_bytes()}
    figures = (f"{name} {value:.4g}" for name, value in sample.items() if name != "latencies")
    progress(f"    {shop.cache}: {', '.join(figures)}")
    for cause, count in outcomes.failures.most_common():
        progress(f"      {count} failed in {cause}")
    return sample
