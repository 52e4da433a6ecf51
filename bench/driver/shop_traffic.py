"""The customers of the shop and its load balancer. Checks every response against the acknowledged writes.

Scheduled traffic is an open loop: requests start at fixed times, and latency counts from those times. Busy traffic is a
closed loop. The same seed gives every cache the same requests.
"""

import asyncio
import itertools
import random
import re
import time
from collections import Counter, defaultdict
from collections.abc import Awaitable, Callable, Iterator
from dataclasses import dataclass, field
from typing import Any

REQUESTS_PER_SECOND = 200
BUSY_CALLERS = 6
TIMEOUT_SECONDS = 10
PRODUCTS, CATEGORIES, INITIAL_CENTS = 1000, 20, 450  # These match samples/Shop/SampleData.cs.
CUSTOMERS = 100
ZIPF_EXPONENT = 0.9
STRINGS, OBJECTS = "", "/objects"  # The path prefixes of the pages that are cached whole, or rendered from objects.

PRODUCT, CATEGORY, CART, CHANGE, READ_AFTER_CHANGE = KINDS = (
    "Product page", "Category page", "Addition to a cart", "Price change", "Read after a change")
PERCENT = {PRODUCT: 85, CATEGORY: 5, CART: 9, CHANGE: 1}

Request = tuple[str, int]  # The kind of request, and the number of its product or category.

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


def choose_requests(seed: object, percent: dict[str, int] = PERCENT) -> Iterator[Request]:
    """Yields requests without end. Each hundred has exactly the given mix, so that short rounds are comparable."""
    chance = random.Random(str(seed))
    products = range(1, PRODUCTS + 1)
    popularity = list(itertools.accumulate(rank ** -ZIPF_EXPONENT for rank in products))
    kinds = list(Counter(percent).elements())
    while True:
        chance.shuffle(kinds)
        for kind in kinds:
            if kind == CATEGORY:
                yield kind, chance.randint(1, CATEGORIES)
            elif kind == CHANGE:
                yield kind, chance.choice(products)
            else:
                yield kind, chance.choices(products, cum_weights=popularity)[0]


def list_all_pages(times: int) -> Iterator[Request]:
    """Yields each page several times in a row, so that the load balancer asks as many instances for it."""
    for kind, count in ((PRODUCT, PRODUCTS), (CATEGORY, CATEGORIES)):
        for number in range(count, 0, -1):
            yield from [(kind, number)] * times


def percentile(values: list[float], rank: int) -> float:
    return sorted(values)[len(values) * rank // 100]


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

    def close(self) -> None:
        while self.idle:
            self.idle.pop()[1].close()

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


@dataclass
class Outcomes:
    """The latencies by kind of request, and the wrong responses."""

    latencies: dict[str, list[float]] = field(default_factory=lambda: defaultdict(list))
    staleness: list[float] = field(default_factory=list)
    failures: Counter[str] = field(default_factory=Counter)
    lost_carts: int = 0

    def summarize(self) -> dict[str, Any]:
        latencies = list(itertools.chain(*self.latencies.values()))
        return {"requests": len(latencies), "p99": percentile(latencies, 99), "latencies": self.latencies,
                "stale": len(self.staleness), "staleness": max(self.staleness, default=0),
                "lost_cart": self.lost_carts, "failed": self.failures.total()}


class Traffic:
    """Sends requests to the instances of one shop in turn. Assign `instances` to change the load balancer's list."""

    def __init__(self, instances: list[Instance]) -> None:
        self.instances = instances
        self.pages = STRINGS
        self.psql: Callable[[str], None] | None = None  # A Postgres.session that changes the prices instead.
        self.outcomes = Outcomes()
        self.turns = itertools.count()
        self.next_cents = itertools.count(INITIAL_CENTS + 1)  # Prices only rise, so a lower price is a stale one.
        # For each product, the new cents and the time of their acknowledgement.
        self.changes: dict[int, list[tuple[int, float]]] = defaultdict(list)
        self.customers = [Customer() for _ in range(CUSTOMERS)]
        self.next_customer = itertools.cycle(range(CUSTOMERS))
        self.locks: dict[object, asyncio.Lock] = defaultdict(asyncio.Lock)

    async def send_on_schedule(self, requests: Iterator[Request], seconds: float, rate: float = REQUESTS_PER_SECOND,
                               action: Awaitable[None] | None = None) -> None:
        """Starts `rate` requests a second for some seconds, or until `action` has completed if that takes longer."""
        tasks = [asyncio.ensure_future(action or asyncio.sleep(0))]
        start = time.monotonic()
        for index, request in enumerate(requests):
            scheduled = start + index / rate
            await asyncio.sleep(scheduled - time.monotonic())
            if index >= seconds * rate and tasks[0].done():
                break
            tasks.append(asyncio.ensure_future(self.visit(*request, scheduled)))
        await asyncio.gather(*tasks)

    async def send_at_once(self, requests: Iterator[Request]) -> None:
        """Sends all requests from several callers, each of which waits only for its previous response."""
        async def call() -> None:
            for request in requests:
                await self.visit(*request, time.monotonic())

        await asyncio.gather(*(call() for _ in range(BUSY_CALLERS)))

    async def visit(self, kind: str, number: int, scheduled: float) -> None:
        if kind == CART:
            request = self.add_to_cart(next(self.next_customer), number)
        elif kind == CHANGE:
            request = self.change_price(number)
        else:
            request = self.read_page(f"{self.pages}/{'categories' if kind == CATEGORY else 'products'}/{number}")
        try:
            await asyncio.wait_for(request, TIMEOUT_SECONDS)
        except REQUEST_ERRORS as error:
            self.outcomes.failures[f"{kind}: {error!r}"] += 1
        self.outcomes.latencies[kind].append(time.monotonic() - scheduled)
        if kind == CHANGE:
            await self.visit(READ_AFTER_CHANGE, number, time.monotonic())

    async def read_page(self, path: str) -> None:
        began = time.monotonic()
        _, body = await self.send("GET", path)
        missed_changes = [acknowledged for product, shown in read_prices(body).items()
                          for cents, acknowledged in self.changes[product] if cents > shown and acknowledged < began]
        if missed_changes:
            self.outcomes.staleness.append(began - min(missed_changes))

    async def change_price(self, product: int) -> None:
        async with self.locks["product", product]:
            cents = next(self.next_cents)
            if self.psql:
                async with self.locks["psql"]:
                    await asyncio.to_thread(self.psql, price_update(product, cents))
            else:
                await self.send("PUT", f"/products/{product}/cents/{cents}")
            self.changes[product].append((cents, time.monotonic()))

    async def add_to_cart(self, number, product):
        async with self.locks["customer", number]:
            customer = self.customers[number]
            head, body = await self.send("POST", f"/cart/{product}", customer.cookie)
            if cookie := re.search(rb"Set-Cookie: ([^;]+)", head):
                customer.cookie = f"Cookie: {cookie[1].decode()}\r\n"
            previous_size = customer.cart_size
            customer.cart_size = len(body.partition(b":")[2].split())
            if customer.cart_size <= previous_size:
                self.outcomes.lost_carts += 1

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
