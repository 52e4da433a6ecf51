"""The hot section: the CPU time of a cluster for one hot key, read through its owner and through another node."""

import json
from dataclasses import replace
from typing import Any

import http_servers
import load
from http_rows import KB, MB, SMALL, UNREPLICATED, format_size
from http_servers import JIT_WARMUP_SECONDS, pinyon_programs
from http_speed import Measurement, Rounds, count_near_hits
from load import Load, Sample, Target
from processes import GROUP_PATH, KEY_FORMAT, Processes, http_request
from rounds import Plan, interleave

SIZES = (SMALL, 100 * KB, MB)
TURN_SECONDS = 0.4
WARMUP_SECONDS = 1.2
LOCAL, REMOTE = "owner", "other node"
KEYS = [0]


def measure(plan: Plan) -> dict[str, Any]:
    sizes = {format_size(size): measure_size(plan, size) for size in SIZES}
    return {"programs": http_servers.describe_programs(plan), "sizes": sizes}


def measure_size(plan: Plan, size: int) -> Rounds:
    with Processes() as processes:
        subjects = {}
        for name, program in pinyon_programs(plan).items():
            cluster = http_servers.start_pinyon(processes, program, UNREPLICATED)
            load.send_once(processes, cluster, load.put(size), KEYS)
            owner = find_owner(cluster)
            for place, port in ((LOCAL, cluster.ports[owner]), (REMOTE, cluster.ports[owner - 1])):
                run = subjects[f"{name}, {place}"] = reading(processes, replace(cluster, ports=[port]), size)
                if not program.is_native and not plan.quick:
                    run(JIT_WARMUP_SECONDS)
        return interleave(plan, format_size(size), subjects, WARMUP_SECONDS, plan.turn_seconds or TURN_SECONDS)


def find_owner(cluster: Target) -> int:
    explanation = json.loads(http_request(cluster.ports[0], f"{GROUP_PATH}/explain/{KEY_FORMAT % KEYS[0]}"))
    return int(explanation["owner"].removeprefix("node"))


def reading(processes: Processes, target: Target, size: int) -> Measurement:
    callers = Load(processes, target, load.get(size), KEYS)

    def measure_for(seconds: float) -> Sample:
        hits_before = count_near_hits(target)
        sample = callers.measure(seconds)
        return sample | {"near_share": (count_near_hits(target) - hits_before) / sample["requests"]}

    return measure_for
