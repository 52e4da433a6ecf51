"""The collections section: hashes, sets, sorted sets, lists and a script, beside Redis and Valkey."""

import hashlib
import itertools
import json
import os
import random
import re
import subprocess
import time
from contextlib import ExitStack

from builds import CURRENT
from memory import read_resident_bytes, start_servers
from processes import GROUP_PATH, KEY_FORMAT, Processes, cpu_seconds, http_request, on_last_core, wait_until_ready
from resp import CONNECTIONS, PIPELINE, USUAL_JIT_DELAY
from resp_servers import FILL_BATCH, GARNET, latest_programs, read_name, start_other, start_pinyon
from rounds import interleave, progress

SMALL_KEYS, SMALL_MEMBERS = 2000, 20
FEW_MEMBERS, MANY_MEMBERS = 1000, 500_000
ADDED_PER_KEY, ADDED_PER_PASS = 100, 1000
HASHES = 1_000_000
CALLERS = 32
MEMBER_FORMAT = b"member:%09d"
FIELD_VALUE = b"v" * 16
SCRIPT_CASE = "EVALSHA, compare and delete"
SCRIPT = b'if redis.call("get", KEYS[1]) == ARGV[1] then return redis.call("del", KEYS[1]) else return 0 end'
ONE = rb":1\r\n"
REPLICATION_SECONDS = 0.1  # The time that a replica gets to apply the commands that prepare a pass.


def measure(plan):
    programs = [program for program in plan.resp_servers if not read_name(program).startswith(GARNET)]
    return {
        "pipelined": measure_pipelined(plan, programs),
        "replicated": measure_replicated(plan),
        "memory": measure_memory(plan),
        "redis_cache": measure_redis_cache(plan, programs),
    }


def encode(*words):
    return b"*%d\r\n" % len(words) + b"".join([b"$%d\r\n%b\r\n" % (len(word), word) for word in words])


def key_name(number):
    return (KEY_FORMAT % number).encode()


def add_command(name, key, numbers):
    """Returns a command that adds the members with the given numbers. Their scores are in no particular order."""
    words = []
    for number in numbers:
        member = MEMBER_FORMAT % number
        if name == "ZADD":
            words.append(b"%d" % (number * 7919 % 1_000_003))
        words += (member, FIELD_VALUE) if name == "HSET" else (member,)
    return encode(name.encode(), key, *words)


class Commands:
    """Encoded commands in batches. Every reply must match the regular expression `reply`."""

    def __init__(self, commands, reply, depth=PIPELINE):
        commands = iter(commands)
        batches = iter(lambda: list(itertools.islice(commands, depth)), [])
        self.batches = [(b"".join(batch), len(batch) * reply.count(rb"\n")) for batch in batches]
        self.count = sum(lines for _, lines in self.batches) // reply.count(rb"\n")
        self.replies = re.compile(b"(?:%b)*" % reply)

    def send(self, server, connections=1):
        with ExitStack() as stack:
            self.send_over([stack.enter_context(server.connect()) for _ in range(connections)])

    def send_over(self, sockets):
        """Keeps one batch in flight on each connection."""
        for first in range(0, len(self.batches), len(sockets)):
            turn = list(zip(sockets, self.batches[first:first + len(sockets)]))
            for connection, (request, _) in turn:
                connection.sendall(request)
            for connection, (request, lines) in turn:
                received = b""
                while received.count(b"\n") < lines and (part := connection.recv(1 << 16)):
                    received += part
                if not received or not self.replies.fullmatch(received):
                    raise RuntimeError(f"Unexpected replies to {request[:100]}: {received[:300]}")


def repeat(server, sockets, prepare, commands, is_replicated=False):
    """Returns a function that sends `prepare` and `commands` in turn for some seconds, and measures only the latter."""
    def catch_up():
        if is_replicated:
            time.sleep(REPLICATION_SECONDS)
        return cpu_seconds(server.processes), received_bytes(server.processes[-1]) if is_replicated else 0

    @on_last_core()
    def measure_for(seconds):
        count, elapsed, cpu, replicated, end = 0, 0, 0, 0, time.perf_counter() + seconds
        while not count or time.perf_counter() < end:
            prepare.send_over(sockets)
            cpu_before, bytes_before = catch_up()
            start = time.perf_counter()
            commands.send_over(sockets)
            elapsed += time.perf_counter() - start
            cpu_after, bytes_after = catch_up()
            count += commands.count
            cpu += cpu_after - cpu_before
            replicated += bytes_after - bytes_before
        if is_replicated and replicated < count:
            raise RuntimeError(f"The replica of {server.name} did not receive the changes.")
        return {"rate": count / elapsed, "cpu": cpu / count, "replicated": replicated / count}

    return measure_for


def received_bytes(process):
    """Returns the bytes that a process has received on its open TCP connections."""
    lines = subprocess.run(["ss", "-tinpOH"], capture_output=True, text=True, check=True).stdout
    return sum(map(int, re.findall(rf"pid={process.pid},.* bytes_received:(\d+)", lines)))


def pipelined_cases():
    """Yields the name of each case, the commands that prepare a pass, and the commands that are measured."""
    keys = [key_name(number) for number in range(SMALL_KEYS)]
    pairs = list(itertools.product(keys, range(SMALL_MEMBERS)))
    random.Random(1).shuffle(pairs)
    delete = Commands((encode(b"DEL", key) for key in keys), rb":[01]\r\n")
    for name in ("SADD", "ZADD", "LPUSH", "HSET"):
        reply = rb":\d+\r\n" if name == "LPUSH" else ONE
        yield name, delete, Commands((add_command(name, key, [number]) for key, number in pairs), reply)

    reads = (encode(b"HGET", key, MEMBER_FORMAT % number) for key, number in pairs)
    yield "HGET", Commands([], ONE), Commands(reads, rb"\$\d+\r\n%b\r\n" % FIELD_VALUE)

    locks = [key_name(SMALL_KEYS + number) for number in range(len(pairs))]
    digest = hashlib.sha1(SCRIPT).hexdigest().encode()
    yield (SCRIPT_CASE, Commands((encode(b"SET", lock, FIELD_VALUE) for lock in locks), rb"\+OK\r\n"),
           Commands((encode(b"EVALSHA", digest, b"1", lock, FIELD_VALUE) for lock in locks), ONE))


def measure_pipelined(plan, programs):
    with Processes(USUAL_JIT_DELAY, min(os.sched_getaffinity(0))) as processes, ExitStack() as stack:
        servers = [start_pinyon(processes, 1), *(start_other(processes, program) for program in programs)]
        sockets = [[stack.enter_context(server.connect()) for _ in range(CONNECTIONS)] for server in servers]
        for server in servers:
            Commands([encode(b"SCRIPT", b"LOAD", SCRIPT)], rb"\$40\r\n\w+\r\n").send(server)

        cases = {}
        for case, prepare, commands in pipelined_cases():
            subjects = {server.name: repeat(server, own, prepare, commands) for server, own in zip(servers, sockets)}
            subjects[servers[0].name](plan.seconds(4 if cases else 8))  # For the JIT compiler.
            cases[case] = interleave(plan, case, subjects, warmup=0.3, seconds=0.45, turns=3)
        return cases


def start_replicated(processes, program):
    """Starts Redis or Valkey with a replica, which is the last process of the returned server."""
    primary = start_other(processes, program, "--repl-diskless-sync-delay", 0)
    replica = start_other(processes, program, "--replicaof", "127.0.0.1", primary.port,
                          "--dbfilename", f"{primary.port}.rdb")  # Later servers would load the default file.

    def check_link():
        with replica.connect() as connection:
            connection.sendall(encode(b"INFO", b"replication"))
            if b"master_link_status:up" not in connection.recv(1 << 16):
                raise BlockingIOError("The replica is not connected yet.")

    wait_until_ready(replica.processes[0], check_link)
    primary.processes.extend(replica.processes)
    return primary


def owned_keys(cluster):
    """Yields keys that the first node owns, so that its clients' commands are not forwarded."""
    for key in map(key_name, itertools.count()):
        if json.loads(http_request(cluster.http_port, f"{GROUP_PATH}/explain/{key.decode()}"))["owner"] == "node0":
            yield key


def fill_command(name, key, members):
    starts = range(0, members, FEW_MEMBERS)
    commands = (add_command(name, key, range(start, start + FEW_MEMBERS)) for start in starts)
    return Commands(commands, rb":%d\r\n" % FEW_MEMBERS, depth=1)


def measure_replicated(plan):
    """Returns {command: {members: {server: samples}}}. Each pass first removes what the previous one has added."""
    many = 10 * FEW_MEMBERS if plan.quick else MANY_MEMBERS
    results = {}
    with Processes(USUAL_JIT_DELAY, min(os.sched_getaffinity(0))) as processes, ExitStack() as stack:
        pinyon = start_pinyon(processes, 2, "--groups", "default;replicas=1")
        servers = [pinyon, *(start_replicated(processes, program) for program in latest_programs(plan.resp_servers))]
        sockets = [[stack.enter_context(server.connect())] for server in servers]
        unused_keys = owned_keys(pinyon)
        for name, removal in (("SADD", b"SREM"), ("HSET", b"HDEL"), ("ZADD", b"ZREM")):
            subjects = {}
            for members, key_count in ((FEW_MEMBERS, ADDED_PER_PASS // ADDED_PER_KEY), (many, 1)):
                keys = list(itertools.islice(unused_keys, key_count))
                for key in keys:
                    fill = fill_command(name, key, members)
                    for own in sockets:
                        fill.send_over(own)
                pairs = list(itertools.product(range(members, members + ADDED_PER_PASS // key_count), keys))
                remove = Commands((encode(removal, key, MEMBER_FORMAT % n) for n, key in pairs), rb":[01]\r\n")
                writes = [add_command(name, key, [number]) for number, key in pairs]
                add = Commands(writes, ONE, depth=1)
                add_and_wait = Commands((write + encode(b"WAIT", b"1", b"0") for write in writes), ONE * 2, depth=1)
                repeat(pinyon, sockets[0], remove, add)(plan.seconds(2 if results else 5))  # For the JIT compiler.
                for server, own in zip(servers, sockets):
                    measured = add if server is pinyon else add_and_wait
                    subjects[members, server.name] = repeat(server, own, remove, measured, is_replicated=True)
            for (members, server), samples in interleave(plan, f"{name} with a replica", subjects, 0, 0).items():
                results.setdefault(name, {}).setdefault(members, {})[server] = samples
    return results


def measure_memory(plan):
    """Returns {case: {server: samples}} with the growth of the resident memory."""
    hashes, members = (20_000, 10 * FEW_MEMBERS) if plan.quick else (HASHES, MANY_MEMBERS)
    fields = (b"name", FIELD_VALUE, b"email", FIELD_VALUE, b"visits", b"12345")
    writes = (encode(b"HSET", key_name(number), *fields) for number in range(hashes))
    cases = {f"{hashes:,} hashes of three fields": Commands(writes, rb":3\r\n", FILL_BATCH),
             f"one set of {members:,} members": fill_command("SADD", b"set", members)}
    results = {case: {} for case in cases}
    for case, commands in list(cases.items()) * plan.slow_rounds:
        with Processes() as processes:
            servers = start_servers(processes, plan)
            empty = read_resident_bytes(servers)
            for server in servers:
                commands.send(server)
            growth = {name: full - empty[name] for name, full in read_resident_bytes(servers).items()}
        progress(f"  {case}: " + ", ".join(f"{name} {count / 2**20:.1f} MB" for name, count in growth.items()))
        for name, count in growth.items():
            results[case].setdefault(name, []).append({"bytes": count})
    return results


def measure_redis_cache(plan, programs):
    with Processes() as processes:
        servers = [start_pinyon(processes, 1), *(start_other(processes, program) for program in programs)]
        workers = [processes.start_worker(CURRENT, "redis", f"127.0.0.1:{server.port}") for server in servers]
        cases = {}
        for operation in ("get", "set"):
            subjects = {server.name: worker.remote(f"distributed-{operation}", CALLERS, *server.processes)
                        for server, worker in zip(servers, workers)}
            case = f"{operation}, {CALLERS} callers"
            cases[case] = interleave(plan, f"RedisCache {case}", subjects, warmup=4, seconds=0.6)
        return cases
