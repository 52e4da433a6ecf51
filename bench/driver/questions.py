"""Writes the benchmark page of the manual: six questions, whose figures are selected from bench/results.md.

The text here describes methods, and states no result. A section that has not been measured shows no figures.
"""

import re
from collections.abc import Iterable

import application
import failover
import file_tables
import files
import load
import loaders
import origin
import resp
import shop
import shop_deployment
import shop_traffic
import summary
from comparison import MIN_DIFFERENCE
from http_rows import ROWS, format_size
from http_tables import CPU_TITLE, HOT_TITLE, ORIGIN_TITLE, SMALL_READS_TITLE
from markup import read_tables
from page import SECTIONS, Page
from processes import KEY_COUNT, KEY_FORMAT, VALUE
from resp_servers import PINYON

BENCH = "../../bench"
RESULTS = f"{BENCH}/results.md"
HTTP_ROWS = ("get-100b", "get-100kb", "get-1mb", "put-100b", "put-1mb", "batch-get", "miss", "grpc-get",
             "grpc-set-100kb", "tls-put-100kb", "three-get", "three-put-100b", "three-put-1mb",
             "three-unreplicated-put-100b", "three-unreplicated-put-1mb")
HTTP_COLUMNS = (PINYON, "Go", "nginx", "Result")

# The small file is the harder case for a cold cache, because the costs of starting a download weigh more.
FILE_ROWS = (file_tables.FIRST_BYTE, file_tables.cold_label(files.SMALL), file_tables.shared_label(files.SMALL),
             file_tables.warm_label(files.NODES, files.LARGE), file_tables.warm_label(1, files.LARGE))

# A selection maps a description to a row: its section, the first header cell of its table, and its label.
Selection = dict[str, tuple[str, str, str]]

GROUP_ROWS: Selection = {
    "Remote gets, 32 callers": ("peers", "Case", "get, 32 callers: throughput"),
    "Remote gets, one caller": ("peers", "Case", "get, 1 caller: throughput"),
    "A typed hit, 100 keys": ("groups", "CPU time", "Typed hit, string key, 100 keys, one thread"),
    "A typed hit, 10,000 keys": ("groups", "CPU time", "Typed hit, string key, 10,000 keys, one thread"),
    "A local get of bytes, 10,000 keys": ("groups", "CPU time", "`GetAsync` of bytes, 10,000 keys, one thread"),
}
REDIS_ROWS: Selection = {
    "Pipelined `GET`": ("resp", "Server CPU time", "GET, pipeline 16"),
    "Pipelined `SET`": ("resp", "Server CPU time", "SET, pipeline 16"),
    "`GET` without a pipeline": ("resp", "Server CPU time", "GET, no pipeline"),
    "Pipelined `GET`, three nodes against one": ("resp", "Server CPU time", "GET, pipeline 16, three nodes"),
    "Pipelined `SADD`": ("collections", "Server CPU time", "SADD"),
    "A pipelined script that releases a lock": ("collections", "Server CPU time", "EVALSHA, compare and delete"),
    "32 clients' scripts that write four keys, three nodes against one": ("scripts", "Case", "three nodes: throughput"),
    "The same with a single owner": ("scripts", "Case", "three nodes, single owner: throughput"),
    "Memory overhead per entry": ("memory", "Memory", "Overhead per entry"),
    "Memory of an empty server": ("memory", "Memory", "Empty server"),
    "Its private memory": ("memory", "Memory", "Empty server, private"),
}
APPLICATION_ROWS = ("L1 hit of the object", "L1 hit of the list", "Miss of the page", "Output cache hit",
                    "Session read", "Save with its invalidation")
COLD_START_CASES = ("32 callers", "500 callers")


def link(text: str, section: str) -> str:
    anchor = re.sub(r"[^\w -]", "", SECTIONS[section][0].lower()).replace(" ", "-")
    return f"[{text}]({RESULTS}#{anchor})"


class Questions(Page):
    """A page that quotes the measured sections, which it receives as {section name: text}."""

    def __init__(self, texts: dict[str, str]) -> None:
        super().__init__()
        self.texts = texts
        self.quoted: list[str] = []

    def heading(self, text: str, level: int = 2) -> None:
        self.blocks.append(f"{'#' * level} {text}")

    def find(self, section: str, title: str, label: str) -> list[dict[str, str]]:
        return summary.find_rows(self.texts, section, title, label)

    def quote(self, section: str, title: str, labels: Iterable[str] = (), columns: int | None = None,
              text_columns: int = 1) -> None:
        """Adds a table of the results, or only some of its rows and its first columns."""
        for header, rows in read_tables(self.texts.get(section, "")):
            if header[0] == title:
                selected = [row[:columns] for row in rows if not labels or row[0] in labels]
                self.table(header[:columns], selected, text_columns)

    def compare(self, title: str, selection: Selection) -> None:
        """Adds one table with the comparisons of several sections, and its caption."""
        rows = []
        for description, place in selection.items():
            for cells in self.find(*place):
                row = summary.read_row(cells)
                rows += [[description, rival, row.ours, figure, row.result] for rival, figure in row.others.items()]
        if rows:
            self.table([title, "Compared with", PINYON, "Other", "Result"], rows, text_columns=2)
        self.caption(*dict.fromkeys(section for section, _, _ in selection.values()))

    def caption(self, *sections: str) -> None:
        """Says on which version each section was measured, and links to all of its results."""
        links_by_version: dict[str, list[str]] = {}
        sentences = []
        for section in sections:
            if section in self.texts:
                self.quoted.append(section)
                version = self.texts[section].partition("\n\n")[0].rpartition("` ")[2]
                links_by_version.setdefault(version, []).append(link(f"`{section}`", section))
            else:
                sentences.append(f"**Not measured yet.** `bench/run.sh {section}` adds these figures.")
        for version, links in links_by_version.items():
            names = f"section {links[0]}" if len(links) == 1 else f"sections {', '.join(links[:-1])} and {links[-1]}"
            sentences.append(f"From the {names}, measured {version}")
        self.prose(" ".join(sentences))


def ask_about_http(page: Questions) -> None:
    page.heading("What does an HTTP or gRPC request cost?")
    page.prose(f"""
        The figures are the server's CPU time for one request, with {load.CALLERS} concurrent requests. The result
        compares Pinyon with **Go**: groupcache behind Go's standard HTTP server and grpc-go. groupcache has no writes
        or batches, so we added plain handlers for them. **nginx** is its proxy cache in one process. Both rivals are
        Debian's packages, so newer releases may be faster.""")
    rows, missing = [], []
    for label in (ROWS[name].label for name in HTTP_ROWS):
        if found := page.find("http", CPU_TITLE, label):
            rows.append([label, *(found[0].get(column, "") for column in HTTP_COLUMNS)])
        else:
            missing.append(label)
    if rows:
        page.table([CPU_TITLE, *HTTP_COLUMNS], rows)
    if rows and missing:
        page.prose(f"**These rows were not measured:** {'; '.join(missing)}.")
    page.caption("http")
    page.prose("""
        In the tests with three nodes, about two thirds of the keys belong to another node than the caller's, and the
        CPU time is that of the whole cluster. Neither Pinyon nor Go's groupcache keeps local copies of these keys. By
        default, Pinyon also writes each entry to a replica, which groupcache never does, so only the writes without a
        replica compare equal work.""")


def ask_about_origins(page: Questions) -> None:
    page.heading("How well does a group protect its origin?")
    page.prose(f"""
        A group [loads its missing keys](../server/origins.md) from a web service that needs {origin.DELAY_MS} ms for a
        value of {format_size(origin.SIZE)}. {load.CALLERS} callers send {origin.REQUESTS:,} requests for
        {origin.KEYS:,} keys (Zipf, exponent 1), first to new processes, and again when every node has been asked for
        every key. The CPU time covers the caches, and not the origin.""")
    page.quote("origin", ORIGIN_TITLE, columns=4, text_columns=2)
    page.quote("origin", SMALL_READS_TITLE, columns=3)
    page.caption("origin")
    page.prose("""
        The three nginx processes do not know each other, so each loads the keys that it is asked for. A load balancer
        that routes by key would avoid that, at the cost of another hop.""")
    page.heading("Large files", level=3)
    page.prose(f"""
        Three nodes, or three nginx with 1 MB slices, cache a store that answers after {files.DELAY_MS} ms and gives
        each connection {format_size(files.BYTES_PER_SECOND)}/s. Readers verify every byte.""")
    rows = [[label, *(cells[cache].partition(" (")[0] for cache in file_tables.CACHES)]
            for label in FILE_ROWS for cells in page.find("files", file_tables.TITLE, label)]
    if rows:
        page.table([file_tables.TITLE, *file_tables.CACHES], rows)
    page.caption("files")


def ask_about_groups(page: Questions) -> None:
    page.heading("What does a get cost inside a group?")
    page.prose("""
        In these tests, each cache is a library in the caller's process. For a remote get, a second process owns the
        key, and no cache keeps local copies. groupcache sends one HTTP request for each key, whereas Pinyon
        [combines the gets of concurrent callers](../internals/peer-protocol.md#shared-frames), except those that
        ask for an L1 copy or a load lease. The remote rows measure groups of bytes. The other rows give the CPU time
        of one caller's local hit. Pinyon's typed groups return a shared object, as the other caches do, but a get of
        bytes copies its value out of native memory.""")
    page.compare("Operation", GROUP_ROWS)
    page.prose(f"""
        A key that many callers read need not make the hop, because other nodes can keep it in their near caches. In
        the next test, {load.CALLERS} callers read one key over HTTP from a cluster of three servers. They connect
        either to the key's owner or to another node.""")
    page.quote("hot", HOT_TITLE, columns=3)
    page.caption("hot")


def ask_about_redis(page: Questions) -> None:
    page.heading("How does the Redis protocol compare with Redis?")
    page.prose(f"""
        Pinyon, Redis and Valkey each get one core. Unless a row says otherwise, a server receives commands on
        {resp.CONNECTIONS} connections, and a pipeline has {resp.PIPELINE} commands. One client cannot always saturate a
        server, so most rows compare the server's CPU time for a command. The rival in a row is the measured server
        against which Pinyon did worst. `GET` and `SET` were also measured on Garnet, which is designed for more cores
        than this test gives it.""")
    page.compare("Measure", REDIS_ROWS)
    page.prose(f"""
        The three Pinyon nodes share one core, and do more work than the single Redis: all clients connect to one node,
        which forwards about two thirds of the commands. A script that touches the keys of several nodes must also lock
        and commit across them. {link("Three Redis servers behind a proxy", "proxy")} are the closer comparison for a
        client without cluster support.""")


def ask_about_applications(page: Questions) -> None:
    page.heading("What does it cost in a .NET application?")
    page.prose(f"""
        One caller on one of {application.INSTANCES} instances uses HybridCache, the output cache and sessions. Pinyon
        is embedded, and another instance owns each key. The alternatives use Redis, whose CPU time counts too. The
        cached values are an object, a list of 100 such objects, and a page of 38 KB. On a local (L1) hit, FusionCache
        returns one shared object, whereas the other caches return a copy.""")
    page.compare("CPU time", {label: ("application", "CPU time", label) for label in APPLICATION_ROWS})
    page.prose(f"""
        The next test runs a whole shop on PostgreSQL, with {shop_traffic.REQUESTS_PER_SECOND} requests per second, of
        which {shop_traffic.PERCENT[shop_traffic.CHANGE]}% change a price. The round trip between processes is
        {shop_deployment.ROUND_TRIP_MS} ms. A page is stale if it shows an older price than one that was acknowledged
        before the request began. The chart's counts are for
        {shop.STEADY_SECONDS[shop_traffic.STRINGS]} seconds of traffic. Pinyon's queries include two after each price
        change, which read the saved row and its table's columns.""")
    page.blocks.append("![A shop with Pinyon, Microsoft's HybridCache and FusionCache](benchmarks/overview.svg)")
    page.caption("shop")
    page.heading("Automatic invalidation", level=3)
    page.prose(f"""
        The shop's pages stay fresh without hand-written tags, because Pinyon
        [tracks what EF Core reads and saves](../dotnet/efcore.md). These are the times of one caller with and without
        that tracking, on a local PostgreSQL. Unlike in FusionCache, {link("a tag removal also waits", "quiet")} for an
        instance that joins or is paused, and the reads of an idle instance can take a round trip.""")
    page.quote("dependencies", "Time", ["Query, PostgreSQL", "Save, PostgreSQL"], columns=4)
    page.caption("dependencies")


def format_cold_start(cells: dict[str, str]) -> str:
    queries, time, failed = (cells[column].partition(" (")[0] for column in ("Queries", "Time", "Failed reads"))
    return f"{queries} in {time}" if failed == "0" else f"{queries} in {time}, **{failed} failed reads**"


def ask_about_loaders(page: Questions) -> None:
    page.heading("Cold starts and entities", level=3)
    page.prose(f"""
        Two instances read {loaders.COLD_KEYS:,} uncached rows from PostgreSQL with single gets. The rivals use only
        local memory.""")
    rows: dict[str, list[str]] = {}
    for case in COLD_START_CASES:
        for cells in page.find("loaders", "Cold start", case):
            rows.setdefault(cells["Cache"], []).append(format_cold_start(cells))
    if rows:
        page.table(["Queries", *COLD_START_CASES], [[cache, *figures] for cache, figures in rows.items()])
    page.prose(f"""
        Orders have private setters and cycles, and {loaders.WRITE_SHARE:.0%} of the requests change one. A plain record
        defines the possible hits.""")
    page.quote("loaders", "Orders", [loaders.TYPED, loaders.HYBRID], columns=4)
    page.caption("loaders")


def ask_about_failures(page: Questions) -> None:
    page.heading("What do clients see when a node fails?")
    page.prose(f"""
        A client sends {failover.REQUESTS_PER_SECOND} HTTP requests per second, {failover.WRITE_SHARE:.0%} of them
        writes, to two of three nodes. The third node is then killed or frozen. Requests start on schedule and are never
        retried, and without the failure every read would hit. The table covers the requests after the failure. Clients
        of the failed node would have to reconnect, which is not measured.""")
    page.quote("failover", "Third node")
    page.caption("failover")
    page.prose(f"""
        [Failures](../concepts/failures.md) explains these waits. The full results also cover
        {link("a joining node", "join")}, {link("network outages", "outages")} and
        {link("clusters of up to 100 nodes", "scale")}.""")


def describe_method(page: Questions, machines: dict[str, str]) -> None:
    page.heading("How the figures were measured")
    sections_by_machine: dict[str, list[str]] = {}
    for section in page.quoted:
        sections_by_machine.setdefault(machines[section], []).append(f"`{section}`")
    page.table(["Machine", "Sections"], [[machine, ", ".join(names)] for machine, names in sections_by_machine.items()],
               text_columns=2)
    page.prose(f"""
        `bench/run.sh` followed by a section's name measures that section again, and rewrites this page.
        [The benchmarks' README]({BENCH}/README.md) lists the programs that it needs, and the
        [full results]({RESULTS}#setup) give the rivals' versions.

        Unless the text says otherwise, servers have their default settings, and no TLS, persistence or replica.
        Callers choose uniformly from {KEY_COUNT:,} keys of {len(KEY_FORMAT % 0)} bytes with values of {len(VALUE)}
        bytes, and wait for each response. The sections `http`, `origin`, `files`, `hot`, `scripts` and `memory` run
        the native server. In the others, Pinyon is JIT-compiled.

        After a warm-up, the caches take turns for five rounds, or for three if each round needs new processes. A figure
        is the median of the rounds, and parentheses give the lowest and the highest round. A **win** or a **loss**
        means that the same cache was ahead in every round, and that the medians differ by more than
        {MIN_DIFFERENCE:.0%}. Everything else is a **tie**. Among so many comparisons, a few narrow results will be
        chance.""")


def render(texts: dict[str, str], machines: dict[str, str]) -> str:
    """Returns the page, given the text and the machine of each measured section."""
    page = Questions(texts)
    page.heading("Benchmarks", level=1)
    page.prose(f"""
        This page answers six questions about Pinyon's speed, with its wins and its losses.
        [Performance](../concepts/how-it-works.md#performance) explains the costs. The [full results]({RESULTS}) have
        the latencies, the ranges of the rounds and all other tables, such as the
        {link("hit ratios of the eviction policies", "eviction")}.

        All processes, including the load generator, share one small machine and communicate over loopback. Compare
        figures only within one row or test, and measure on your own hardware before you plan capacity.""")
    for ask in (ask_about_http, ask_about_origins, ask_about_groups, ask_about_redis, ask_about_applications,
                ask_about_loaders, ask_about_failures):
        ask(page)
    describe_method(page, machines)
    return "\n\n".join(page.blocks) + "\n"
