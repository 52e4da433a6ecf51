"""The join section: the latency of reads while a third node joins two nodes, relative to the time before.

The load is an open loop on one connection. Reads start on a fixed schedule, and latency counts from the scheduled time.
A stall therefore shows in every read that it delays. Reads that have become due meanwhile are sent as a pipeline.
"""

import datetime
import math
import random
import re
import socket
import threading
import time

from builds import CURRENT, NATIVE
from processes import KEY_FORMAT, TIMEOUT_SECONDS, Processes, free_ports, http_request, wait_until_ready
from rounds import progress

READS_PER_SECOND = 1000
WARMUP_SECONDS = 4
SECONDS_BEFORE = 4
FILL_BYTES = 256 << 10
CASES = {"100 B": (100, 300_000), "10 KB": (10_000, 40_000)}  # The size of a value, and the number of entries.
BUILDS = {"native": NATIVE, "JIT": CURRENT}


def measure(plan):
    """Returns {build: {case: [sample per round]}}."""
    return {name: measure_build(plan, build) for name, build in BUILDS.items()}


def measure_build(plan, build):
    results = {case: [] for case in CASES}
    for _ in range(plan.slow_rounds):
        for case, (value_bytes, count) in CASES.items():
            sample = measure_join(build, value_bytes, count // 5 if plan.quick else count)
            progress(f"  {case}: p99 {sample['migrating']['p99'] / sample['before']['p99']:.2f} times that before")
            results[case].append(sample)
    return results


def measure_join(build, value_bytes, count):
    """Returns the latencies at rest, while an unrelated and then the joining process start, and while slots migrate."""
    ports = free_ports(9)
    http_ports, peer_ports, resp_port = ports[:4], ports[4:8], ports[8]
    with Processes() as processes:
        def start_node(i, *flags):
            seed = f"127.0.0.1:{peer_ports[0]}"
            return processes.start_node(build, f"node{i}", http_ports[i], peer_ports[i], "--join", seed, *flags)

        # Watch the log instead of the readiness probe, because HTTP requests would delay the reading thread.
        def check_log(text, times):
            if processes.read_log().count(text) < times:
                raise BlockingIOError(f"The log lacks: {text}")

        wait_until_ready(start_node(0, "--resp", resp_port), lambda: http_request(http_ports[0], "/healthz/ready"))
        wait_until_ready(start_node(1), lambda: http_request(http_ports[1], "/healthz/ready"))
        with Reader(resp_port, b"x" * value_bytes, count) as reader:
            time.sleep(WARMUP_SECONDS + SECONDS_BEFORE)
            rested = time.time()
            unrelated = processes.start_node(build, "unrelated", http_ports[3], peer_ports[3])
            wait_until_ready(unrelated, lambda: check_log("unrelated is ready", 1))
            unrelated.kill()
            earlier, started = len(processes.read_log()), time.time()
            joining = start_node(2)
            wait_until_ready(joining, lambda: check_log("Finished migrating to node2", 2))
            wait_until_ready(joining, lambda: http_request(http_ports[2], "/healthz/ready"))
        log = processes.read_log()[earlier:]

    first = min(map(parse_time, re.findall(r"^(\S+) Migrating to ", log, re.MULTILINE)))
    finished = re.findall(r"^(\S+) Finished migrating .* entries: ([\d,]+)", log, re.MULTILINE)
    last = max(parse_time(end) for end, _ in finished)
    return {
        "before": reader.summarize(rested - SECONDS_BEFORE, rested),
        "unrelated": reader.summarize(rested, started),
        "starting": reader.summarize(started, first),
        "migrating": reader.summarize(first, last),
        "rate": sum(int(entries.replace(",", "")) for _, entries in finished) / (last - first),
    }


def parse_time(text):
    """Returns the Unix time of a UTC time of day in the last 24 hours."""
    now = datetime.datetime.now(datetime.timezone.utc)
    age = (now - datetime.datetime.strptime(f"{text}Z", "%H:%M:%S.%f%z")) % datetime.timedelta(days=1)
    return (now - age).timestamp()


class Reader:
    """A scope that fills a cluster through one node, and then reads random keys on a thread. Every read must hit."""

    def __init__(self, port, value, count):
        self.connection = socket.create_connection(("127.0.0.1", port), TIMEOUT_SECONDS)
        self.connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, True)
        self.replies = self.connection.makefile("rb")
        self.encoded_value = b"$%d\r\n%s\r\n" % (len(value), value)
        self.count = count
        self.reads = []
        self.error = None
        self.is_stopping = False
        self.thread = threading.Thread(target=self.read_on_schedule)

    def __enter__(self):
        batch_size = max(1, min(1000, FILL_BYTES // len(self.encoded_value)))
        for first in range(0, self.count, batch_size):
            numbers = range(first, min(first + batch_size, self.count))
            commands = (b"*3\r\n$3\r\nSET\r\n" + encode_key(number) + self.encoded_value for number in numbers)
            self.connection.sendall(b"".join(commands))
            self.expect(b"+OK\r\n" * len(numbers))
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.is_stopping = True
        self.thread.join()
        self.replies.close()
        self.connection.close()
        if self.error:
            raise self.error

    def summarize(self, start, end):
        latencies = sorted(latency for scheduled, latency in self.reads if start <= scheduled < end)
        return {"reads": len(latencies), "p99": latencies[len(latencies) * 99 // 100], "max": latencies[-1]}

    def read_on_schedule(self):
        chance = random.Random(1)
        scheduled = time.time()
        try:
            while not self.is_stopping:
                time.sleep(max(0, scheduled - time.time()))
                due = max(1, math.ceil((time.time() - scheduled) * READS_PER_SECOND))
                keys = (encode_key(chance.randrange(self.count)) for _ in range(due))
                self.connection.sendall(b"".join(b"*2\r\n$3\r\nGET\r\n" + key for key in keys))
                for _ in range(due):
                    self.expect(self.encoded_value)
                    self.reads.append((scheduled, time.time() - scheduled))
                    scheduled += 1 / READS_PER_SECOND
        except (OSError, RuntimeError) as error:
            self.error = error

    def expect(self, expected):
        reply = self.replies.readline()
        if expected.startswith(reply):
            reply += self.replies.read(len(expected) - len(reply))
        if reply != expected:
            raise RuntimeError(f"Unexpected reply: {reply[:200]}")


def encode_key(number):
    key = (KEY_FORMAT % number).encode()
    return b"$%d\r\n%s\r\n" % (len(key), key)
