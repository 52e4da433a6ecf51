"""Describes the machine, the revision and the versions that a result was measured with."""

import datetime
import functools
import os
import platform
import re
import subprocess
import time
from pathlib import Path

from builds import ROOT

START_DATE = datetime.date.today().isoformat()
PACKAGES = ("Microsoft.Extensions.Caching.Hybrid", "ZiggyCreatures.FusionCache",
            "Microsoft.Extensions.Caching.StackExchangeRedis", "StackExchange.Redis")


def describe(plan):
    version = find(r"<Version\w*>(.*?)<", (ROOT / "Directory.Build.props").read_text())
    return {
        "date": START_DATE,
        "pinyon": f"{version}+{revision(ROOT)}",
        "machine": machine(),
        "versions": versions(),
        "rounds": plan.rounds,
        "background_load": background_load(),
    }


@functools.cache
def revision(checkout):
    git = ["git", "--no-optional-locks", "-C", checkout]
    commit = output(*git, "rev-parse", "--short", "HEAD") or "unknown"
    changes = output(*git, "status", "--porcelain", "--", "src", "bench", ":!bench/results*")
    return f"{commit} with uncommitted changes" if changes else commit


def machine():
    cpu = Path("/proc/cpuinfo").read_text()
    model = find(r"model name\s*: (.*)", cpu) or platform.machine()
    kind = "virtual cores" if "hypervisor" in cpu else "cores"
    gigabytes = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
    kernel = platform.release().split("-")[0]
    return f"{model}, {len(os.sched_getaffinity(0))} {kind}, {gigabytes:.0f} GB of memory, Linux {kernel}"


@functools.cache
def versions():
    packages = (ROOT / "Directory.Packages.props").read_text()
    found = {
        ".NET": find(r"Microsoft\.NETCore\.App (11\.\S+)", output("dotnet", "--list-runtimes")),
        "Redis": find(r" v=(\S+)", output("redis-server", "--version")),
        "groupcache": output("dpkg-query", "-W", "-f", "${Version}", "golang-github-golang-groupcache-dev"),
        "Go": find(r" go(\d\S+)", output("go", "version")),
        "grpc-go": output("dpkg-query", "-W", "-f", "${Version}", "golang-google-grpc-dev"),
        "nginx": output("dpkg-query", "-W", "-f", "${Version}", "nginx"),
        "twemproxy": output("dpkg-query", "-W", "-f", "${Version}", "nutcracker"),
        **{name: find(rf'"{re.escape(name)}" Version="\[(.*?)\]"', packages) for name in PACKAGES},
    }
    return ", ".join(f"{name} {version}" for name, version in found.items() if version)


def background_load():
    """Returns the share of the machine's CPU time that other programs use now, from 0 to 1."""
    def read_ticks():
        ticks = [int(field) for field in Path("/proc/stat").read_text().split()[1:9]]
        return sum(ticks), ticks[3] + ticks[4]

    total_before, idle_before = read_ticks()
    time.sleep(0.5)
    total, idle = read_ticks()
    return 1 - (idle - idle_before) / max(1, total - total_before)


def find(pattern, text):
    matches = re.findall(pattern, text)
    return matches[-1] if matches else None


def output(*command):
    try:
        return subprocess.run(command, capture_output=True, text=True).stdout.strip()
    except FileNotFoundError:
        return ""
