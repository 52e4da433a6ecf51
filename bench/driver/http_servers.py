"""Starts the servers that the HTTP benchmarks compare: Pinyon, groupcache, nginx and a bare Kestrel."""

import functools
import socket
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path
from subprocess import Popen

from builds import ARTIFACTS, CURRENT, GO_SERVER, NATIVE, Program
from load import Target
from processes import Processes, http_request, next_port, wait_until_ready
from resp_servers import PINYON
from rounds import Plan

BASELINE, GO, NGINX, KESTREL = "Baseline", "Go", "nginx", "Kestrel"
RIVALS = {name.lower(): name for name in (GO, NGINX, KESTREL)}
JIT_WARMUP_SECONDS = 8
# Like a native program, the bare Kestrel is fully optimized from its first request, and has no profile to guide that.
OPTIMIZE_AT_ONCE = {"DOTNET_TieredCompilation": "0", "DOTNET_ReadyToRun": "0"}

# One process does the work, because the load generator needs the other of two cores.
NGINX_CONFIGURATION = """
daemon off; master_process off; pid nginx.pid; error_log stderr error;
events {{ worker_connections 1024; }}
http {{
    access_log off; sendfile on; tcp_nopush on; keepalive_requests 1000000000; open_file_cache max=20000;
    client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp; uwsgi_temp_path temp; scgi_temp_path temp;
    proxy_cache_path cache keys_zone=cache:100m use_temp_path=off;
    upstream origin {{ server 127.0.0.1:{origin}; keepalive 64; keepalive_requests 1000000000; }}
    server {{
        listen 127.0.0.1:{port} {tls};
        location / {{
            proxy_pass http://origin; proxy_http_version 1.1; proxy_set_header Connection "";
            proxy_cache cache; proxy_cache_lock on; {slices}
        }}
    }}
}}
"""
NGINX_SLICES = """
slice 1m; proxy_set_header Range $slice_range; proxy_cache_key $uri$slice_range; proxy_cache_valid 200 206 1h;
proxy_buffer_size 16k; proxy_buffers 64 16k;
"""


@dataclass(frozen=True)
class Setup:
    """How a server is started. `replicas` and `flags` apply only to Pinyon, whose default is one replica."""

    nodes: int = 1
    has_tls: bool = False
    has_grpc: bool = False
    replicas: int = 1
    flags: tuple[str, ...] = ()


def pinyon_programs(plan: Plan) -> dict[str, Program]:
    programs = {PINYON: Program(plan.server or NATIVE.launch_command[0])}
    return programs | ({BASELINE: Program(plan.baseline_server)} if plan.baseline_server else {})


def describe_programs(plan: Plan) -> dict[str, str]:
    return {name: program.describe() for name, program in pinyon_programs(plan).items()}


@functools.cache
def create_certificate() -> tuple[Path, Path]:
    """Returns the files of a new self-signed certificate and of its key."""
    certificate, key = ARTIFACTS / "certificate.pem", ARTIFACTS / "key.pem"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                    "-subj", "/CN=localhost", "-addext", "subjectAltName=IP:127.0.0.1",
                    "-keyout", key, "-out", certificate], check=True, capture_output=True)
    return certificate, key


def wait_for_port(process: Popen[str], port: int) -> None:
    wait_until_ready(process, lambda: socket.create_connection(("127.0.0.1", port)).close())


def start_origin(processes: Processes, size: int, delay_ms: int = 0) -> int:
    """Starts a web server that has a cacheable value of that size for every key, and returns its port."""
    port = next_port()
    origin = processes.start(
        GO_SERVER, "-http", f"127.0.0.1:{port}", "-origin-bytes", size, "-origin-delay", f"{delay_ms}ms")
    wait_for_port(origin, port)
    return port


def count_origin_requests(port: int) -> int:
    return int(http_request(port, "/requests"))


def start_pinyon(processes: Processes, program: Program, setup: Setup, origin: int | None = None) -> Target:
    # A group with an origin has no replica by default.
    flags = [*setup.flags, "--replicas", 0 if origin else setup.replicas]
    if origin:
        flags += ["--groups", f"default=http://127.0.0.1:{origin}/{{key}}"]
    certificate = None
    if setup.has_tls:
        certificate, key = create_certificate()
        flags += ["--http-cert", certificate, "--http-key", key]
    grpc_ports = [next_port() for _ in range(setup.nodes)] if setup.has_grpc else []
    nodes, ports = processes.start_cluster(program, setup.nodes, *flags, grpc_ports=grpc_ports, certificate=certificate)
    return Target(nodes, ports, grpc_ports, certificate)


def start_go(processes: Processes, setup: Setup, origin: int | None = None) -> Target:
    ports = [next_port() for _ in range(setup.nodes)]
    grpc_ports = [next_port() for _ in ports]
    flags: list[object] = ["-members", ",".join(f"http://127.0.0.1:{port}" for port in ports)]
    if origin:
        flags += ["-origin", f"http://127.0.0.1:{origin}/"]
    certificate = None
    if setup.has_tls:
        certificate, key = create_certificate()
        flags += ["-cert", certificate, "-key", key]
    nodes = [processes.start(GO_SERVER, "-http", f"127.0.0.1:{port}", "-grpc", f"127.0.0.1:{grpc_port}", *flags)
             for port, grpc_port in zip(ports, grpc_ports, strict=True)]
    for node, port in zip(nodes, ports, strict=True):
        wait_for_port(node, port)
    return Target(nodes, ports, grpc_ports, certificate)


def start_nginx(processes: Processes, setup: Setup, origin: int, has_slices: bool = False) -> Target:
    """Starts proxy caches, which do not know each other."""
    certificate, tls = None, ""
    if setup.has_tls:
        certificate, key = create_certificate()
        tls = f'ssl; ssl_protocols TLSv1.3; ssl_certificate "{certificate}"; ssl_certificate_key "{key}"'
    ports = [next_port() for _ in range(setup.nodes)]
    nodes = []
    for port in ports:
        directory = Path(tempfile.mkdtemp(dir=processes.directory.name))
        (directory / "nginx.conf").write_text(
            NGINX_CONFIGURATION.format(origin=origin, port=port, tls=tls, slices=NGINX_SLICES if has_slices else ""))
        nodes.append(processes.start("nginx", "-e", "stderr", "-p", directory, "-c", "nginx.conf"))
        wait_for_port(nodes[-1], port)
    return Target(nodes, ports, certificate=certificate)


class BareKestrel:
    """One process for all rows, because it needs seconds to compile itself. Its scope needs OPTIMIZE_AT_ONCE."""

    def __init__(self, processes: Processes) -> None:
        self.processes = processes
        self.port, self.tls_port = next_port(), next_port()

    @functools.cached_property
    def process(self) -> Popen[str]:
        process = self.processes.start(
            "dotnet", CURRENT.worker, "kestrel", self.port, self.tls_port, *create_certificate())
        wait_for_port(process, self.tls_port)
        return process

    def target(self, setup: Setup) -> Target:
        if setup.has_tls:
            return Target([self.process], [self.tls_port], certificate=create_certificate()[0])
        return Target([self.process], [self.port])
