"""The instructions section: the instructions that a server executes per command, as counted by callgrind."""

import os
import re
import shutil
import subprocess
from pathlib import Path
from types import SimpleNamespace

from builds import NATIVE
from processes import TIMEOUT_SECONDS, Processes
from proxy import GET, HSET, SET
from resp import KEY_COUNT, KEY_FORMAT, PIPELINE, VALUE_BYTES, redis_benchmark
from resp_servers import fill, latest_redis, start_other, start_pinyon
from rounds import interleave, progress

CASES = {"GET": GET, "SET": SET, "HSET of three fields": HSET}
REQUESTS, KEYS = 32_000, 5000
CALLGRIND = ("valgrind", "--tool=callgrind", "--callgrind-out-file=counts.%p")
# Valgrind cannot reserve the address space that the garbage collector takes by default.
SMALL_HEAP = {"DOTNET_GCHeapHardLimit": "0x20000000"}


def measure(plan):
    return {"counts": measure_counts(plan), "cpu": measure_cpu(plan)}


def measure_cpu(plan):
    cores = sorted(os.sched_getaffinity(0))
    with Processes(core=cores[0]) as processes:
        servers = [start_pinyon(processes, 1, build=NATIVE), start_other(processes, latest_redis(plan.resp_servers))]
        fill(servers, KEY_COUNT, KEY_FORMAT, b"x" * VALUE_BYTES)
        cases = {}
        for case, command in CASES.items():
            subjects = {server.name: redis_benchmark(server, command, PIPELINE, cores[-1]) for server in servers}
            cases[case] = interleave(plan, case, subjects, warmup=0.8, seconds=0.8)
        return cases


def measure_counts(plan):
    with Processes(SMALL_HEAP) as processes:
        processes.launcher = CALLGRIND
        directory = Path(processes.directory.name)
        # Valgrind aborts on the .dbg file that it would find near the original.
        copy = SimpleNamespace(launch_command=[shutil.copy(*NATIVE.launch_command, directory)])
        servers = [start_pinyon(processes, 1, "--memory", "128MB", build=copy),
                   start_other(processes, latest_redis(plan.resp_servers))]
        fill(servers, KEYS, KEY_FORMAT, b"x" * VALUE_BYTES)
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
