"""Finds, starts and fills the servers that speak the Redis protocol."""

import os
import re
import shutil
import socket
import subprocess
from contextlib import ExitStack
from dataclasses import dataclass

from builds import CURRENT
from processes import TIMEOUT_SECONDS, free_ports, wait_until_ready

PINYON, GARNET = "Pinyon", "Garnet"
DEFAULT_PROGRAMS = ("redis-server", "valkey-server", "garnet-server")
MAX_CLIENTS = 11_000
FILL_BATCH = 5000


@dataclass(frozen=True)
class Server:
    """A server or a cluster, and the port to which clients connect."""

    name: str
    processes: list
    port: int
    http_port: int = None

    @property
    def is_dotnet(self):
        return self.name.startswith((PINYON, GARNET))

    def connect(self):
        connection = socket.create_connection(("127.0.0.1", self.port), TIMEOUT_SECONDS)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, True)
        return connection


def find_programs(programs):
    """Returns the paths of the programs in a list like PATH, or else of the default programs that are installed."""
    if not programs:
        return tuple(filter(None, map(shutil.which, DEFAULT_PROGRAMS)))
    paths = {program: shutil.which(program) for program in programs.split(os.pathsep)}
    if missing := [program for program, path in paths.items() if not path]:
        raise ValueError(f"--resp-servers names programs that do not exist: {', '.join(missing)}")
    return tuple(map(os.path.abspath, paths.values()))


def read_name(program):
    """Returns the product and the version of a server program, such as "Valkey 9.1.0"."""
    result = subprocess.run([program, "--version"], capture_output=True, text=True, timeout=TIMEOUT_SECONDS)
    match = re.search(r"(Redis|Valkey|Garnet)\D*(\d+\.\d+\.\d+)", result.stdout + result.stderr)
    if not match:
        raise RuntimeError(f"{program} is not Redis, Valkey or Garnet: {result.stdout}{result.stderr}")
    return " ".join(match.groups())


def latest_programs(programs):
    """Returns the last listed Redis and the last listed Valkey."""
    by_product = {read_name(program).split()[0]: program for program in programs}
    return [program for product, program in by_product.items() if product != GARNET]


def latest_redis(programs):
    return [program for program in programs if read_name(program).startswith("Redis")][-1]


def start_other(processes, program, *options):
    """Starts Redis, Valkey or Garnet without persistence."""
    name = read_name(program)
    [port] = free_ports(1)
    flags = () if name.startswith(GARNET) else ("--save", "", "--maxclients", MAX_CLIENTS)
    process = processes.start(program, "--bind", "127.0.0.1", "--port", port, *flags, *options)
    server = Server(name, [process], port)
    wait_until_ready(process, lambda: server.connect().close())
    return server


def start_pinyon(processes, count, *flags, build=CURRENT, relay=None):
    """Starts a cluster, whose clients all connect to the first node."""
    ports = free_ports(count)
    nodes, http_ports = processes.start_cluster(build, count, *flags, resp_ports=ports, relay=relay)
    return Server(PINYON, nodes, ports[0], http_ports[0])


def fill(servers, count, key_format, value, *options):
    """Sends the same `count` SETs to each server, with `options` after the value. Checks that all are stored."""
    words = [key_format % 0, value, *options]
    encoded = [b"$%d\r\n%b\r\n" % (len(word), word) for word in words]
    command_format = b"*%d\r\n$3\r\nSET\r\n" % (1 + len(words)) + b"".join(encoded).replace(words[0], key_format, 1)
    with ExitStack() as stack:
        streams = [stack.enter_context(stack.enter_context(server.connect()).makefile("rwb")) for server in servers]
        for first in range(0, count, FILL_BATCH):
            numbers = range(first, min(first + FILL_BATCH, count))
            exchange(streams, b"".join([command_format % number for number in numbers]), b"+OK\r\n" * len(numbers))
        exchange(streams, b"*1\r\n$6\r\nDBSIZE\r\n", b":%d\r\n" % count)


def exchange(streams, request, expected_reply):
    for stream in streams:
        stream.write(request)
        stream.flush()
    for stream in streams:
        if (reply := stream.read(len(expected_reply))) != expected_reply:
            raise RuntimeError(f"Expected {expected_reply[:20]}, but received {reply.replace(b'+OK', b'')[:1000]}")
