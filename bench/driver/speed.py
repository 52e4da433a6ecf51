"""The sections that measure throughput and CPU time. Each returns {case: {subject: [sample per round]}}."""

import os
import subprocess
from pathlib import Path

from builds import CURRENT, GROUPCACHE
from processes import (KEY_COUNT, KEY_FORMAT, TIMEOUT_SECONDS, Processes, cpu_seconds, fill_over_http, free_ports,
                       http_request, wait_until_ready)
from rounds import interleave

WRK_THREADS = 3  # One for each node of the largest cluster, because a wrk thread has one target address.
WRK_CONNECTIONS = 48


def measure_http(plan):
    with Processes() as processes:
        one_node, one_port = start_filled_cluster(processes, CURRENT, 1)
        three_nodes, three_ports = start_filled_cluster(processes, CURRENT, 3)
        response_bytes = len(http_request(one_port[0], "/" + KEY_FORMAT % 0))
        [port] = free_ports(1)
        kestrel = processes.start("dotnet", CURRENT.worker, "kestrel", port, response_bytes)
        wait_until_ready(kestrel, lambda: http_request(port, "/"))
        subjects = {
            "Bare Kestrel": wrk([kestrel], [port]),
            "Pinyon, one node": wrk(one_node, one_port),
            "Pinyon, three nodes": wrk(three_nodes, three_ports),
        }
        # Three nodes on few cores compile their hot paths slowly.
        subjects["Pinyon, three nodes"](plan.seconds(10))
        return {"GET": interleave(plan, "GET", subjects, warmup=8, seconds=2)}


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
            results[case] = interleave(plan, case, subjects, warmup, seconds=0.8)
        return results


def measure_hybrid(plan):
    cases = {
        "string": "hybrid-string",
        "byte array of 1 KB": "hybrid-bytes",
        "mutable object of 1 KB": "hybrid-object",
        "list of ten mutable objects": "hybrid-list",
    }
    with Processes() as processes:
        workers = {
            "Pinyon": processes.start_embedded_pair(CURRENT)[0],
            "Microsoft HybridCache": processes.start_worker(CURRENT, "microsoft"),
            "FusionCache as HybridCache": processes.start_worker(CURRENT, "fusioncache"),
            "FusionCache, own API": processes.start_worker(CURRENT, "fusioncache-native"),
        }
        results = {}
        for case, workload in cases.items():
            subjects = {name: worker.in_process(workload) for name, worker in workers.items()}
            results[case] = interleave(plan, case, subjects, warmup=1.6, seconds=0.2)
        return results


def measure_local(plan):
    with Processes() as processes:
        node, _ = processes.start_embedded_pair(CURRENT)
        _, groupcache = start_groupcache_pair(processes)

        def isolated(workload):
            """A process per workload, so that the JIT compiler does not optimize for another workload's profile."""
            return processes.start_worker(CURRENT, "local").in_process(workload)

        cases = {
            "get": {
                "Pinyon node": node.in_process("local-get"),
                "Pinyon store alone": isolated("store-get"),
                "groupcache": groupcache.in_process("local-get"),
                "MemoryCache": isolated("memorycache-get"),
                "ConcurrentDictionary": isolated("dictionary-get"),
            },
            "overwrite": {"Pinyon store alone": isolated("store-set"), "MemoryCache": isolated("memorycache-set")},
            "insert with eviction": {"Pinyon store alone": isolated("store-insert")},
        }
        return {case: interleave(plan, case, subjects, warmup=1.6, seconds=0.2) for case, subjects in cases.items()}


def start_filled_cluster(processes, build, count):
    nodes, ports = processes.start_cluster(build, count)
    fill_over_http(ports[0])
    return nodes, ports


def start_groupcache_pair(processes):
    caller, owner = (f"127.0.0.1:{port}" for port in free_ports(2))
    return processes.start_workers([GROUPCACHE, caller, owner], [GROUPCACHE, owner, owner])


def wrk(servers, ports):
    """Returns a function that runs wrk against the ports, and measures the CPU time of the servers."""
    variables = {"PORTS": " ".join(map(str, ports)), "KEY_FORMAT": KEY_FORMAT, "KEY_COUNT": str(KEY_COUNT)}

    def measure(seconds):
        command = ["wrk", f"-t{WRK_THREADS}", f"-c{WRK_CONNECTIONS}", f"-d{max(1, round(seconds))}s",
                   "-s", Path(__file__).with_name("wrk.lua"), f"http://127.0.0.1:{ports[0]}"]
        cpu_before = cpu_seconds(servers)
        output = subprocess.check_output(command, env=os.environ | variables, text=True, timeout=TIMEOUT_SECONDS)
        cpu = cpu_seconds(servers) - cpu_before
        requests, failed, microseconds, p99_microseconds = map(float, output.splitlines()[-1].split())
        if failed or not requests:
            raise RuntimeError(f"Requests failed:\n{output}")
        return {"rate": requests / microseconds * 1e6, "cpu": cpu / requests, "p99": p99_microseconds / 1e6}

    return measure
