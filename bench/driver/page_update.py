"""Merges newly measured sections into an existing page, whose other sections have no stored results."""

import re

TABLE_HEADER_LINES = 2


def split(text):
    """Returns the text under each heading, in the order of the page."""
    _, *parts = re.split(r"^(#+ .*)\n", text, flags=re.MULTILINE)
    return {heading: body.strip() for heading, body in zip(parts[::2], parts[1::2])}


def table_rows(body):
    return [line for line in body.splitlines() if line.startswith("|")][TABLE_HEADER_LINES:]


def label(row):
    """Returns what a row measures, without the alternative that it is compared with, which can change."""
    return re.split(r" \| | ÷ ", row)[0]


def read_setup(text):
    """Returns the date, revision, machine and versions that a page names, or None if it has no results."""
    rows = table_rows(split(text).get("## Setup", ""))
    return {name.lower(): value for name, value in (row.strip("| ").split(" | ") for row in rows)} or None


def merge(old_text, new_text, measured_headings):
    """Takes the measured sections and their rows in the summary from the new page, and all else from the old one."""
    old, new = split(old_text), split(new_text)
    replaced = {label(row) for heading in new if heading.startswith("### ") for row in table_rows(new[heading])}
    blocks = []
    for heading, body in new.items():
        if heading.startswith("### "):
            kept = [row for row in table_rows(old.get(heading, "")) if label(row) not in replaced]
            rows = table_rows(body)
            lines = body.splitlines()
            body = "\n".join(lines[:len(lines) - len(rows)] + kept + rows)
        elif heading not in measured_headings:
            body = old.get(heading, body)
        blocks += [heading, body]
    return "\n\n".join(blocks) + "\n"
