"""The rows of the http section: what is stored first, which request is measured, and who is compared."""

import fnmatch
from collections.abc import Sequence
from dataclasses import dataclass, replace

import load
from http_servers import GO, KESTREL, NGINX, Setup
from load import KEY, Request, batch_get, batch_set, get, grpc_batch_get, grpc_get, grpc_set, http, put, to_json, value
from processes import KEY_COUNT

KB, MB = 2**10, 2**20
SMALL = 100
BATCH_KEYS = 100
MAX_STORED_BYTES = 100 * MB
BULK_CALLERS = 2
UNTUNED_SIZES = (37 * KB, 290 * KB, 410 * KB, 3150 * KB)
ALL_RIVALS = (GO, NGINX, KESTREL)

THREE = Setup(nodes=3)
UNREPLICATED = Setup(nodes=3, replicas=0)
GRPC_PEERS = Setup(nodes=3, replicas=0, flags=("--peer-transport", "grpc"))
TLS, GRPC = Setup(has_tls=True), Setup(has_grpc=True)

# What the servers have before a row is measured.
NOTHING, VALUES, VALUES_EACH_TURN, ORIGIN = "nothing", "values", "values before each turn", "an origin"


@dataclass(frozen=True)
class Row:
    """`size` is that of a value. `aim` is the highest ratio to Go's CPU time that the project accepts."""

    label: str
    request: Request
    size: int = SMALL
    needs: str = VALUES
    setup: Setup = Setup()
    rivals: tuple[str, ...] = (GO,)
    callers: int = load.CALLERS
    aim: float | None = None
    max_keys: int = KEY_COUNT
    beside: "Row | None" = None  # Other callers send this row's request at the same time.

    @property
    def key_count(self) -> int:
        return min(self.max_keys, MAX_STORED_BYTES // self.size)


def format_size(size: int) -> str:
    if size >= MB:
        return f"{round(size / MB, 1):g} MB"
    return f"{size // KB} KB" if size >= KB else f"{size} B"


def read(size: int, aim: float | None = None) -> Row:
    return Row(f"`GET` of {format_size(size)}", get(size), size, rivals=ALL_RIVALS, aim=aim)


def write(size: int, aim: float | None = None) -> Row:
    return Row(f"`PUT` of {format_size(size)}", put(size), size, NOTHING, rivals=(GO, KESTREL), aim=aim)


def on_cluster(row: Row, setup: Setup = THREE, note: str = "") -> Row:
    return replace(row, label=f"Three nodes{note}: {row.label}", setup=setup, rivals=(GO,))


def alone(row: Row) -> Row:
    return replace(row, label=f"One caller: {row.label.replace('Three nodes:', 'three nodes,')}", callers=1, aim=None)


def with_tls(row: Row) -> Row:
    return replace(row, label=f"TLS: {row.label}", setup=TLS)


def small_gets_beside(bulk: Row) -> Row:
    return Row(f"Beside {bulk.label}", get(SMALL), beside=replace(bulk, callers=BULK_CALLERS))


TEXT = value(SMALL).decode()
DOCUMENT = to_json({"key": KEY, "text": TEXT})
FORM = f"key={KEY}&value={TEXT}&expire=60&hot=false".encode()
GRPC_GET = Row("gRPC `Get` of 100 B", grpc_get(SMALL), setup=GRPC, aim=1.9)

ROWS = {
    "api": Row("`GET /api?key=`", get(SMALL, "/api?key="), rivals=ALL_RIVALS, aim=0.65),
    "get-100b": read(SMALL, aim=0.75),
    "get-8kb": read(8 * KB, aim=0.75),
    "get-100kb": read(100 * KB, aim=1.0),
    "get-1mb": read(MB, aim=1.0),
    "put-100b": write(SMALL, aim=0.8),
    "put-100kb": write(100 * KB, aim=0.9),
    "put-1mb": write(MB, aim=0.9),
    "batch-get": Row(f"Batch of {BATCH_KEYS} gets", batch_get(BATCH_KEYS, SMALL), aim=0.8),
    "batch-set": Row(f"Batch of {BATCH_KEYS} sets", batch_set(BATCH_KEYS, SMALL), needs=NOTHING, aim=0.65),
    "grpc-get": GRPC_GET,
    "grpc-set-100kb": Row("gRPC `Set` of 100 KB", grpc_set(100 * KB), 100 * KB, NOTHING, GRPC, aim=2.0),
    "grpc-get-1mb": Row("gRPC `Get` of 1 MB", grpc_get(MB), MB, setup=GRPC),
    "grpc-set-1mb": Row("gRPC `Set` of 1 MB", grpc_set(MB), MB, NOTHING, GRPC),
    "grpc-batch-get": Row(f"gRPC batch of {BATCH_KEYS} gets", grpc_batch_get(BATCH_KEYS, SMALL), setup=GRPC),
    "three-get": on_cluster(read(SMALL, aim=0.3)),
    "three-put-100b": on_cluster(write(SMALL, aim=0.35), note=", a replica"),
    "three-put-1mb": on_cluster(write(MB, aim=1.5), note=", a replica"),
    "three-unreplicated-put-100b": on_cluster(write(SMALL), UNREPLICATED, ", no replica"),
    "three-unreplicated-put-1mb": on_cluster(write(MB), UNREPLICATED, ", no replica"),
    "tunnel-get": on_cluster(read(SMALL), GRPC_PEERS, " over gRPC"),
    "tunnel-put": on_cluster(write(SMALL), GRPC_PEERS, " over gRPC"),
    "miss": Row("A miss that loads 100 B", get(SMALL), needs=ORIGIN, rivals=(GO, NGINX)),
    "miss-1mb": Row("A miss that loads 1 MB", get(MB), MB, ORIGIN),
    "lone-get": alone(read(SMALL)),
    "lone-put": alone(write(SMALL)),
    "lone-grpc-get": alone(GRPC_GET),
    "lone-three-get": alone(on_cluster(read(SMALL))),
    "tls-get-100b": with_tls(read(SMALL)),
    "tls-get-100kb": with_tls(read(100 * KB)),
    "tls-put-100kb": with_tls(write(100 * KB)),
    **{f"untuned-get-{size // KB}kb": read(size) for size in UNTUNED_SIZES},
    **{f"untuned-put-{size // KB}kb": write(size) for size in UNTUNED_SIZES},
    "design-geecache": Row("GeeCache: `GET /_geecache/`", get(SMALL, "/_geecache/default/")),
    "design-python": Row("The Python cache: `GET /cache/`", get(SMALL, "/cache/default/")),
    "design-sdcs-get": Row("SDCS: `GET`", Request(http("GET", f"/sdcs/{KEY}"), marker=to_json(TEXT))),
    "design-sdcs-post": Row(
        "SDCS: `POST`", Request(http("POST", "/sdcs/", to_json({KEY: TEXT})), length=0), needs=NOTHING),
    "design-sdcs-delete": Row(
        "SDCS: `DELETE`", Request(http("DELETE", f"/sdcs/{KEY}"), length=1, marker=b"1"), needs=VALUES_EACH_TURN),
    "design-lrucache-get": Row("LRUcache: `GET`", get(len(f"{TEXT}\n"), "/documents?key=")),
    "design-lrucache-post": Row(
        "LRUcache: `POST`", Request(http("POST", "/documents", DOCUMENT), length=len(DOCUMENT) + 1), needs=NOTHING),
    "design-spring-get": Row("springcache: `GET /api/get`", get(len(f"value={TEXT}\n"), "/api/get?key=")),
    "design-spring-set": Row(
        "springcache: `POST /api/set`",
        Request(http("POST", "/api/set", FORM, "application/x-www-form-urlencoded"), length=5, marker=b"done"),
        needs=NOTHING),
    "mixed-batches": small_gets_beside(Row("batches of 3 MB", batch_get(BATCH_KEYS, 30 * KB), 30 * KB)),
    "mixed-puts": small_gets_beside(Row("puts of 16 MB", put(16 * MB), 16 * MB, NOTHING)),
}

# Redis commands, which are measured only beside a baseline or by name. Each row has a command, a number of nodes and
# the size of a value. Only small values are pipelined.
REDIS_ROWS = {"redis-get": ("GET", 1, SMALL), "redis-set": ("SET", 1, SMALL), "redis-three-get": ("GET", 3, SMALL),
              "redis-get-1mb": ("GET", 1, MB), "redis-set-1mb": ("SET", 1, MB)}
NAMES = [*ROWS, *REDIS_ROWS]


def select(patterns: Sequence[str]) -> list[str]:
    """Returns the names of the rows that match a pattern such as "put-*". "aims" selects those with an aim."""
    def matches(name: str, pattern: str) -> bool:
        return name in ROWS and ROWS[name].aim is not None if pattern == "aims" else fnmatch.fnmatch(name, pattern)

    return [name for name in NAMES if not patterns or any(matches(name, pattern) for pattern in patterns)]
