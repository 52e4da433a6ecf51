"""Reads and joins the sections of bench/results.md, and records in the Setup table where each section was measured.

The page is the only store of earlier results. For each item, such as the machine, the Setup table has one row per
value. The row of the most common value applies to all sections that the other rows do not name.
"""

import re

from markup import read_tables

SETUP, GUIDE = "Setup", "How to read the results"
SETUP_ITEMS = ("machine", "versions")
ALL, ALL_OTHERS = "All", "All others"


def read_page(path):
    """Returns {heading: text} for the measured sections of a page, and the rows of its Setup table."""
    page_text = path.read_text(encoding="utf-8") if path.exists() else ""
    _, *parts = re.split(r"^## (.*)\n", page_text, flags=re.MULTILINE)
    texts = {heading: text.strip() for heading, text in zip(parts[::2], parts[1::2])}
    setup = [row for _, rows in read_tables(texts.get(SETUP, "")) for row in rows]
    return {heading: text for heading, text in texts.items() if heading not in (SETUP, GUIDE)}, setup


def join(introduction, sections):
    """Returns the text of a page, given its blocks before the first measured section and {heading: text}."""
    return "\n\n".join([*introduction, *(f"## {heading}\n\n{text}" for heading, text in sections.items())]) + "\n"


def read_setup(rows, heading):
    """Returns {item: value} for one section, given the rows of the Setup table."""
    common = {item.lower(): value for item, value, scope in rows if scope in (ALL, ALL_OTHERS)}
    own = {item.lower(): value for item, value, scope in rows if heading in scope.split("; ")}
    return common | own


def setup_rows(setups):
    """Returns the rows of the Setup table (an item, a value and its sections), given {heading: {item: value}}."""
    rows = []
    for item in SETUP_ITEMS:
        headings_by_value = {}
        for heading, setup in setups.items():
            headings_by_value.setdefault(setup[item], []).append(heading)
        common, *others = sorted(headings_by_value, key=lambda value: -len(headings_by_value[value]))
        rows += [[item.capitalize(), value, "; ".join(headings_by_value[value])] for value in others]
        rows.append([item.capitalize(), common, ALL_OTHERS if others else ALL])
    return rows
