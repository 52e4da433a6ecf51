"""Writes a measured section into bench/results.md, and derives the manual's page and the README's chart from that."""

import json
import re
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import page
import page_update
import questions
import summary
from resp_servers import PINYON
from rounds import ROUNDS

RESULTS = Path("bench/results.md")
MANUAL_PAGE = Path("docs/reference/benchmarks.md")
OVERVIEW = Path("docs/reference/benchmarks/overview.svg")
MAX_BACKGROUND_LOAD = 0.2

Result = dict[str, Any]
Setups = dict[str, dict[str, str]]


def describe_run(name: str, result: Result) -> str:
    environment = result["environment"]
    pinyon = result["data"]["programs"][PINYON] if "programs" in result["data"] else environment["pinyon"]
    runtime = re.findall(r"\.NET [^,]+", environment["versions"])
    line = f"Measured with `bench/run.sh {name}` on {' and '.join([f'Pinyon {pinyon}', *runtime])}."
    if (load := environment["background_load"]) > MAX_BACKGROUND_LOAD:
        line += f" **Other programs used {load:.0%} of the CPU at the start.**"
    return line


def read_results(root: Path) -> tuple[dict[str, str], Setups]:
    """Returns the text and the setup of each measured section, by its heading."""
    sections, setup_rows = page_update.read_page(root / RESULTS)
    return sections, {heading: page_update.read_setup(setup_rows, heading) for heading in sections}


def render_pages(sections: dict[str, str], setups: Setups) -> dict[Path, str]:
    headings = {name: heading for name, (heading, _) in page.SECTIONS.items() if heading in sections}
    texts = {name: sections[heading] for name, heading in headings.items()}
    introduction = page.Page()
    page.render_introduction(introduction, {heading: setups[heading] for heading in headings.values()})
    return {
        RESULTS: page_update.join(introduction.blocks, {heading: sections[heading] for heading in headings.values()}),
        MANUAL_PAGE: questions.render(texts, {name: setups[heading]["machine"] for name, heading in headings.items()}),
        OVERVIEW: summary.draw_overview(texts),
    }


def write_files(root: Path, files: dict[Path, str]) -> None:
    for path, content in files.items():
        (root / path).parent.mkdir(parents=True, exist_ok=True)
        (root / path).write_text(content, encoding="utf-8")


def write_section(root: Path, name: str, result: Result) -> None:
    """Replaces or adds one section of the results below `root`. If rendering fails, no file changes."""
    heading, render = page.SECTIONS[name]
    section = page.Page()
    render(section, result["data"])

    sections, setups = read_results(root)
    sections[heading] = "\n\n".join([describe_run(name, result), *section.blocks])
    charts = {RESULTS.with_suffix("") / file_name: content for file_name, content in section.charts.items()}
    write_files(root, render_pages(sections, setups | {heading: result["environment"]}) | charts)


def add_http_rows(earlier: Result, later: Result) -> Result:
    """Returns a result with the rows of two runs of the http section. The later run's rows take precedence."""
    old, new = earlier["data"], later["data"]
    if (earlier["environment"]["machine"], old["seconds"]) != (later["environment"]["machine"], new["seconds"]):
        raise ValueError("results of the http section can be combined only if their machine and --seconds are equal")
    versions = dict.fromkeys([*old["programs"][PINYON].split(" or "), new["programs"][PINYON]])
    load = max(result["environment"]["background_load"] for result in (earlier, later))
    rows = {name: rounds for name, rounds in old["rows"].items() if name not in new["failed"]} | new["rows"]
    return later | {"environment": later["environment"] | {"background_load": load},
                    "data": new | {"programs": {PINYON: " or ".join(versions)}, "rows": rows}}


def write_saved_results(root: Path, files: Iterable[Path]) -> None:
    """Writes the sections that earlier runs have saved, and derives the pages again even if there are none."""
    results: dict[str, Result] = {}
    for file in files:
        try:
            result = json.loads(file.read_text())
            name, rounds = result["section"], result["environment"]["rounds"]
        except (ValueError, KeyError, TypeError):
            raise ValueError(f"{file} is not a result that bench/run.sh has saved") from None
        if rounds < ROUNDS:
            raise ValueError(f"{file} is from a run with --quick, whose figures mean nothing")
        results[name] = add_http_rows(results[name], result) if name == "http" and name in results else result

    for name, result in results.items():
        write_section(root, name, result)
    write_files(root, render_pages(*read_results(root)))
