"""Tests that writing one section of the benchmark page keeps the others, and keeps the summary and setup true."""

import re
import shutil
import tempfile
import unittest
from pathlib import Path

import page
import page_update
import shop
import shop_traffic
import summary
from builds import ROOT
from markup import duration, rate, read_number, size

COMMITTED_PAGE = ROOT / "docs" / "reference" / "benchmarks.md"
OLD = {"date": "2020-01-01", "revision": "aaaa", "machine": "Two cores", "versions": "Redis 7",
       "rounds": 5, "background_load": 0}
NEW = OLD | {"date": "2020-02-02", "revision": "bbbb", "machine": "Four cores"}


def shop_round(seconds: float) -> shop.Sample:
    return dict.fromkeys(page.SHOP_MEASURES, 1) | {
        "stale": 0, "lost_cart": 0, "failed": 0, "p99": seconds, "cpu": seconds, "memory": 2**29,
        "is_compiling": False, "latencies": dict.fromkeys(shop_traffic.KINDS, [seconds])}


def shop_data(seconds: dict[str, float]) -> dict[str, shop.Rounds]:
    """Returns all phases. A cache that `seconds` does not name takes two seconds."""
    rounds = dict.fromkeys(summary.SHOP_PHASES, 5) | {"warmup": 1, "warmup-objects": 1, "psql": 1}
    return {phase: {cache: [shop_round(seconds.get(cache, 2)) for _ in range(count)] for cache in shop.CACHES}
            for phase, count in rounds.items()}


def sample_data(name, pinyon_seconds):
    """Returns five rounds for the local, hybrid, memory or shop section. The other caches take two seconds."""
    if name == "shop":
        return shop_data({shop.PINYON: pinyon_seconds})
    if name == "memory":
        samples = [dict.fromkeys(("empty", "overhead", "overhead_with_ttl", "connections"), 1)] * 5
        return {"entries": 1, "connections": 1, "servers": {"Pinyon": samples, "Redis": samples}}
    if name == "local":
        return {"get": dict.fromkeys(("Pinyon node", "MemoryCache", "MemoryCache with a copy", "groupcache"),
                                     [{"time": 2}] * 5)}
    return {"string": {"Pinyon": [{"time": pinyon_seconds}] * 5,
                       "Microsoft": [{"time": 2}] * 5, "FusionCache": [{"time": 2}] * 5}}


class WriteSectionTests(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.target = Path(directory.name) / "benchmarks.md"

    def write(self, name, environment, pinyon_seconds=1):
        page.write_section(self.target, name, {"environment": environment, "data": sample_data(name, pinyon_seconds)})

    def read(self, name="benchmarks.md"):
        return (self.target.parent / name).read_text(encoding="utf-8")

    def read_rows(self, first_cell):
        return [line for line in self.read().splitlines() if line.startswith(f"| {first_cell}")]

    def copy_committed_page(self):
        shutil.copy(COMMITTED_PAGE, self.target)
        shutil.copytree(COMMITTED_PAGE.with_suffix(""), self.target.with_suffix(""))

    def read_parts(self):
        """Returns {name: content} for every chart, and for every section of the page."""
        parts = {file.name: file.read_bytes() for file in self.target.with_suffix("").iterdir()}
        return parts | {text.splitlines()[0]: text for text in re.split(r"\n(?=## )", self.read())}

    def find_changes(self, name):
        """Writes a section into the committed page, and returns the changed parts besides the derived text."""
        self.copy_committed_page()
        old = self.read_parts()
        self.write(name, NEW)
        new = self.read_parts()
        self.assertEqual(list(old), list(new))
        derived = {"## Summary", "## Setup"}
        return {part for part in old if old[part] != new[part]} - derived

    def test_only_the_written_section_and_its_chart_change(self):
        self.assertEqual(self.find_changes("hybrid"), {"## HybridCache and FusionCache", "hybrid.svg"})

    def test_the_section_on_the_shop_changes_the_overview_too(self):
        self.assertEqual(self.find_changes("shop"), {"## A shop on four caches", "shop.svg", "overview.svg"})

    def test_the_summary_and_the_overview_compare_the_first_column_with_each_alternative(self):
        data = shop_data({shop.PINYON: 3, shop.LISTENER: 1, shop.FUSION: 4, shop.FLOOR: 1})

        page.write_section(self.target, "shop", {"environment": OLD, "data": data})

        self.assertEqual(self.read_rows("p99 latency")[0], "| p99 latency | **loss** | win |")
        self.assertEqual(re.findall(r">(\S+ s)<", self.read("benchmarks/overview.svg")),
                         ["3.00 s", "2.00 s", "4.00 s"] * 3)

    def test_failed_requests_have_a_row_only_for_the_kill_or_if_some_round_has_any(self):
        data = shop_data({})
        data["busy"][shop.LISTENER][0]["failed"] = 1

        page.write_section(self.target, "shop", {"environment": OLD, "data": data})

        self.assertEqual(self.read_rows("Failed requests |"), [
            "| Failed requests | 0 | 0 (0–1) | 0 | 0 | 0 | tie; tie |",
            "| Failed requests | 0 | 0 | 0 | 0 | 0 | tie; tie |"])

    def test_the_page_names_a_shop_whose_warm_up_ran_out_of_time(self) -> None:
        data = shop_data({})
        data["warmup"][shop.FUSION][0]["is_compiling"] = True

        page.write_section(self.target, "shop", {"environment": OLD, "data": data})

        self.assertEqual(re.findall(r"had not ended.*\*\* (.*)\.", self.read()), [shop.FUSION])

    def test_every_section_begins_with_its_command(self):
        self.write("memory", NEW)

        self.assertIn("## Memory\n\nMeasured with `bench/run.sh memory`.\n", self.read())

    def test_the_setup_names_the_machine_of_every_section(self):
        for name in ("local", "memory", "hybrid"):
            self.write(name, OLD)

        self.write("memory", NEW)
        self.assertEqual(self.read_rows("Machine"),
                         ["| Machine | Four cores | Memory |", "| Machine | Two cores | All others |"])
        self.write("local", NEW)
        self.assertEqual(self.read_rows("Machine"), [
            "| Machine | Two cores | HybridCache and FusionCache |", "| Machine | Four cores | All others |"])
        self.write("hybrid", NEW)
        self.assertEqual(self.read_rows("Machine"), ["| Machine | Four cores | All |"])

    def test_a_section_that_fails_to_render_leaves_the_page_unchanged(self):
        self.write("local", OLD)
        old_text = self.read()

        with self.assertRaises(KeyError):
            page.write_section(self.target, "local", {"environment": NEW, "data": {}})

        self.assertEqual(self.read(), old_text)

    def test_the_committed_summary_and_overview_are_those_that_the_driver_derives(self):
        self.copy_committed_page()
        committed = self.read_parts()
        sections, setup_rows = page_update.read_page(self.target)
        setups = {heading: page_update.read_setup(setup_rows, heading) for heading in sections}

        page.write_page(self.target, sections, setups, rounds=5)

        self.assertEqual(set(setups), {heading for heading, _ in page.SECTIONS.values()})
        self.assertEqual(self.read_parts(), committed)

    def test_the_page_has_every_row_of_the_summary_and_the_overview(self):
        self.copy_committed_page()

        self.write("shop", NEW)

        for description in summary.SHOP | summary.OPERATIONS:
            self.assertRegex(self.read_parts()["## Summary"], rf"\| \[?{re.escape(description)}(\]| \|)")
        for description in summary.OVERVIEW:
            self.assertIn(f">{description}<", self.read("benchmarks/overview.svg"))

    def test_a_formatted_figure_is_read_back_in_its_base_unit(self):
        for format_value, value in ((duration, 834e-9), (duration, 16.6e-6), (duration, 0.994), (duration, 3.25),
                                    (rate, 105_000), (size, 1459), (size, 701 * 2**20)):
            self.assertAlmostEqual(read_number(format_value(value)) / value, 1)
