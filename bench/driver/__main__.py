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
import file_tables
import files
import group_calls
import hot
import http_rows
import http_servers
import http_speed
import http_tables
import instructions
import isolation
import join
import loaders
import memory
import origin
import outages
import paired
import proxy
import publish
import quiet
import resp
import resp_collections
import resp_servers
import scale
import scripts
import shop
import speed
import startup
import typed_reads
import workloads
from builds import ARTIFACTS, ROOT
from rounds import Plan, progress

# The function that measures each section, and the programs that it needs besides dotnet.
SECTIONS = {
    "http": (http_speed.measure, ["go", "nginx", "openssl"]),
    "origin": (origin.measure, ["go", "nginx"]),
    "files": (files.measure, ["go", "nginx"]),
    "hot": (hot.measure, ["go"]),
    "shop": (shop.measure, ["redis-server"]),
    "application": (application.measure, ["redis-server"]),
    "dependencies": (dependencies.measure, ["redis-server"]),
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
    "clients": (clients.measure, ["redis-server"]),
    "startup": (startup.measure, ["redis-server"]),
    "outages": (outages.measure, ["redis-server"]),
    "quiet": (quiet.measure, ["redis-server", "unshare", "ip"]),
    "groups": (group_calls.measure, ["go"]),
    "typed": (typed_reads.measure, []),
    "loaders": (loaders.measure, []),
    "eviction": (eviction.measure, []),
    "failover": (failover.measure, []),
    "join": (join.measure, []),
    "scale": (scale.measure, ["etcd", "redis-server"]),
}
NATIVE_SECTIONS = {"clients", "instructions", "join", "memory", "proxy", "scale", "scripts", "workloads"}
# These measure the native server, or the program that --server names.
HTTP_SECTIONS = {"http", "origin", "files", "hot"}


def existing_file(text):
    if not Path(text).is_file():
        raise argparse.ArgumentTypeError(f"{text} is not a file")
    return Path(text).resolve()


def positive_seconds(text):
    if not 0 < float(text) <= 60:
        raise argparse.ArgumentTypeError("must be above 0 and at most 60")
    return float(text)


def rival_names(text):
    names = [] if text == "none" else text.lower().split(",")
    if unknown := set(names) - set(http_servers.RIVALS):
        raise argparse.ArgumentTypeError(f"unknown rival '{min(unknown)}'")
    return tuple(http_servers.RIVALS[name] for name in names)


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
                        help=f"measure and print only these rows of the application section ("
                             f"{', '.join(application.ROWS)}), or of the http section ({', '.join(http_rows.NAMES)}, "
                             "patterns such as 'put-*', and 'aims' for the rows that have an aim)")
    parser.add_argument("--no-build", action="store_true", help="use the existing builds of this checkout")
    parser.add_argument("--traces", type=Path, metavar="DIR",
                        default=os.environ.get("PINYON_TRACES") or ROOT / "artifacts" / "traces",
                        help="the output of bench/traces/convert.py (default: PINYON_TRACES or artifacts/traces)")
    parser.add_argument("--resp-servers", metavar="PROGRAM:...", default=os.environ.get("PINYON_RESP_SERVERS"),
                        help="the Redis, Valkey and Garnet programs to compare with (default: "
                             f"PINYON_RESP_SERVERS, or {', '.join(resp_servers.DEFAULT_PROGRAMS)} if they are on PATH)")
    parser.add_argument("--baseline", type=Path, metavar="DIR",
                        help="instead of writing the page, compare this checkout with another one, built in Release")
    parser.add_argument("--publish", nargs="*", type=existing_file, metavar="RESULT",
                        help="measure nothing, and write these saved results to the pages, such as "
                             "artifacts/bench/results/http.json; without any, only derive the pages again")
    group = parser.add_argument_group("the sections http, origin, files and hot (these options change no page)")
    group.add_argument("--server", type=existing_file, metavar="PROGRAM",
                       help="measure this native pinyon-server or pinyon-server.dll instead of building one")
    group.add_argument("--cli", type=existing_file, metavar="PROGRAM",
                       help="in files, time this pinyon command or Pinyon.Cli.dll instead of artifacts/native/pinyon")
    group.add_argument("--baseline-server", type=existing_file, metavar="PROGRAM",
                       help="measure this server too, and add pipelined Redis commands to the http section")
    group.add_argument("--rivals", type=rival_names, metavar="NAME,...",
                       help=f"compare only with these of {', '.join(http_servers.RIVALS)}, or with 'none'")
    group.add_argument("--seconds", type=positive_seconds, metavar="SECONDS",
                       help=f"a server's time in each round (default: {http_speed.TURN_SECONDS} in http, "
                            f"{hot.TURN_SECONDS} in hot, {files.TURN_SECONDS} for warm files, and "
                            f"{origin.SMALL_TURN_SECONDS} for origin's small values)")
    arguments = parser.parse_args()

    for name in set(arguments.sections) - set(SECTIONS):
        parser.error(f"unknown section '{name}'")
    if arguments.short and arguments.sections != ["application"]:
        parser.error("--short applies only to the section 'application'")
    if arguments.rows and arguments.sections not in (["application"], ["http"]):
        parser.error("--rows applies to one of the sections 'application' and 'http'")
    for name in arguments.rows:
        if not (http_rows.select([name]) if arguments.sections == ["http"] else name in application.ROWS):
            parser.error(f"unknown row '{name}'")
    http_options = (arguments.server, arguments.cli, arguments.baseline_server, arguments.rivals, arguments.seconds)
    arguments.has_http_options = any(option is not None for option in http_options)
    if arguments.publish is not None and (arguments.sections or arguments.quick or arguments.baseline):
        parser.error("--publish measures nothing, so it takes no sections, --quick or --baseline")
    if arguments.has_http_options and not set(arguments.sections or SECTIONS) <= HTTP_SECTIONS:
        parser.error("--server, --cli, --baseline-server, --rivals and --seconds apply only to http, origin, files "
                     "and hot")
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


def build_pinyon(names, plan):
    if set(names) <= {"groups", "loaders", "typed"}:
        progress("Building bench/Pinyon.Benchmarks")
        builds.dotnet_build("bench/Pinyon.Benchmarks")
    elif set(names) - HTTP_SECTIONS:
        builds.build_current()
    elif "http" in names and (plan.rivals is None or http_servers.KESTREL in plan.rivals):
        progress("Building the bare Kestrel")
        builds.dotnet_build("bench/Pinyon.Benchmarks")
    if {"dependencies", "outages", "quiet", "scale", "shop", "startup"} & set(names):
        builds.build_precompiled()
    if NATIVE_SECTIONS & set(names) or (HTTP_SECTIONS & set(names) and not plan.server):
        builds.build_native()
    elif "dump" in names:
        builds.build_command()


def measure(names, plan, results_directory, root, build):
    """Measures the sections, and returns those that failed. With a `root`, writes each to the pages below it."""
    programs = [program for name in names for program in SECTIONS[name][1]]
    require(["dotnet", *programs])
    if "eviction" in names and not eviction.find_traces(plan):
        print(f"Skipping eviction: {plan.traces} has no traces. Run bench/traces/convert.py.", file=sys.stderr)
        names = [name for name in names if name != "eviction"]
    if build:
        build_pinyon(names, plan)
    if {"peers", "groups"} & set(names):
        builds.build_go(builds.GROUPCACHE)
    if "files" in names:
        builds.build_go(builds.FILES)
    if (HTTP_SECTIONS - {"files"}) & set(names):
        builds.build_go(builds.LOAD)
        builds.build_go(builds.GO_SERVER)

    failed = []
    results_directory.mkdir(parents=True, exist_ok=True)
    for name in names:
        progress(f"Section {name}")
        try:
            result = {"section": name, "environment": environment.describe(plan), "data": SECTIONS[name][0](plan)}
            file = results_directory / f"{name}.json"
            file.write_text(json.dumps(result, indent=1))
            progress(f"  Saved {file.relative_to(ROOT)}")
            result = json.loads(file.read_text())  # The renderers expect JSON types.
            if name == "files":
                print(file_tables.report(result["data"]), flush=True)
            elif name in HTTP_SECTIONS:
                print(http_tables.report(name, result["data"]), flush=True)
                if result["data"].get("failed"):
                    raise RuntimeError(f"These rows failed: {','.join(result['data']['failed'])}")
            if root:
                publish.write_section(root, name, result)
                progress(f"  Updated {(root / publish.RESULTS).relative_to(ROOT)}")
        except Exception:
            traceback.print_exc()
            failed.append(name)
    return failed


def main():
    arguments = parse_arguments()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # Unwinds the stack, which stops the child processes.
    _, max_open_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max_open_files, max_open_files))
    plan = Plan(arguments.quick, arguments.traces.resolve(), arguments.resp_servers, arguments.short, arguments.rows,
                arguments.server, arguments.baseline_server, arguments.rivals, arguments.seconds, arguments.cli)
    output = ARTIFACTS / "quick" if arguments.quick else ARTIFACTS

    if arguments.publish is not None:
        try:
            publish.write_saved_results(ROOT, arguments.publish)
        except ValueError as error:
            sys.exit(f"Nothing was written: {error}.")
        print(f"Wrote {publish.RESULTS} and {publish.MANUAL_PAGE}.")
        return

    if arguments.baseline:
        require(["dotnet", "go"])
        builds.build_go(builds.LOAD)
        if not arguments.no_build:
            builds.build_current()
        paired.compare(plan, builds.build_baseline(arguments.baseline.resolve()), output)
        return

    if arguments.sections == ["application"] and (plan.short or plan.rows):
        require(["dotnet", *SECTIONS["application"][1]])
        if not arguments.no_build:
            builds.dotnet_build("bench/Pinyon.Benchmarks")
        print(application.summarize(application.measure(plan)))
        return

    root = output if arguments.quick else ROOT
    is_partial = plan.rows or plan.rivals is not None  # Such a run must not replace the result of a whole one.
    failed = measure(arguments.sections or list(SECTIONS), plan, output / ("partial" if is_partial else "results"),
                     None if plan.rows or arguments.has_http_options else root, not arguments.no_build)
    if failed:
        sys.exit(f"Some sections failed. Repeat them with: bench/run.sh {' '.join(failed)}")


try:
    main()
except KeyboardInterrupt:
    sys.exit(130)
