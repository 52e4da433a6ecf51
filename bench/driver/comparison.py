"""States the uncertainty of a figure, and decides whether a difference is larger than the noise.

The rule is a sign test. The subjects take turns, so the figures of one round share the state of the machine and are
compared with each other. Of two equal subjects, one is ahead in all five rounds in 1 of 16 comparisons. With fewer
rounds that would happen too often, so every round of one subject must then be ahead of every round of the other.
"""

import itertools
import statistics

WIN, TIE, LOSS = "win", "tie", "loss"
MIN_PAIRED_ROUNDS = 5
# Two processes of one program differ by a few percent in every round, because compiled code and memory layout vary.
MIN_DIFFERENCE = 0.05


def spread(values, format):
    """Returns the median and the range of the rounds, such as "1.50 µs (1.42–1.71)". `format` formats one value."""
    middle, lowest, highest = map(format, (statistics.median(values), min(values), max(values)))
    if lowest == highest:
        return middle
    units = {text.lstrip("-0123456789.,") for text in (middle, lowest, highest)}
    unit = units.pop() if len(units) == 1 else ""
    separator = " to " if min(values) < 0 else "–"
    return f"{middle} ({lowest.removesuffix(unit)}{separator}{highest.removesuffix(unit)})"


def verdict(ours, theirs, higher_is_better=False):
    """Returns "win", "tie" or "loss" for `ours`. Both arguments have one number per round, in the same order."""
    our_median, their_median = statistics.median(ours), statistics.median(theirs)
    if abs(our_median - their_median) <= MIN_DIFFERENCE * min(abs(our_median), abs(their_median)):
        return TIE
    pairs = pair_rounds(ours, theirs)
    if all(our < their for our, their in pairs):
        return LOSS if higher_is_better else WIN
    if all(our > their for our, their in pairs):
        return WIN if higher_is_better else LOSS
    return TIE


def pair_rounds(ours, theirs):
    """Returns the pairs of figures that `verdict` compares."""
    is_paired = len(ours) == len(theirs) >= MIN_PAIRED_ROUNDS
    return list(zip(ours, theirs) if is_paired else itertools.product(ours, theirs))
