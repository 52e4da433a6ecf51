"""Controls the program in bench/files: a store of generated files, and readers that verify what they download."""

import json
import subprocess
import time
from collections.abc import Sequence
from dataclasses import dataclass

from builds import FILES, Program
from http_rows import MB
from http_servers import wait_for_port
from load import SETTLE_SECONDS, Sample, Target
from processes import TIMEOUT_SECONDS, Processes, child_environment, cpu_seconds, http_request, next_port


@dataclass(frozen=True)
class Client:
    """How a reader downloads: with gRPC's Download, with a pinyon command, or else with an HTTP GET."""

    name: str
    uses_grpc: bool = False
    command: Program | None = None


HTTP = Client("HTTP `GET`")


class Store:
    """A web server that has every file. It limits the rate of each connection, unless `bytes_per_second` is 0."""

    def __init__(self, processes: Processes, delay_ms: int = 0, bytes_per_second: int = 0) -> None:
        self.port = next_port()
        settings = {"Address": f"127.0.0.1:{self.port}", "DelayMs": delay_ms, "BytesPerSecond": bytes_per_second}
        process = processes.start(FILES, "store", json.dumps(settings))
        wait_for_port(process, self.port)
        self.target = Target([process], [self.port])

    def count_sent_bytes(self, file: str = "") -> int:
        """Waits until the responses for a file, or for all files, have ended, and returns the bytes of their bodies."""
        return int(http_request(self.port, f"/sent?file={file}"))


def name_file(size: int, label: object) -> str:
    """Returns a name, from which the store and the readers derive the file's content."""
    return f"{size}-{label}"


def read(target: Target, files: Sequence[str], nodes: Sequence[int], client: Client = HTTP, seconds: float = 0,
         abandon: bool = False) -> Sample:
    """Runs one reader for each item of `nodes`, which counts around the target's ports. Fails at a wrong byte.

    Returns the MB per second of all readers, the servers' CPU time per MB, and the time until the first byte."""
    ports = target.grpc_ports if client.uses_grpc else target.ports
    settings = {"Addresses": [f"127.0.0.1:{ports[node % len(ports)]}" for node in nodes], "Files": list(files),
                "Seconds": seconds, "Abandon": abandon, "Grpc": client.uses_grpc,
                "Command": [str(word) for word in client.command.launch_command] if client.command else []}
    cpu_before = cpu_seconds(target.processes)
    readers = subprocess.run([FILES, "read", json.dumps(settings)], env=child_environment(), capture_output=True,
                             text=True, timeout=TIMEOUT_SECONDS)
    if readers.returncode != 0:
        raise RuntimeError(f"A download failed: {readers.stderr}")
    time.sleep(SETTLE_SECONDS)
    cpu = cpu_seconds(target.processes) - cpu_before
    reply = json.loads(readers.stdout)
    megabytes = reply["bytes"] / MB
    return {"rate": megabytes / reply["seconds"], "cpu": cpu / megabytes, "first_byte": reply["firstByteSeconds"]}
