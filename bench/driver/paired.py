"""Compares the CPU time per operation of this checkout with that of a baseline, in interleaved rounds."""

import json
import statistics
from contextlib import ExitStack

import environment
import http_rows
import http_speed
import resp_collections
from builds import CURRENT
from load import Target
from markup import duration, table
from processes import Processes
from resp import CONNECTIONS
from resp_servers import start_pinyon
from rounds import interleave, median, progress

# Two processes of the same program differ by several percent, because the JIT compiler and the memory layout vary.
LAUNCHES = 2
TOLERANCE = 0.05


def compare(plan, baseline, output):
    builds = {"baseline": baseline, "current": CURRENT}
    load = environment.background_load()
    results = {}
    launches = 1 if plan.quick else LAUNCHES
    for launch in range(launches):
        progress(f"Launch {launch + 1} of {launches}")
        for case, samples in measure(plan, builds):
            for name in builds:
                results.setdefault(case, {}).setdefault(name, []).extend(samples[name])
        builds = dict(reversed(builds.items()))

    report = "\n\n".join([
        f"Baseline {environment.revision(baseline.checkout)}, current {environment.revision(CURRENT.checkout)}.\n"
        f"{environment.machine()}; {load:.0%} busy before the run.",
        table(["Case", "Baseline CPU", "Current CPU", "Ratio", "Quartiles", "Throughput ratio", "Verdict"],
              [summarize(case, samples) for case, samples in results.items()]),
        "A ratio is the median of current ÷ baseline over the rounds. A verdict other than \"same\" needs both\n"
        f"quartiles of the CPU ratio to be more than {TOLERANCE:.0%} away from 1.\n",
    ])
    output.mkdir(parents=True, exist_ok=True)
    (output / "paired.json").write_text(json.dumps(results, indent=1))
    (output / "paired.md").write_text(report)
    print(report)


def measure(plan, builds):
    """Starts new processes for both builds, and yields the name and the samples of each case."""
    def run(case, subjects, warmup, seconds, turns=1):
        return case, interleave(plan, case, subjects, warmup, seconds, turns)

    with Processes() as processes:
        nodes = {name: Target(*processes.start_cluster(build, 1)) for name, build in builds.items()}
        subjects = {
            name: http_speed.prepare(processes, http_rows.ROWS["get-100b"], node) for name, node in nodes.items()}
        yield run("HTTP get", subjects, warmup=8, seconds=1)

    with Processes() as processes:
        pairs = {name: processes.start_embedded_pair(build) for name, build in builds.items()}
        for case, callers, warmup in (("peer get, 32 callers", 32, 5), ("peer get, 1 caller", 1, 1.5)):
            subjects = {
                name: caller.remote("peer-get", callers, owner.process) for name, (caller, owner) in pairs.items()}
            yield run(case, subjects, warmup, seconds=0.5)
        for case, workload in (("HybridCache hit", "hybrid-string"), ("local get", "local-get")):
            subjects = {name: caller.in_process(workload) for name, (caller, _) in pairs.items()}
            yield run(case, subjects, warmup=4, seconds=0.6, turns=20)

    name, prepare, commands = next(case for case in resp_collections.pipelined_cases() if case[0] == "HSET")
    for case, count in ((f"pipelined {name}", 1), (f"pipelined {name}, three nodes", 3)):
        with Processes() as processes, ExitStack() as stack:
            subjects = {}
            for build_name, build in builds.items():
                server = start_pinyon(processes, count, build=build)
                sockets = [stack.enter_context(server.connect()) for _ in range(CONNECTIONS)]
                subjects[build_name] = resp_collections.repeat(server, sockets, prepare, commands)
            yield run(case, subjects, warmup=6 * count, seconds=1)

    for case, workload in (("store get", "store-get"), ("store insert with eviction", "store-insert")):
        with Processes() as processes:
            subjects = {
                name: processes.start_worker(build, "store").in_process(workload) for name, build in builds.items()}
            yield run(case, subjects, warmup=1.4, seconds=0.2)


def summarize(case, samples):
    pairs = list(zip(samples["current"], samples["baseline"]))
    ratios = sorted(current["cpu"] / baseline["cpu"] for current, baseline in pairs)
    throughput = statistics.median(current["rate"] / baseline["rate"] for current, baseline in pairs)
    lower, upper = ratios[len(ratios) // 4], ratios[-1 - len(ratios) // 4]
    verdict = "same"
    if lower > 1 + TOLERANCE:
        verdict = "SLOWER"
    elif upper < 1 - TOLERANCE:
        verdict = "faster"
    return [case, duration(median(samples["baseline"], "cpu")), duration(median(samples["current"], "cpu")),
            f"{statistics.median(ratios):.2f}", f"{lower:.2f} to {upper:.2f}", f"{throughput:.2f}", verdict]
