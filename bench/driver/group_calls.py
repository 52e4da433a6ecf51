"""The groups section: the calls of typed groups and byte groups, beside caches that live in one process."""

import time
from collections.abc import Callable
from functools import partial
from itertools import product
from typing import Any

from application import ask
from builds import CURRENT
from processes import Processes, Worker
from resp_servers import PINYON
from rounds import Plan, interleave
from speed import start_groupcache_pair

Samples = list[dict[str, float]]
Run = Callable[[float], dict[str, float]]

MEMORY_CACHE = "MemoryCache"
FEW_KEYS, MANY_KEYS, BATCH = 100, 10_000, 10

# A warm-up ends after a step in which few methods were compiled. The runtime waits 0.1 s before it optimizes any.
WARMUP_STEP_SECONDS, MAX_WARMUP_SECONDS, MAX_COMPILED_METHODS = 0.3, 4, 5

# The calls that are compared with other caches, by the names that Pinyon.Benchmarks/GroupWorkloads.cs gives them.
MAIN_CALLS = {"int": "Typed hit, int key", "string": "Typed hit, string key", "get": "`GetAsync` of bytes",
              "copy": "`CopyToAsync`", "set": "`SetAsync` of bytes"}
LOCAL_CALLS = {
    "typed.present": "Typed `GetIfPresentAsync`",
    "typed.mutable": "Typed hit of a mutable object",
    "typed.missing": 'Typed hit of a cached "not found"',
    "typed.getmany": f"Typed `GetManyAsync` of {BATCH} keys",
    "typed.set": "Typed `SetAsync`",
    "typed.setmany": f"Typed `SetManyAsync` of {BATCH} keys",
    "typed.load": "Typed `RemoveAsync`, and a load",
    "kept": "`GetAsync` with a kept `CacheKey`",
    "present": "`GetIfPresentAsync`",
    "open": "`OpenReadAsync`",
    "lease": "`GetOrLeaseAsync` that hits",
    "touch": "`TouchAsync`",
    "explain": "`ExplainAsync`",
    "getmany": f"`GetManyAsync` of {BATCH} keys",
    "tagged": "`SetAsync` with a tag",
    "tryset": "`TrySetAsync`",
    "setmany": f"`SetManyAsync` of {BATCH} keys",
    "expire": "`ChangeExpirationAsync`",
    "increment": "`IncrementAsync`",
    "remove": "`SetAsync` and `RemoveAsync`",
    "purge": "`SetAsync` and `SoftPurgeAsync`",
    "removemany": f"`SetManyAsync` and `RemoveManyAsync` of {BATCH} keys",
}
CLUSTER_CALLS = {"count": "`CountAsync`", "scan": "`ScanAllAsync`", "tag": "`RemoveByTagAsync`",
                 "prefix": "`RemoveByPrefixAsync`", "clear": "`ClearAsync`"}


def measure(plan: Plan) -> dict[str, Any]:
    main: dict[str, dict[str, Samples]] = {}
    for operation, call in MAIN_CALLS.items():
        main |= measure_main_call(plan, operation, call)
    return {"main": main, "other": measure_other_calls(plan)}


def name_case(call: str, keys: int, threads: int) -> str:
    return f"{call}, {keys:,} keys, {'one thread' if threads == 1 else 'two threads'}"


def measure_main_call(plan: Plan, operation: str, call: str) -> dict[str, dict[str, Samples]]:
    """Starts new processes, because the runtime optimizes the measuring loop for the first call that it sees."""
    with Processes() as processes:
        workers = {
            PINYON: processes.start_embedded_pair(CURRENT, "groups")[0],
            MEMORY_CACHE: processes.start_worker(CURRENT, "memorycache"),
            "BitFaster": processes.start_worker(CURRENT, "bitfaster"),
        }
        if operation in ("string", "get"):
            workers["groupcache"] = start_groupcache_pair(processes)[1]
        results: dict[str, dict[str, Samples]] = {}
        for keys, threads in product((FEW_KEYS, MANY_KEYS), (1, 2)):
            case = name_case(call, keys, threads)
            subjects = {name: worker.in_process(f"{operation}-{keys}", threads) for name, worker in workers.items()}
            for name in (PINYON, MEMORY_CACHE, "BitFaster") if threads == 1 else ():
                warm_up(plan, workers[name], subjects[name])
            results[case] = interleave(plan, case, subjects, warmup=0.06, seconds=0.075, turns=3)
        return results


def measure_other_calls(plan: Plan) -> dict[str, Samples]:
    with Processes() as processes:
        caller, other = processes.start_embedded_pair(CURRENT, "groups")
        calls: dict[str, Run] = {
            call: partial(caller.measure, f"{operation}-{FEW_KEYS}", 1, 100, servers=[])
            for operation, call in LOCAL_CALLS.items()}
        calls |= {call: caller.remote(f"{operation}-{FEW_KEYS}", 1, other.process)
                  for operation, call in CLUSTER_CALLS.items()}

        # The calls change each other's keys, so they cannot take turns.
        results: dict[str, Samples] = {}
        for call, run in calls.items():
            warm_up(plan, caller, run)
            results[call] = interleave(plan, call, {PINYON: run}, warmup=0, seconds=0.04)[PINYON]
        return results


def warm_up(plan: Plan, worker: Worker, run: Run, max_seconds: float = MAX_WARMUP_SECONDS) -> None:
    """Runs a workload until the runtime has optimized it, which takes longer on a busy machine."""
    deadline = time.monotonic() + (0 if plan.quick else max_seconds)
    while time.monotonic() < deadline:
        before = int(ask(worker, "compiled"))
        run(WARMUP_STEP_SECONDS)
        if int(ask(worker, "compiled")) - before <= MAX_COMPILED_METHODS:
            return
