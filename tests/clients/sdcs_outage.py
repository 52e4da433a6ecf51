#!/usr/bin/env python3
"""The sequence of sdcs.py, while the last node is killed half-way and started again. Entries need a replica.

usage: sdcs_outage.py --kill COMMAND --start COMMAND URL URL [URL ...]

No request is repeated, and the first wrong answer ends the run. As behind a load balancer, a node gets requests from
the moment when /healthz/ready succeeds; the last node gets none from just before its death.
"""
import argparse
import http.client
import itertools
import json
import random
import subprocess
import time

import sdcs

PATIENCE = 60


def is_ready(cluster, node):
    try:
        return cluster.ask("GET", "/healthz/ready", node=node)[0] == 200
    except (OSError, http.client.HTTPException):
        node.close()
        return False


def until(condition):
    """Counts the iterations until the condition holds."""
    end = time.monotonic() + PATIENCE
    for turn in itertools.count():
        if condition():
            return
        sdcs.expect(True, time.monotonic() < end, f"done within {PATIENCE} s")
        yield turn


def work_until(cluster, written, condition):
    for turn in until(condition):
        key = cluster.chance.choice(list(written))
        sdcs.expect_value(cluster, key, written[key])
        written[key] = turn
        cluster.set({key: turn})


def work_during(cluster, written, command):
    with subprocess.Popen(command, shell=True) as process:
        work_until(cluster, written, lambda: process.poll() is not None)
    sdcs.expect(0, process.returncode, command)


def is_whole(cluster):
    reports = [json.loads(cluster.ask("GET", "/healthz", node=node)[2]) for node in cluster.nodes]
    return all(report["status"] == "ready" and report["members"] == len(reports) and "problem" not in report
               for report in reports)


def steps(cluster, kill, start):
    for _ in until(lambda: all(is_ready(cluster, node) for node in cluster.nodes)):
        time.sleep(0.05)
    written = {f"kept-{i}": "first" for i in range(sdcs.KEYS)}
    cluster.set(written)
    job = sdcs.the_main_job(cluster)
    yield from itertools.islice(job, 3)
    work_until(cluster, written, lambda: is_whole(cluster))

    victim = cluster.nodes.pop()
    work_during(cluster, written, kill)
    victim.close()
    sdcs.expect(False, is_ready(cluster, victim), "the killed node answers")
    yield "the last node is killed"
    yield from job

    work_during(cluster, written, start)
    work_until(cluster, written, lambda: is_ready(cluster, victim))
    cluster.nodes.append(victim)
    work_until(cluster, written, lambda: is_whole(cluster))
    yield "it is a member again"
    for part in (sdcs.every_json_kind, sdcs.hard_keys, sdcs.read_your_writes):
        yield from part(cluster)
    for key, value in written.items():
        sdcs.expect_value(cluster, key, value)
    yield "no request failed, and nothing was lost"


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("urls", nargs="+", metavar="URL")
    parser.add_argument("--kill", required=True, metavar="COMMAND")
    parser.add_argument("--start", required=True, metavar="COMMAND")
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 31))
    options = parser.parse_args()
    print(f"--seed {options.seed}")
    began = time.monotonic()
    for step in steps(sdcs.Cluster(options.urls, random.Random(options.seed)), options.kill, options.start):
        print(f"ok after {time.monotonic() - began:.1f} s:", step, flush=True)


if __name__ == "__main__":
    main()
