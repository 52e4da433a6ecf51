"""The contention section: many clients whose DELs have a key in common, on three nodes."""

import os
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from typing import Any

from builds import CURRENT
from processes import Processes, cpu_seconds, free_ports
from resp import redis_benchmark
from resp_collections import encode
from resp_servers import PINYON, Server
from rounds import Plan, interleave, progress

NODES = 3
CLIENTS = 64
BURST_CLIENTS = 4000
OWN, SHARED = "own:__rand_int__", "shared"
TOGETHER, APART = "One DEL", "Two DELs"

Measurement = Callable[[float], dict[str, float]]


def measure(plan: Plan) -> dict[str, Any]:
    with Processes() as processes:
        ports = free_ports(NODES)
        nodes, _ = processes.start_cluster(CURRENT, NODES, resp_ports=ports)
        servers = [Server(PINYON, nodes, port) for port in ports]
        results = {}
        for case, used in {"to one node": servers[:1], "to all nodes": servers}.items():
            subjects = {TOGETHER: deleting(used, OWN, SHARED),
                        APART: in_turn(deleting(used, OWN), deleting(used, SHARED))}
            steady = interleave(plan, f"Clients connect {case}", subjects, warmup=4, seconds=1)
            results[case] = {"steady": steady, "burst": [send_burst(used) for _ in range(plan.slow_rounds)]}
        return results


def deleting(servers: list[Server], *keys: str) -> Measurement:
    """Returns a function that divides the clients among the servers, and sends one DEL for about some seconds."""
    core = max(os.sched_getaffinity(0))
    runs = [redis_benchmark(server, ("del", *keys), 1, core, len(range(number, CLIENTS, len(servers))))
            for number, server in enumerate(servers)]

    def measure_for(seconds: float) -> dict[str, float]:
        start, cpu_before = time.perf_counter(), cpu_seconds(servers[0].processes)
        with ThreadPoolExecutor(len(runs)) as threads:
            rate = sum(sample["rate"] for sample in threads.map(lambda run: run(seconds), runs))
        busy_cores = (cpu_seconds(servers[0].processes) - cpu_before) / (time.perf_counter() - start)
        return {"rate": rate, "cpu": busy_cores / rate}

    return measure_for


def in_turn(*runs: Measurement) -> Measurement:
    """Returns a function that measures several commands, and counts one of each as one operation."""
    def measure_for(seconds: float) -> dict[str, float]:
        samples = [run(seconds / len(runs)) for run in runs]
        return {"rate": 1 / sum(1 / sample["rate"] for sample in samples),
                "cpu": sum(sample["cpu"] for sample in samples)}

    return measure_for


def send_burst(servers: list[Server]) -> dict[str, float]:
    """Sends the same DEL on many connections at once. Returns the number of errors, and the time to the last reply."""
    command = encode(b"DEL", b"a", b"b", b"c", b"d")
    with ExitStack() as stack:
        sockets = [stack.enter_context(servers[number % len(servers)].connect()) for number in range(BURST_CLIENTS)]
        start = time.perf_counter()
        for connection in sockets:
            connection.sendall(command)
        errors = sum(not connection.recv(1024).startswith(b":") for connection in sockets)
        seconds = time.perf_counter() - start
    progress(f"    {BURST_CLIENTS:,} at once: {errors:,} errors, {seconds:.2f} s")
    return {"errors": errors, "time": seconds}
