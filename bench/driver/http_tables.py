"""Formats the results of the http, hot and origin sections as tables, for the terminal and for the pages."""

import statistics
from collections.abc import Callable, Iterable
from typing import Any

import hot
import origin
from comparison import spread, verdict
from http_rows import REDIS_ROWS, ROWS
from http_servers import BASELINE, GO, KESTREL, NGINX
from http_speed import Rounds
from markup import RESULT_CELLS, duration, number, percent, rate, table
from resp_servers import PINYON
from rounds import median, per_round

SUBJECTS = (PINYON, BASELINE, GO, NGINX, KESTREL)
CPU_TITLE, P99_TITLE, MIXED_TITLE = "Server CPU time", "p99 latency", "Mixed traffic"
HOT_TITLE, ORIGIN_TITLE = "CPU time of the cluster", "Run"
SMALL_READS_TITLE, SMALL_READS = "CPU per request", "Three warm nodes, Zipf reads of 100 B"

Format = Callable[[float], str]


def whole(count: float) -> str:
    return f"{count:,.0f}"


def present(rows: Iterable[Rounds]) -> list[str]:
    """Returns the subjects that at least one of the rows has."""
    names = {name for rounds in rows for name in rounds}
    return [name for name in SUBJECTS if name in names]


def cells(rounds: Rounds, subjects: Iterable[str], field: str, format_value: Format = duration) -> list[str]:
    return [format_value(median(rounds[name], field)) if name in rounds else "" for name in subjects]


def ratios(rounds: Rounds, ours: str, theirs: str, field: str = "cpu") -> list[float]:
    pairs = zip(per_round(rounds[ours], field), per_round(rounds[theirs], field), strict=True)
    return [our / their for our, their in pairs]


def ratio(rounds: Rounds, ours: str, theirs: str, field: str = "cpu") -> str:
    return spread(ratios(rounds, ours, theirs, field), number) if ours in rounds and theirs in rounds else ""


def result(rounds: Rounds, rival: str) -> str:
    if rival not in rounds:
        return ""
    return RESULT_CELLS[verdict(per_round(rounds[PINYON], "cpu"), per_round(rounds[rival], "cpu"))]


def single_rows(data: dict[str, Any]) -> dict[str, Rounds]:
    """Returns the HTTP and gRPC rows that have one kind of request."""
    return {name: rounds for name, rounds in data["rows"].items() if name in ROWS and not ROWS[name].beside}


def without_baseline(data: dict[str, Any]) -> dict[str, Any]:
    """Returns a result of the http section as the pages show it, with its rows in their usual order."""
    return data | {"rows": {
        name: {subject: samples for subject, samples in data["rows"][name].items() if subject != BASELINE}
        for name in ROWS if name in data["rows"]}}


def cpu_table(rows: dict[str, Rounds]) -> str:
    subjects = present(rows.values())
    return table([CPU_TITLE, *subjects, "Ratio to Go", "Result"], [
        [ROWS[name].label, *cells(rounds, subjects, "cpu"), ratio(rounds, PINYON, GO), result(rounds, GO)]
        for name, rounds in rows.items()])


def field_table(title: str, rows: dict[str, Rounds], field: str, format_value: Format) -> str:
    subjects = present(rows.values())
    return table([title, *subjects], [
        [ROWS[name].label, *cells(rounds, subjects, field, format_value)] for name, rounds in rows.items()])


def mixed_table(data: dict[str, Any]) -> str:
    rows = {ROWS[name].label: rounds for name, rounds in data["rows"].items() if name in ROWS and ROWS[name].beside}
    subjects = present(rows.values())
    measures = (("small gets", "rate", rate), ("their p99", "p99", duration), ("large requests", "bulk_rate", rate))
    lines = [[f"{label}: {title}", *cells(rounds, subjects, field, format_value)]
             for label, rounds in rows.items() for title, field, format_value in measures]
    return table([MIXED_TITLE, *subjects], lines) if lines else ""


def describe_aim(name: str, rounds: Rounds) -> str:
    aim = ROWS[name].aim if name in ROWS else None
    if aim is None or GO not in rounds:
        return ""
    return judge(ratios(rounds, PINYON, GO), aim)


def judge(measured_ratios: list[float], aim: float) -> str:
    return f"{aim:.2f} {'met' if statistics.median(measured_ratios) <= aim else 'MISSED'}"


def report_http(data: dict[str, Any]) -> list[str]:
    """Returns the tables for the terminal, which have the rows' names, their aims and the baseline."""
    rows = single_rows(data) | {name: rounds for name, rounds in data["rows"].items() if name in REDIS_ROWS}
    subjects = present(rows.values())
    pairs = [pair for pair in ((PINYON, GO), (BASELINE, GO), (PINYON, BASELINE)) if set(pair) <= set(subjects)]
    cpu = table([CPU_TITLE, *subjects, *map(" ÷ ".join, pairs), "Aim"], [
        [name, *cells(rounds, subjects, "cpu"), *(ratio(rounds, *pair) for pair in pairs), describe_aim(name, rounds)]
        for name, rounds in rows.items()])
    latency = field_table(P99_TITLE, single_rows(data), "p99", duration) if single_rows(data) else ""
    return [cpu if rows else "", latency, mixed_table(data)]


def hot_table(data: dict[str, Any], names: Iterable[str] = (PINYON,)) -> str:
    rows = []
    for name in names:
        local, remote = f"{name}, {hot.LOCAL}", f"{name}, {hot.REMOTE}"
        rows += [[size if name == PINYON else f"{size}, baseline", *cells(rounds, (local, remote), "cpu"),
                  ratio(rounds, remote, local), *cells(rounds, [remote], "near_share", percent)]
                 for size, rounds in data["sizes"].items()]
    return table([HOT_TITLE, "Through the owner", "Through another node", "Ratio", "Near-cache hits"], rows)


def origin_table(data: dict[str, Any], names: Iterable[str] = (PINYON, NGINX)) -> str:
    measures: dict[str, tuple[str, Format]] = {
        "Origin requests": ("origin", whole), "CPU per request": ("cpu", duration), "p99 latency": ("p99", duration)}
    return table([ORIGIN_TITLE, "Cache", *measures], [
        [f"{run}, {nodes} {'node' if int(nodes) == 1 else 'nodes'}", name,
         *(spread(per_round(rounds[name], field), format_value) for field, format_value in measures.values())]
        for nodes, runs in data["nodes"].items() for run, rounds in runs.items() for name in names if name in rounds],
        text_columns=2)


def small_reads_table(data: dict[str, Any], names: Iterable[str] = (PINYON, GO)) -> str:
    rounds = data["small"]
    subjects = [name for name in names if name in rounds]
    return table([SMALL_READS_TITLE, *subjects, "Ratio to Go", "Result"],
                 [[SMALL_READS, *cells(rounds, subjects, "cpu"), ratio(rounds, PINYON, GO), result(rounds, GO)]])


def origin_aims_table(data: dict[str, Any]) -> str:
    runs = data["nodes"]["3"]
    aims = (("Three cold nodes, origin requests", runs[origin.COLD], NGINX, "origin", origin.COLD_REQUESTS_AIM),
            ("Three warm nodes, CPU", runs[origin.WARM], NGINX, "cpu", origin.WARM_CPU_AIM),
            (f"{SMALL_READS}, CPU", data["small"], GO, "cpu", origin.SMALL_CPU_AIM))
    rows = [[label, rival, ratio(rounds, PINYON, rival, field), ratio(rounds, BASELINE, rival, field),
             judge(ratios(rounds, PINYON, rival, field), aim)]
            for label, rounds, rival, field, aim in aims if rival in rounds]
    return table(["Ratio to the rival", "Rival", PINYON, BASELINE, "Aim"], rows, text_columns=2) if rows else ""


def report(section: str, data: dict[str, Any]) -> str:
    """Returns what the terminal shows after one of the three sections."""
    if section == "http":
        tables = report_http(data)
    elif section == "hot":
        tables = [hot_table(data, data["programs"])]
    else:
        tables = [origin_table(data, SUBJECTS), small_reads_table(data, SUBJECTS), origin_aims_table(data)]
    programs = "\n".join(f"{name}: {description}" for name, description in data["programs"].items())
    return "\n\n".join([programs, *filter(None, tables)]) + "\n"
