"""Interleaved rounds: the subjects of a comparison take turns, so that a slow period of the machine affects all."""

import statistics
import sys
import time
from dataclasses import dataclass
from pathlib import Path

STARTED = time.monotonic()
ROUNDS = 5


@dataclass(frozen=True)
class Plan:
    """The options that all sections share."""

    quick: bool
    traces: Path
    resp_servers: tuple
    short: bool = False
    rows: tuple = ()
    server: Path | None = None
    baseline_server: Path | None = None
    rivals: tuple | None = None  # None means all.
    turn_seconds: float | None = None
    cli: Path | None = None

    @property
    def rounds(self):
        return 1 if self.quick else ROUNDS

    @property
    def slow_rounds(self):
        """The number of rounds of a measurement that starts new processes for each round."""
        return min(self.rounds, 3)

    def seconds(self, usual):
        return usual / 10 if self.quick else usual


def progress(text):
    minutes, seconds = divmod(int(time.monotonic() - STARTED), 60)
    print(f"[{minutes}:{seconds:02}] {text}", file=sys.stderr, flush=True)


def interleave(plan, case, subjects, warmup, seconds, turns=1):
    """Returns the samples of each subject. `subjects` maps a name to a function that measures for some seconds.

    Many short `turns` per round resolve small differences on a machine whose speed changes from second to second."""
    progress(f"  {case}")
    for _ in range(1 if plan.quick else 2):  # The break between two passes lets the JIT compiler catch up.
        for run in subjects.values():
            run(plan.seconds(warmup / 2))

    samples = {name: [] for name in subjects}
    order = list(subjects)
    for _ in range(plan.rounds * turns):
        for name in order:
            samples[name].append(subjects[name](plan.seconds(seconds / turns)))
        order.reverse()

    for name in subjects:
        rate, cpu = median(samples[name], "rate"), median(samples[name], "cpu")
        progress(f"    {name}: {rate:,.0f}/s, {cpu * 1e6:.3f} µs of CPU each")
    return samples


def per_round(samples, field):
    """Returns one value for each round. A round of several turns counts with the median of its turns."""
    turns = max(1, len(samples) // ROUNDS)
    return [median(samples[first:first + turns], field) for first in range(0, len(samples), turns)]


def median(samples, field):
    return statistics.median(sample[field] for sample in samples)
