"""The sections that measure throughput and CPU time. Each returns {case: {subject: [sample per round]}}."""

from builds import CURRENT, GROUPCACHE
from processes import Processes, free_ports
from rounds import interleave


def measure_peers(plan):
    with Processes() as processes:
        pairs = {"Pinyon": processes.start_embedded_pair(CURRENT), "groupcache": start_groupcache_pair(processes)}
        results = {}
        for case, callers, warmup in (("get, 32 callers", 32, 6), ("get, 1 caller", 1, 2)):
            subjects = {
                name: caller.remote("peer-get", callers, owner.process) for name, (caller, owner) in pairs.items()}
            results[case] = interleave(plan, case, subjects, warmup, seconds=1)
        return results


def measure_redis(plan):
    cases = (
        ("get, 32 callers", "distributed-get", 32, 6),
        ("get, 1 caller", "distributed-get", 1, 2),
        ("set, 32 callers", "distributed-set", 32, 4),
        ("get of 100 KB, 8 callers", "distributed-get-100kb", 8, 4),
    )
    with Processes() as processes:
        caller, owner = processes.start_embedded_pair(CURRENT)
        redis, port = processes.start_redis()
        redis_client = processes.start_worker(CURRENT, "redis", f"127.0.0.1:{port}")
        results = {}
        for case, workload, callers, warmup in cases:
            subjects = {
                "Pinyon": caller.remote(workload, callers, owner.process),
                "Redis": redis_client.remote(workload, callers, redis),
            }
            results[case] = interleave(plan, case, subjects, warmup, seconds=0.9, turns=3)
        return results


def start_groupcache_pair(processes):
    caller, owner = (f"127.0.0.1:{port}" for port in free_ports(2))
    return processes.start_workers([GROUPCACHE, caller, owner], [GROUPCACHE, owner, owner])
