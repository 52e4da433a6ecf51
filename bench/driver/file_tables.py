"""Formats the results of the files section as tables, for the terminal and for the pages."""

import statistics
from collections.abc import Sequence
from typing import Any

import files
from comparison import spread, verdict
from downloads import HTTP
from files import STORE, VALUES
from http_rows import MB
from http_servers import BASELINE, NGINX
from http_speed import Rounds
from http_tables import Format, ratio, ratios
from load import Sample
from markup import RESULT_CELLS, duration, number, table
from resp_servers import PINYON
from rounds import per_round

TITLE = "Measure"
CACHES = (PINYON, NGINX)


def megabytes(count: float) -> str:
    return f"{number(count / MB)} MB"


def speed(megabytes_per_second: float) -> str:
    return f"{number(megabytes_per_second)} MB/s"


def multiple(factor: float) -> str:
    return f"{factor:.3f}×"


def figure(samples: Sequence[Sample], field: str, format_value: Format) -> str:
    return spread(per_round(samples, field), format_value) if samples else ""


FIRST_BYTE = f"First byte, {megabytes(files.HUGE)}"


def cold_label(size: int | str) -> str:
    return f"Cold download, {megabytes(int(size))}"


def shared_label(size: int | str) -> str:
    return f"Origin bytes, {files.SHARING_READERS} readers, {megabytes(int(size))}"


def warm_label(nodes: int | str, size: int | str) -> str:
    return f"CPU per MB, warm, {'one node, ' if int(nodes) == 1 else ''}{megabytes(int(size))}"


def warm_rows(data: dict[str, Any]) -> dict[str, Rounds]:
    return {warm_label(nodes, size): rounds for nodes, sizes in data["warm"].items() for size, rounds in sizes.items()}


def comparison_table(data: dict[str, Any], names: Sequence[str] = CACHES) -> str:
    def row(label: str, rounds: Rounds, field: str, format_value: Format) -> list[str]:
        result = ""
        if NGINX in rounds:
            ours, theirs = per_round(rounds[PINYON], field), per_round(rounds[NGINX], field)
            result = RESULT_CELLS[verdict(ours, theirs, higher_is_better=field == "rate")]
        figures = [figure(rounds.get(name, []), field, format_value) for name in names]
        return [label, *figures, ratio(rounds, PINYON, NGINX, field), result]

    return table([TITLE, *names, "Ratio", "Result"], [
        row(FIRST_BYTE, data["first_byte"], "first_byte", duration),
        row("Loaded for that abandoned download", data["first_byte"], "origin", megabytes),
        *(row(cold_label(size), rounds, "rate", speed) for size, rounds in data["cold"].items()),
        *(row(shared_label(size), rounds, "origin", multiple) for size, rounds in data["shared"].items()),
        *(row(f"Each of those readers, {megabytes(int(size))}", rounds, "rate", speed)
          for size, rounds in data["shared"].items()),
        *(row(label, rounds, "cpu", duration) for label, rounds in warm_rows(data).items())])


def aims_table(data: dict[str, Any]) -> str:
    def row(label: str, reference: str, values: list[float], aim: float | None, is_minimum: bool = False) -> list[str]:
        if aim is None:
            return [label, reference, spread(values, multiple), "", ""]
        is_met = statistics.median(values) >= aim if is_minimum else statistics.median(values) <= aim
        return [label, reference, spread(values, multiple), f"at {'least' if is_minimum else 'most'} {aim:g}×",
                "met" if is_met else "**missed**"]

    first = data["first_byte"]
    return table(["Pinyon's aims", "Compared with", "Ratio", "Aim", "Result"], [
        row(FIRST_BYTE, f"{STORE}: {figure(first[STORE], 'first_byte', duration)}",
            ratios(first, PINYON, STORE, "first_byte"), files.FIRST_BYTE_AIM),
        *(row(cold_label(size), NGINX, ratios(rounds, PINYON, NGINX, "rate"), files.COLD_RATE_AIM, is_minimum=True)
          for size, rounds in data["cold"].items() if NGINX in rounds),
        *(row(shared_label(size), "The file's size", per_round(rounds[PINYON], "origin"), files.ORIGIN_BYTES_AIM)
          for size, rounds in data["shared"].items()),
        *(row(warm_label(nodes, size), f"{VALUES}: {figure(rounds[VALUES], 'cpu', duration)}",
              ratios(rounds, PINYON, VALUES), files.WARM_CPU_AIM if int(nodes) == 1 else None)
          for nodes, sizes in data["warm"].items() for size, rounds in sizes.items())], text_columns=2)


def clients_table(data: dict[str, Any]) -> str:
    size = max(data["cold"], key=int)
    rounds = data["cold"][size]
    clients = {HTTP.name: rounds[PINYON], **data["clients"], f"{HTTP.name} from nginx": rounds.get(NGINX)}
    return table([f"One reader, {megabytes(int(size))}", "Cold download", "Second download"], [
        [name + (", JIT-compiled" if name == files.CLI and not data["is_cli_native"] else ""),
         figure(samples, "rate", speed), figure(samples, "second_rate", speed)]
        for name, samples in clients.items() if samples])


def report(data: dict[str, Any]) -> str:
    """Returns what the terminal shows after the section."""
    programs = "\n".join(f"{name}: {description}" for name, description in data["programs"].items())
    names = [name for name in (PINYON, BASELINE, NGINX) if name in data["first_byte"]]
    return "\n\n".join([programs, comparison_table(data, names), aims_table(data), clients_table(data)]) + "\n"
