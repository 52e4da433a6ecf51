"""Reads an existing page, so that a run of some sections can keep the sections that have no stored results."""

import re

TABLE_HEADER_LINES = 2


def split(text):
    """Returns the text under each second-level heading, in the order of the page."""
    _, *parts = re.split(r"^(## .*)\n", text, flags=re.MULTILINE)
    return {heading: body.strip() for heading, body in zip(parts[::2], parts[1::2])}


def table_rows(body):
    return [line for line in body.splitlines() if line.startswith("|")][TABLE_HEADER_LINES:]


def read_setup(text):
    """Returns the date, revision, machine and versions that a page names, or None if it has no results."""
    rows = table_rows(split(text).get("## Setup", ""))
    return {name.lower(): value for name, value in (row.strip("| ").split(" | ") for row in rows)} or None
