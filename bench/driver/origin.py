"""The origin section: a cold and a warm cache before a slow web service, beside nginx and groupcache."""

import random
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import http_servers
import load
from http_rows import KB, SMALL
from http_servers import GO, JIT_WARMUP_SECONDS, NGINX, Setup, pinyon_programs
from load import Load, Sample
from processes import Processes
from rounds import Plan, interleave, progress

KEYS, REQUESTS = 1000, 10_000
SIZE = 8 * KB
DELAY_MS = 20
NODE_COUNTS = (1, 3)
COLD, WARM = "Cold", "Warm"
SMALL_TURN_SECONDS = 1

# The highest ratios to the rivals that the project accepts for three nodes.
COLD_REQUESTS_AIM, WARM_CPU_AIM, SMALL_CPU_AIM = 0.5, 1.4, 0.5


def measure(plan: Plan) -> dict[str, Any]:
    """Returns the samples by number of nodes, run and cache. Every round starts new processes."""
    weights = [1 / rank for rank in range(1, KEYS + 1)]
    keys = random.Random(1).choices(range(KEYS), weights, k=REQUESTS // 10 if plan.quick else REQUESTS)
    caches = [*pinyon_programs(plan), *([NGINX] if plan.rivals is None or NGINX in plan.rivals else [])]
    results: dict[int, dict[str, dict[str, list[Sample]]]] = {nodes: {COLD: {}, WARM: {}} for nodes in NODE_COUNTS}
    for number in range(plan.slow_rounds):
        progress(f"  Round {number + 1}")
        for nodes in NODE_COUNTS:
            for cache in caches[::-1] if number % 2 else caches:
                for run, sample in measure_runs(plan, cache, Setup(nodes), keys).items():
                    results[nodes][run].setdefault(cache, []).append(sample)
    return {"programs": http_servers.describe_programs(plan), "requests": len(keys), "distinct": len(set(keys)),
            "nodes": results, "small": measure_small_reads(plan, keys)}


def measure_small_reads(plan: Plan, keys: Sequence[int]) -> dict[str, list[Sample]]:
    """Returns the samples of three warm nodes that serve small values, by cache."""
    setup, request, programs = Setup(nodes=3), load.get(SMALL), pinyon_programs(plan)
    with Processes() as processes:
        origin = http_servers.start_origin(processes, SMALL)
        targets = {name: http_servers.start_pinyon(processes, program, setup, origin)
                   for name, program in programs.items()}
        if plan.rivals is None or GO in plan.rivals:
            targets[GO] = http_servers.start_go(processes, setup, origin)
        subjects = {name: Load(processes, target, request, keys).measure for name, target in targets.items()}
        for name, program in programs.items():
            if not program.is_native and not plan.quick:
                subjects[name](JIT_WARMUP_SECONDS)
        seconds = plan.turn_seconds or SMALL_TURN_SECONDS
        return interleave(plan, "Three warm nodes, small values", subjects, warmup=4, seconds=seconds)


def measure_runs(plan: Plan, cache: str, setup: Setup, keys: Sequence[int]) -> dict[str, Sample]:
    with Processes() as processes:
        origin = http_servers.start_origin(processes, SIZE, DELAY_MS)
        if cache == NGINX:
            target = http_servers.start_nginx(processes, setup, origin)
        else:
            target = http_servers.start_pinyon(processes, pinyon_programs(plan)[cache], setup, origin)
        callers = Load(processes, target, load.get(SIZE), keys)

        def run() -> Sample:
            before = http_servers.count_origin_requests(origin)
            sample = callers.measure(order=load.LISTED)
            return sample | {"origin": http_servers.count_origin_requests(origin) - before}

        cold = run()
        for port in target.ports:  # Otherwise each nginx would still lack the keys that only the others were asked for.
            load.send_once(processes, replace(target, ports=[port]), load.get(SIZE), sorted(set(keys)))
        return {COLD: cold, WARM: run()}
