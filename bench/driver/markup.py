"""Formats figures and Markdown tables, and reads them back."""

import re

from comparison import LOSS, TIE, WIN

RESULT_CELLS = {WIN: "win", TIE: "tie", LOSS: "**loss**"}
UNITS = {"": 1, "/s": 1, "ns": 1e-9, "µs": 1e-6, "ms": 1e-3, "s": 1, "B": 1, "MB": 2**20}


def number(value):
    """Formats a value with three significant digits, and without an exponent."""
    rounded = float(f"{value:.3g}")
    if abs(rounded) >= 100:
        return f"{rounded:,.0f}"
    return f"{rounded:.1f}" if abs(rounded) >= 10 else f"{rounded:.2f}"


def duration(seconds):
    for unit, factor in (("ns", 1e9), ("µs", 1e6), ("ms", 1e3)):
        if seconds * factor < 999.5:
            return f"{number(seconds * factor)} {unit}"
    return f"{number(seconds)} s"


def rate(per_second):
    return f"{number(per_second)}/s"


def size(count):
    return f"{count / 2**20:,.0f} MB" if count >= 2**20 else f"{count:,.0f} B"


def percent(share):
    return f"{share:.1%}".replace("-0.0%", "0.0%")


def table(header, rows, text_columns=1):
    """Returns a table whose first `text_columns` columns are aligned left, and the others right."""
    alignment = ["---" if index < text_columns else "--:" for index in range(len(header))]
    return "\n".join(f"| {' | '.join(row)} |" for row in (header, alignment, *rows))


def read_number(figure):
    """Returns the value of a formatted count, duration, rate or size."""
    digits, unit = re.fullmatch(r"([\d,.]+) ?(.*)", figure).groups()
    return float(digits.replace(",", "")) * UNITS[unit]


def read_tables(text):
    """Yields the header and the rows of each table in a text."""
    for block in text.split("\n\n"):
        if block.startswith("|"):
            header, _, *rows = ([cell.strip() for cell in line.split("|")[1:-1]] for line in block.splitlines())
            yield header, rows
