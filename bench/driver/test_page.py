"""Tests that writing one section of the benchmark page keeps the others, and keeps the setup and the summary true."""

import re
import shutil
import tempfile
import unittest
from pathlib import Path

import page
import page_update
from builds import ROOT

COMMITTED_PAGE = ROOT / "docs" / "reference" / "benchmarks.md"
OLD = {"date": "2020-01-01", "revision": "aaaa", "machine": "Two cores", "versions": "Redis 7",
       "rounds": 5, "background_load": 0}
NEW = OLD | {"date": "2020-02-02", "revision": "bbbb"}


def sample_data(name, pinyon_seconds):
    """Returns five rounds for the command, idle or hybrid section. The other caches take two seconds."""
    if name == "idle":
        return {"nodes": 3, "samples": [{"cpu": 0.01, "threads": 9, "connection_threads": 1}] * 5}
    subjects = {"Pinyon": [{"time": pinyon_seconds}] * 5,
                "Microsoft": [{"time": 2}] * 5, "FusionCache": [{"time": 2}] * 5}
    return {"string": subjects} if name == "hybrid" else subjects


class WriteSectionTests(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.target = Path(directory.name) / "benchmarks.md"

    def write(self, name, environment, pinyon_seconds=1):
        page.write_section(self.target, name, {"environment": environment, "data": sample_data(name, pinyon_seconds)})

    def read(self):
        return self.target.read_text(encoding="utf-8")

    def read_rows(self, first_cell):
        return [line for line in self.read().splitlines() if line.startswith(f"| {first_cell}")]

    def read_charts(self):
        return {file.name: file.read_bytes() for file in self.target.with_suffix("").iterdir()}

    def test_only_the_written_section_and_its_chart_change(self):
        shutil.copy(COMMITTED_PAGE, self.target)
        shutil.copytree(COMMITTED_PAGE.with_suffix(""), self.target.with_suffix(""))
        old_text, old_charts = self.read(), self.read_charts()

        self.write("hybrid", NEW)

        old_parts, new_parts = (re.split(r"\n(?=## )", text) for text in (old_text, self.read()))
        changed = {old.splitlines()[0] for old, new in zip(old_parts, new_parts, strict=True) if old != new}
        self.assertEqual(changed - {"## Setup", "## How to read the results"}, {"## HybridCache and FusionCache"})
        self.assertEqual([name for name, chart in self.read_charts().items() if chart != old_charts[name]],
                         ["hybrid.svg"])

    def test_the_summary_counts_the_new_section_and_the_kept_sections(self):
        self.write("command", OLD)
        self.write("hybrid", OLD)
        self.write("command", NEW, pinyon_seconds=3)

        self.assertEqual(self.read_rows("["), [
            "| [The pinyon command and curl](#the-pinyon-command-and-curl) | 0 | 0 | 1 |",
            "| [HybridCache and FusionCache](#hybridcache-and-fusioncache) | 2 | 0 | 0 |"])

    def test_the_setup_names_the_revision_of_every_section(self):
        for name in ("command", "idle", "hybrid"):
            self.write(name, OLD)

        self.write("idle", NEW)
        self.assertEqual(self.read_rows("Revision"),
                         ["| Revision | bbbb | An idle cluster |", "| Revision | aaaa | All others |"])
        self.write("command", NEW)
        self.assertEqual(self.read_rows("Revision"),
                         ["| Revision | aaaa | HybridCache and FusionCache |", "| Revision | bbbb | All others |"])
        self.write("hybrid", NEW)
        self.assertEqual(self.read_rows("Revision"), ["| Revision | bbbb | All |"])

    def test_a_section_that_fails_to_render_leaves_the_page_unchanged(self):
        self.write("command", OLD)
        old_text = self.read()

        with self.assertRaises(KeyError):
            page.write_section(self.target, "command", {"environment": NEW, "data": {}})

        self.assertEqual(self.read(), old_text)

    def test_the_committed_page_has_the_headings_and_the_introduction_that_the_driver_writes(self):
        text = COMMITTED_PAGE.read_text(encoding="utf-8")
        sections = page_update.read_sections(text)

        self.assertLessEqual(set(sections), {heading for heading, _ in page.SECTIONS.values()})
        self.assertEqual(page.render_page(sections, rounds=5), text)
