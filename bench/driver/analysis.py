"""The analysis section: how exact the report is, and how much building it delays reads."""

import json
import os
import random
import signal
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from builds import NATIVE
from processes import Processes, http_request
from resp import KEY_FORMAT, redis_benchmark
from resp_collections import encode
from resp_servers import FILL_BATCH, fill, start_pinyon
from rounds import interleave, progress

ENTRIES = 10_000_000
ENTRY_OVERHEAD_BYTES = 27  # The header and the index share of an entry that does not expire.
QUIET, ANALYZED = "No report", "While a report is built"


def measure(plan):
    return {"shares": measure_shares(plan), "reads": measure_reads(plan)}


def analyze(server):
    return json.loads(http_request(server.http_port, "/v1/analysis"))


def measure_reads(plan):
    cores = sorted(os.sched_getaffinity(0))
    count = ENTRIES // 100 if plan.quick else ENTRIES
    with Processes(core=cores[0]) as processes:
        servers = {name: start_pinyon(processes, 1, build=NATIVE) for name in (QUIET, ANALYZED)}
        progress(f"  Storing {count:,} entries")
        fill(servers.values(), count, KEY_FORMAT, b"x" * 20)
        runs = {name: redis_benchmark(server, ("-t", "get"), 1, cores[-1], keys=count)
                for name, server in servers.items()}

        # The scan continues in the background, so it must not run during the other server's turn.
        def run_alone(name, seconds):
            for other, server in servers.items():
                server.processes[0].send_signal(signal.SIGCONT if other == name else signal.SIGSTOP)
            with ThreadPoolExecutor() as pool:
                report = pool.submit(analyze, servers[name]) if name == ANALYZED else None
                sample = runs[name](seconds)
            return sample | {"scanned": report and report.result()["groups"][0]["scannedPercent"]}

        subjects = {name: partial(run_alone, name) for name in servers}
        return interleave(plan, "GET", subjects, warmup=1, seconds=3, turns=3)


def measure_shares(plan):
    """Overfills a server, reads every key, and returns the true and the reported shares of reads, misses and bytes."""
    scale = 10 if plan.quick else 1
    # The number of keys, the size of their values, and the cause of their misses.
    patterns = {b"item": (600_000, 100, "evicted"), b"page": (30_000, 2_000, "evicted"),
                b"price": (100_000, 20, "expired"), b"cart": (50_000, 20, "deleted"), b"new": (150_000, 0, "noRecord")}
    keys = [(name, b"%b:%d" % (name, i)) for name, (count, *_) in patterns.items() for i in range(count // scale)]
    random.Random(1).shuffle(keys)

    def prepare(name, key):
        _, size, cause = patterns[name]
        if cause != "noRecord":
            yield encode(b"SET", key, b"x" * size, *((b"PX", b"1") if cause == "expired" else ()))
        if cause == "deleted":
            yield encode(b"DEL", key)

    reads, misses, sizes = Counter(), Counter(), Counter()
    with Processes() as processes:
        server = start_pinyon(processes, 1, "--memory", f"{80 // scale}MB", build=NATIVE)
        send(server, [command for name, key in keys for command in prepare(name, key)])
        for (name, key), length in zip(keys, send(server, [encode(b"GET", key) for _, key in keys])):
            reads[f"{name.decode()}:*"] += 1
            if length is None:
                misses[patterns[name][2]] += 1
            else:
                sizes[f"{name.decode()}:*"] += len(key) + length + ENTRY_OVERHEAD_BYTES
        report = analyze(server)

    rows = report["groups"][0]["patterns"]
    shares = [*compare("Reads of", reads, {row["pattern"]: row["traffic"]["reads"] for row in rows}),
              *compare("Misses,", misses, report["traffic"]["misses"]),
              *compare("Memory of", sizes, {row["pattern"]: row["bytes"] for row in rows})]
    progress(f"  {shares}")
    return shares


def compare(label, true, reported):
    return [(f"{label} `{name}`", count / true.total(), reported[name] / sum(reported.values()))
            for name, count in true.most_common()]


def send(server, commands):
    """Returns the length of each reply that is a string, and None for the others."""
    lengths = []
    with server.connect() as connection, connection.makefile("rb") as replies:
        for first in range(0, len(commands), FILL_BATCH):
            batch = commands[first:first + FILL_BATCH]
            connection.sendall(b"".join(batch))
            for _ in batch:
                line = replies.readline()
                if line.startswith(b"-"):
                    raise RuntimeError(line)
                is_string = line.startswith(b"$") and line != b"$-1\r\n"
                lengths.append(len(replies.read(int(line[1:]) + 2)) - 2 if is_string else None)
    return lengths
