"""The command line of bench/run.sh: builds, measures the sections, and writes each section to the pages."""

import argparse
import json
import os
import resource
import shutil
import signal
import sys
import traceback
from pathlib import Path

import application
import builds
import clients
import contention
import dependencies
import dump
import environment
import eviction
import failover
import instructions
import isolation
import join
import memory
import outages
import page
import paired
import proxy
import quiet
import resp
import resp_collections
import resp_servers
import scale
import scripts
import shop
import speed
import startup
import workloads
from builds import ARTIFACTS, ROOT
from rounds import Plan, progress

# The function that measures each section, and the programs that it needs besides dotnet.
SECTIONS = {
    "shop": (shop.measure, ["redis-server"]),
    "application": (application.measure, ["redis-server"]),
    "dependencies": (dependencies.measure, ["redis-server"]),
    "http": (speed.measure_http, ["wrk"]),
    "dump": (dump.measure, ["time"]),
    "peers": (speed.measure_peers, ["go"]),
    "resp": (resp.measure, ["redis-server", "redis-benchmark", "taskset"]),
    "instructions": (instructions.measure, ["redis-benchmark", "taskset", "valgrind", "vgdb"]),
    "proxy": (proxy.measure, ["redis-server", "redis-benchmark", "nutcracker", "taskset"]),
    "collections": (resp_collections.measure, ["redis-server", "taskset", "ss"]),
    "scripts": (scripts.measure, ["redis-server", "redis-benchmark", "taskset"]),
    "contention": (contention.measure, ["redis-benchmark", "taskset"]),
    "workloads": (workloads.measure, ["redis-benchmark", "taskset"]),
    "isolation": (isolation.measure, []),
    "redis": (speed.measure_redis, ["redis-server"]),
    "memory": (memory.measure, ["redis-server"]),
    "hybrid": (speed.measure_hybrid, []),
    "clients": (clients.measure, ["redis-server"]),
    "startup": (startup.measure, ["redis-server"]),
    "outages": (outages.measure, ["redis-server"]),
    "quiet": (quiet.measure, ["redis-server", "unshare", "ip"]),
    "local": (speed.measure_local, ["go"]),
    "eviction": (eviction.measure, []),
    "failover": (failover.measure, []),
    "join": (join.measure, []),
    "scale": (scale.measure, ["etcd", "redis-server"]),
}
NATIVE_SECTIONS = {"clients", "instructions", "join", "memory", "proxy", "scale", "scripts", "workloads"}


def parse_arguments():
    parser = argparse.ArgumentParser(
        prog="bench/run.sh", description="Measures Pinyon beside other caches and writes the benchmark pages.")
    parser.add_argument("sections", nargs="*", metavar="SECTION",
                        help=f"measure and rewrite only these sections: {', '.join(SECTIONS)}")
    parser.add_argument("--quick", action="store_true",
                        help="a smoke test with meaningless figures; writes only to artifacts/bench/quick")
    parser.add_argument("--short", action="store_true",
                        help="measure the application section within a minute, and print it instead of writing it")
    parser.add_argument("--rows", type=lambda text: tuple(text.split(",")), default=(), metavar="ROW,...",
                        help=f"measure and print only these rows of that section: {', '.join(application.ROWS)}")
    parser.add_argument("--no-build", action="store_true", help="use the existing builds of this checkout")
    parser.add_argument("--traces", type=Path, metavar="DIR",
                        default=os.environ.get("PINYON_TRACES") or ROOT / "artifacts" / "traces",
                        help="the output of bench/traces/convert.py (default: PINYON_TRACES or artifacts/traces)")
    parser.add_argument("--resp-servers", metavar="PROGRAM:...", default=os.environ.get("PINYON_RESP_SERVERS"),
                        help="the Redis, Valkey and Garnet programs to compare with (default: "
                             f"PINYON_RESP_SERVERS, or {', '.join(resp_servers.DEFAULT_PROGRAMS)} if they are on PATH)")
    parser.add_argument("--baseline", type=Path, metavar="DIR",
                        help="instead of writing the page, compare this checkout with another one, built in Release")
    arguments = parser.parse_args()

    for name in set(arguments.sections) - set(SECTIONS):
        parser.error(f"unknown section '{name}'")
    for name in set(arguments.rows) - set(application.ROWS):
        parser.error(f"unknown row '{name}'")
    if (arguments.short or arguments.rows) and arguments.sections != ["application"]:
        parser.error("--short and --rows apply only to the section 'application'")
    if arguments.baseline and arguments.sections:
        parser.error("--baseline cannot be combined with sections")
    try:
        arguments.resp_servers = resp_servers.find_programs(arguments.resp_servers)
    except ValueError as error:
        parser.error(str(error))
    return arguments


def require(programs):
    missing = sorted({program for program in programs if not shutil.which(program)})
    if missing:
        sys.exit(f"Missing programs: {', '.join(missing)}. bench/README.md lists the packages to install.")


def measure(names, plan, results_directory, target, build):
    """Measures the sections, writes each to the page at `target`, and returns the names of those that failed."""
    programs = [program for name in names for program in SECTIONS[name][1]]
    require(["dotnet", *programs])
    if "eviction" in names and not eviction.find_traces(plan):
        print(f"Skipping eviction: {plan.traces} has no traces. Run bench/traces/convert.py.", file=sys.stderr)
        names = [name for name in names if name != "eviction"]
    if build:
        builds.build_current()
        if {"dependencies", "outages", "quiet", "scale", "shop", "startup"} & set(names):
            builds.build_precompiled()
        if NATIVE_SECTIONS & set(names):
            builds.build_native()
        elif "dump" in names:
            builds.build_command()
    if "go" in programs:
        builds.build_groupcache()

    failed = []
    results_directory.mkdir(parents=True, exist_ok=True)
    for name in names:
        progress(f"Section {name}")
        try:
            result = {"environment": environment.describe(plan), "data": SECTIONS[name][0](plan)}
            result_json = json.dumps(result, indent=1)
            (results_directory / f"{name}.json").write_text(result_json)
            page.write_section(target, name, json.loads(result_json))  # The renderers expect JSON types.
            progress(f"  Updated {target.relative_to(ROOT)}")
        except Exception:
            traceback.print_exc()
            failed.append(name)
    return failed


def main():
    arguments = parse_arguments()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # Unwinds the stack, which stops the child processes.
    _, max_open_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max_open_files, max_open_files))
    plan = Plan(arguments.quick, arguments.traces.resolve(), arguments.resp_servers, arguments.short, arguments.rows)
    output = ARTIFACTS / "quick" if arguments.quick else ARTIFACTS

    if arguments.baseline:
        require(["dotnet", "wrk"])
        if not arguments.no_build:
            builds.build_current()
        paired.compare(plan, builds.build_baseline(arguments.baseline.resolve()), output)
        return

    if plan.short or plan.rows:
        require(["dotnet", *SECTIONS["application"][1]])
        if not arguments.no_build:
            builds.dotnet_build("bench/Pinyon.Benchmarks")
        print(application.summarize(application.measure(plan)))
        return

    target = (output if arguments.quick else ROOT / "docs" / "reference") / "benchmarks.md"
    failed = measure(arguments.sections or list(SECTIONS), plan, output / "results", target, not arguments.no_build)
    if failed:
        sys.exit(f"Some sections failed. Repeat them with: bench/run.sh {' '.join(failed)}")


try:
    main()
except KeyboardInterrupt:
    sys.exit(130)
