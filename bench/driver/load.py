"""Describes HTTP and gRPC requests with their expected responses, and sends them with the program in bench/load."""

import base64
import json
import tempfile
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from subprocess import Popen

from builds import LOAD
from processes import GROUP_PATH, KEY_FORMAT, KEYS_PATH, Processes, cpu_seconds

CALLERS = 32
KEY = KEY_FORMAT.replace("%015d", "#" * 15)  # bench/load replaces these signs with a key's number.
RANDOM, NEW, LISTED = "random", "new", "listed"  # The orders of keys, which bench/load/main.go describes.
SETTLE_SECONDS = 0.02  # Work that a server does directly after its last response counts too.
LIKE_THE_FIRST = -1

Sample = dict[str, float]


@dataclass(frozen=True)
class Request:
    """A request, and what every response must have: the status, the length, and the marker once for each key."""

    payload: bytes
    status: int = 200
    length: int = LIKE_THE_FIRST
    marker: bytes = b""
    grpc_method: str = ""


@dataclass(frozen=True)
class Target:
    """A server or a cluster. The callers are divided among the ports, and the CPU time of all processes counts."""

    processes: Sequence[Popen[str]]
    ports: Sequence[int]
    grpc_ports: Sequence[int] = ()
    certificate: Path | None = None


class Load:
    """A process whose callers repeat one request. It fails at the first unexpected response."""

    def __init__(self, processes: Processes, target: Target, request: Request, keys: Sequence[int],
                 callers: int = CALLERS) -> None:
        self.target = target
        directory = Path(tempfile.mkdtemp(dir=processes.directory.name))
        (directory / "request").write_bytes(request.payload)
        (directory / "settings.json").write_text(json.dumps({
            "Addresses": [f"127.0.0.1:{port}" for port in (target.grpc_ports if request.grpc_method else target.ports)],
            "Callers": callers, "Keys": list(keys), "RequestFile": str(directory / "request"),
            "GrpcMethod": request.grpc_method, "CAFile": str(target.certificate or ""),
            "Status": request.status, "Length": request.length, "Marker": base64.b64encode(request.marker).decode()}))
        [self.worker] = processes.start_workers([LOAD, directory / "settings.json"])

    def measure(self, seconds: float = 0, order: str = RANDOM) -> Sample:
        """Returns the number and the rate of the requests, the servers' CPU time for each, and the p99 latency."""
        cpu_before = cpu_seconds(self.target.processes)
        print(order, seconds, file=self.worker.process.stdin, flush=True)
        reply = json.loads(self.worker.read_line())
        time.sleep(SETTLE_SECONDS)
        cpu = cpu_seconds(self.target.processes) - cpu_before
        requests = reply["requests"]
        return {"requests": requests, "rate": requests / reply["seconds"], "cpu": cpu / requests,
                "p99": reply["p99Seconds"]}


def send_once(processes: Processes, target: Target, request: Request, keys: Sequence[int]) -> Sample:
    """Sends the request for each of the keys, and closes the connections."""
    load = Load(processes, target, request, keys, min(CALLERS, len(keys)))
    sample = load.measure(order=LISTED)
    load.worker.process.stdin.close()
    return sample


def value(size: int) -> bytes:
    return b"x" * size


def http(method: str, path: str, body: bytes = b"", content_type: str = "application/json") -> bytes:
    head = f"{method} {path} HTTP/1.1\r\nHost: 127.0.0.1\r\n"
    if body:
        head += f"Content-Type: {content_type}\r\nContent-Length: {len(body)}\r\n"
    return f"{head}\r\n".encode() + body


def to_json(content: object) -> bytes:
    return json.dumps(content, separators=(",", ":")).encode()


def get(size: int, prefix: str = KEYS_PATH) -> Request:
    return Request(http("GET", prefix + KEY), length=size)


def put(size: int) -> Request:
    return Request(http("PUT", KEYS_PATH + KEY, value(size), "application/octet-stream"), status=204, length=0)


def batch_get(count: int, size: int) -> Request:
    body = to_json({"keys": [KEY] * count})
    return Request(http("POST", GROUP_PATH + "/batch/get", body), marker=b'"%b"' % base64.b64encode(value(size)))


def batch_set(count: int, size: int) -> Request:
    body = to_json({"entries": [{"key": KEY, "value": base64.b64encode(value(size)).decode()}] * count})
    return Request(http("POST", GROUP_PATH + "/batch/set", body), marker=b'"stored":true')


def protobuf_field(number: int, content: bytes) -> bytes:
    """Encodes a length-delimited field."""
    encoded, length = bytearray([number << 3 | 2]), len(content)
    while length >= 0x80:
        encoded.append(length & 0x7F | 0x80)
        length >>= 7
    return bytes([*encoded, length]) + content


def grpc(method: str, fields: bytes, marker: bytes) -> Request:
    return Request(protobuf_field(1, b"default") + fields, marker=marker, grpc_method=f"/pinyon.v1.Cache/{method}")


def grpc_get(size: int) -> Request:
    return grpc("Get", protobuf_field(2, KEY.encode()), marker=protobuf_field(1, value(size)))


def grpc_batch_get(count: int, size: int) -> Request:
    return grpc("BatchGet", protobuf_field(2, KEY.encode()) * count, marker=protobuf_field(1, value(size)))


def grpc_set(size: int) -> Request:
    is_stored = b"\x08\x01"
    return grpc("Set", protobuf_field(2, KEY.encode()) + protobuf_field(3, value(size)), marker=is_stored)
