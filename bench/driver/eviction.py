"""The eviction section: replays request traces through Pinyon's store, and reads other policies from reference.csv."""

import csv
import subprocess
import tempfile
from pathlib import Path

from builds import HIT_RATES
from rounds import progress

DEFAULT_POLICY = "Pinyon w-tinylfu"
LRU = "LRU"
OPTIMUM = "Optimum"

# The rows of reference.csv that the page shows: (source without its revision, policy) and the name on the page.
REFERENCES = {
    ("own-cpp-sim", "OPT"): OPTIMUM,
    ("libCacheSim", "LRU"): LRU,
    ("libCacheSim", "ARC"): "ARC",
    ("libCacheSim", "LIRS"): "LIRS",
    ("libCacheSim", "S3FIFO-1"): "S3-FIFO",
    ("libCacheSim", "SIEVE"): "SIEVE",
    ("Caffeine", "Caffeine"): "Caffeine",
    ("BitFaster.Caching", "BF-ConcurrentLfu"): "BitFaster ConcurrentLfu",
}


def measure(plan):
    """Returns the miss ratios as {policy: {trace: {cache size: ratio}}}, and the source of each reference policy."""
    ratios, sources = {}, {}
    for row in replay(plan):
        add(ratios, f"Pinyon {row['policy']}", row)
    for row in read_rows(plan.traces / "reference.csv"):
        name = REFERENCES.get((row["source"].split("@")[0], row["policy"]))
        if name and row["trace"] in ratios[DEFAULT_POLICY]:
            add(ratios, name, row)
            sources[name] = row["source"]
    return {"miss_ratios": ratios, "sources": sources}


def replay(plan):
    traces = sorted(plan.traces.glob("*.keys.zzd.gz"), key=lambda file: file.stat().st_size)
    if plan.quick:
        traces = traces[:3]
    with tempfile.TemporaryDirectory() as directory:
        output = Path(directory) / "ratios.csv"
        for trace in (file.name.split(".")[0] for file in traces):
            progress(f"  {trace}")
            command = ["dotnet", HIT_RATES, "--traces", plan.traces, "--trace", trace, "--driver", "store"]
            subprocess.run([*command, "--out", output], stdout=subprocess.DEVNULL, check=True)
            yield from read_rows(output)


def read_rows(file):
    return list(csv.DictReader(file.read_text().splitlines()))


def add(ratios, policy, row):
    ratios.setdefault(policy, {}).setdefault(row["trace"], {})[row["cache_size"]] = float(row["miss_ratio"])
