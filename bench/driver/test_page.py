"""Tests that writing one section of the results keeps the others, and keeps the derived pages true."""

import json
import re
import shutil
import tempfile
import unittest
from pathlib import Path

import files
import hot
import http_rows
import http_tables
import loaders
import origin
import page
import publish
import questions
import shop
import shop_traffic
import summary
from builds import ROOT
from markup import duration, rate, read_number, size
from publish import MANUAL_PAGE, OVERVIEW, RESULTS

OLD = {"date": "2020-01-01", "pinyon": "0.1.0+aaaa", "machine": "Two cores", "versions": ".NET 10.0.1, Redis 7",
       "rounds": 5, "background_load": 0}
NEW = OLD | {"date": "2020-02-02", "pinyon": "0.2.0+bbbb", "machine": "Four cores"}
PROGRAMS = {"Pinyon": "0.3.0+cccc (native)", "Baseline": "0.2.0+bbbb (native)"}


def shop_round(seconds: float) -> shop.Sample:
    return dict.fromkeys(page.SHOP_MEASURES, 1) | {
        "stale": 0, "lost_cart": 0, "failed": 0, "p99": seconds, "cpu": seconds, "memory": 2**29,
        "is_compiling": False, "latencies": dict.fromkeys(shop_traffic.KINDS, [seconds])}


def shop_data(seconds: dict[str, float]) -> dict[str, shop.Rounds]:
    """Returns all phases. A cache that `seconds` does not name takes two seconds."""
    rounds = dict.fromkeys(summary.SHOP_PHASES, 5) | {"warmup": 1, "warmup-objects": 1, "kill-redis": 3, "psql": 1}
    return {phase: {cache: [shop_round(seconds.get(cache, 2)) for _ in range(count)] for cache in shop.CACHES}
            for phase, count in rounds.items()}


def http_rounds(seconds_by_subject):
    return {subject: [{"cpu": seconds, "p99": 2 * seconds, "rate": 1, "bulk_rate": 1, "near_share": 1, "origin": 7}] * 5
            for subject, seconds in seconds_by_subject.items()}


def http_data(pinyon_seconds, names=http_rows.ROWS):
    rows = {name: http_rounds({"Pinyon": pinyon_seconds, "Baseline": 9} | dict.fromkeys(http_rows.ROWS[name].rivals, 2))
            for name in names}
    return {"programs": PROGRAMS, "seconds": 0.25, "rows": rows, "failed": []}


def files_data(pinyon_figure):
    """Returns a result without the pinyon command. Every figure of the other subjects is 2."""
    figures = {"Pinyon": pinyon_figure, "Baseline": 9, "nginx": 2, files.STORE: 2, files.VALUES: 2}
    rounds = {name: [dict.fromkeys(("first_byte", "origin", "rate", "second_rate", "cpu"), figure)] * 5
              for name, figure in figures.items()}
    sizes = {str(size): rounds for size in files.SIZES}
    return {"programs": PROGRAMS, "is_cli_native": True, "first_byte": rounds, "cold": sizes, "shared": sizes,
            "clients": {files.GRPC: rounds["Pinyon"]}, "warm": {"1": sizes, "3": sizes}}


def loaders_data():
    """Returns a result in which the batch loader wins, the single loader loses, and HybridCache caches no entity."""
    seconds = {loaders.BATCH: 1, loaders.SINGLE: 4, loaders.MICROSOFT: 2, loaders.FUSION: 3}
    cold = {cache: [{"time": time, "queries": 1000 + extra, "failed": 0 if extra else 7} for extra in range(5)]
            for cache, time in seconds.items()}
    orders = {name: {"reads": 100, "hits": hits, "queries": 100 - hits, "wrong": 0, "failed": 0}
              for name, hits in {loaders.TYPED: 60, loaders.HYBRID: 0, loaders.RECORD: 80}.items()}
    cached = [loaders.TYPED, loaders.RECORD, *loaders.RIVAL_ORDER_READERS]
    hits = dict.fromkeys(cached, [{"cpu": 1, "allocated": 2}] * 5)
    return {"cold": dict.fromkeys(loaders.CASES, cold), "orders": orders, "ideal_hits": 81, "hits": hits}


def sample_data(name, pinyon_seconds):
    """Returns five rounds for one of several sections. The other caches take two seconds."""
    if name == "http":
        return http_data(pinyon_seconds)
    if name == "hot":
        rounds = http_rounds({f"Pinyon, {hot.LOCAL}": 2, f"Pinyon, {hot.REMOTE}": pinyon_seconds})
        return {"programs": PROGRAMS, "sizes": {"1 MB": rounds}}
    if name == "origin":
        rounds = http_rounds({"Pinyon": pinyon_seconds, "Baseline": 9, "nginx": 2})
        runs = {origin.COLD: rounds, origin.WARM: rounds}
        small = http_rounds({"Pinyon": pinyon_seconds, "Baseline": 9, "Go": 2})
        return {"programs": PROGRAMS, "requests": 10, "distinct": 7, "nodes": {"3": runs}, "small": small}
    if name == "files":
        return files_data(pinyon_seconds)
    if name == "shop":
        return shop_data({shop.PINYON: pinyon_seconds})
    if name == "memory":
        samples = [dict.fromkeys(("empty", "empty_private", "overhead", "overhead_with_ttl", "connections"), 1)] * 5
        return {"entries": 1, "connections": 1, "servers": {"Pinyon": samples, "Redis": samples}}
    samples = {"Pinyon": [dict.fromkeys(("rate", "cpu", "server_cpu"), pinyon_seconds)] * 5,
               "Rival": [dict.fromkeys(("rate", "cpu", "server_cpu"), 2)] * 5}
    return {"get, 1 caller": samples}


class PublishTests(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.root = Path(directory.name)

    def write(self, name, environment, pinyon_seconds=1, data=None):
        data = sample_data(name, pinyon_seconds) if data is None else data
        publish.write_section(self.root, name, {"environment": environment, "data": data})

    def save(self, file_name, data, environment=OLD):
        file = self.root / file_name
        file.write_text(json.dumps({"section": "http", "environment": environment, "data": data}))
        return file

    def read(self, path=RESULTS):
        return (self.root / path).read_text(encoding="utf-8")

    def read_manual(self):
        return " ".join(self.read(MANUAL_PAGE).split())

    def read_rows(self, first_cell, path=RESULTS):
        return [line for line in self.read(path).splitlines() if line.startswith(f"| {first_cell}")]

    def copy_committed_pages(self):
        for path in (RESULTS, MANUAL_PAGE):
            shutil.copytree(ROOT / path.with_suffix(""), self.root / path.with_suffix(""))
            shutil.copy(ROOT / path, self.root / path)

    def read_parts(self):
        """Returns {name: content} for every chart, and for every section of the results."""
        parts = {file.name: file.read_bytes() for file in self.root.rglob("*.svg")}
        return parts | {text.splitlines()[0]: text for text in re.split(r"\n(?=## )", self.read())}

    def find_changes(self, name):
        """Writes a section into the committed results, and returns the changed parts besides the setup."""
        self.copy_committed_pages()
        old = self.read_parts()
        self.write(name, NEW)
        new = self.read_parts()
        self.assertEqual(set(old), set(new))
        return {part for part in old if old[part] != new[part]} - {"## Setup"}

    def test_only_the_written_section_and_its_chart_change(self):
        self.assertEqual(self.find_changes("redis"), {"## IDistributedCache and Redis", "redis.svg"})

    def test_the_section_on_the_shop_changes_the_overview_too(self):
        self.assertEqual(self.find_changes("shop"), {"## A shop on four caches", "shop.svg", "overview.svg"})

    def test_the_results_and_the_overview_compare_the_first_column_with_each_alternative(self):
        self.write("shop", OLD, data=shop_data({shop.PINYON: 3, shop.LISTENER: 1, shop.FUSION: 4, shop.FLOOR: 1}))

        self.assertTrue(self.read_rows("p99 latency")[0].endswith("| **loss**; win |"))
        self.assertEqual(re.findall(r">(\S+ s)<", self.read(OVERVIEW)), ["3.00 s", "2.00 s", "4.00 s"] * 3)

    def test_failed_requests_have_a_row_only_for_the_kills_or_if_some_round_has_any(self):
        data = shop_data({})
        data["busy"][shop.LISTENER][0]["failed"] = 1

        self.write("shop", OLD, data=data)

        self.assertEqual(self.read_rows("Failed requests |"), [
            "| Failed requests | 0 | 0 (0–1) | 0 | 0 | 0 | tie; tie |",
            "| Failed requests | 0 | 0 | 0 | 0 | 0 | tie; tie |",
            "| Failed requests | 0 | 0 | 0 | 0 | 0 |"])

    def test_the_page_names_a_shop_whose_warm_up_ran_out_of_time(self) -> None:
        data = shop_data({})
        data["warmup"][shop.FUSION][0]["is_compiling"] = True

        self.write("shop", OLD, data=data)

        self.assertEqual(re.findall(r"had not ended.*\*\* (.*)\.", self.read()), [shop.FUSION])

    def test_every_section_begins_with_its_command_and_version(self):
        self.write("memory", NEW)

        self.assertIn("## Memory\n\nMeasured with `bench/run.sh memory` on Pinyon 0.2.0+bbbb and .NET 10.0.1.\n",
                      self.read())

    def test_the_manual_labels_each_figure_with_the_version_of_its_own_section(self):
        self.write("peers", OLD)
        self.write("memory", NEW | {"background_load": 0.5})

        self.assertRegex(self.read_manual(), r"\[`peers`\]\S+ measured on Pinyon 0\.1\.0\+aaaa")
        self.assertRegex(self.read_manual(), r"\[`memory`\]\S+ measured on Pinyon 0\.2\.0\+bbbb")
        self.assertIn("bbbb and .NET 10.0.1. **Other programs used 50% of the CPU", self.read_manual())

    def test_the_manual_has_no_figures_for_a_section_that_was_not_measured(self):
        self.write("peers", OLD)

        self.assertIn("**Not measured yet.** `bench/run.sh http`", self.read_manual())
        self.assertEqual(self.read_rows("`GET", MANUAL_PAGE), [])

    def test_the_manual_quotes_the_http_sections_with_the_measured_server_and_without_the_baseline(self):
        for name in ("http", "origin", "hot"):
            self.write(name, OLD, pinyon_seconds=3)

        self.assertEqual(
            [row for label in ("`PUT` of 1 MB", "Cold", "1 MB") for row in self.read_rows(label, MANUAL_PAGE)],
            ["| `PUT` of 1 MB | 3.00 s | 2.00 s |  | **loss** |", "| Cold, 3 nodes | Pinyon | 7 | 3.00 s |",
             "| Cold, 3 nodes | nginx | 7 | 2.00 s |", "| 1 MB | 2.00 s | 3.00 s |"])
        self.assertEqual(self.read_manual().count("measured on Pinyon 0.3.0+cccc (native)"), 3)
        self.assertNotIn("Baseline", self.read() + self.read_manual())
        self.assertNotIn("were not measured", self.read() + self.read_manual())

    def test_the_origin_section_reports_its_ratios_with_their_aims(self):
        self.write("origin", OLD, pinyon_seconds=2.5)
        report = http_tables.report("origin", sample_data("origin", 2.5))

        self.assertEqual(self.read_rows("Three warm", MANUAL_PAGE),
                         ["| Three warm nodes, Zipf reads of 100 B | 2.50 s | 2.00 s |"])
        self.assertIn("| Three warm nodes, CPU | nginx | 1.25 | 4.50 | 1.40 met |", report)
        self.assertIn("| Three cold nodes, origin requests | nginx | 1.00 | 1.00 | 0.50 MISSED |", report)

    def test_the_files_section_judges_each_aim_in_its_own_direction(self):
        self.write("files", OLD, pinyon_seconds=5)

        self.assertEqual(self.read_rows("First byte")[1],
                         "| First byte, 503 MB | The store itself: 2.00 s | 2.500× | at most 3× | met |")
        self.assertEqual(self.read_rows("Cold download, 16.4 MB"), [
            "| Cold download, 16.4 MB | 5.00 MB/s | 2.00 MB/s | 2.50 | win |",
            "| Cold download, 16.4 MB | nginx | 2.500× | at least 3× | **missed** |"])
        self.assertIn("| 2.500× | at most 1.1× | **missed** |", self.read_rows("CPU per MB, warm, one node")[-1])
        self.assertIn("**`pinyon get` was not measured.**", self.read())
        self.assertNotIn("Baseline", self.read())
        for label in questions.FILE_ROWS:
            self.assertEqual(len(self.read_rows(f"{label} |", MANUAL_PAGE)), 1, label)

    def test_the_loaders_section_judges_each_loader_and_times_no_hit_of_an_uncached_entity(self):
        self.write("loaders", OLD, data=loaders_data())

        self.assertEqual([row.split("|")[-2].strip() for row in self.read_rows("One burst")],
                         ["win", "**loss**", "", ""])
        self.assertEqual(self.read_rows(loaders.HYBRID)[1], "| HybridCache, entity | not cached |  |")
        self.assertEqual(self.read_rows(loaders.SINGLE, MANUAL_PAGE),
                         ["| Pinyon, single loader |" + " 1,002 in 4.00 s, **7 failed reads** |" * 2])
        self.assertEqual(self.read_rows(loaders.TYPED, MANUAL_PAGE), ["| Typed group, entity | 0.75 | 40 | 0 |"])

    def test_saved_runs_of_the_http_section_are_combined_and_missing_rows_are_named(self):
        later = http_data(3, ["get-1mb"]) | {"programs": {"Pinyon": "0.3.0+dddd (native)"}, "failed": ["miss"]}
        earlier = http_data(1, ["get-100b", "get-1mb", "miss"])
        files = [self.save("first.json", earlier), self.save("second.json", later)]

        publish.write_saved_results(self.root, files)

        self.assertEqual([row.split(" | ")[1] for row in self.read_rows("`GET", MANUAL_PAGE)], ["1.00 s", "3.00 s"])
        self.assertIn("Pinyon 0.3.0+cccc (native) or 0.3.0+dddd (native)", self.read_manual())
        self.assertRegex(self.read_manual(), r"were not measured:\*\* `GET` of 100 KB;.* A miss that loads")

    def test_a_quick_run_or_another_file_is_not_published(self):
        whole, quick = self.save("whole.json", http_data(1)), self.save("quick.json", http_data(1), OLD | {"rounds": 1})

        for file in (quick, Path(__file__)):
            with self.assertRaisesRegex(ValueError, file.name):
                publish.write_saved_results(self.root, [whole, file])

        self.assertFalse((self.root / RESULTS).exists())

    def test_the_setup_names_the_machine_of_every_section(self):
        for name in ("peers", "memory", "redis"):
            self.write(name, OLD)

        self.write("memory", NEW)
        self.assertEqual(self.read_rows("Machine"),
                         ["| Machine | Four cores | Memory |", "| Machine | Two cores | All others |"])
        self.write("peers", NEW)
        self.assertEqual(self.read_rows("Machine"), [
            "| Machine | Two cores | IDistributedCache and Redis |", "| Machine | Four cores | All others |"])
        self.write("redis", NEW)
        self.assertEqual(self.read_rows("Machine"), ["| Machine | Four cores | All |"])

    def test_a_section_that_fails_to_render_leaves_the_page_unchanged(self):
        self.write("peers", OLD)
        old_text = self.read()

        with self.assertRaises(KeyError):
            self.write("peers", NEW, data={"get, 1 caller": {"Pinyon": [{}]}})

        self.assertEqual(self.read(), old_text)

    def test_the_committed_pages_are_those_that_the_driver_derives(self):
        for path, content in publish.render_pages(*publish.read_results(ROOT)).items():
            self.assertEqual((ROOT / path).read_text(encoding="utf-8"), content, "Run: bench/run.sh --publish")

    def test_the_committed_results_have_every_row_that_the_manual_and_the_overview_select(self):
        self.copy_committed_pages()

        self.write("shop", NEW)

        for description in [*questions.GROUP_ROWS, *questions.REDIS_ROWS, *questions.APPLICATION_ROWS,
                            "Save, PostgreSQL", "frozen, one replica"]:
            self.assertTrue(self.read_rows(f"{description} |", MANUAL_PAGE), description)
        for description in summary.OVERVIEW:
            self.assertIn(f">{description}<", self.read(OVERVIEW))

    def test_every_link_between_the_two_pages_leads_to_a_heading(self):
        self.copy_committed_pages()
        for name in ("http", "origin", "files", "hot"):
            self.write(name, NEW)

        for source, target in ((MANUAL_PAGE, RESULTS), (RESULTS, MANUAL_PAGE)):
            headings = re.findall(r"^#+ (.*)", self.read(target), re.MULTILINE)
            anchors = {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}
            links = set(re.findall(rf"{target.name}#([^)]*)", self.read(source)))
            self.assertTrue(links)
            self.assertLessEqual(links, anchors)

    def test_a_formatted_figure_is_read_back_in_its_base_unit(self):
        for format_value, value in ((duration, 834e-9), (duration, 16.6e-6), (duration, 0.994), (duration, 3.25),
                                    (rate, 105_000), (size, 1459), (size, 701 * 2**20)):
            self.assertAlmostEqual(read_number(format_value(value)) / value, 1)
