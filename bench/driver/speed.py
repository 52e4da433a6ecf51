"""The sections that measure throughput and CPU time. Each returns {case: {subject: [sample per round]}}."""

import os
import subprocess
from pathlib import Path

from builds import CURRENT, GROUPCACHE
from processes import (HTTP, KEY_COUNT, KEY_FORMAT, KEYS_PATH, TIMEOUT_SECONDS, Processes, cpu_seconds, fill_over_http,
                       free_ports, read_statistics, wait_until_ready)
from rounds import interleave

WRK_THREADS = 3  # One for each node of the largest cluster, because a wrk thread has one target address.
WRK_CONNECTIONS = 48
GRPC_CALLERS = 12
GRPC_BATCH_KEYS = 100
GRPC_KEY_COUNT = 100_000  # With fewer keys, each would be read often enough to enter the near caches.
MAX_NEAR_CACHE_SHARE = 0.001
BARE, ONE_NODE, THREE_NODES = "Bare Kestrel", "Pinyon REST, one node", "Pinyon REST, three nodes"
GRPC = "Pinyon gRPC batch, three nodes"


def measure_http(plan):
    with Processes() as processes:
        one_node, one_port = start_filled_cluster(processes, CURRENT, 1)
        grpc_ports = free_ports(3)
        three_nodes, three_ports = processes.start_cluster(CURRENT, 3, grpc_ports=grpc_ports)
        fill_over_http(three_ports[0], GRPC_KEY_COUNT)
        subjects = {
            BARE: wrk(*start_bare_kestrel(processes, like=one_port[0])),
            ONE_NODE: wrk(one_node, one_port),
            THREE_NODES: wrk(three_nodes, three_ports),
            GRPC: grpc_batches(processes, three_nodes, grpc_ports),
        }
        # Three nodes on few cores compile their hot paths slowly.
        subjects[THREE_NODES](plan.seconds(10))
        subjects[GRPC](plan.seconds(4))
        samples = interleave(plan, "GET", subjects, warmup=8, seconds=2)
        check_near_caches_unused(three_ports)
        return {"GET": samples}


def start_bare_kestrel(processes, like):
    """Starts a Kestrel whose response has the size of a REST get from the port `like`, including the headers."""
    def get(port):
        with HTTP.open(f"http://127.0.0.1:{port}{KEYS_PATH}{KEY_FORMAT % 0}", timeout=TIMEOUT_SECONDS) as response:
            return response.headers, response.read()

    headers, body = get(like)
    [port] = free_ports(1)
    kestrel = processes.start("dotnet", CURRENT.worker, "kestrel", port, headers["ETag"])
    bare_headers, bare_body = wait_until_ready(kestrel, lambda: get(port))
    if len(bytes(bare_headers) + bare_body) != len(bytes(headers) + body):
        raise RuntimeError(f"The responses differ in size. Update BareKestrel.cs.\n{headers}{bare_headers}")
    return [kestrel], [port]


def grpc_batches(processes, nodes, ports):
    """Returns a function that measures gRPC batch gets. Like wrk's, its CPU time is that of the servers, per key."""
    client = processes.start_worker(CURRENT, "grpc", GRPC_KEY_COUNT, GRPC_BATCH_KEYS, *ports)
    run = client.remote("batch-get", GRPC_CALLERS, *nodes)

    def measure(seconds):
        sample = run(seconds)
        keys_per_second, cpu_per_key = sample["rate"] * GRPC_BATCH_KEYS, sample["server_cpu"] / GRPC_BATCH_KEYS
        return {"rate": keys_per_second, "cpu": cpu_per_key, "p99": sample["p99"]}

    return measure


def check_near_caches_unused(ports):
    groups = [read_statistics(port)["groups"]["default"] for port in ports]
    share = sum(group["nearCache"]["hits"] for group in groups) / sum(group["gets"] for group in groups)
    if share > MAX_NEAR_CACHE_SHARE:
        raise RuntimeError(f"Near caches served {share:.1%} of the gets, which therefore made no hop.")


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


def measure_hybrid(plan):
    cases = {
        "string": "hybrid-string",
        "byte array of 1 KB": "hybrid-bytes",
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
            results[case] = interleave(plan, case, subjects, warmup=1.6, seconds=0.3, turns=5)
        return results


def measure_local(plan):
    with Processes() as processes:
        node, _ = processes.start_embedded_pair(CURRENT)
        _, groupcache = start_groupcache_pair(processes)

        def isolated(workload, callers=1):
            """A process per workload, so that the JIT compiler does not optimize for another workload's profile."""
            return processes.start_worker(CURRENT, "local").in_process(workload, callers)

        cases = {
            "get": {
                "Pinyon node": node.in_process("local-get"),
                "Pinyon node, prepared key and buffer": node.in_process("prepared-get"),
                "Pinyon store alone": isolated("store-get"),
                "groupcache": groupcache.in_process("local-get"),
                "MemoryCache": isolated("memorycache-get"),
                "MemoryCache with a copy": isolated("memorycache-copy"),
                "ConcurrentDictionary": isolated("dictionary-get"),
            },
            "get on two threads, nearly full": {
                "Pinyon store alone": isolated("store-full-get", callers=2),
                "ConcurrentDictionary with a copy": isolated("dictionary-copy", callers=2),
            },
            "overwrite": {"Pinyon store alone": isolated("store-set"), "MemoryCache": isolated("memorycache-set")},
            "insert with eviction": {"Pinyon store alone": isolated("store-insert")},
        }
        return {case: interleave(plan, case, subjects, warmup=1.6, seconds=0.3, turns=5)
                for case, subjects in cases.items()}


def start_filled_cluster(processes, build, count):
    nodes, ports = processes.start_cluster(build, count)
    fill_over_http(ports[0])
    return nodes, ports


def start_groupcache_pair(processes):
    caller, owner = (f"127.0.0.1:{port}" for port in free_ports(2))
    return processes.start_workers([GROUPCACHE, caller, owner], [GROUPCACHE, owner, owner])


def wrk(servers, ports):
    """Returns a function that runs wrk against the ports, and measures the CPU time of the servers."""
    variables = {"PORTS": " ".join(map(str, ports)), "PATH_FORMAT": KEYS_PATH + KEY_FORMAT,
                 "KEY_COUNT": str(KEY_COUNT)}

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
