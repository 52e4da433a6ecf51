"""The memory section: the resident memory of an empty server, and its growth per entry and with idle connections."""

import time
from contextlib import ExitStack

from builds import NATIVE
from processes import KEY_FORMAT, VALUE, Processes, private_bytes, resident_bytes
from resp_servers import fill, latest_programs, start_other, start_pinyon
from rounds import progress

TIME_TO_LIVE_SECONDS = 3600


def measure(plan):
    entries, connections = (20_000, 200) if plan.quick else (4_000_000, 10_000)
    rounds = [measure_round(plan, entries, connections) for _ in range(plan.slow_rounds)]
    servers = {name: [results[name] for results in rounds] for name in rounds[0]}
    return {"entries": entries, "connections": connections, "servers": servers}


def measure_round(plan, entries, connections):
    key_format, value = KEY_FORMAT.encode(), VALUE.encode()
    payload = len(key_format % 0) + len(value)
    results = {}

    for field, options in (("overhead", ()), ("overhead_with_ttl", (b"EX", b"%d" % TIME_TO_LIVE_SECONDS))):
        progress(f"  Writing {entries:,} entries {'with' if options else 'without'} a time to live")
        with Processes() as processes:
            servers = start_servers(processes, plan)
            empty = read_resident_bytes(servers)
            private = {server.name: private_bytes(server.processes[0]) for server in servers}
            fill(servers, entries, key_format, value, *options)
            for name, full in read_resident_bytes(servers).items():
                results.setdefault(name, {"empty": empty[name], "empty_private": private[name]})
                results[name][field] = (full - empty[name]) / entries - payload

    progress(f"  Opening {connections:,} connections")
    with Processes() as processes:
        servers = start_servers(processes, plan)
        empty = read_resident_bytes(servers)
        for server in servers:
            with ExitStack() as stack:
                for _ in range(connections):
                    send_one_get(stack.enter_context(server.connect()))
                time.sleep(plan.seconds(3))  # Redis shrinks the buffers of a connection after two idle seconds.
                results[server.name]["connections"] = resident_bytes(server.processes[0]) - empty[server.name]

    for name, result in results.items():
        progress(f"    {name}: {result['empty'] / 2**20:.1f} MB empty ({result['empty_private'] / 2**20:.1f} private)")
        progress(f"    {name}: {result['overhead']:.1f} B and {result['overhead_with_ttl']:.1f} B per entry, "
                 f"{result['connections'] / 2**20:.1f} MB for the connections")
    return results


def start_servers(processes, plan):
    # Garnet is left out because it sizes its index in advance, so its growth would omit the index.
    # To save time, only the last listed version of each other product is measured.
    programs = latest_programs(plan.resp_servers)
    return [start_pinyon(processes, 1, build=NATIVE), *(start_other(processes, program) for program in programs)]


def read_resident_bytes(servers):
    time.sleep(1)  # Lets an incremental resize of a hash table finish.
    return {server.name: resident_bytes(server.processes[0]) for server in servers}


def send_one_get(connection):
    connection.sendall(b"*2\r\n$3\r\nGET\r\n$3\r\nkey\r\n")
    if (reply := connection.recv(1000)) != b"$-1\r\n":
        raise RuntimeError(f"The server refused a connection: {reply}")
