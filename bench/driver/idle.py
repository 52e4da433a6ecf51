"""The idle section: the threads and the CPU time of a node in a cluster that receives no requests."""

import statistics
import time
from pathlib import Path

from builds import CURRENT
from processes import TIMEOUT_SECONDS, Processes, cpu_seconds, free_ports, read_statistics, wait_until_ready
from rounds import progress

CONNECTION_THREAD = "pinyon peer io"
SAMPLES_PER_ROUND = 10


def measure(plan):
    count = 3 if plan.quick else 20
    settle_seconds = plan.seconds(40)  # Lets the slots migrate and the JIT compiler finish.
    round_seconds = plan.seconds(4)
    with Processes() as processes:
        progress(f"  Starting {count} nodes")
        nodes = start_connected_cluster(processes, count)
        time.sleep(settle_seconds)
        samples = [measure_round(nodes, round_seconds) for _ in range(plan.rounds)]
    progress(f"    {statistics.median(sample['cpu'] for sample in samples):.2%} of a core per node")
    return {"nodes": count, "settle_seconds": settle_seconds, "samples": samples}


def start_connected_cluster(processes, count):
    """Starts nodes that find each other by gossip, and waits until every node has a connection from all others."""
    ports = free_ports(2 * count)
    http_ports, peer_ports = ports[:count], ports[count:]
    nodes = []
    for i, (http_port, peer_port) in enumerate(zip(http_ports, peer_ports)):
        nodes.append(processes.start_node(
            CURRENT, f"node{i}", http_port, peer_port, "--join", f"127.0.0.1:{peer_ports[0]}"))
        wait_until_ready(nodes[-1], lambda: read_statistics(http_port))

    deadline = time.monotonic() + TIMEOUT_SECONDS
    while any(read_statistics(port)["node"]["peerPort"]["peerConnections"] < count - 1 for port in http_ports):
        if time.monotonic() > deadline:
            raise RuntimeError("Not all pairs of nodes have connected.")
        time.sleep(1)
    return nodes


def measure_round(nodes, seconds):
    """Returns the means over the nodes. Threads come and go, so they are counted several times."""
    started, cpu_before = time.monotonic(), cpu_seconds(nodes)
    names = []
    for _ in range(SAMPLES_PER_ROUND):
        time.sleep(seconds / SAMPLES_PER_ROUND)
        names += [name for node in nodes for name in read_thread_names(node)]
    return {
        "cpu": (cpu_seconds(nodes) - cpu_before) / (time.monotonic() - started) / len(nodes),
        "threads": len(names) / SAMPLES_PER_ROUND / len(nodes),
        "connection_threads": names.count(CONNECTION_THREAD) / SAMPLES_PER_ROUND / len(nodes),
    }


def read_thread_names(process):
    for thread in Path(f"/proc/{process.pid}/task").iterdir():
        try:
            yield (thread / "comm").read_text().strip()
        except (FileNotFoundError, ProcessLookupError):
            pass  # The thread has just exited.
