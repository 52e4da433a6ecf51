"""The startup section: what a short-lived application pays for its cache, and how often reads need the network."""

import os
import random
import statistics
import time

from minimal_app import CLIENT, EMBEDDED, Application, Server, calls, concurrently, embedded_settings
from processes import KEY_COUNT, Processes, next_port
from rounds import progress
from shop_deployment import MICROSOFT

READS, KEYS, TAG_REMOVALS, IDLE_SECONDS = 3000, 300, 20, 2
READS_PER_SECOND, ZIPF_SECONDS = 200, 15
SLOW_ROUND_TRIP_MS = 50


def measure(plan):
    return {"runs": measure_runs(plan),
            "network": concurrently(lambda cache: measure_network_use(plan, cache), (CLIENT, MICROSOFT))}


def measure_runs(plan):
    with Processes() as processes:
        settings = {cache: Server(processes, cache).settings for cache in (CLIENT, MICROSOFT)}
        seed = next_port()
        Application(processes, *embedded_settings(seed, seed)).ready()
        order = [CLIENT, EMBEDDED, MICROSOFT]
        samples = {cache: [] for cache in order}
        for number in range(1 + plan.rounds):
            settings[EMBEDDED] = embedded_settings(next_port(), seed)
            for cache in order:
                samples[cache].append(run_once(processes, settings[cache], first_key=number * KEYS))
                progress(f"  {cache}: " + ", ".join(f"{name} {n:.4g}" for name, n in samples[cache][-1].items()))
            order.reverse()
    return {cache: rounds[1:] for cache, rounds in samples.items()}  # The first round warms up the servers.


def run_once(processes, settings, first_key):
    reads = calls("read", range(first_key, first_key + KEYS)) * (READS // KEYS)
    start = time.monotonic()
    application = Application(processes, *settings).ready()
    sample = {"ready": time.monotonic() - start}
    first = application.run(reads[:1])
    sample["first_read"] = time.monotonic() - start
    rest = application.run(reads[1:] + calls("remove-tag", range(TAG_REMOVALS)))
    time.sleep(IDLE_SECONDS)
    sample["methods"] = application.run(reads[:1])["methods"]
    application.process.stdin.close()
    _, status, usage = os.wait4(application.process.pid, 0)
    if status or first["failed"] or rest["failed"]:
        raise RuntimeError(f"The application failed: status {status}, {first}, {rest}")
    return sample | {"cpu": usage.ru_utime + usage.ru_stime}


def measure_network_use(plan, cache):
    keys = range(KEY_COUNT // 10 if plan.quick else KEY_COUNT)
    zipf, count = random.Random(1), int(READS_PER_SECOND * plan.seconds(ZIPF_SECONDS))
    with Processes() as processes:
        application = Application(processes, *Server(processes, cache, processes.start_relay()).settings).ready()
        application.run(calls("read", keys[:100]))
        application.run(calls("read", keys) * 2, per_second=1500)
        for _ in ("warm-up", "measurement"):
            chosen = zipf.choices(keys, [1 / (key + 1) for key in keys], k=count)
            waited = application.run(calls("read", chosen), per_second=READS_PER_SECOND)["waited"]

        server = Server(processes, cache, processes.start_relay(SLOW_ROUND_TRIP_MS))
        application = Application(processes, *server.settings).ready()
        # These keys have the same tag. Local hits add nothing to the time of a key's ten reads.
        seconds = [application.run(calls("read", [key] * 10))["seconds"] for key in range(0, 900, 100)]
    result = {"share": waited / count, "round_trips": round(statistics.median(seconds) * 1000 / SLOW_ROUND_TRIP_MS)}
    progress(f"  {cache}: {result}")
    return result
