"""The instructions section: the instructions that a server executes per command, as counted by callgrind."""

import itertools
import os
import re
import shutil
import subprocess
from contextlib import ExitStack
from pathlib import Path
from types import SimpleNamespace

from builds import CURRENT, NATIVE
from processes import TIMEOUT_SECONDS, Processes, free_ports, http_request, wait_until_ready
from proxy import GET, HSET, SET
from resp import CONNECTIONS, KEY_COUNT, KEY_FORMAT, PIPELINE, VALUE_BYTES, redis_benchmark
from resp_collections import (ADDED_PER_KEY, FEW_MEMBERS, MEMBER_FORMAT, ONE, SCRIPT_CASE, Commands, add_command,
                              encode, fill_command, owned_keys, pipelined_cases, repeat, start_replicated)
from resp_servers import PINYON, Server, fill, latest_redis, start_other, start_pinyon
from rounds import interleave, progress

CASES = {"GET": GET, "SET": SET, "HSET of three fields": HSET}
VALUE = b"x" * VALUE_BYTES
KEY = "key:__rand_int__"
PLAIN, EXPIRING, TAGGED, FULL, COPIED = "", "with a time to live", "tagged", "in a full cache", "beside L1 copies"
FULL_MEMORY, L1_COPIES = "64MB", 100_000
REQUESTS, KEYS = 32_000, 5000
CALLGRIND = ("valgrind", "--tool=callgrind", "--callgrind-out-file=counts.%p")
# Valgrind cannot reserve the address space that the garbage collector takes by default.
SMALL_HEAP = {"DOTNET_GCHeapHardLimit": "0x20000000"}


def measure(plan):
    cpu = {}
    for variant in (PLAIN, EXPIRING, TAGGED, FULL, COPIED):
        cpu |= measure_cpu(plan, variant)
    return {"counts": measure_counts(plan), "cpu": cpu | measure_collections(plan) | measure_replicated(plan)}


def measure_cpu(plan, variant):
    cores = sorted(os.sched_getaffinity(0))
    with Processes(core=cores[0]) as processes, Processes(core=cores[-1]) as clients:
        port, http_port, peer_port = free_ports(3)
        limit = ("--maxmemory", FULL_MEMORY, "--maxmemory-policy", "allkeys-lru") if variant == FULL else ()
        groups = ("--groups", "default,hybrid;db=1") if variant == COPIED else ()
        node = processes.start_node(
            NATIVE, "node0", http_port, peer_port, "--resp", port,
            "--memory", FULL_MEMORY if variant == FULL else "2GB", *groups)
        wait_until_ready(node, lambda: http_request(http_port, "/healthz/ready"))
        servers = [Server(PINYON, [node], port, http_port),
                   start_other(processes, latest_redis(plan.resp_servers), *limit)]
        if variant == COPIED:
            clients.start_worker(CURRENT, "holder", L1_COPIES, f"Pinyon:Servers=127.0.0.1:{peer_port}")
        commands = {server.name: prepare(server, variant) for server in servers}
        cases = {}
        for case in CASES:
            # Nearly every write to a full cache adds a key, and evicts another one.
            keys = 100 * KEY_COUNT if variant == FULL and case != "GET" else KEY_COUNT
            subjects = {each.name: redis_benchmark(each, commands[each.name][case], PIPELINE, cores[-1], keys=keys)
                        for each in servers}
            name = f"{case}, {variant}" if variant else case
            cases[name] = interleave(plan, name, subjects, warmup=0.4, seconds=0.6)
        return cases


def prepare(server, variant):
    """Stores the strings and hashes of a variant, and returns its commands. Redis has no tags, and ignores them."""
    def for_all(key_format, name, *words, count=KEY_COUNT):
        commands = [encode(b"SELECT", database), *(encode(name, key_format % n, *words) for n in range(count))]
        Commands(commands, rb"(?:\+OK|:\d)\r\n", depth=500).send(server)

    database = b"1" if variant == COPIED else b"0"  # Database 1 is the group of HybridCache.
    write, options, change = b"SET", (), ()
    if variant == EXPIRING:
        options, change = (b"EX", b"3600"), (b"EXPIRE", b"3600")
    elif variant == TAGGED and server.name == PINYON:
        write, options, change = b"PINYON.SET", (b"TAGS", b"products"), (b"PINYON.TAG", b"products")
    elif variant == FULL:
        for_all(b"old:%012d", b"SET", VALUE, count=6 * KEY_COUNT)
        for_all(KEY_FORMAT, b"SET", VALUE)  # A second write makes the eviction policy admit the keys.

    for_all(b"hash:%012d", b"HSET", b"a", b"1", b"b", b"2", b"c", b"%012d" % 0)
    if change:
        for_all(b"hash:%012d", *change)
    for_all(KEY_FORMAT, write, VALUE, *options)
    cases = CASES | {"SET": (write.decode(), KEY, VALUE.decode(), *map(bytes.decode, options))}
    return {case: ("--dbnum", database.decode(), *command) for case, command in cases.items()}


def measure_collections(plan):
    with Processes(core=min(os.sched_getaffinity(0))) as processes, ExitStack() as stack:
        servers = [start_pinyon(processes, 1, build=NATIVE), start_other(processes, latest_redis(plan.resp_servers))]
        sockets = [[stack.enter_context(server.connect()) for _ in range(CONNECTIONS)] for server in servers]
        return {f"{case}, small collection": interleave(
            plan, case, {server.name: repeat(server, own, *commands) for server, own in zip(servers, sockets)},
            warmup=0.3, seconds=0.45, turns=3) for case, *commands in pipelined_cases() if case != SCRIPT_CASE}


def measure_replicated(plan):
    """Sends one write at a time. Like Pinyon, Redis waits for its replica. Each pass first undoes the previous one."""
    with Processes(core=min(os.sched_getaffinity(0))) as processes, ExitStack() as stack:
        pinyon = start_pinyon(processes, 2, "--groups", "default;replicas=1", build=NATIVE)
        redis = start_replicated(processes, latest_redis(plan.resp_servers))
        text, *sets = itertools.islice(owned_keys(pinyon), 11)
        for server, key in itertools.product((pinyon, redis), sets):
            fill_command("SADD", key, FEW_MEMBERS).send(server)

        def compare(case, undo, writes):
            count = rb":\d+\r\n"
            waiting = Commands((write + encode(b"WAIT", b"1", b"0") for write in writes), count + ONE, depth=1)
            subjects = {server.name: repeat(server, [stack.enter_context(server.connect())], undo, commands, True)
                        for server, commands in ((pinyon, Commands(writes, count, depth=1)), (redis, waiting))}
            return {f"{case}, with a replica": interleave(plan, case, subjects, 0, 0)}

        pairs = list(itertools.product(range(FEW_MEMBERS, FEW_MEMBERS + ADDED_PER_KEY), sets))
        remove = Commands((encode(b"SREM", key, MEMBER_FORMAT % n) for n, key in pairs), rb":[01]\r\n")
        shorten = Commands([encode(b"SET", text, bytes(1 << 20))], rb"\+OK\r\n")
        return (compare(f"APPEND of {VALUE_BYTES} bytes to 1 MB", shorten, [encode(b"APPEND", text, VALUE)] * 1000)
                | compare(f"SADD to a set of {FEW_MEMBERS:,}", remove, [add_command("SADD", k, [n]) for n, k in pairs]))


def measure_counts(plan):
    with Processes(SMALL_HEAP) as processes:
        processes.launcher = CALLGRIND
        directory = Path(processes.directory.name)
        # Valgrind aborts on the .dbg file that it would find near the original.
        copy = SimpleNamespace(launch_command=[shutil.copy(*NATIVE.launch_command, directory)])
        servers = [start_pinyon(processes, 1, "--memory", "128MB", build=copy),
                   start_other(processes, latest_redis(plan.resp_servers))]
        fill(servers, KEYS, KEY_FORMAT, VALUE)
        cases = {case: {} for case in CASES}
        for case, command in CASES.items():
            for server in servers:
                _warmup, *counts = (count(server, command, directory) for _ in range(1 + plan.slow_rounds))
                progress(f"  {case}, {server.name}: {', '.join(f'{value:,.0f}' for value in counts)}")
                cases[case][server.name] = [{"instructions": value} for value in counts]
        return cases


def count(server, command, directory):
    """Returns the instructions per command of all threads of a server."""
    def run(*words):
        subprocess.run(list(map(str, words)), check=True, capture_output=True, timeout=TIMEOUT_SECONDS)

    pid = server.processes[0].pid
    run("vgdb", f"--pid={pid}", "zero")
    run("redis-benchmark", "-p", server.port, "-n", REQUESTS, "-P", PIPELINE, "-r", KEYS, "-d", VALUE_BYTES, *command)
    run("vgdb", f"--pid={pid}", "dump")
    dump = max(directory.glob(f"counts.{pid}.*"), key=lambda file: int(file.suffix[1:]))
    return int(re.search(r"^totals: (\d+)", dump.read_text(), re.MULTILINE)[1]) / REQUESTS
