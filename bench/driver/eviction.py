"""The eviction section: replays request traces through Pinyon's store, and reads other policies from reference.csv."""

import csv
import subprocess
import tempfile
from pathlib import Path

from builds import HIT_RATES, ROOT
from rounds import progress

REFERENCE_FILE = ROOT / "bench" / "traces" / "reference.csv"
DEFAULT_POLICY = "Pinyon w-tinylfu"
LRU = "LRU"
OPTIMUM = "OPT"
# The traces whose results guided the design and the parameters of the default policy.
TUNING_TRACES = {"corda", "cpio", "mooncake-conv", "oltp", "orm-busy", "p3", "scarab", "web12"}


def measure(plan):
    """Returns {policy: [{trace: {cache size: miss ratio}} per round]}, and the source of each cited policy."""
    traces = find_traces(plan)[:3 if plan.quick else None]
    cited = [row for row in read_rows(REFERENCE_FILE) if row["trace"] in traces]
    results = {policy: [ratios] for policy, ratios in group_by_policy(cited).items()}
    for seed in range(plan.slow_rounds):
        progress(f"  Round {seed + 1}")
        for policy, ratios in group_by_policy(replay(plan, traces, seed)).items():
            results.setdefault(f"Pinyon {policy}", []).append(ratios)
    return {"miss_ratios": results, "sources": {row["policy"]: row["source"] for row in cited}}


def find_traces(plan):
    """Returns the names of the available traces, smallest first."""
    files = sorted(plan.traces.glob("*.keys.zzd.gz"), key=lambda file: file.stat().st_size)
    return [file.name.split(".")[0] for file in files]


def replay(plan, traces, seed):
    with tempfile.TemporaryDirectory() as directory:
        output = Path(directory) / "ratios.csv"
        command = ["dotnet", HIT_RATES, "--traces", plan.traces, "--trace", ",".join(traces), "--driver", "store",
                   "--seed", str(seed), "--jobs", "2", "--out", output]
        subprocess.run(command, stdout=subprocess.DEVNULL, check=True)
        return read_rows(output)


def read_rows(file):
    return list(csv.DictReader(file.read_text().splitlines()))


def group_by_policy(rows):
    ratios = {}
    for row in rows:
        ratios.setdefault(row["policy"], {}).setdefault(row["trace"], {})[row["cache_size"]] = float(row["miss_ratio"])
    return ratios
