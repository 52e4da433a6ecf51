"""The memory section: the resident memory of an empty server, and its growth per entry."""

import socket
import time

from builds import CURRENT
from processes import KEY_FORMAT, TIMEOUT_SECONDS, VALUE, Processes, fill_over_http, read_statistics, resident_bytes
from rounds import progress


def measure(plan):
    count = 20_000 if plan.quick else 3_000_000
    with Processes() as processes:
        [node], [node_port] = processes.start_cluster(CURRENT, 1)
        redis, redis_port = processes.start_redis()
        return {
            "entries": count,
            "servers": {
                "Pinyon": measure_server("Pinyon", node, lambda: fill_pinyon(node_port, count), count),
                "Redis": measure_server("Redis", redis, lambda: fill_redis(redis_port, count), count),
            },
        }


def measure_server(name, process, fill, count):
    progress(f"  {name}: writing {count:,} entries")
    empty = resident_bytes(process)
    stored = fill()
    if stored != count:
        raise RuntimeError(f"{name} stored {stored} of {count} entries.")
    time.sleep(1)  # Lets an incremental resize of the hash table finish.
    full = resident_bytes(process)
    payload = len(KEY_FORMAT % 0) + len(VALUE)
    return {"empty": empty, "full": full, "overhead": (full - empty) / count - payload}


def fill_pinyon(port, count):
    fill_over_http(port, count)
    return read_statistics(port)["groups"]["default"]["store"]["entries"]


def fill_redis(port, count):
    with socket.create_connection(("127.0.0.1", port), TIMEOUT_SECONDS) as connection:
        replies = connection.makefile("rb")

        def send(*words):
            arguments = "".join(f"${len(word)}\r\n{word}\r\n" for word in words)
            connection.sendall(f"*{len(words)}\r\n{arguments}".encode())
            return replies.readline()

        for first in range(0, count, 500):
            send("MSET", *(word for number in range(first, first + 500) for word in (KEY_FORMAT % number, VALUE)))
        return int(send("DBSIZE")[1:])
