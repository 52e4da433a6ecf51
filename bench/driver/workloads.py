"""The workloads section: what frameworks send to Redis, with a network delay between the nodes."""

import hashlib
import json
import os
import random
import statistics
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

from builds import NATIVE
from processes import GROUP_PATH, Processes, cpu_seconds, free_ports, http_request
from resp import redis_benchmark
from resp_collections import FEW_MEMBERS, Commands, add_command, encode, fill_command
from resp_servers import PINYON, Server, fill, latest_redis, start_other, start_pinyon
from rounds import interleave, progress

ROUND_TRIP_MS = 1
REQUESTS_PER_SECOND, USERS = 1000, 1000
CLIENTS, PAGES, TAGS = 12, 3000, 20
SCANNED_KEYS, DELETED_KEYS = 1_000_000, 10
SMALL_SET, LARGE_SETS = 5, (200_000, 1_000_000)
SCRIPT, INCR = "With the script", "With INCR"

LIMIT = b"""local count = redis.call('incr', KEYS[1])
    if count == 1 then redis.call('expire', KEYS[1], 60) end
    return count"""
SAVE = b"""redis.call('hset', ARGV[1], 'data', ARGV[2], 'tags', ARGV[3])
    for tag in string.gmatch(ARGV[3], '[^,]+') do redis.call('sadd', tag, ARGV[1]) end
    return 1"""
PURGE = b"""local pages = redis.call('smembers', ARGV[1])
    for _, page in ipairs(pages) do
        for tag in string.gmatch(redis.call('hget', page, 'tags'), '[^,]+') do redis.call('srem', tag, page) end
        redis.call('del', page)
    end
    return #pages"""
SCAN = b"""local cursor, count = 0, 0
    repeat
        local page = redis.call('scan', cursor, 'match', ARGV[1])
        cursor = tonumber(page[1])
        for _, key in ipairs(page[2]) do count = count + redis.call('del', key) end
    until cursor == 0
    return count"""
RECODE = "return #cjson.encode(cjson.decode(redis.call('get', KEYS[1])))"
DOCUMENT = json.dumps([{"id": n, "name": f"Product {n}", "price": n + 0.99, "tags": ["new", "sale"], "sold": False}
                       for n in range(114)], separators=(",", ":"))
PAGE = (b"x" * 1000, b",".join(b"tag:%d" % number for number in range(TAGS)))


def measure(plan):
    return {"limiter": measure_limiter(plan), "one_owner": measure_one_owner(plan), "cjson": measure_cjson(plan)}


def start_distant_cluster(processes, placement):
    """Starts three nodes behind a relay. Clients connect to a node that is not the single owner."""
    ports = free_ports(3)
    nodes, http_ports = processes.start_cluster(
        NATIVE, 3, "--placement", placement, resp_ports=ports, relay=processes.start_relay(ROUND_TRIP_MS))
    owner = json.loads(http_request(http_ports[0], f"{GROUP_PATH}/explain/key"))["owner"]
    return Server(PINYON, nodes, ports[1 if owner == "node0" else 0])


def load_script(servers, script):
    """Returns the first words of a command that calls the script."""
    for server in servers:
        Commands([encode(b"SCRIPT", b"LOAD", script)], rb"\$40\r\n\w+\r\n").send(server)
    return b"EVALSHA", hashlib.sha1(script).hexdigest().encode()


def measure_limiter(plan):
    cases = {}
    for placement in ("sharded", "single-owner"):
        with Processes() as processes:
            server = start_distant_cluster(processes, placement)
            fill([server], USERS, b"session:%04d", b"1")
            counters = {SCRIPT: (*load_script([server], LIMIT), b"1"), INCR: (b"INCR",)}
            subjects = {name: limited_requests(server, words) for name, words in counters.items()}
            cases[placement] = interleave(plan, f"Rate limiter, {placement}", subjects, warmup=1, seconds=2)
    return cases


def limited_requests(server, counter):
    """Returns a function that sends requests on schedule over one connection, and measures their latency."""
    def send(connection, schedule):
        for due in schedule:
            user = random.randrange(USERS)
            session = b"session:%04d" % user
            time.sleep(max(0, due - time.perf_counter()))
            connection.sendall(
                encode(*counter, b"limit:%d" % user) + encode(b"GET", session) + encode(b"EXPIRE", session, b"600"))

    def measure_for(seconds):
        with server.connect() as connection, connection.makefile("rb") as replies, ThreadPoolExecutor() as pool:
            cpu_before, start, latencies = cpu_seconds(server.processes), time.perf_counter(), []
            schedule = [start + n / REQUESTS_PER_SECOND for n in range(round(seconds * REQUESTS_PER_SECOND))]
            pool.submit(send, connection, schedule)
            for due in schedule:
                for expected in (b":", b"$1", b"1", b":1"):
                    if not (line := replies.readline()).startswith(expected):
                        raise RuntimeError(f"Expected {expected}, but received {line}")
                latencies.append(time.perf_counter() - due)
            return {"time": statistics.median(latencies), "rate": len(schedule) / (time.perf_counter() - start),
                    "cpu": (cpu_seconds(server.processes) - cpu_before) / len(schedule)}

    return measure_for


def measure_one_owner(plan):
    scale = 100 if plan.quick else 1
    with Processes() as processes:
        redis = start_other(processes, latest_redis(plan.resp_servers))
        servers = [start_distant_cluster(processes, "single-owner"),
                   replace(redis, port=processes.start_relay(ROUND_TRIP_MS).add("redis", redis.port))]
        cases = {}

        def compare(case, create):
            subjects = {server.name: create(server) for server in servers}
            cases[case] = interleave(plan, case, subjects, warmup=0.2, seconds=0.5)

        def send_to_all(commands):
            for server in servers:
                commands.send(server)

        save, purge, scan = (load_script(servers, script) for script in (SAVE, PURGE, SCAN))
        flush = Commands([encode(b"FLUSHDB")], rb"\+OK\r\n")
        saves = Commands((encode(*save, b"0", b"page:%012d" % n, *PAGE) for n in range(PAGES)), rb":1\r\n")
        compare(f"{CLIENTS} clients save pages with {TAGS} common tags", lambda server: saving(server, save))
        compare(f"A script purges {PAGES:,} pages and their tags",
                lambda server: timed(server, encode(*purge, b"0", b"tag:0"), rb":%d\r\n" % PAGES, saves))

        send_to_all(flush)
        fill(servers, SCANNED_KEYS // scale, b"other:%07d", b"1")
        few = Commands((encode(b"SET", b"site:%d" % n, b"1") for n in range(DELETED_KEYS)), rb"\+OK\r\n")
        compare(f"A script scans {SCANNED_KEYS:,} keys and deletes {DELETED_KEYS}",
                lambda server: timed(server, encode(*scan, b"0", b"site:*"), rb":%d\r\n" % DELETED_KEYS, few))

        for members in LARGE_SETS:
            send_to_all(flush)
            send_to_all(Commands([add_command("SADD", b"small", range(SMALL_SET))], rb":\d+\r\n"))
            send_to_all(fill_command("SADD", b"large", max(FEW_MEMBERS, members // scale)))
            reply = rb"\*%d\r\n" % SMALL_SET + rb"\$\d+\r\n\S+\r\n" * SMALL_SET
            compare(f"SINTER of {SMALL_SET} and {members:,} members",
                    lambda server: timed(server, encode(b"SINTER", b"small", b"large"), reply))
        return cases


def saving(server, save):
    command = [word.decode() for word in (*save, b"0", b"page:__rand_int__", *PAGE)]
    run = redis_benchmark(server, command, 1, max(os.sched_getaffinity(0)), CLIENTS, keys=PAGES)
    return lambda seconds: (sample := run(seconds)) | {"time": 1 / sample["rate"], "errors": 0}


def timed(server, command, reply, prepare=None):
    """Returns a function that repeats a command for some seconds, and sends `prepare` before each repetition."""
    measured = Commands([command], reply)

    def measure_for(seconds):
        times, cpu, errors, end = [], 0, 0, time.perf_counter() + seconds
        with server.connect() as connection:
            while not times or time.perf_counter() < end:
                if prepare:
                    prepare.send_over([connection])
                cpu_before, start = cpu_seconds(server.processes), time.perf_counter()
                try:
                    measured.send_over([connection])
                except RuntimeError as error:  # Such as a script that has exceeded its time limit.
                    progress(f"    {server.name}: {error}")
                    errors += 1
                times.append(time.perf_counter() - start)
                cpu += cpu_seconds(server.processes) - cpu_before
        return {"time": statistics.median(times), "rate": len(times) / sum(times), "cpu": cpu / len(times),
                "errors": errors}

    return measure_for


def measure_cjson(plan):
    cores = sorted(os.sched_getaffinity(0))
    with Processes(core=cores[0]) as processes:
        servers = [start_pinyon(processes, 1, build=NATIVE), start_other(processes, latest_redis(plan.resp_servers))]
        fill(servers, 1, b"json:%d", DOCUMENT.encode())
        command = ("eval", RECODE, "1", "json:0")
        subjects = {server.name: redis_benchmark(server, command, 1, cores[-1], connections=1) for server in servers}
        return interleave(plan, "cjson", subjects, warmup=0.4, seconds=0.8)
