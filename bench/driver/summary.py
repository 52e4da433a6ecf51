"""Derives the summary and the README's chart from the tables of the benchmark pages.

A run has the data of only its own sections, so the functions here take the pages' text, as {section name: text}.
"""

from dataclasses import dataclass, replace

import charts
import shop
from comparison import LOSS, TIE, WIN
from markup import RESULT_CELLS, read_number, read_tables
from resp_servers import PINYON

RESULTS = {cell: result for result, cell in RESULT_CELLS.items()}
SHOP_PHASES = {"cold": "Cold start", "steady": "Steady state", "deployment": "Rolling deployment", "kill": "Kill"}
STEADY, DEPLOYMENT, KILL = SHOP_PHASES["steady"], SHOP_PHASES["deployment"], SHOP_PHASES["kill"]

# The rows of the summary: a description, and the section, the first header cell and the label of a row in the tables.
HEADLINES = [
    ("Gets from another node, 32 callers", "peers", "Case", "get, 32 callers: throughput"),
    ("Get in the same process", "local", "Time", "get"),
    ("HybridCache hit of a string", "hybrid", "Time per hit", "string"),
    ("HybridCache read from a server, CPU", "clients", "CPU time of application and server", "L2 get, 32 concurrent"),
    ("Shop in steady state, stale responses", "shop", STEADY, "Stale responses"),
    ("Shop in steady state, CPU", "shop", STEADY, "CPU per request"),
    ("Shop in steady state, memory", "shop", STEADY, "Memory"),
    ("Shop during a deployment, CPU", "shop", DEPLOYMENT, "CPU per request"),
    ("Shop after a kill, queries (Redis has no replica)", "shop", KILL, "Queries"),
    ("Time until an embedding application is ready", "startup", "Measure", "Embedded: time to ready"),
    ("Pipelined `GET` on one node, CPU", "resp", "Server CPU time", "GET, pipeline 16"),
    ("Pipelined `GET` on three nodes against one, CPU", "resp", "Server CPU time", "GET, pipeline 16, three nodes"),
    ("Pipelined `SADD`, CPU", "collections", "Server CPU time", "SADD"),
    ("Competing Lua scripts, three nodes against one", "scripts", "Case", "three nodes: throughput"),
    ("Memory overhead per entry", "memory", "Memory", "Overhead per entry"),
    ("Memory of an empty server", "memory", "Memory", "Empty server"),
]


@dataclass(frozen=True)
class Row:
    """A table row with results. `medians` is {cache: formatted figure}, and `results` is {Pinyon variant: result}."""

    title: str
    label: str
    medians: dict
    results: dict


def read_rows(text):
    """Returns the rows of a section's tables that have a win, a tie or a loss."""
    rows = [read_row(header, cells) for header, table_rows in read_tables(text) for cells in table_rows]
    return [row for row in rows if row.results]


def read_row(header, cells):
    figures = dict(zip(header[1:], cells[1:]))
    if "Result" in figures:  # `Page.comparisons` wrote this table.
        results = {PINYON: RESULTS[figures.pop("Result")]}
        del figures["Ratio"]
        if "Other" in figures:
            rival = figures.pop("Compared with")
            figures[rival] = figures.pop("Other")
        return Row(header[0], cells[0], figures, results)

    medians, results = {}, {}
    for cache, cell in figures.items():
        figure, _, last_word = cell.rpartition(" ")
        if last_word in RESULTS:
            results[cache] = RESULTS[last_word]
        medians[cache] = (figure if cache in results else cell).partition(" (")[0]
    return Row(header[0], cells[0], medians, results)


def find_rows(texts, name, title):
    return [row for row in read_rows(texts.get(name, "")) if row.title == title]


def count_results(text):
    """Returns the numbers of wins, ties and losses in a section."""
    results = [result for row in read_rows(text) for result in row.results.values()]
    return [results.count(result) for result in (WIN, TIE, LOSS)]


def headline_rows(texts, link):
    """Returns the summary's rows, wins first. `link` takes a text and a section name. Missing rows are left out."""
    rows = {WIN: [], TIE: [], LOSS: []}
    for description, name, title, label in HEADLINES:
        row = next((row for row in find_rows(texts, name, title) if row.label == label), None)
        if row:
            ours = shop.EMBEDDED if name == "shop" else PINYON
            others = [f"{cache.removesuffix(', Redis')}: {median}"
                      for cache, median in row.medians.items() if cache not in row.results]
            result = row.results[ours]
            rows[result].append([link(description, name), "; ".join(others), row.medians[ours], RESULT_CELLS[result]])
    return [*rows[WIN], *rows[TIE], *rows[LOSS]]


def draw_overview(texts):
    """Returns the README's chart. A panel whose section has not been measured is left out."""
    peers = {row.label.replace("get", "Peer"): row for row in find_rows(texts, "peers", "Case")
             if not row.label.endswith("server CPU")}  # The total CPU time includes the server's.
    local_rows = find_rows(texts, "local", "Time")
    local = {"Local: time per get": merge_rivals(local_rows)} if local_rows else {}
    steady = {row.label: row for row in find_rows(texts, "shop", STEADY)}
    deployment = {"CPU in a deployment": row for row in find_rows(texts, "shop", DEPLOYMENT)
                  if row.label == "CPU per request"}
    kill = {row.label: row for row in find_rows(texts, "shop", KILL)}
    panels = [
        ("Gets from a peer, and from local memory", "Higher is better for throughput, and lower for the rest.",
         peers | local),
        ("A shop in normal operation", f"Lower is better. Three instances on PostgreSQL, for "
         f"{shop.PHASE_SECONDS['steady']} seconds in steady state.", steady | deployment),
        ("The shop after a cache process is killed", "Lower is better. Not equal work: the only Redis or Pinyon "
         "server has no replica, while embedded Pinyon loses one node of three.", kill),
    ]
    footnote = "Medians; each column has its own scale. A win or a loss is against the best other cache; a tie is " \
               "within noise."
    return charts.grid_chart("Pinyon beside other caches, on two shared cores", [
        (heading, note, {title: chart_column(row) for title, row in rows.items()})
        for heading, note, rows in panels if rows], footnote)


def merge_rivals(rows):
    """Returns one row with the caches of all rows, and with Pinyon's worst result."""
    worst = min(rows, key=lambda row: (LOSS, TIE, WIN).index(row.results[PINYON]))
    return replace(worst, medians={cache: median for row in rows for cache, median in row.medians.items()})


def chart_column(row):
    return {cache: (read_number(median), median, row.results.get(cache)) for cache, median in row.medians.items()}
