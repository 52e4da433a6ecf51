"""The failover section: the requests of HTTP clients while one of three nodes is killed or frozen.

The load is an open loop. Requests start on a fixed schedule, on a new connection if all are busy, and latency counts
from the scheduled time. A stall therefore shows in every request that it delays.
"""

import asyncio
import random
import signal

from builds import CURRENT
from processes import KEY_COUNT, KEY_FORMAT, KEYS_PATH, VALUE, Processes, fill_over_http
from rounds import progress

REQUESTS_PER_SECOND = 500
WRITE_SHARE = 0.2
REQUEST_TIMEOUT_SECONDS = 10
SCENARIOS = {
    "killed, no replica": (signal.SIGKILL, 0),
    "killed, one replica": (signal.SIGKILL, 1),
    "frozen, one replica": (signal.SIGSTOP, 1),
}


def measure(plan):
    """Returns {scenario: [requests per round]}. A request is [start relative to the failure, latency, outcome]."""
    results = {name: [] for name in SCENARIOS}
    before, after = (1, 2) if plan.quick else (3, 4)
    for _ in range(plan.slow_rounds):
        for name, (failure, replicas) in SCENARIOS.items():
            progress(f"  {name}")
            with Processes() as processes:
                nodes, ports = processes.start_cluster(CURRENT, 3, "--groups", f"default;replicas={replicas}")
                fill_over_http(ports[0])
                load = run_load(ports[:2], before, after, fail=lambda: nodes[2].send_signal(failure))
                results[name].append(asyncio.run(load))
    return results


async def run_load(ports, seconds_before, seconds_after, fail):
    clock = asyncio.get_running_loop().time
    chance = random.Random(1)
    clients = [Client(port) for port in ports]
    failure_time = clock() + seconds_before

    async def send(start, client, number, is_write):
        outcome = await (client.write(number) if is_write else client.read(number))
        return [round(start, 4), round(clock() - failure_time - start, 5), outcome]

    requests = []
    for index in range(-seconds_before * REQUESTS_PER_SECOND, seconds_after * REQUESTS_PER_SECOND):
        start = index / REQUESTS_PER_SECOND
        await asyncio.sleep(failure_time + start - clock())
        if index == 0:
            fail()
        is_write = chance.random() < WRITE_SHARE
        requests.append(asyncio.create_task(send(start, chance.choice(clients), chance.randrange(KEY_COUNT), is_write)))

    results = await asyncio.gather(*requests)
    for client in clients:
        client.close()
    return results


class Client:
    """A minimal HTTP/1.1 client for one node, with a connection pool and without retries."""

    def __init__(self, port):
        self.port = port
        self.idle = []

    async def read(self, number):
        status = await self.send("GET", KEYS_PATH + KEY_FORMAT % number, "")
        return {200: "hit", 404: "miss"}.get(status, "failed")

    async def write(self, number):
        # Writes have their own keys. Otherwise they would restore lost entries and hide misses.
        status = await self.send("PUT", KEYS_PATH + KEY_FORMAT % (KEY_COUNT + number), VALUE)
        return "written" if status == 204 else "failed"

    def close(self):
        for _, writer in self.idle:
            writer.close()
        self.idle = []

    async def send(self, method, path, body):
        """Returns the status code, or None after a timeout or a connection error."""
        request = f"{method} {path} HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: {len(body)}\r\n\r\n{body}"
        try:
            return await asyncio.wait_for(self.exchange(request.encode()), REQUEST_TIMEOUT_SECONDS)
        except (OSError, EOFError, asyncio.TimeoutError):
            return None

    async def exchange(self, request):
        reader, writer = self.idle.pop() if self.idle else await asyncio.open_connection("127.0.0.1", self.port)
        writer.write(request)
        status_line, *lines = (await reader.readuntil(b"\r\n\r\n")).decode().lower().strip().split("\r\n")
        headers = dict(line.split(": ", 1) for line in lines)
        status = int(status_line.split()[1])
        if status == 204 or "content-length" in headers:
            await reader.readexactly(int(headers.get("content-length", 0)))
            self.idle.append((reader, writer))
        else:
            writer.close()
        return status
