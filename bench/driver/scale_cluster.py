"""A cluster whose members change under load, for the scale section."""

import asyncio
import itertools
import json
import random
import time
from collections import Counter
from contextlib import asynccontextmanager, suppress
from pathlib import Path

from builds import NATIVE, precompiled
from failover import Client
from processes import KEY_COUNT, KEY_FORMAT, KEYS_PATH, VALUE, cpu_seconds, http_request, next_port

REQUESTS_PER_SECOND = 200
WRITE_SHARE = 0.2
SETTLE_TIMEOUT_SECONDS = 300
SEED_COUNT = 3


def loopback_bytes():
    [line] = [line for line in Path("/proc/net/dev").read_text().splitlines() if line.strip().startswith("lo:")]
    return int(line.split(":")[1].split()[0])


class UnsettledError(Exception):
    """A node was not ready, or still lacked members, slots or replicas, after SETTLE_TIMEOUT_SECONDS."""


class Node:
    def __init__(self, name):
        self.name = name
        self.http_port, self.peer_port = next_port(), next_port()
        self.client = Client(self.http_port)
        self.requests = set()
        self.process = None

    async def fetch(self, path):
        """Returns the body of a successful response, or None."""
        if self.process.poll() is not None:
            raise RuntimeError(f"{self.name} has exited with code {self.process.returncode}.")
        with suppress(OSError):
            return await asyncio.to_thread(http_request, self.http_port, path)

    async def is_ready(self):
        return await self.fetch("/healthz/ready") is not None

    async def is_settled(self, members):
        if not (body := await self.fetch("/statz")):
            return False
        node = json.loads(body)["node"]
        moving = node["migration"]["slotsMigrating"] + node["migration"]["slotsImporting"]
        links = node["linksOpen"] + node["linksUnused"]
        return links == members - 1 and moving + node["underReplicatedSlots"] + node["linksDown"] == 0


class Cluster:
    """Starts and stops nodes. Like a load balancer, it sends requests only to nodes that are ready and not stopping."""

    def __init__(self, processes, discovery="gossip", is_embedded=False):
        """`discovery` is "gossip", the URL of etcd, or None for nodes that stay alone."""
        self.processes, self.discovery, self.is_embedded = processes, discovery, is_embedded
        self.nodes, self.keys = [], []
        self.names = (f"node{number}" for number in itertools.count())
        self.new_keys = itertools.count(KEY_COUNT)

    def read_costs(self):
        return {"cpu": cpu_seconds(node.process for node in self.nodes), "bytes": loopback_bytes(),
                "seconds": time.monotonic()}

    def costs_since(self, before):
        return {name: value - before[name] for name, value in self.read_costs().items()}

    async def add(self, count):
        """Starts nodes at once, and returns when they are ready."""
        added = [Node(next(self.names)) for _ in range(count)]
        seeds = ",".join(f"127.0.0.1:{node.peer_port}" for node in self.nodes[-SEED_COUNT:] or added[:SEED_COUNT])
        min_members = count // 2 + 1 if self.discovery and not self.nodes else 1  # As the sizing guide advises.
        for node in added:
            node.process = await asyncio.to_thread(self.start, node, seeds, min_members)
        for node in added:
            await wait_for(node, node.is_ready)
            self.nodes.append(node)

    def start(self, node, seeds, min_members):
        if self.is_embedded:
            return self.processes.start(
                "dotnet", precompiled(NATIVE.worker), "embedded", f"--urls=http://127.0.0.1:{node.http_port}",
                f"--Pinyon:Name={node.name}", f"--Pinyon:PeerEndpoint=127.0.0.1:{node.peer_port}",
                f"--Pinyon:Seeds={seeds}", f"--Pinyon:MinMembers={min_members}")
        discovery = {"gossip": ("--join", seeds), None: ()}.get(self.discovery, ("--etcd", self.discovery))
        return self.processes.start_node(
            NATIVE, node.name, node.http_port, node.peer_port, "--memory", "32MB", "--replicas", 1,
            "--min-members", min_members, *discovery)

    async def remove(self, count, kill=False):
        """Stops the oldest nodes at once, and returns when they have exited."""
        removed, self.nodes = self.nodes[:count], self.nodes[count:]
        await asyncio.gather(*(request for node in removed for request in node.requests))
        for node in removed:
            node.client.close()
            (node.process.kill if kill else node.process.terminate)()
        for node in removed:
            await asyncio.to_thread(node.process.wait, SETTLE_TIMEOUT_SECONDS)

    async def replace_all(self, surge):
        batch = max(1, round(len(self.nodes) * surge))
        for _ in range(0, len(self.nodes), batch):
            await self.add(batch)
            await self.remove(batch)

    async def settle(self):
        """Waits until every node has all members, slots and replicas. Polls one node at a time, which costs little."""
        members = len(self.nodes) if self.discovery else 1
        for node in self.nodes * 2:
            await wait_for(node, lambda: node.is_settled(members))

    async def fill(self, count):
        self.keys = list(range(count))
        if await self.send_for_each_key("PUT", VALUE) != {204: count}:
            raise RuntimeError("Not all entries were stored.")

    async def count_lost_keys(self):
        return len(self.keys) - (await self.send_for_each_key("GET", ""))[200]

    async def send_for_each_key(self, method, body):
        statuses, keys = Counter(), iter(self.keys)

        async def send_some():
            client = Client(self.nodes[-1].http_port)
            for key in keys:
                statuses.update([await client.send(method, KEYS_PATH + KEY_FORMAT % key, body)])
            client.close()

        await asyncio.gather(*(send_some() for _ in range(16)))
        return statuses

    @asynccontextmanager
    async def load(self, write_share=WRITE_SHARE, rate=REQUESTS_PER_SECOND):
        """Sends requests on schedule, without retries, and counts them. Each write adds a key that reads must find."""
        counts = {"requests": 0, "failed": 0, "missed": 0, "slowest": 0}

        async def send(client):
            started = time.monotonic()
            is_write = random.random() < write_share
            key = next(self.new_keys) if is_write else random.choice(self.keys)
            status = await client.send("PUT" if is_write else "GET", KEYS_PATH + KEY_FORMAT % key, VALUE * is_write)
            if status == 204:
                self.keys.append(key)
            counts["requests"] += 1
            counts["missed"] += status == 404
            counts["failed"] += status not in (200, 204, 404)
            counts["slowest"] = max(counts["slowest"], time.monotonic() - started)

        async def schedule():
            for due in itertools.count(time.monotonic(), 1 / rate):
                await asyncio.sleep(due - time.monotonic())
                node = random.choice(self.nodes)
                request = asyncio.create_task(send(node.client))
                node.requests.add(request)
                request.add_done_callback(node.requests.discard)

        scheduler = asyncio.create_task(schedule())
        try:
            yield counts
        finally:
            scheduler.cancel()
            await asyncio.gather(*(request for node in self.nodes for request in node.requests))
            for node in self.nodes:
                node.client.close()


async def wait_for(node, condition):
    deadline = time.monotonic() + SETTLE_TIMEOUT_SECONDS
    while not await condition():
        if time.monotonic() > deadline:
            raise UnsettledError(f"{node.name} did not settle: {await node.fetch('/statz')}")
        await asyncio.sleep(0.2)
