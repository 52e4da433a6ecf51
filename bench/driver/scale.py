"""The scale section: what forming a cluster and changing its members cost, as the cluster grows."""

import asyncio
import socket
import subprocess
import time
from contextlib import contextmanager
from pathlib import Path

from processes import (KEY_COUNT, KEY_FORMAT, SHARED_CORES, VALUE, Processes, cpu_seconds, http_request, next_port,
                       wait_until_ready)
from resp_servers import latest_programs, read_name
from rounds import progress
from scale_cluster import SETTLE_TIMEOUT_SECONDS, Cluster, UnsettledError, loopback_bytes

SIZES = (3, 24, 48, 96)
COMPARED_SIZE, EMBEDDED_SIZE, LARGEST_SIZE = 24, 12, 100
READS_PER_SECOND = 1000
FAILOVER_MESSAGE = " is down, because it "

DEPLOYMENTS = {
    "double": lambda cluster: cluster.add(len(cluster.nodes)),
    "halve": lambda cluster: cluster.remove(len(cluster.nodes) // 2),
    "replace all, surge 25%": lambda cluster: cluster.replace_all(0.25),
    "replace all, surge 100%": lambda cluster: cluster.replace_all(1),
    "halve again": lambda cluster: cluster.remove(len(cluster.nodes) // 2),
}
SINGLE_CHANGES = {
    "join": lambda cluster: cluster.add(1),
    "leave": lambda cluster: cluster.remove(1),
    "kill": lambda cluster: cluster.remove(1, kill=True),
}


def measure(plan):
    return asyncio.run(measure_all(plan))


async def measure_all(plan):
    compared, embedded, largest = (3, 2, 3) if plan.quick else (COMPARED_SIZE, EMBEDDED_SIZE, LARGEST_SIZE)
    results = {"sizes": [], "rival": measure_redis_cluster(plan, compared), "changes": {}, "unsettled": []}
    for size in (2, 3) if plan.quick else SIZES:
        with record_if_unsettled(f"{size} nodes", results["unsettled"]):
            results["sizes"].append(await measure_size(plan, size))

    clusters = {
        f"{compared} native": lambda: measure_changes(compared, DEPLOYMENTS),
        f"{embedded} embedded": lambda: measure_changes(embedded, DEPLOYMENTS, is_embedded=True),
        f"{largest} native": lambda: measure_changes(largest, SINGLE_CHANGES),
        f"{largest} native, etcd": lambda: measure_changes(largest, SINGLE_CHANGES, uses_etcd=True),
    }
    for name, measure_cluster in clusters.items():
        with record_if_unsettled(name, results["unsettled"]):
            results["changes"][name] = await measure_cluster()
    return results


@contextmanager
def record_if_unsettled(name, unsettled):
    """A cluster that does not settle is a result for the page, and does not discard the other measurements."""
    try:
        yield
    except UnsettledError as error:
        progress(f"    {error}")
        unsettled.append(name)


async def grow(cluster, count):
    """Returns the costs of adding nodes, including the slot statuses that members send later, ten per second."""
    before = cluster.read_costs()
    await cluster.add(count)
    await cluster.settle()
    settled_after = cluster.costs_since(before)["seconds"]
    await asyncio.sleep(len(cluster.nodes) / 10)
    return cluster.costs_since(before) | {"settled": settled_after}


async def measure_rates(cluster, seconds):
    before = cluster.read_costs()
    await asyncio.sleep(seconds)
    costs = cluster.costs_since(before)
    return {name: value / costs["seconds"] for name, value in costs.items()}


async def measure_size(plan, size):
    progress(f"  {size} nodes")
    with Processes() as processes:
        result = {"nodes": size, "unconnected": await grow(Cluster(processes, discovery=None), size)}
    with Processes() as processes:
        cluster = Cluster(processes)
        result["forming"] = await grow(cluster, size)
        await cluster.fill(KEY_COUNT)
        await asyncio.sleep(plan.seconds(6))
        result["idle"] = (await measure_rates(cluster, plan.seconds(5)))["cpu"] / size
        async with cluster.load(write_share=0, rate=READS_PER_SECOND):
            await asyncio.sleep(plan.seconds(2))
            result["get"] = (await measure_rates(cluster, plan.seconds(4)))["cpu"] / READS_PER_SECOND
        async with cluster.load():
            await asyncio.sleep(plan.seconds(3))
            result["steady"] = await measure_rates(cluster, plan.seconds(4))
            result["join"] = await grow(cluster, 1)
    progress(f"    CPU: {result['forming']['cpu']:.1f} s to form, {result['join']['cpu']:.1f} s for a join")
    return result


async def measure_changes(size, changes, is_embedded=False, uses_etcd=False):
    progress(f"  Changing {size} nodes")
    results = {}
    with Processes(SHARED_CORES if is_embedded else None) as processes:
        cluster = Cluster(processes, start_etcd(processes) if uses_etcd else "gossip", is_embedded)
        await grow(cluster, size)
        await cluster.fill(KEY_COUNT)
        for name, change in changes.items():
            failovers, started = processes.read_log().count(FAILOVER_MESSAGE), time.monotonic()
            async with cluster.load() as counts:
                await change(cluster)
                await cluster.settle()
            results[name] = counts | {
                "seconds": time.monotonic() - started,
                "lost": await cluster.count_lost_keys(),
                "failovers": processes.read_log().count(FAILOVER_MESSAGE) - failovers,
            }
            progress(f"    {name}: " + ", ".join(f"{key} {round(value, 1)}" for key, value in results[name].items()))
    return results


def start_etcd(processes):
    port = next_port()
    url, peer_url = f"http://127.0.0.1:{port}", f"http://127.0.0.1:{next_port()}"
    # In production, etcd does not share its processors with a hundred starting nodes. Only root can raise its priority.
    etcd = processes.start("nice", "-n", -15, "etcd", "--listen-client-urls", url, "--advertise-client-urls", url,
                           "--listen-peer-urls", peer_url)
    wait_until_ready(etcd, lambda: http_request(port, "/health"))
    return url


def measure_redis_cluster(plan, size):
    """Returns the idle CPU of Redis Cluster, and the costs of a join that redis-cli rebalances, without traffic."""
    program = next(program for program in latest_programs(plan.resp_servers) if read_name(program).startswith("Redis"))
    progress(f"  {size} nodes of {read_name(program)}")
    ports = [next_port() for _ in range(size + 1)]
    addresses = [f"127.0.0.1:{port}" for port in ports]

    def cli(*arguments, commands=None):
        return subprocess.run([Path(program).with_name("redis-cli"), *map(str, arguments)], input=commands, text=True,
                              capture_output=True, check=True, timeout=SETTLE_TIMEOUT_SECONDS).stdout

    def check_agreement(count):
        for port in ports[:count]:
            lines = cli("-p", port, "cluster", "info").split()
            if "cluster_state:ok" not in lines or f"cluster_known_nodes:{count}" not in lines:
                raise BlockingIOError("The nodes do not agree yet.")

    with Processes() as processes:
        nodes = [processes.start(program, "--bind", "127.0.0.1", "--port", port, "--save", "", "--cluster-enabled",
                                 "yes", "--cluster-port", next_port(), "--cluster-config-file", f"{port}.conf")
                 for port in ports]
        for node, port in zip(nodes, ports):
            wait_until_ready(node, lambda: socket.create_connection(("127.0.0.1", port)).close())
        cli("--cluster", "create", *addresses[:size], "--cluster-yes")
        wait_until_ready(nodes[0], lambda: check_agreement(size))
        cli("-c", "-p", ports[0], commands="".join(f"SET {KEY_FORMAT % key} {VALUE}\n" for key in range(KEY_COUNT)))

        cpu = cpu_seconds(nodes[:size])
        time.sleep(plan.seconds(8))
        idle = (cpu_seconds(nodes[:size]) - cpu) / plan.seconds(8) / size

        cpu, sent = cpu_seconds(nodes), loopback_bytes()
        cli("--cluster", "add-node", addresses[size], addresses[0])
        wait_until_ready(nodes[0], lambda: check_agreement(size + 1))
        cli("--cluster", "rebalance", addresses[0], "--cluster-use-empty-masters")
        join = {"cpu": cpu_seconds(nodes) - cpu, "bytes": loopback_bytes() - sent}
    return {"name": read_name(program), "nodes": size, "idle": idle, "join": join}
