"""Prints the CPU time and the context switches of an application's calls to another member. It changes no page."""

import argparse
import re
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path

from application import CREATE_TABLE, MICROSOFT, PINYON, Deployment, Sample
from builds import CURRENT
from markup import duration, table
from postgres import Postgres
from processes import Processes, Worker
from rounds import Plan, interleave, median

CALLERS = 32
WARMUP_SECONDS, ROUND_SECONDS, TURNS = 12, 1.2, 3

Run = Callable[[float], Sample]


def count_switches(workers: list[Worker]) -> dict[Path, int]:
    """Returns how often each thread has gone to sleep. Preemptions depend on the machine's load, and do not count."""
    counts = {}
    for worker in workers:
        for status in Path(f"/proc/{worker.process.pid}/task").glob("*/status"):
            with suppress(OSError):  # The thread has ended.
                counts[status] = int(re.findall(r"\bvoluntary_ctxt_switches:\s+(\d+)", status.read_text())[0])
    return counts


def with_switches(run: Run, caller: Worker, others: list[Worker], seconds: float) -> Sample:
    before = count_switches([caller, *others])
    sample = run(seconds)
    for field, workers in (("caller", [caller]), ("others", others)):
        switches = sum(count - before.get(thread, 0) for thread, count in count_switches(workers).items())
        sample[field] = switches / sample["operations"]
    return sample


def report(row: str, subjects: dict[str, Run]) -> None:
    plan = Plan(quick=False, traces=Path(), resp_servers=())
    results = interleave(plan, row, subjects, WARMUP_SECONDS, ROUND_SECONDS, TURNS)
    rival = median(next(iter(results.values())), "cpu")
    print(table([row, "CPU time", "Ratio", "Switches of the caller", "Of the other instances"], [
        [name, duration(median(samples, "cpu")), f"{median(samples, 'cpu') / rival:.2f}",
         f"{median(samples, 'caller'):.2f}", f"{median(samples, 'others'):.2f}"] for name, samples in results.items()]))


def measure_gets() -> None:
    with Processes() as processes:
        caller, owner = processes.start_embedded_pair(CURRENT, "remote-gets")
        report("gets", {name: partial(with_switches, caller.remote(name, CALLERS, owner.process), caller, [owner])
                        for name in ("bytes", "json", "typed")})


def measure_application_row(row: str) -> None:
    with Postgres() as database, Processes() as processes:
        database.execute(CREATE_TABLE)
        subjects: dict[str, Run] = {}
        for cache in (MICROSOFT, PINYON):
            deployment = Deployment(processes, database, cache, relay=None)
            for instance in deployment.instances:
                instance.read_line()
            caller, *others = deployment.instances
            subjects[cache] = partial(with_switches, partial(deployment.run, row), caller, others)
        report(row, subjects)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("row", choices=["gets", "miss-page", "save"])
    row = parser.parse_args().row
    if row == "gets":
        measure_gets()
    else:
        measure_application_row(row)


if __name__ == "__main__":
    main()
