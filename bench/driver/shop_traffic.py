"""The customers of the shop and its load balancer. Checks every response against the acknowledged writes.

The load is an open loop: requests start on a fixed schedule, and latency counts from the scheduled time. The same seed
gives every cache the same requests.
"""

import asyncio
import itertools
import random
import re
import threading
import time
from collections import Counter, defaultdict
from dataclasses import dataclass

REQUESTS_PER_SECOND = 200
TIMEOUT_SECONDS = 10
PRODUCTS, CATEGORIES, INITIAL_CENTS = 1000, 20, 450  # These match samples/Shop/SampleData.cs.
CUSTOMERS = 200
ZIPF_EXPONENT = 0.9
PERCENT = {"product": 85, "category": 5, "cart": 9, "price": 1}

PRICE = re.compile(rb'id="price-(\d+)">(\d+)\.(\d\d)')
PRICES_WITHIN_BYTES = 8192
REQUEST_ERRORS = (OSError, asyncio.IncompleteReadError, asyncio.TimeoutError)


def format_request(method, path, headers=""):
    return f"{method} {path} HTTP/1.1\r\nHost: shop\r\nContent-Length: 0\r\n{headers}\r\n".encode()


def read_prices(page):
    """Returns {product: cents} for the prices on a page."""
    prices = PRICE.findall(page, 0, PRICES_WITHIN_BYTES)
    if not prices:
        raise RuntimeError(f"The page shows no price: {page[:200]}")
    return {int(product): int(whole + cents) for product, whole, cents in prices}


def price_update(product, cents):
    """Returns the SQL of a price change in psql. The schema name distinguishes it from the shop's own updates."""
    return f'UPDATE public."Products" SET "Cents" = {cents} WHERE "Id" = {product}'


class Instance:
    """The load balancer's connections to one instance of the shop."""

    def __init__(self, port):
        self.port = port
        self.idle = []
        self.active_requests = 0

    async def connect(self):
        while self.idle:
            reader, writer = self.idle.pop()
            if not reader.at_eof():
                return reader, writer
            writer.close()
        return await asyncio.open_connection("127.0.0.1", self.port, limit=1 << 20)

    async def send(self, request):
        """Returns the head and the body of the response. Raises OSError unless the status is 2xx."""
        self.active_requests += 1
        writer = None
        try:
            reader, writer = await self.connect()
            writer.write(request)
            head = await reader.readuntil(b"\r\n\r\n")
            if not head.startswith(b"HTTP/1.1 2"):
                raise OSError(head.splitlines()[0])
            length = re.search(rb"Content-Length: (\d+)", head)
            body = await reader.readexactly(int(length[1])) if length else b""
            self.idle.append((reader, writer))
            writer = None
            return head, body
        finally:
            self.active_requests -= 1
            if writer:
                writer.close()


@dataclass
class Customer:
    cookie: str = ""
    cart_size: int = 0


class Traffic:
    """A scope that sends requests from a thread of its own. Assign `instances` to change the load balancer's list."""

    def __init__(self, instances, seed):
        self.instances = instances
        self.chance = random.Random(seed)
        self.turns = itertools.count()
        self.next_cents = itertools.count(INITIAL_CENTS + 1)  # Prices only rise, so a lower price is a stale one.
        self.changes = defaultdict(list)  # For each product, the new cents and the time of their acknowledgement.
        self.stale_reads = []  # The start of each stale read, and how long its price had been outdated by then.
        self.psql = None  # Assign a Postgres.session to change prices there instead of through the shop.
        self.customers = [Customer() for _ in range(CUSTOMERS)]
        self.locks = defaultdict(asyncio.Lock)
        self.tasks, self.results = [], []
        self.failures = Counter()
        self.error = None
        self.is_stopping = False
        self.thread = threading.Thread(target=self.run)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.is_stopping = True
        self.thread.join()
        if self.error:
            raise self.error

    def summarize(self, start, end):
        """Returns the figures of the requests that were scheduled between two values of time.monotonic()."""
        results = [result for result in self.results if start <= result[0] < end]
        latencies = sorted(latency for _, latency, _ in results)
        outcomes = [outcome for _, _, outcome in results]
        counts = {outcome: outcomes.count(outcome) for outcome in ("stale", "lost_cart", "failed")}
        staleness = max((age for began, age in self.stale_reads if start <= began < end), default=0)
        p99 = latencies[len(latencies) * 99 // 100]
        return {"requests": len(results), "p99": p99, "staleness": staleness, **counts}

    def run(self):
        try:
            asyncio.run(self.send_on_schedule())
        except Exception as error:
            self.error = error

    async def send_on_schedule(self):
        products = range(1, PRODUCTS + 1)
        popularity = list(itertools.accumulate(rank ** -ZIPF_EXPONENT for rank in products))
        customers = itertools.cycle(range(CUSTOMERS))
        scheduled = time.monotonic()
        while not self.is_stopping:
            [kind] = self.chance.choices(list(PERCENT), PERCENT.values())
            [product] = self.chance.choices(products, cum_weights=popularity)
            if kind == "product":
                request = self.read_page(f"/products/{product}")
            elif kind == "category":
                request = self.read_page(f"/categories/{self.chance.randint(1, CATEGORIES)}")
            elif kind == "cart":
                request = self.add_to_cart(next(customers), product)
            else:
                request = self.change_price_and_look(self.chance.choice(products))
            self.start(scheduled, request)
            scheduled += 1 / REQUESTS_PER_SECOND
            await asyncio.sleep(scheduled - time.monotonic())
        for task in self.tasks:  # A price change can still add a task.
            await task

    def start(self, scheduled, request):
        self.tasks.append(asyncio.ensure_future(self.record(scheduled, request)))

    async def record(self, scheduled, request):
        try:
            outcome = await asyncio.wait_for(request, TIMEOUT_SECONDS)
        except REQUEST_ERRORS as error:
            outcome = "failed"
            self.failures[f"{request.__name__}: {error!r}"] += 1
        self.results.append((scheduled, time.monotonic() - scheduled, outcome))

    async def read_page(self, path):
        began = time.monotonic()
        _, body = await self.send("GET", path)
        missed_changes = [acknowledged for product, shown in read_prices(body).items()
                          for cents, acknowledged in self.changes[product] if cents > shown and acknowledged < began]
        if not missed_changes:
            return "ok"
        self.stale_reads.append((began, began - min(missed_changes)))
        return "stale"

    async def change_price_and_look(self, product):
        async with self.locks["product", product]:
            cents = next(self.next_cents)
            if self.psql:
                async with self.locks["psql"]:
                    await asyncio.to_thread(self.psql, price_update(product, cents))
            else:
                await self.send("PUT", f"/products/{product}/cents/{cents}")
            self.changes[product].append((cents, time.monotonic()))
        self.start(time.monotonic(), self.read_page(f"/products/{product}"))
        return "ok"

    async def add_to_cart(self, number, product):
        async with self.locks["customer", number]:
            customer = self.customers[number]
            head, body = await self.send("POST", f"/cart/{product}", customer.cookie)
            if cookie := re.search(rb"Set-Cookie: ([^;]+)", head):
                customer.cookie = f"Cookie: {cookie[1].decode()}\r\n"
            previous_size = customer.cart_size
            customer.cart_size = len(body.partition(b":")[2].split())
            return "ok" if customer.cart_size > previous_size else "lost_cart"

    async def send(self, method, path, headers=""):
        """Sends a request to the next instance that accepts a connection. A request that was sent is not repeated."""
        request = format_request(method, path, headers)
        instances, turn = self.instances, next(self.turns)
        for offset in range(len(instances)):
            try:
                return await instances[(turn + offset) % len(instances)].send(request)
            except ConnectionRefusedError:
                continue
        raise ConnectionRefusedError("No instance accepts connections.")
