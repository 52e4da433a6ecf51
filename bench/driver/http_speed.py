"""The http section: the servers' CPU time for each HTTP and gRPC request, beside Go, nginx and a bare Kestrel."""

import traceback
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import replace
from typing import Any

import http_rows
import http_servers
import load
import resp_servers
from http_rows import MAX_STORED_BYTES, NOTHING, ORIGIN, REDIS_ROWS, ROWS, SMALL, VALUES_EACH_TURN, Row
from http_servers import GO, JIT_WARMUP_SECONDS, KESTREL, NGINX, BareKestrel, pinyon_programs
from load import Load, Sample, Target
from processes import KEY_COUNT, KEY_FORMAT, Processes, read_statistics
from proxy import LARGE_CONNECTIONS
from resp import CONNECTIONS, PIPELINE
from resp_collections import ONE, Commands, encode, key_name, repeat
from rounds import Plan, interleave

TURN_SECONDS = 0.25
MIXED_TURN_FACTOR = 4  # A turn must hold many large requests.
MAX_NEAR_CACHE_SHARE = 0.001

Measurement = Callable[[float], Sample]
Rounds = dict[str, list[Sample]]


def measure(plan: Plan) -> dict[str, Any]:
    """Measures the selected rows. A row that fails has no figures, and does not stop the others."""
    seconds = plan.turn_seconds or TURN_SECONDS
    rows, failed = {}, []
    with Processes(http_servers.OPTIMIZE_AT_ONCE) as kestrel_scope:
        kestrel = BareKestrel(kestrel_scope)
        for name in http_rows.select(plan.rows):
            try:
                if name in ROWS:
                    rows[name] = measure_row(plan, name, seconds, kestrel)
                elif plan.baseline_server or plan.rows:
                    rows[name] = measure_redis_row(plan, name, seconds)
            except (RuntimeError, OSError):
                traceback.print_exc()
                failed.append(name)
    return {"programs": http_servers.describe_programs(plan), "seconds": seconds, "rows": rows, "failed": failed}


def measure_row(plan: Plan, name: str, seconds: float, kestrel: BareKestrel) -> Rounds:
    row = replace(ROWS[name], max_keys=KEY_COUNT // 10) if plan.quick else ROWS[name]
    with Processes() as processes:
        targets = start_targets(plan, processes, row, kestrel)
        subjects = {subject: prepare(processes, row, target, is_writable=subject != NGINX)
                    for subject, target in targets.items()}
        samples = take_turns(plan, name, subjects, seconds * (MIXED_TURN_FACTOR if row.beside else 1))
        if row.setup.nodes > 1:
            for subject in pinyon_programs(plan):
                check_near_caches_unused(targets[subject])
        return samples


def take_turns(plan: Plan, name: str, subjects: dict[str, Measurement], seconds: float) -> Rounds:
    for subject, program in pinyon_programs(plan).items():
        if not program.is_native and not plan.quick:
            subjects[subject](JIT_WARMUP_SECONDS)
    return interleave(plan, name, subjects, warmup=2 * seconds, seconds=seconds)


def start_targets(plan: Plan, processes: Processes, row: Row, kestrel: BareKestrel) -> dict[str, Target]:
    rivals = [rival for rival in row.rivals if plan.rivals is None or rival in plan.rivals]
    origin = http_servers.start_origin(processes, row.size) if row.needs == ORIGIN else None
    targets = {subject: http_servers.start_pinyon(processes, program, row.setup, origin)
               for subject, program in pinyon_programs(plan).items()}
    if GO in rivals:
        targets[GO] = http_servers.start_go(processes, row.setup, origin)
    if NGINX in rivals:
        nginx_origin = origin or http_servers.start_origin(processes, row.size)
        targets[NGINX] = http_servers.start_nginx(processes, row.setup, nginx_origin)
    if KESTREL in rivals:
        targets[KESTREL] = kestrel.target(row.setup)
    return targets


def prepare(
        processes: Processes, row: Row, target: Target, is_writable: bool = True, first_key: int = 0) -> Measurement:
    """Stores what the row needs, and returns a function that measures it for some seconds."""
    keys = range(first_key, first_key + row.key_count)
    if row.needs == VALUES_EACH_TURN:
        return once_per_key(processes, row, target, keys)
    if row.needs not in (NOTHING, ORIGIN):
        if is_writable:
            load.send_once(processes, target, load.put(row.size), keys)
        load.send_once(processes, target, row.request, keys)  # groupcache and nginx store a value at its first read.

    callers = Load(processes, target, row.request, keys, row.callers)
    if row.beside:
        return at_once(callers.measure, prepare(processes, row.beside, target, first_key=keys.stop))
    return lambda seconds: callers.measure(seconds, load.NEW if row.needs == ORIGIN else load.RANDOM)


def once_per_key(processes: Processes, row: Row, target: Target, keys: Sequence[int]) -> Measurement:
    """Returns a function that stores all keys, and measures one request for each, however long that takes."""
    writers, callers = (Load(processes, target, request, keys) for request in (load.put(row.size), row.request))

    def measure_once(_: float) -> Sample:
        writers.measure(order=load.LISTED)
        return callers.measure(order=load.LISTED)

    return measure_once


def at_once(small: Measurement, bulk: Measurement) -> Measurement:
    """Returns a function that measures `small` while `bulk` runs. Its CPU time includes that of the large requests."""
    def measure_for(seconds: float) -> Sample:
        with ThreadPoolExecutor(1) as thread:
            running = thread.submit(bulk, seconds)
            return small(seconds) | {"bulk_rate": running.result()["rate"]}

    return measure_for


def count_near_hits(target: Target) -> int:
    return sum(read_statistics(port)["groups"]["default"]["nearCache"]["hits"] for port in target.ports)


def check_near_caches_unused(target: Target) -> None:
    hits = count_near_hits(target)
    gets = sum(read_statistics(port)["groups"]["default"]["gets"] for port in target.ports)
    if hits > MAX_NEAR_CACHE_SHARE * gets:
        raise RuntimeError(f"Near caches served {hits:,} of {gets:,} gets, which therefore made no hop.")


def measure_redis_row(plan: Plan, name: str, seconds: float) -> Rounds:
    command, nodes, size = REDIS_ROWS[name]
    key_count = min(KEY_COUNT, MAX_STORED_BYTES // size)
    keys, value = [key_name(number) for number in range(key_count)], load.value(size)
    depth, connections = (PIPELINE, CONNECTIONS) if size == SMALL else (1, LARGE_CONNECTIONS)
    if command == "GET":
        commands = Commands((encode(b"GET", key) for key in keys), rb"\$%d\r\nx{%d}\r\n" % (size, size), depth)
    else:
        commands = Commands((encode(b"SET", key, value) for key in keys), rb"\+OK\r\n", depth)
    with Processes() as processes, ExitStack() as stack:
        subjects = {}
        for subject, program in pinyon_programs(plan).items():
            # Few keys at this rate would be hot, and the GETs would no longer make a hop.
            server = resp_servers.start_pinyon(processes, nodes, "--groups", "default;near-cache=off", build=program)
            resp_servers.fill([server], key_count, KEY_FORMAT.encode(), value)
            sockets = [stack.enter_context(server.connect()) for _ in range(connections)]
            subjects[subject] = repeat(server, sockets, Commands([], ONE), commands)
        return take_turns(plan, name, subjects, 2 * seconds)
