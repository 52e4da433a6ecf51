"""Starts, observes and stops the processes under test. All of them listen on the loopback interface only."""

import base64
import itertools
import json
import os
import select
import socket
import ssl
import subprocess
import sys
import tempfile
import time
import urllib.request
from contextlib import contextmanager, suppress
from pathlib import Path

TIMEOUT_SECONDS = 120
KEY_COUNT = 10_000  # These three match Pinyon.Benchmarks/Keys.cs.
KEY_FORMAT = "user:%015d"
VALUE = "x" * 100
GROUP_PATH = "/v1/groups/default"
KEYS_PATH = GROUP_PATH + "/keys/"

# Thousands of connections would take a port from the ephemeral range between its choice and its use.
PORTS = itertools.cycle(range(12_000, 20_000))

# With the runtime's defaults, which expect a machine per process, several applications would saturate two cores by
# compiling and spinning. All caches run with the same settings.
SHARED_CORES = {"DOTNET_gcServer": "0", "DOTNET_TieredPGO": "0", "DOTNET_ThreadPool_UnfairSemaphoreSpinLimit": "0"}

HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


@contextmanager
def on_last_core():
    """Pins this process to the last core, so that its requests do not compete with servers on the first one."""
    cores = os.sched_getaffinity(0)
    os.sched_setaffinity(0, {max(cores)})
    try:
        yield
    finally:
        os.sched_setaffinity(0, cores)


class Processes:
    """A scope for child processes, which kills them on exit. If the scope fails, it prints their last output."""

    def __init__(self, variables=None, core=None):
        """`variables` are additional environment variables for the child processes. `core` pins them to one core."""
        self.launcher = () if core is None else ("taskset", "-c", core)
        self.environment = child_environment() | (variables or {})

    def __enter__(self):
        self.children = []
        self.directory = tempfile.TemporaryDirectory()
        self.log = tempfile.TemporaryFile()
        return self

    def __exit__(self, error_type, *_):
        for child in self.children:
            child.kill()
        for child in self.children:
            child.wait()
            for pipe in filter(None, (child.stdin, child.stdout)):
                with suppress(BrokenPipeError):
                    pipe.close()
        if error_type and issubclass(error_type, Exception):
            print(self.read_log()[-4000:], flush=True)
        self.log.close()
        self.directory.cleanup()

    def read_log(self):
        # Seeking would move the offset at which the child processes write.
        descriptor = self.log.fileno()
        return os.pread(descriptor, os.fstat(descriptor).st_size, 0).decode(errors="replace")

    def start(self, *command, piped=False):
        child = subprocess.Popen(
            [str(word) for word in (*self.launcher, *command)], cwd=self.directory.name, env=self.environment,
            text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE if piped else self.log, stderr=self.log)
        self.children.append(child)
        return child

    def start_workers(self, *commands):
        """Starts workers together, because the members of a cluster wait for each other."""
        workers = [Worker(self.start(*command, piped=True)) for command in commands]
        for worker in workers:
            worker.read_line()
        return workers

    def start_worker(self, build, *arguments):
        return self.start_workers(["dotnet", build.worker, *arguments])[0]

    def start_embedded_pair(self, build, kind="pinyon", settings=()):
        """Starts two applications that embed a Pinyon node each, and returns their workers."""
        names = ("caller", "owner")
        members = [f"{name}=127.0.0.1:{port}" for name, port in zip(names, free_ports(2))]
        return self.start_workers(*(["dotnet", build.worker, kind, name, *members, *settings] for name in names))

    def start_node(self, build, name, http_port, peer_port, *flags):
        """Starts a server. Like its rivals, it stores each entry once, unless `flags` ask for replicas."""
        return self.start(*build.launch_command, "--name", name, "--http", http_port, "--peer-listen", peer_port,
                          *(() if "--memory" in flags else ("--memory", "1GB")),
                          *(() if "--replicas" in flags else ("--replicas", 0)), *flags)

    def start_cluster(self, build, count, *flags, grpc_ports=(), resp_ports=(), relay=None, certificate=None):
        """Starts pinyon-server processes with a static member list, and returns them and their HTTP ports.

        With a `relay`, node i reaches node j through the link named (i, j). If `flags` turn TLS on, pass the
        `certificate` to trust.
        """
        ports = [port for port in free_ports(4 * count) if port not in (*grpc_ports, *resp_ports)]
        http_ports, peer_ports = ports[:count], ports[count:2 * count]
        nodes = []
        for i in range(count):
            members = ",".join(f"node{j}=127.0.0.1:{relay.add((i, j), port) if relay else port}"
                               for j, port in enumerate(peer_ports))
            grpc = ("--grpc", grpc_ports[i]) if grpc_ports else ()
            resp = ("--resp", resp_ports[i]) if resp_ports else ()
            nodes.append(self.start_node(
                build, f"node{i}", http_ports[i], peer_ports[i], "--static", members, *grpc, *resp, *flags))
        for node, port in zip(nodes, http_ports):
            wait_until_ready(node, lambda: http_request(port, "/healthz/ready", certificate=certificate))
        return nodes, http_ports

    def start_redis(self):
        """Starts a redis-server without persistence, and returns it and its port."""
        [port] = free_ports(1)
        redis = self.start("redis-server", "--bind", "127.0.0.1", "--port", port, "--save", "")
        wait_until_ready(redis, lambda: socket.create_connection(("127.0.0.1", port)).close())
        return redis, port

    def start_relay(self, round_trip_ms=1):
        return Relay(self.start(sys.executable, Path(__file__).resolve().with_name("relay.py"), piped=True),
                     round_trip_ms)


class Relay:
    """Controls relay.py, which delays and cuts the links between processes."""

    def __init__(self, process, round_trip_ms):
        self.process = process
        self.round_trip_ms = round_trip_ms
        self.ports = {}

    def add(self, name, target_port):
        """Adds a link, and returns the port to connect to instead of `target_port`."""
        self.ports[name] = self.send("add", target_port, self.round_trip_ms)
        return self.ports[name]

    def change(self, command, *names):
        """Applies "cut", "reset" or "heal" to the named links."""
        for name in names:
            self.send(command, self.ports[name])

    def redirect(self, name, target_port):
        self.send("redirect", self.ports[name], target_port)

    def send(self, *words):
        print(*words, file=self.process.stdin, flush=True)
        return int(self.process.stdout.readline())


class Worker:
    """A process that runs workloads on request. Pinyon.Benchmarks/Worker.cs describes the protocol."""

    def __init__(self, process):
        self.process = process

    def read_line(self):
        readable, _, _ = select.select([self.process.stdout], [], [], TIMEOUT_SECONDS)
        line = self.process.stdout.readline() if readable else ""
        if not line:
            raise RuntimeError(f"The worker exited or did not reply: {self.process.args}")
        return line

    def in_process(self, workload, callers=1):
        """Returns a function that measures a workload that does not leave the process."""
        return lambda seconds: self.measure(workload, callers, 1000, seconds, servers=[])

    def remote(self, workload, callers, *servers):
        """Returns a function that measures a workload whose requests go to the processes `servers`."""
        return lambda seconds: self.measure(workload, callers, 1, seconds, servers)

    def measure(self, workload, callers, batch_size, seconds, servers):
        server_before = cpu_seconds(servers)
        print(workload, callers, batch_size, seconds, file=self.process.stdin, flush=True)
        reply = json.loads(self.read_line())
        server_cpu = cpu_seconds(servers) - server_before
        operations = reply["operations"]
        return {
            "operations": operations,
            "rate": operations / reply["seconds"],
            "time": reply["seconds"] / operations,
            "cpu": (reply["cpuSeconds"] + server_cpu) / operations,
            "server_cpu": server_cpu / operations,
            "allocated": reply["allocatedBytes"] / operations,
            "p99": reply["p99Seconds"],
        }


def child_environment():
    """Returns this process's environment without the variables that configure Pinyon or select a proxy."""
    return {name: value for name, value in os.environ.items()
            if not name.startswith("PINYON_") and not name.lower().endswith("_proxy")}


def free_ports(count):
    listeners = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    ports = [listener.getsockname()[1] for listener in listeners]
    for listener in listeners:
        listener.close()
    return ports


def next_port():
    for port in PORTS:
        with suppress(OSError), socket.create_server(("127.0.0.1", port)):
            return port


def wait_until_ready(process, probe):
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while process.poll() is None and time.monotonic() < deadline:
        try:
            return probe()
        except OSError:
            time.sleep(0.1)
    raise RuntimeError(f"The process did not become ready: {process.args}")


def http_request(port, path, body=None, certificate=None):
    scheme, opener = "http", HTTP
    if certificate:
        tls = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=certificate))
        scheme, opener = "https", urllib.request.build_opener(urllib.request.ProxyHandler({}), tls)
    request = urllib.request.Request(f"{scheme}://127.0.0.1:{port}{path}", body, {"Content-Type": "application/json"})
    with opener.open(request, timeout=TIMEOUT_SECONDS) as response:
        return response.read()


def fill_over_http(port, count=KEY_COUNT):
    value = base64.b64encode(VALUE.encode()).decode()
    for first in range(0, count, 500):
        entries = [{"key": KEY_FORMAT % number, "value": value} for number in range(first, min(first + 500, count))]
        response = http_request(port, GROUP_PATH + "/batch/set", json.dumps({"entries": entries}).encode())
        if response.count(b'"stored":true') != len(entries):
            raise RuntimeError(f"Not all entries were stored: {response[:1000]}")


def read_statistics(port):
    return json.loads(http_request(port, "/statz"))


def cpu_seconds(processes):
    """Returns the user and system time of processes from their CPU clocks, which are finer than /proc's 10 ms."""
    # Python lacks clock_getcpuclockid(3). This expression is how Linux encodes the clock of a process.
    return sum(time.clock_gettime((~process.pid << 3) | 2) for process in processes)


def resident_bytes(process):
    pages = Path(f"/proc/{process.pid}/statm").read_text().split()[1]
    return int(pages) * os.sysconf("SC_PAGE_SIZE")


def private_bytes(process):
    """Returns the resident memory without the pages of mapped files."""
    _, resident, shared, *_ = Path(f"/proc/{process.pid}/statm").read_text().split()
    return (int(resident) - int(shared)) * os.sysconf("SC_PAGE_SIZE")
