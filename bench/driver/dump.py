"""The dump section: the native pinyon command dumps and loads many entries, and a leaving node migrates them."""

import datetime
import json
import re
import subprocess
import tempfile
import time
from pathlib import Path

from builds import COMMAND, CURRENT
from processes import (GROUP_PATH, TIMEOUT_SECONDS, Processes, child_environment, fill_over_http, free_ports,
                       http_request, read_statistics, wait_until_ready)
from rounds import progress

OWNER_WEIGHT = 100  # The maximum. The other node has weight 1, because it must be able to take over the entries.
DIRECT, FORWARDED = "at the owner", "through another node"

# A transfer takes only seconds, in which a new node would mostly run unoptimized code. The native server never does.
OPTIMIZE_AT_ONCE = {"DOTNET_TieredCompilation": "0"}


def measure(plan):
    """Returns the two entry counts, and {route: {operation: [sample per round]}} for each of them."""
    large = 20_000 if plan.quick else 1_000_000
    small = large // 4
    rounds = plan.slow_rounds
    small_samples, large_samples = {DIRECT: {}}, {DIRECT: {}, FORWARDED: {}}
    with tempfile.TemporaryDirectory() as directory:
        file = Path(directory) / "entries.dump"
        with Processes(OPTIMIZE_AT_ONCE) as processes:
            progress(f"  {small:,} entries")
            _, [port] = processes.start_cluster(CURRENT, 1)
            fill_over_http(port, small)
            for _ in range(rounds):
                dump = transfer("dump", file, port, small)
                http_request(port, GROUP_PATH + "/clear", b"")
                append(small_samples[DIRECT], dump=dump, load=transfer("load", file, port, small))
            fill_over_http(port, large)
            transfer("dump", file, port, large)

        for route in [DIRECT, FORWARDED] * rounds:
            progress(f"  {large:,} entries, {route}")
            with Processes(OPTIMIZE_AT_ONCE) as processes:
                owner, ports = start_unequal_pair(processes)
                load = transfer("load", file, ports[route], large)
                dump = transfer("dump", file, ports[route], large)
                append(large_samples[route], dump=dump, load=load, migration=leave(processes, owner))
    return {"small": {"entries": small, "routes": small_samples}, "large": {"entries": large, "routes": large_samples}}


def append(samples, **operations):
    for name, sample in operations.items():
        samples.setdefault(name, []).append(sample)
    progress("    " + ", ".join(f"{name}: {sample['rate']:,.0f}/s" for name, sample in operations.items()))


def transfer(operation, file, port, count):
    """Runs pinyon dump or pinyon load, and returns its entries per second and its peak resident memory."""
    # Linux counts the memory of the parent towards the peak of a child, so the parent must be smaller than Python.
    command = ["time", "--format=%M", COMMAND, operation, file, "--json", "--node", f"http://127.0.0.1:{port}"]
    if operation == "dump":
        file.unlink(missing_ok=True)
    start = time.perf_counter()
    result = subprocess.run(command, env=child_environment(), capture_output=True, text=True, timeout=TIMEOUT_SECONDS)
    elapsed = time.perf_counter() - start
    if result.returncode != 0 or json.loads(result.stdout)["entries" if operation == "dump" else "loaded"] != count:
        raise RuntimeError(f"pinyon {operation} did not transfer {count} entries:\n{result.stdout}{result.stderr}")
    return {"rate": count / elapsed, "memory": int(result.stderr.splitlines()[-1]) * 1024}


def start_unequal_pair(processes):
    """Starts two nodes, of which one owns almost all keys. Returns that node, and the HTTP port for each route."""
    owner_port, other_port, owner_peer_port, other_peer_port = free_ports(4)
    flags = ("--join", f"127.0.0.1:{owner_peer_port}", "--migration-rate", "1000GB")
    owner = processes.start_node(CURRENT, "owner", owner_port, owner_peer_port, "--weight", OWNER_WEIGHT, *flags)
    wait_until_ready(owner, lambda: http_request(owner_port, "/healthz"))
    other = processes.start_node(CURRENT, "other", other_port, other_peer_port, *flags)

    def check_joined():
        http_request(other_port, "/healthz")
        migration = read_statistics(owner_port)["node"]["migration"]
        if migration["slotsMigrating"] or not migration["slotsMigrated"]:
            raise BlockingIOError("The join is in progress.")

    wait_until_ready(other, check_joined)
    return owner, {DIRECT: owner_port, FORWARDED: other_port}


def leave(processes, node):
    """Stops a node, and returns the entries per second of its slot migration, without the rest of the shutdown."""
    earlier = len(processes.read_log())
    node.terminate()
    node.wait(TIMEOUT_SECONDS)
    log = processes.read_log()[earlier:]
    start, *_ = re.findall(r"^(\S+) Migrating to ", log, re.MULTILINE)
    finished = re.findall(r"^(\S+) Finished migrating .* entries: ([\d,]+)", log, re.MULTILINE)
    end, _ = finished[-1]
    start_time, end_time = (datetime.datetime.strptime(text, "%H:%M:%S.%f") for text in (start, end))
    elapsed = (end_time - start_time) % datetime.timedelta(days=1)
    return {"rate": sum(int(entries.replace(",", "")) for _, entries in finished) / elapsed.total_seconds()}
