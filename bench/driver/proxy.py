"""The proxy section: the CPU time of a cluster for plain Redis clients, beside Redis servers behind twemproxy."""

import os
from dataclasses import dataclass
from pathlib import Path

from builds import NATIVE
from processes import Processes, free_ports, wait_until_ready
from resp import CONNECTIONS, KEY_FORMAT, PIPELINE, THREE_NODES, VALUE_BYTES, redis_benchmark
from resp_collections import Commands, encode
from resp_servers import Server, latest_redis, read_name, start_other, start_pinyon
from rounds import interleave

PROXY, REDIS, ONE_NODE, REPLICATED = "Proxy", "One Redis", "Pinyon, one node", "Pinyon, three nodes, one replica"
LARGE_CONNECTIONS = 8
MAX_KEYS = 10_000
MAX_STORED_BYTES = 32 << 20
KEY = "key:__rand_int__"


@dataclass(frozen=True)
class Case:
    """The arguments of redis-benchmark, and the setups that are measured besides the two clusters."""

    command: tuple
    depth: int = 1
    value_bytes: int = VALUE_BYTES
    with_replica: bool = False
    with_one_node: bool = False


GET, SET = ("-t", "get"), ("-t", "set")
HSET = ("hset", "hash:__rand_int__", "a", "1", "b", "2", "c", "__rand_int__")
CASES = {
    f"GET, pipeline {PIPELINE}": Case(GET, PIPELINE),
    f"SET, pipeline {PIPELINE}": Case(SET, PIPELINE, with_replica=True, with_one_node=True),
    "GET, no pipeline": Case(GET),
    "MGET of 20": Case(("mget", *[KEY] * 20), with_one_node=True),
    f"HSET of three fields, pipeline {PIPELINE}": Case(HSET, PIPELINE, with_one_node=True),
    "GET of 8 KB": Case(GET, value_bytes=8 << 10),
    "SET of 8 KB": Case(SET, value_bytes=8 << 10),
    "GET of 100 KB": Case(GET, value_bytes=100 << 10, with_one_node=True),
    "SET of 100 KB": Case(SET, value_bytes=100 << 10, with_replica=True),
    "GET of 1 MB": Case(GET, value_bytes=1 << 20),
    "SET of 1 MB": Case(SET, value_bytes=1 << 20),
}
# Further clusters, in which only these cases are measured: the number of servers, and the round trip in milliseconds.
VARIANTS = {"1 ms between servers": (3, 1), "12 servers": (12, 0)}
VARIANT_CASES = (f"GET, pipeline {PIPELINE}", f"SET, pipeline {PIPELINE}", "MGET of 20")
TRACED = "Pinyon, telemetry"


def measure(plan):
    cores = sorted(os.sched_getaffinity(0))
    redis = latest_redis(plan.resp_servers)
    with Processes(core=cores[0]) as processes:
        def start_nodes(count, replicas):
            group = f"default;near-cache=off;replicas={replicas}"
            return start_pinyon(processes, count, "--groups", group, build=NATIVE)

        cluster = {THREE_NODES: start_nodes(3, replicas=0), PROXY: start_proxy(processes, redis)}
        replicated = {REPLICATED: start_nodes(3, replicas=1)}
        single = {ONE_NODE: start_nodes(1, replicas=0), REDIS: start_other(processes, redis)}
        cases = {}
        for name, case in CASES.items():
            servers = cluster | (replicated if case.with_replica else {}) | (single if case.with_one_node else {})
            subjects = {label: prepare(server, case, cores[-1]) for label, server in servers.items()}
            cases[name] = interleave(plan, name, subjects, warmup=0.4, seconds=0.8)
    variants = dict(measure_variants(plan, redis, cores))
    return {"redis": read_name(redis), "cases": cases, "variants": variants, "tracing": measure_tracing(plan, cores)}


def measure_tracing(plan, cores):
    """Compares clusters with and without OpenTelemetry. Nothing listens at the collector's address."""
    with Processes(core=cores[0]) as processes:
        flags = ("--groups", "default;near-cache=off;replicas=0")
        tracing = ("--otlp", f"http://127.0.0.1:{free_ports(1)[0]}", "--trace-sample-ratio", "0.01")
        servers = {THREE_NODES: start_pinyon(processes, 3, *flags, build=NATIVE),
                   TRACED: start_pinyon(processes, 3, *flags, *tracing, build=NATIVE)}
        cases = {}
        for name in (*VARIANT_CASES, "GET, no pipeline"):
            subjects = {label: prepare(server, CASES[name], cores[-1]) for label, server in servers.items()}
            cases[name] = interleave(plan, f"{name}, traced", subjects, warmup=0.4, seconds=0.8)
        return cases


def measure_variants(plan, redis, cores):
    """Yields the name and the samples of each case in each variant. The relay's CPU time is not counted."""
    for variant, (count, round_trip_ms) in VARIANTS.items():
        with Processes(core=cores[-1]) as helpers, Processes(core=cores[0]) as processes:
            relay = helpers.start_relay(round_trip_ms) if round_trip_ms else None
            flags = ("--groups", "default;near-cache=off;replicas=0", "--memory", "256MB")
            servers = [start_pinyon(processes, count, *flags, build=NATIVE, relay=relay),
                       start_proxy(processes, redis, count, relay)]
            for name in VARIANT_CASES:
                subjects = {server.name: prepare(server, CASES[name], cores[-1]) for server in servers}
                yield f"{name}, {variant}", interleave(plan, f"{name}, {variant}", subjects, warmup=0.4, seconds=0.8)


def prepare(server, case, core):
    """Stores the values of a case, and returns the function that measures it."""
    keys, value = min(MAX_KEYS, MAX_STORED_BYTES // case.value_bytes), b"x" * case.value_bytes
    Commands((encode(b"SET", KEY_FORMAT % number, value) for number in range(keys)), rb"\+OK\r\n").send(server)
    connections = LARGE_CONNECTIONS if case.value_bytes > 64 << 10 else CONNECTIONS
    return redis_benchmark(server, case.command, case.depth, core, connections, case.value_bytes, keys)


def start_proxy(processes, redis, count=3, relay=None):
    """Starts Redis servers behind twemproxy, which has its default buffer size."""
    backends = [start_other(processes, redis) for _ in range(count)]
    ports = [relay.add(backend.port, backend.port) if relay else backend.port for backend in backends]
    port, statistics_port = free_ports(2)
    lines = ["cache:", f"  listen: 127.0.0.1:{port}", "  redis: true", "  hash: murmur", "  servers:",
             *(f"   - 127.0.0.1:{backend_port}:1" for backend_port in ports)]
    configuration = Path(processes.directory.name, "proxy.yml")
    configuration.write_text("\n".join(lines) + "\n")
    process = processes.start("nutcracker", "-c", configuration, "-a", "127.0.0.1", "-s", statistics_port)
    server = Server(PROXY, [process, *(backend.processes[0] for backend in backends)], port)
    wait_until_ready(process, lambda: server.connect().close())
    return server
