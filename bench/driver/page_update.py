"""Reads the sections of the benchmark page, and records in the Setup table how each section was measured.

The page is the only store of earlier results. For each item, such as the revision, the Setup table has one row per
value. The row of the most common value applies to all sections that the other rows do not name.
"""

import re
from dataclasses import dataclass

SETUP, GUIDE = "Setup", "How to read the results"
SETUP_ITEMS = ("date", "revision", "machine", "versions")
ALL, ALL_OTHERS = "All", "All others"
TABLE_HEADER_LINES = 2


@dataclass(frozen=True)
class Section:
    """The text between a heading and the next heading, including blank lines, and the value of each setup item."""

    text: str
    setup: dict


def read_sections(page_text):
    """Returns {heading: Section} for the measured sections, in the order of the page."""
    # The added newline ends the last section with a blank line, like the others.
    _, *parts = re.split(r"^## (.*)\n", page_text + "\n", flags=re.MULTILINE)
    texts = dict(zip(parts[::2], parts[1::2]))
    rows = table_rows(texts.get(SETUP, ""))
    return {heading: Section(text, read_setup(rows, heading))
            for heading, text in texts.items() if heading not in (SETUP, GUIDE)}


def join(introduction, sections):
    """Returns the text of a page, given its text before the first measured section and {heading: Section}."""
    body = "".join(f"## {heading}\n{section.text}" for heading, section in sections.items())
    return f"{introduction}\n\n{body}".removesuffix("\n")


def table_rows(text):
    lines = [line for line in text.splitlines() if line.startswith("|")]
    return [[cell.strip() for cell in line.split("|")[1:-1]] for line in lines[TABLE_HEADER_LINES:]]


def read_setup(rows, heading):
    """Returns {item: value} for one section, given the rows of the Setup table."""
    common = {item.lower(): value for item, value, scope in rows if scope in (ALL, ALL_OTHERS)}
    own = {item.lower(): value for item, value, scope in rows if heading in scope.split("; ")}
    return common | own


def setup_rows(sections):
    """Returns the rows of the Setup table: an item, a value, and the sections that were measured with that value."""
    rows = []
    for item in SETUP_ITEMS:
        headings_by_value = {}
        for heading, section in sections.items():
            headings_by_value.setdefault(section.setup[item], []).append(heading)
        common, *others = sorted(headings_by_value, key=lambda value: -len(headings_by_value[value]))
        rows += [[item.capitalize(), value, "; ".join(headings_by_value[value])] for value in others]
        rows.append([item.capitalize(), common, ALL_OTHERS if others else ALL])
    return rows
