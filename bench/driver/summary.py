"""Finds rows in the tables of bench/results.md, and derives the README's chart from them.

A run has the data of only its own sections, so the functions here take the page's text, as {section name: text}.
"""

from dataclasses import dataclass

import charts
from markup import read_number, read_tables
from resp_servers import PINYON
from shop_deployment import FUSION, MICROSOFT

STEADY, BUSY, DEPLOYMENT, KILL = "Steady state", "Busy", "Rolling deployment", "An instance is killed"
SHOP_PHASES = {"cold": "Cold start", "steady": STEADY, "busy": BUSY, "steady-objects": f"{STEADY}, objects",
               "busy-objects": f"{BUSY}, objects", "deployment": DEPLOYMENT, "kill": KILL}

# A selection maps a description to a row of the page: its section, the first header cell of its table, and its label.
OVERVIEW = {
    "Stale pages": ("shop", STEADY, "Stale responses"),
    "Database queries": ("shop", STEADY, "Queries"),
    "p99 latency": ("shop", STEADY, "p99 latency"),
    "CPU per request": ("shop", STEADY, "CPU per request"),
    "Memory": ("shop", STEADY, "Memory"),
    "CPU per request in a deployment": ("shop", DEPLOYMENT, "CPU per request"),
}


@dataclass(frozen=True)
class Row:
    """The formatted medians of a table row. `others` is {alternative: median}, and `result` can be empty."""

    ours: str
    others: dict
    result: str


def find_rows(texts, section, title, label):
    """Returns {column: cell} for each row with that label, in the tables whose first header cell is `title`."""
    return [dict(zip(header[1:], cells[1:]))
            for header, rows in read_tables(texts.get(section, "")) if header[0] == title
            for cells in rows if cells[0] == label]


def read_row(cells):
    """Reads {column: cell}. The first figure is Pinyon's. Its other variants and the columns from Ratio are ignored."""
    result = cells.pop("Result", "")
    rival = cells.pop("Compared with", None)
    medians = {}
    for column, cell in cells.items():
        if column == "Ratio":
            break
        medians[rival if column == "Other" else column] = cell.partition(" (")[0]
    ours, *others = medians
    return Row(medians[ours], {name: medians[name] for name in others if not name.startswith(PINYON)}, result)


def draw_overview(texts):
    """Returns the README's chart."""
    found = {description: read_row(cells)
             for description, place in OVERVIEW.items() for cells in find_rows(texts, *place)}
    rows = {description: [(read_number(median), median)
                          for median in (row.ours, row.others[MICROSOFT], row.others[FUSION])]
            for description, row in found.items()}
    rival = ["with Redis", "and invalidation code"]
    columns = {"Pinyon, embedded": ["no cache server,", "no invalidation code"],
               "MS HybridCache": rival, "FusionCache": rival}
    notes = ["Medians of the rounds, on two shared cores. Memory includes Redis."]
    return charts.table_chart("A shop with three instances on PostgreSQL (lower is better)", columns, rows, notes)
