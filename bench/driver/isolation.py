"""The isolation section: what slow commands cost other clients, and what active clients cost in threads."""

import itertools
import json
import random
import select
import sys
import threading
import time
from contextlib import ExitStack, contextmanager

from builds import CURRENT
from clients import count_threads
from processes import KEY_COUNT, VALUE, Processes, free_ports, http_request, wait_until_ready
from resp_collections import Commands, add_command, encode, key_name
from resp_servers import Server
from rounds import median, progress

NODES = 3
REQUESTS_PER_SECOND = 1000
SET_MEMBERS, SET_NAMES = 100_000, 20_000
CLIENT_COUNTS = (2, 200)
BUSY_PROCESS = "An unrelated busy process"
ENDLESS_READ = encode(b"SINTERCARD", b"%d" % SET_NAMES, *[b"large"] * SET_NAMES)

# Each command, and how long its client waits for the reply before it connects again.
SLOW_COMMANDS = {
    f"`SINTERCARD` with {SET_NAMES:,} names of a set of {SET_MEMBERS:,}": (ENDLESS_READ, 60),
    "The same, from a client that disconnects after a second": (ENDLESS_READ, 1),
    "A script that returns a table of 2^24 references to itself":
        (encode(b"EVAL", b"local t = {} for i = 1, 24 do t = {t, t} end return t", b"0"), 60),
    "`SSCAN MATCH` on a member of 1 MB":
        (encode(b"SSCAN", b"long", b"0", b"MATCH", b"*" + b"a?" * 100 + b"b*"), 60),
}


def measure(plan):
    return {"latency": measure_latency(plan), "threads": [measure_threads(plan, count) for count in CLIENT_COUNTS]}


def measure_latency(plan):
    with Processes() as processes:
        ports = free_ports(NODES)
        nodes, _ = processes.start_cluster(CURRENT, NODES, resp_ports=ports)
        servers = [Server("Pinyon", nodes, port) for port in ports]
        members = (add_command("SADD", b"large", range(first, first + 1000)) for first in range(0, SET_MEMBERS, 1000))
        Commands([*members, encode(b"SADD", b"long", b"a" * 1_000_000)], rb":\d+\r\n").send(servers[0])
        Commands((encode(b"SET", key_name(i), VALUE.encode()) for i in range(KEY_COUNT)), rb"\+OK\r\n").send(servers[0])

        neighbors = {BUSY_PROCESS: lambda: busy_process(processes)}
        for name, (command, patience) in SLOW_COMMANDS.items():
            neighbors[name] = lambda command=command, patience=patience: slow_client(servers, command, patience)
        samples = {name: [] for name in neighbors}
        for round_number in range(-1, plan.rounds):  # The first round only lets the JIT compiler finish.
            for name, start_neighbor in neighbors.items():
                with start_neighbor():
                    sample = measure_requests(servers, plan.seconds(6))
                if round_number >= 0:
                    samples[name].append(sample)
        for name, rounds in samples.items():
            progress(f"  {name}: p99 {median(rounds, 'p99') * 1000:.2f} ms")
        return samples


def measure_requests(servers, seconds):
    """Sends GET and SET for random keys to the nodes in turn. A latency counts from the time the request was due."""
    latencies, errors = [], 0
    with ExitStack() as stack:
        connections = [stack.enter_context(server.connect()) for server in servers]
        start = time.perf_counter()
        for number in range(int(seconds * REQUESTS_PER_SECOND)):
            key = key_name(random.randrange(KEY_COUNT))
            request = encode(b"SET", key, VALUE.encode()) if number % 2 else encode(b"GET", key)
            due = start + number / REQUESTS_PER_SECOND
            time.sleep(max(0, due - time.perf_counter()))
            connection = connections[number % len(connections)]
            connection.sendall(request)
            errors += connection.recv(1 << 16).startswith(b"-")
            latencies.append(time.perf_counter() - due)
    latencies.sort()
    return {"p99": latencies[len(latencies) * 99 // 100], "max": latencies[-1], "errors": errors}


@contextmanager
def busy_process(processes):
    process = processes.start(sys.executable, "-c", "while True: pass")
    yield
    process.kill()


@contextmanager
def slow_client(servers, command, patience):
    """Repeats a command on the nodes in turn, so that it runs both at its owner and through other nodes."""
    def repeat():
        for server in itertools.takewhile(lambda _: not stop.is_set(), itertools.cycle(servers)):
            with server.connect() as connection:
                connection.sendall(command)
                select.select([connection], [], [], patience)

    stop = threading.Event()
    thread = threading.Thread(target=repeat)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


def measure_threads(plan, count):
    """Returns the most threads that a server has while .NET clients keep reading a key that one of them changes."""
    with Processes() as processes:
        http_port, peer_port = free_ports(2)
        server = processes.start_node(CURRENT, "server", http_port, peer_port)
        wait_until_ready(server, lambda: http_request(http_port, "/healthz/ready"))
        clients = processes.start_worker(CURRENT, "clients", count, f"Pinyon:Servers=127.0.0.1:{peer_port}")
        threads, end = [], time.monotonic() + plan.seconds(10)
        while time.monotonic() < end:
            print(5, file=clients.process.stdin, flush=True)
            json.loads(clients.read_line())
            threads.append(count_threads(server))
        progress(f"  {count} active clients: {max(threads)} threads")
        return max(threads)
