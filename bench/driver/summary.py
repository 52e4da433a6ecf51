"""Derives the summary and the README's chart from the tables of the benchmark page.

A run has the data of only its own sections, so the functions here take the page's text, as {section name: text}.
"""

from dataclasses import dataclass

import charts
from markup import read_number, read_tables
from resp_servers import PINYON
from shop_deployment import FUSION, MICROSOFT

STEADY, BUSY, DEPLOYMENT, KILL = "Steady state", "Busy", "Rolling deployment", "Kill"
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
SHOP = OVERVIEW | {
    "CPU per request of a busy shop": ("shop", BUSY, "CPU per request"),
    "CPU per request with cached objects": ("shop", SHOP_PHASES["steady-objects"], "CPU per request"),
    "CPU per request of a busy shop with cached objects": ("shop", SHOP_PHASES["busy-objects"], "CPU per request"),
    "Statements in PostgreSQL": ("shop", STEADY, "Statements"),
    "Memory in a deployment": ("shop", DEPLOYMENT, "Memory"),
    "Queries after a kill (Redis has no replica)": ("shop", KILL, "Queries"),
    "Lost carts after a kill": ("shop", KILL, "Lost carts"),
    "Failed requests after a kill": ("shop", KILL, "Failed requests"),
}
OPERATIONS = {
    "Gets from another node, 32 callers": ("peers", "Case", "get, 32 callers: throughput"),
    "Get in the same process": ("local", "Time", "get"),
    "HybridCache hit of a string": ("hybrid", "Time per hit", "string"),
    "HybridCache hit of a nested object, CPU": ("application", "CPU time", "L1 hit of the object"),
    "HybridCache set of a page, CPU": ("application", "CPU time", "Set of the page"),
    "HybridCache read from a server, CPU": ("clients", "CPU time of application and server", "L2 get, 32 concurrent"),
    "Time until an embedding application is ready": ("startup", "Measure", "Embedded: time to ready"),
    "Pipelined `GET` on one node, CPU": ("resp", "Server CPU time", "GET, pipeline 16"),
    "Pipelined `GET` on three nodes against one, CPU": ("resp", "Server CPU time", "GET, pipeline 16, three nodes"),
    "Pipelined `SADD`, CPU": ("collections", "Server CPU time", "SADD"),
    "Competing Lua scripts, three nodes against one": ("scripts", "Case", "three nodes: throughput"),
    "Memory overhead per entry": ("memory", "Memory", "Overhead per entry"),
    "Memory of an empty server": ("memory", "Memory", "Empty server"),
}


@dataclass(frozen=True)
class Row:
    """The formatted medians of a table row. `others` is {alternative: median}, and `result` can be empty."""

    section: str
    ours: str
    others: dict
    result: str


def select(texts, selection):
    """Returns {description: row}, without the rows of sections that have not been measured."""
    rows = {description: find_row(texts, *place) for description, place in selection.items()}
    return {description: row for description, row in rows.items() if row}


def find_row(texts, section, title, label):
    for header, rows in read_tables(texts.get(section, "")):
        for cells in rows:
            if (header[0], cells[0]) == (title, label):
                return read_row(section, dict(zip(header[1:], cells[1:])))
    return None


def read_row(section, cells):
    """Reads {column: cell}. The first figure is Pinyon's. Its other variants and the columns from Ratio are ignored."""
    result = cells.pop("Result", "")
    rival = cells.pop("Compared with", None)
    medians = {}
    for column, cell in cells.items():
        if column == "Ratio":
            break
        medians[rival if column == "Other" else column] = cell.partition(" (")[0]
    ours, *others = medians
    return Row(section, medians[ours], {name: medians[name] for name in others if not name.startswith(PINYON)}, result)


def draw_overview(texts):
    """Returns the README's chart."""
    rows = {description: [(read_number(median), median)
                          for median in (row.ours, row.others[MICROSOFT], row.others[FUSION])]
            for description, row in select(texts, OVERVIEW).items()}
    rival = ["with Redis", "and invalidation code"]
    columns = {"Pinyon, embedded": ["no cache server,", "no invalidation code"],
               "MS HybridCache": rival, "FusionCache": rival}
    notes = ["Medians of the rounds, on two shared cores. Memory includes Redis."]
    return charts.table_chart("A shop with three instances on PostgreSQL (lower is better)", columns, rows, notes)
