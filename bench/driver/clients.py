"""The clients section: applications that use Pinyon servers through HybridCache, beside Microsoft's over Redis."""

import json
import os
import secrets
import statistics
import time
from pathlib import Path

from builds import CURRENT, NATIVE
from processes import Processes, free_ports, http_request, resident_bytes, wait_until_ready
from rounds import interleave, progress

CLIENT, EMBEDDED, MICROSOFT = "Pinyon client", "Pinyon embedded", "Microsoft's HybridCache over Redis"
CLIENT_COUNT = 200


def measure(plan):
    with Processes() as processes:
        server, settings = start_server(processes)
        client = processes.start_worker(CURRENT, "client", *settings)
        embedded, _ = processes.start_embedded_pair(CURRENT)
        redis, port = processes.start_redis()
        microsoft = processes.start_worker(CURRENT, "microsoft", f"127.0.0.1:{port}")
        hits = {CLIENT: client.in_process("hybrid-string"), EMBEDDED: embedded.in_process("hybrid-string")}
        results = {"l1": interleave(plan, "L1 hit", hits, warmup=6, seconds=1, turns=30), "l2": {}}
        for operation in ("get", "set"):
            for callers in (32, 1):
                case = f"L2 {operation}, {callers} concurrent"
                subjects = {CLIENT: client.remote(f"l2-{operation}", callers, server),
                            MICROSOFT: microsoft.remote(f"l2-{operation}", callers, redis)}
                results["l2"][case] = interleave(plan, case, subjects, warmup=4, seconds=0.7)
    return results | {"many": {"TCP": measure_many(plan, has_secret=False), "TLS": measure_many(plan, has_secret=True)}}


def start_server(processes, has_secret=False):
    """Starts a native server, and returns it and the settings of its clients."""
    http_port, peer_port = free_ports(2)
    flags, settings = [], [f"Pinyon:Servers=127.0.0.1:{peer_port}"]
    if has_secret:
        secret = Path(processes.directory.name, "secret")
        secret.write_text(secrets.token_hex(32))
        flags = ["--peer-secret-file", secret]
        settings.append(f"Pinyon:PeerSecretFile={secret}")
    server = processes.start_node(NATIVE, "server", http_port, peer_port, *flags)
    wait_until_ready(server, lambda: http_request(http_port, "/healthz"))
    return server, settings


def measure_many(plan, has_secret):
    with Processes() as processes:
        server, settings = start_server(processes, has_secret)
        # The first client's requests load the server's code, and fill the 16 MB of its garbage collector's nursery.
        # Every server in use has that memory, however many clients it has.
        processes.start_worker(CURRENT, "client", *settings).remote("l2-get", 32, server)(plan.seconds(3))
        bytes_before, threads_before = resident_bytes(server), count_threads(server)
        clients = processes.start_worker(CURRENT, "clients", CLIENT_COUNT, *settings)
        time.sleep(plan.seconds(10))
        threads = []
        for _ in range(20):  # Together, the samples span one interval of the clients' heartbeats.
            time.sleep(plan.seconds(0.5))
            threads.append(count_threads(server) - threads_before)
        result = {"bytes": (resident_bytes(server) - bytes_before) / CLIENT_COUNT, "threads": max(threads), "stale": 0}

        for _ in ("warm-up", "measurement"):
            print(6 * plan.rounds, file=clients.process.stdin, flush=True)
            reply = json.loads(clients.read_line())
            result["stale"] += reply["stale"]
        result |= {"p50": statistics.median(reply["seconds"]), "max": max(reply["seconds"])}
        progress(f"  {CLIENT_COUNT} clients: {result}")
        return result


def count_threads(process):
    return len(os.listdir(f"/proc/{process.pid}/task"))
