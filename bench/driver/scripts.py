"""The scripts section: competing Lua scripts that write four keys, and the release of a lock, beside Redis."""

import os
from contextlib import ExitStack

from builds import NATIVE
from processes import Processes
from proxy import ONE_NODE
from resp import CONNECTIONS, THREE_NODES, redis_benchmark
from resp_collections import SCRIPT, Commands, encode, pipelined_cases, repeat
from resp_servers import latest_redis, start_other, start_pinyon
from rounds import interleave

CLIENTS = 32
SINGLE_OWNER = f"{THREE_NODES}, single owner"
CONTENDED = "for i = 1, 3 do redis.call('set', ARGV[1] .. i, i) end return redis.call('incr', KEYS[1])"


def measure(plan):
    cores = sorted(os.sched_getaffinity(0))
    with Processes(core=cores[0]) as processes, ExitStack() as stack:
        redis = start_other(processes, latest_redis(plan.resp_servers))
        single = {ONE_NODE: start_pinyon(processes, 1, build=NATIVE), redis.name: redis}
        servers = single | {
            THREE_NODES: start_pinyon(processes, 3, build=NATIVE),
            SINGLE_OWNER: start_pinyon(processes, 3, "--groups", "default;placement=single-owner", build=NATIVE)}
        command = ("eval", CONTENDED, "1", "common", "page:__rand_int__")
        contended = {name: redis_benchmark(server, command, 1, cores[-1], CLIENTS) for name, server in servers.items()}

        *_, (case, prepare, commands) = pipelined_cases()
        releases = {}
        for name, server in single.items():
            Commands([encode(b"SCRIPT", b"LOAD", SCRIPT)], rb"\$40\r\n\w+\r\n").send(server)
            sockets = [stack.enter_context(server.connect()) for _ in range(CONNECTIONS)]
            releases[name] = repeat(server, sockets, prepare, commands)
        return {"redis": redis.name,
                "contended": interleave(plan, "Scripts that write four keys", contended, warmup=0.4, seconds=1),
                "release": interleave(plan, case, releases, warmup=0.3, seconds=0.4)}
