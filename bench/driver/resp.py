"""The resp section: server CPU time per request of redis-benchmark, beside other servers of the Redis protocol."""

import csv
import os
import subprocess

from processes import TIMEOUT_SECONDS, Processes, cpu_seconds, read_statistics
from resp_servers import GARNET, PINYON, fill, read_name, start_other, start_pinyon
from rounds import interleave

CONNECTIONS = 50
VALUE_BYTES = 100
KEY_COUNT = 100_000
KEY_FORMAT = b"key:%012d"  # The keys that redis-benchmark uses.
PIPELINE = 16
THREE_NODES = "Pinyon, three nodes"
# On a single core, .NET waits ten times longer before it optimizes hot methods, which would only prolong the warm-up.
USUAL_JIT_DELAY = {"DOTNET_TC_DelaySingleProcMultiplier": "1"}
# By default, Garnet passes each request from a socket thread to the thread pool, whose idle threads spin. On one core,
# these threads only delay each other. The index is sized for KEY_COUNT keys instead of the default 128 MB.
GARNET_VARIABLES = {"DOTNET_SYSTEM_NET_SOCKETS_INLINE_COMPLETIONS": "1",
                    "DOTNET_ThreadPool_UnfairSemaphoreSpinLimit": "0"}
GARNET_FLAGS = ("--index", "4m", "--no-obj", "--no-pubsub")
TUNED = ", tuned"
# The command and the pipeline depth of each case.
CASES = {
    f"GET, pipeline {PIPELINE}": ("get", PIPELINE),
    f"SET, pipeline {PIPELINE}": ("set", PIPELINE),
    "GET, no pipeline": ("get", 1),
    "SET, no pipeline": ("set", 1),
}


def measure(plan):
    cores = sorted(os.sched_getaffinity(0))
    server_core, client_core = cores[0], cores[-1]
    with (Processes(USUAL_JIT_DELAY, server_core) as processes,
          Processes(USUAL_JIT_DELAY | GARNET_VARIABLES, server_core) as tuned_processes):
        one_node, three_nodes = start_pinyon(processes, 1), start_pinyon(processes, 3)
        others = [start_other(processes, program) for program in plan.resp_servers]
        single_servers = {PINYON: one_node} | {server.name: server for server in others}
        for program in plan.resp_servers:
            if (name := read_name(program)).startswith(GARNET):
                single_servers[name + TUNED] = start_other(tuned_processes, program, *GARNET_FLAGS)
        fill([three_nodes, *single_servers.values()], KEY_COUNT, KEY_FORMAT, b"x" * VALUE_BYTES)

        cases = {}
        for case, (command, depth) in CASES.items():
            servers = single_servers | ({THREE_NODES: three_nodes} if depth > 1 else {})
            subjects = {name: redis_benchmark(server, ("-t", command), depth, client_core)
                        for name, server in servers.items()}
            if depth > 1:
                # On one core, the JIT compiler needs several seconds to optimize the hot paths of a process.
                for name, server in servers.items():
                    if server.is_dotnet:
                        subjects[name](plan.seconds(2 + 4 * len(server.processes)))
            # Each round opens new connections. In a shorter round, setting them up would distort the figures.
            cases[case] = interleave(plan, case, subjects, warmup=1.5, seconds=1.5)
        return {"cases": cases, "near_cache_share": near_cache_share(three_nodes)}


def redis_benchmark(server, command, depth, core, connections=CONNECTIONS, value_bytes=VALUE_BYTES, keys=KEY_COUNT):
    """Returns a function that runs redis-benchmark for about some seconds, and measures the server's CPU time."""
    def run(requests):
        cpu_before = cpu_seconds(server.processes)
        output = subprocess.run(
            ["taskset", "-c", str(core), "redis-benchmark", "-p", str(server.port), "--csv", "-P", str(depth),
             "-n", str(requests), "-c", str(connections), "-d", str(value_bytes), "-r", str(keys), *command],
            capture_output=True, text=True, timeout=TIMEOUT_SECONDS)
        cpu = cpu_seconds(server.processes) - cpu_before
        if output.returncode != 0:  # redis-benchmark exits at the first error reply.
            raise RuntimeError(f"redis-benchmark failed against {server.name}:\n{output.stdout}{output.stderr}")
        [report] = csv.DictReader(output.stdout.splitlines())
        latencies = {name: float(report[f"{name}_latency_ms"]) / 1e3 for name in ("p50", "p99")}
        return {"rate": float(report["rps"]), "cpu": cpu / requests, **latencies}

    # redis-benchmark takes a number of requests, so each run is sized by the rate of the previous one.
    requests_in_flight = connections * depth
    rate = run(20 * requests_in_flight)["rate"]

    def measure_for(seconds):
        nonlocal rate
        sample = run(max(1, round(rate * seconds / requests_in_flight)) * requests_in_flight)
        rate = sample["rate"]
        return sample

    return measure_for


def near_cache_share(cluster):
    """Returns the share of the GETs that the near cache of the clients' node served."""
    group = read_statistics(cluster.http_port)["groups"]["default"]
    return group["nearCache"]["hits"] / group["gets"]
