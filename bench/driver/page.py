"""Renders the sections of bench/results.md. The text describes the method; every result is computed."""

import inspect
import statistics
import textwrap
from typing import Any

import application
import charts
import clients
import contention
import dependencies
import dump
import failover
import file_tables
import files
import group_calls
import http_rows
import http_speed
import http_tables
import instructions
import isolation
import join
import loaders
import minimal_app
import outages
import page_update
import proxy
import quiet
import resp
import resp_collections
import scale
import scale_cluster
import scripts
import shop
import shop_deployment
import shop_traffic
import startup
import summary
import typed_reads
import workloads
from comparison import LOSS, MIN_DIFFERENCE, MIN_PAIRED_ROUNDS, TIE, WIN, pair_rounds, spread, verdict
from eviction import DEFAULT_POLICY, LRU, OPTIMUM, TUNING_TRACES
from markup import RESULT_CELLS, duration, number, percent, rate, size, table
from processes import KEY_COUNT, KEY_FORMAT, VALUE
from resp_servers import PINYON
from rounds import ROUNDS, per_round

MANUAL_PAGE = "../docs/reference/benchmarks.md"
MIN_GAP = 0.02
HIGHER_IS_BETTER = {"rate", "gap"}


class Page:
    """Collects Markdown blocks and chart files."""

    def __init__(self):
        self.blocks, self.charts = [], {}

    def prose(self, text):
        for paragraph in inspect.cleandoc(text).split("\n\n"):
            self.blocks.append(textwrap.fill(paragraph, 120, break_on_hyphens=False, break_long_words=False))

    def table(self, header, rows, text_columns=1):
        self.blocks.append(table(header, rows, text_columns))

    def chart(self, name, draw, title, *arguments):
        self.charts[f"{name}.svg"] = draw(title, *arguments)
        self.blocks.append(f"![{title}](results/{name}.svg)")

    def comparisons(self, title, rows):
        """Adds a table of rows from `compare`. An alternative that all rows share is named in the header."""
        rivals = {rival for _, rival, *_ in rows}
        if len(rivals) == 1:
            self.table([title, PINYON, *rivals, "Ratio", "Result"], [[label, *cells] for label, _, *cells in rows])
        else:
            self.table([title, "Compared with", PINYON, "Other", "Ratio", "Result"], rows, text_columns=2)


def compare(label, subjects, field, format_value=duration, pinyon=PINYON, rivals=None):
    """Returns a row that compares Pinyon with the rival against which it does worst."""
    higher_is_better = field in HIGHER_IS_BETTER
    ours, middles = per_round(subjects[pinyon], field), medians(subjects, field)
    rivals = rivals or [name for name in subjects if not name.startswith(PINYON)]
    verdicts = {name: verdict(ours, per_round(subjects[name], field), higher_is_better) for name in rivals}
    best_first = sorted(rivals, key=middles.get, reverse=higher_is_better)
    rival = min(best_first, key=lambda name: (LOSS, TIE, WIN).index(verdicts[name]))
    pairs = pair_rounds(ours, per_round(subjects[rival], field))
    ratios = [our / their for our, their in pairs if their > 0]
    return [label, rival, format_value(middles[pinyon]), format_value(middles[rival]),
            spread(ratios, number) if ratios else "", RESULT_CELLS[verdicts[rival]]]


def ratio_row(label, ours, theirs, field, format_value=duration):
    """Returns a row with the figures of two lists of samples, and their ratio round by round."""
    ratios = [our / their for our, their in zip(per_round(ours, field), per_round(theirs, field)) if their > 0]
    return [label, figure(ours, field, format_value), figure(theirs, field, format_value),
            spread(ratios, number) if ratios else ""]


def medians(subjects, field):
    return {name: statistics.median(per_round(samples, field)) for name, samples in subjects.items()}


def medians_by_case(cases, field):
    return {case: medians(subjects, field) for case, subjects in cases.items()}


def figure(samples, field, format_value=duration):
    return spread(per_round(samples, field), format_value)


def whole(value):
    return f"{value:,.0f}"


def render_shop(page: Page, data: dict[str, shop.Rounds]) -> None:
    mix = shop_traffic.PERCENT
    page.prose(f"""
        Three instances of `samples/Shop` serve {shop_traffic.PRODUCTS:,} products from PostgreSQL, with pages of 1 to
        200 KB and 38 MB in all. A Python client requests {mix[shop_traffic.PRODUCT]}% product pages (Zipf, exponent
        {shop_traffic.ZIPF_EXPONENT}), {mix[shop_traffic.CATEGORY]}% category pages, {mix[shop_traffic.CART]}% additions
        to a cart in a session, and {mix[shop_traffic.CHANGE]}% price changes of a random product. A price change is
        followed by a read of the product's page.""")
    page.table(["Column", "Setup"], [
        [shop.PINYON, "The README's line, and `AddDistributedCache` for the sessions. The shop has no tags."],
        [shop.LISTENER, "The same with `AddPostgreSqlListener`."],
        [shop.MICROSOFT, "Microsoft's cache and one Redis. A price change removes two hand-written tags."],
        [shop.FUSION, "The same tags, with Redis as L2 and backplane, and System.Text.Json as the serializer."],
        [shop.FLOOR, "A dictionary that is never invalidated, and sessions in local memory. It shows what the shop "
                     "costs if its cache costs nothing."]], text_columns=2)
    page.prose(f"""
        Every cache has its default settings, except that all entries live for an hour. Pinyon therefore limits its
        memory and has a replica of each session, while the alternatives limit neither L1 nor Redis, and have no
        replica. Because the processes share cores, all run with workstation GC, and without profile-guided compilation
        or thread-pool spinning. Pinyon's libraries are precompiled, as in its packages. A relay adds a round trip of
        {shop_deployment.ROUND_TRIP_MS} ms between the instances, Redis and PostgreSQL.

        The shops run at the same time, each with its own database, and take turns to receive the same requests. The
        cold start and the kills have three rounds, and the other compared phases five. Counts are per round, and the
        two results compare the first column with HybridCache and with FusionCache. Lost carts and failed requests have
        a row for the kills, and for any other phase in which a cache had some.

        A response is stale if it shows an older price than one that was acknowledged in the same phase before the
        request began. A stale response can save a query. The queries are those for products, without the price change
        itself, but with the two by which Pinyon reads a saved row and its table's columns afterwards. The statements
        include everything that PostgreSQL executes. CPU time covers the instances, Redis and
        PostgreSQL. Memory is the proportional set size of the instances and Redis.""")
    page.chart("shop", charts.bar_chart, "CPU time per request of a shop (lower is better)",
               {title: medians(data[phase], "cpu") for phase, title in summary.SHOP_PHASES.items()
                if shop.FLOOR in data[phase]}, duration)
    render_shop_phase(page, data, "cold", f"""
        **Cold start.** New processes with empty caches receive {shop_traffic.REQUESTS_PER_SECOND} requests per second
        on schedule, from the moment when they are ready.""")
    render_shop_warmup(page, data["warmup"], "Warm-up", f"""
        **Warm-up.** Each shop then receives requests until its instances together compile at most
        {shop.MAX_COMPILED_METHODS_PER_SECOND} methods a second, and every instance reads every page.""")
    render_shop_phase(page, data, "steady", f"""
        **Steady state.** The shop caches each page as a string, and receives {shop_traffic.REQUESTS_PER_SECOND}
        requests per second. Each round follows {shop.LEAD_IN_SECONDS} seconds of the same traffic.""")
    render_shop_latencies(page, data["steady"], "Latency")
    render_shop_phase(page, data, "busy", f"""
        **Busy.** {shop_traffic.BUSY_CALLERS} callers send requests without a pause. The client shares the cores, and
        limits the throughput of the cheaper caches.""")
    render_shop_warmup(page, data["warmup-objects"], "Warm-up, objects", """
        **Pages from objects.** From here on, the shop caches a product's entity or a category's list of 50 offers, and
        renders the same pages for each request. The strings stay in the caches. FusionCache and the floor share one
        object between callers, and the others return a copy.""")
    render_shop_phase(page, data, "steady-objects", "The steady traffic is repeated with these pages.")
    render_shop_latencies(page, data["steady-objects"], "Latency, objects")
    render_shop_phase(page, data, "busy-objects", "The busy traffic is repeated with these pages too.")
    render_shop_phase(page, data, "deployment", """
        **Rolling deployment.** Each round replaces the oldest instance under steady traffic. The instance stops when
        its replacement is ready. This round, and that of a kill, is longer if the replacement needs more time.""")
    render_shop_phase(page, data, "kill", f"""
        **An instance is killed.** Each round kills the oldest instance of every shop, and starts a new one
        {shop_deployment.RESTART_SECONDS} seconds later. The client then skips that instance like a load balancer. Every
        shop loses the requests that were already sent to it, and Pinyon also loses a third of its pages.""")
    page.prose("""
        **Redis is killed**, and restarted after the same time. Embedded Pinyon has no such process. The others keep
        their instances and their L1, but lose all of Redis, which a replica would prevent at the cost of more
        processes.""")
    render_shop_table(page, REDIS_KILL, data["kill-redis"], ["queries", "stale", "lost_cart", "failed", "p99"])
    page.prose(f"""
        **Another program changes the prices.** For {shop.PSQL_SECONDS} seconds, all shops at once receive
        {shop.PSQL_REQUESTS_PER_SECOND} requests per second, and `psql` makes the price changes. Only Pinyon notices
        them, from PostgreSQL's counters or through the listener. The others serve an old page until it expires, so only
        the length of the phase limits their figures. The listener is asynchronous, so a read directly after a commit
        can be stale too.""")
    render_shop_table(page, "Changes in psql", data["psql"], ["queries", "stale", "staleness", "failed"])


REDIS_KILL = "Redis is killed"
SHOP_MEASURES = {
    "seconds": ("Seconds", whole), "requests": ("Requests", whole), "queries": ("Queries", whole),
    "statements": ("Statements", whole), "stale": ("Stale responses", whole),
    "staleness": ("Longest staleness", duration), "lost_cart": ("Lost carts", whole),
    "failed": ("Failed requests", whole), "rate": ("Throughput", rate), "p99": ("p99 latency", duration),
    "cpu": ("CPU per request", duration), "memory": ("Memory", size), "compiled": ("Compiled methods", whole),
}


def render_shop_phase(page: Page, data: dict[str, shop.Rounds], phase: str, description: str) -> None:
    subjects = data[phase]
    requests = [sample["requests"] for samples in subjects.values() for sample in samples]
    page.prose(f"{description} A round has {spread(requests, whole)} requests.")
    fields = ["queries", "statements", "stale", "lost_cart", "failed", "p99", "cpu", "memory"]
    fields += {"steady": ["compiled"], "busy": ["rate"]}.get(phase.partition("-")[0], [])
    render_shop_table(page, summary.SHOP_PHASES[phase], subjects, fields, with_results=True)


def render_shop_warmup(page: Page, subjects: shop.Rounds, title: str, description: str) -> None:
    page.prose(description)
    render_shop_table(page, title, subjects, ["seconds", "requests", "stale", "lost_cart", "failed"])
    if compiling := [cache for cache, [sample] in subjects.items() if sample["is_compiling"]]:
        page.prose(f"**Compilation had not ended at the time limit of this warm-up:** {'; '.join(compiling)}.")


def render_shop_latencies(page: Page, subjects: shop.Rounds, title: str) -> None:
    page.prose("""
        These are the median and the p99 of each kind of request, over all rounds. The p99 of a rare kind is its slowest
        request.""")
    rows = []
    for kind in shop_traffic.KINDS:
        latencies = [[latency for sample in samples for latency in sample["latencies"].get(kind, [])]
                     for samples in subjects.values()]
        if all(latencies):
            rows.append([kind, whole(len(latencies[0])), *(
                " / ".join(duration(shop_traffic.percentile(own, rank)) for rank in (50, 99)) for own in latencies)])
    page.table([title, "Requests", *subjects], rows)


def render_shop_table(
        page: Page, title: str, subjects: shop.Rounds, fields: list[str], with_results: bool = False) -> None:
    rows = []
    for field in fields:
        label, format_value = SHOP_MEASURES[field]
        # The floor neither invalidates pages nor shares sessions, so its wrong responses mean nothing.
        shown = {cache: samples for cache, samples in subjects.items()
                 if cache != shop.FLOOR or field not in ("stale", "lost_cart")}
        is_rare = field in ("lost_cart", "failed") and title not in (summary.KILL, REDIS_KILL)
        if is_rare and not any(sample[field] for samples in shown.values() for sample in samples):
            continue
        rows.append([label, *(figure(shown[cache], field, format_value) if cache in shown else ""
                              for cache in subjects)])
        if with_results:
            rows[-1].append("" if field == "compiled" else "; ".join(
                compare(label, subjects, field, rivals=[rival])[-1] for rival in (shop.MICROSOFT, shop.FUSION)))
    page.table([title, *subjects, *(["Result"] if with_results else [])], rows)


def render_application(page, data):
    page.prose(f"""
        One caller on one of {application.INSTANCES} instances uses `HybridCache`, the output cache's store, sessions
        and EF Core. Every cache has its default settings. Pinyon is embedded with automatic tags, and another instance
        owns each key. Microsoft's caches use Redis, and FusionCache uses Redis and its backplane. Sessions have one
        replica in both Pinyon and Redis, but only Pinyon waits for it. Other entries have none.

        The object is an order with an address and a list of three strings. The list has 100 orders, the page is a
        string of 38 KB, and a session has 200 bytes. A save updates one row in PostgreSQL, after which the alternatives
        remove two tags. FusionCache returns the same object to all callers, which must not modify it. The other caches
        return a copy. Microsoft's cache does not invalidate the L1 of other instances.

        CPU time covers all instances and Redis, and PostgreSQL for a save. For a removal or a save, it includes the
        work that goes on in the background after the call has returned. Each row runs until the JIT compiler has
        finished before it is measured. Round trips are those for which the caller waits, derived from the time of a
        call over links with a round trip of {application.ROUND_TRIP_MS} ms.""")
    cases = {application.ROWS[name].label: subjects for name, subjects in data.items()}
    for rival in (application.MICROSOFT, application.FUSION):
        page.comparisons("CPU time", [compare(label, subjects, "cpu", rivals=[rival])
                                      for label, subjects in cases.items() if rival in subjects])
    for title, field, format_value in (("Round trips", "trips", whole), ("Allocated by the caller", "allocated", size)):
        page.table([title, *application.CACHES], [
            [label, *application.format_cells(subjects, field, format_value)]
            for label, subjects in cases.items() if field in subjects[PINYON][0]])
    compiling = [f"{label} ({cache})" for label, subjects in cases.items()
                 for cache, samples in subjects.items() if samples[0]["is_compiling"]]
    if compiling:
        page.prose(f"**Compilation had not ended in these rows:** {'; '.join(compiling)}.")


def render_dependencies(page, data):
    freshness, overhead = data["freshness"], data["overhead"]
    page.prose(f"""
        A blog on PostgreSQL has no tags and no removals. Each of its {dependencies.BLOG_REQUESTS:,} seeded requests
        begins a transaction and loads its user, and 5% of them write. An article is found by its slug, and shows its
        author, tags, favorites and comments. A hit is possible if the page has not changed since its previous
        request.""")
    blog = dict(sorted(data["blog"].items()))
    blog["All pages"] = {field: sum(counts[field] for counts in blog.values()) for field in blog["Article"]}
    page.table(["Page", "Requests", "Possible hits", "Hits", "Hits ÷ possible", "Stale"], [
        [kind, *(f"{counts[field]:,}" for field in ("requests", "possibleHits", "hits")),
         number(counts["hits"] / max(1, counts["possibleHits"])), str(counts["stale"])]
        for kind, counts in blog.items()])
    total = blog["All pages"]
    page.prose(f"The factories sent {total['queries']:,} queries.")
    page.prose(f"""
        Three otherwise idle instances of the shop embed Pinyon, with a round trip of {shop_deployment.ROUND_TRIP_MS} ms
        between them and to PostgreSQL. All have cached a product's page when `psql` changes its price,
        {dependencies.CHANGES_PER_ROUND} times per round. The time runs from `psql`'s acknowledgement until every
        instance has served the new price, so it includes reloading the page. The client repeats a stale read after
        {dependencies.POLL_MS} ms. One shop has automatic tags and the PostgreSQL listener. The other has hand-written
        tags, and the client first makes one instance call `RemoveByTagAsync`.""")
    page.table(["From a commit to fresh pages", *freshness, "Ratio"],
               [ratio_row(field, *freshness.values(), field) for field in ("p50", "p99")])
    page.prose("""
        Next, one caller works outside any factory, in a single node with or without `AddEntityFrameworkCore`. A query
        reads one row. A save updates one row, whose new values tracking reads, and whose tags it removes. SQLite runs
        in memory, which is the worst case for the ratio, and PostgreSQL has no added delay.""")
    page.table(["Time", dependencies.TRACKED, dependencies.UNTRACKED, "Ratio", "Allocated with", "Allocated without"], [
        [*ratio_row(case, *subjects.values(), "time"), *map(size, medians(subjects, "allocated").values())]
        for case, subjects in overhead.items()])


def render_http(page: Page, data: dict[str, Any]) -> None:
    data = http_tables.without_baseline(data)
    untuned = ", ".join(map(http_rows.format_size, http_rows.UNTUNED_SIZES))
    page.prose(f"""
        [The benchmark page]({MANUAL_PAGE}#what-does-an-http-or-grpc-request-cost) describes the caches. Kestrel is
        the web server of .NET without a cache, which sends a constant response. Each row starts new servers, except for
        that Kestrel, which is compiled with full optimization but without a profile. A
        server's turn in a round lasts {data["seconds"]:g} s, or {http_speed.MIXED_TURN_FACTOR} times as long with mixed
        traffic, so a median can leave out a rare garbage collection. The load generator uses at most one core, keeps
        its connections open, and checks the status and the length of every response. For gRPC, eight callers share a
        connection. Rows with large values have as many keys as fit into
        {http_rows.format_size(http_rows.MAX_STORED_BYTES)}. We did not tune Pinyon for the sizes {untuned}.

        Pinyon has 1 GB of memory and otherwise its default settings, which include one replica in a cluster. The rows
        "over gRPC" use `--peer-transport grpc`, and no replica. A miss reads a new key from an origin that answers at
        once, and whose CPU time does not count. Go stores writes in groupcache's LRU list, and forwards them to the
        key's owner over HTTP. It has no versions, expiration or request limits, and it never evicts a written entry.
        nginx keeps its entries in files, which it sends with `sendfile`.

        With mixed traffic, {http_rows.BULK_CALLERS} more callers repeat a large request while the others read values of
        {http_rows.format_size(http_rows.SMALL)}. A server can gain on one kind of request by serving less of the other,
        so both rates count.""")
    rows = http_tables.single_rows(data)
    tables = [http_tables.cpu_table(rows), http_tables.field_table(http_tables.P99_TITLE, rows, "p99", duration),
              http_tables.field_table("Throughput", rows, "rate", rate), http_tables.mixed_table(data)]
    page.blocks += filter(None, tables)
    if missing := [row.label for name, row in http_rows.ROWS.items() if name not in data["rows"]]:
        page.prose(f"**These rows were not measured:** {'; '.join(missing)}.")


def render_origin(page: Page, data: dict[str, Any]) -> None:
    page.prose(f"""
        [The benchmark page]({MANUAL_PAGE}#how-well-does-a-group-protect-its-origin) describes the test. Every cache
        receives the same {data["requests"]:,} requests, which have {data["distinct"]:,} different keys. nginx has
        `proxy_cache_lock` on, so it also sends only one request at a time for a missing key, but its other callers
        check for the value only twice a second. There are three rounds, each with new processes.""")
    page.blocks.append(http_tables.origin_table(data))
    if data.get("small"):
        page.prose(f"""
            Next, three warm nodes answer the same reads of {http_rows.format_size(http_rows.SMALL)} for several
            seconds, so that copies are renewed. Go is groupcache with its hot cache, whose copies never expire.""")
        page.blocks.append(http_tables.small_reads_table(data))


def render_files(page: Page, data: dict[str, Any]) -> None:
    page.prose(f"""
        [The benchmark page]({MANUAL_PAGE}#large-files) describes the test. The store supports ranges, has strong ETags,
        and counts the bytes that it writes to its connections, also after a reader has left. Pinyon has 1 GB of memory
        on each node. The nginx processes do not know each other. They have `proxy_cache_lock` on, keep their
        connections to the store open, and send their files from the page cache with `sendfile`.

        Each cold round has a new file. The first byte is that of the body, and its reader then leaves. Each node has
        answered one such request before. The other cold rows start with new processes and have three rounds, which
        nginx runs at the same time, because it mostly waits for the store. The {files.SHARING_READERS} readers start
        together, and are divided among the nodes. Pinyon loads several slices at once, which would not help with a
        store that limits the sum of its connections.

        For the warm rows, a store without limits fills the caches, and {files.WARM_READERS} readers then repeat the
        download. The CPU time is that of all nodes. Each nginx has its own copy of the file, whereas Pinyon's slices
        are divided among the nodes, which can also keep them in their near caches.""")
    page.blocks.append(file_tables.comparison_table(data))
    page.prose("""
        The next table compares the medians with the project's aims. The values of 1 MB have as many bytes in all as the
        file, and the same readers get them from the same nodes, with one request for each value.""")
    page.blocks.append(file_tables.aims_table(data))
    page.prose(f"""
        A second download repeats the cold one through the same node. Its rate can be limited by the reader, which
        verifies the bytes on one core. The time of {files.CLI} includes the start of its process.""")
    page.blocks.append(file_tables.clients_table(data))
    if files.CLI not in data["clients"]:
        page.prose(f"**{files.CLI} was not measured.**")


def render_hot(page: Page, data: dict[str, Any]) -> None:
    page.prose(f"""
        [The benchmark page]({MANUAL_PAGE}#what-does-a-get-cost-inside-a-group) describes the test. The key has no
        replica, and nobody writes it. The last column is the share of the other node's reads that needed no hop.""")
    page.blocks.append(http_tables.hot_table(data))


def render_dump(page, data):
    small, large = data["small"], data["large"]
    migration = large["routes"][dump.DIRECT]["migration"]
    page.prose(f"""
        The command loads a file into new nodes, which run without tiered compilation, and dumps the entries again. One
        node owns almost all keys. When that node leaves without a rate limit, it migrates its entries at
        {figure(migration, "rate", rate)}.""")
    page.table(["Command", "Entries", "Rate", "Command's peak memory"], [
        [f"`pinyon {name}` {route}", whole(case["entries"]), figure(operations[name], "rate", rate),
         figure(operations[name], "memory", size)]
        for name in ("dump", "load") for case in (large, small) for route, operations in case["routes"].items()])


def render_remote(page, data, chart_name):
    page.chart(chart_name, charts.bar_chart, "Requests per second (higher is better)",
               medians_by_case(data, "rate"), rate)
    measures = (("throughput", "rate", rate), ("total CPU", "cpu", duration), ("server CPU", "server_cpu", duration))
    page.comparisons("Case", [compare(f"{case}: {name}", subjects, field, format_value)
                              for case, subjects in data.items() for name, field, format_value in measures])


def render_peers(page, data):
    page.prose("""
        One process reads keys that a second process owns, and neither cache keeps local copies. groupcache sends one
        HTTP request per key, and may keep a connection open for every caller. It is Debian's package, whose code dates
        from January 2020.

        Pinyon's calls are `CacheGroup.GetAsync`, and concurrent callers [share
        frames](../docs/internals/peer-protocol.md#shared-frames).
        **The result does not apply to HybridCache**, whose reads do not use shared frames.""")
    render_remote(page, data, "peers")


def render_redis(page, data):
    page.prose("""
        An application uses `IDistributedCache`, backed by a Pinyon node in a second process or by Microsoft's
        `RedisCache` and Redis. Throughput and total CPU time therefore compare the client libraries too. Redis runs
        commands on one thread, whereas Pinyon may use every core. For equal work, Pinyon has no near cache and no
        replica here, although `AddDistributedCache` has a replica by default.""")
    render_remote(page, data, "redis")


def render_resp(page, data):
    cases = data["cases"]
    page.prose(f"""
        `redis-benchmark -c {resp.CONNECTIONS} -d {resp.VALUE_BYTES} -r {resp.KEY_COUNT}` runs on one core, and the
        server on another. Every key exists. One client core cannot always saturate a server, so we compare CPU time.
        The three Pinyon nodes share one core and do more work than a single server: all clients connect to one node,
        which forwards about two thirds of the commands. Its near cache served {percent(data["near_cache_share"])} of
        the GETs.""")
    page.chart("resp", charts.bar_chart, "Server CPU time per request (lower is better)",
               medians_by_case(cases, "cpu"), duration)
    page.comparisons("Server CPU time", [
        compare(case + name.removeprefix(PINYON), subjects, "cpu", pinyon=name)
        for name in (PINYON, resp.THREE_NODES) for case, subjects in cases.items() if name in subjects])
    names = next(iter(cases.values()))
    page.table(["p99 latency", *cases], [
        [name, *(figure(subjects[name], "p99") if name in subjects else "" for subjects in cases.values())]
        for name in names])
    if any(name.endswith(resp.TUNED) for name in names):
        page.prose("""
            Garnet is designed for many cores, which this test does not measure. It runs with its defaults, and also
            tuned for one core.""")


def render_instructions(page, data):
    page.prose(f"""
        Callgrind counts the instructions of one native node and of Redis, while `redis-benchmark` sends
        {instructions.REQUESTS:,} commands for {instructions.KEYS:,} keys in pipelines of {resp.PIPELINE}. The counts
        leave out the kernel and cache misses.""")
    page.comparisons("Instructions", [
        compare(case, subjects, "instructions", whole) for case, subjects in data["counts"].items()])
    page.prose(f"""
        Without callgrind, each server has one core and {resp.KEY_COUNT:,} keys. Only Pinyon has tags, and a client with
        L1 copies of {instructions.L1_COPIES:,} other keys. Nearly every write to a full cache evicts. Writes with a
        replica are not pipelined, wait for the replica, and include its CPU time.""")
    page.comparisons("Server CPU time", [compare(case, subjects, "cpu") for case, subjects in data["cpu"].items()])


def render_proxy(page, data):
    cases = data["cases"]
    page.prose(f"""
        A Redis client without cluster support usually reaches several servers through a proxy. Here, twemproxy with
        default buffers and three servers of {data["redis"]} is compared with three native Pinyon nodes without near
        caches. The proxy forwards every command, and the clients' Pinyon node about two thirds. All server processes
        share one core, and their CPU time is added up.""")
    page.comparisons("CPU time, three servers", [
        compare(case, subjects, "cpu", pinyon=resp.THREE_NODES, rivals=[proxy.PROXY])
        for case, subjects in cases.items()])
    page.comparisons("CPU time, other clusters", [
        compare(case, subjects, "cpu") for case, subjects in data["variants"].items()])
    page.comparisons("CPU time, one server", [
        compare(case, subjects, "cpu", pinyon=proxy.ONE_NODE, rivals=[proxy.REDIS])
        for case, subjects in cases.items() if proxy.ONE_NODE in subjects])
    page.table(["CPU time, three Pinyon nodes", "No replica", "One replica"], [
        [case, figure(subjects[resp.THREE_NODES], "cpu"), figure(subjects[proxy.REPLICATED], "cpu")]
        for case, subjects in cases.items() if proxy.REPLICATED in subjects])
    page.prose("""
        With `--otlp`, a node measures every request, and offers it to the sampler. Only sampled HTTP and gRPC requests
        start a trace, so these Redis commands show the cost of the requests that are not recorded.""")
    page.table(["CPU time, three Pinyon nodes", "With `--otlp`", "No telemetry", "Ratio"], [
        ratio_row(case, subjects[proxy.TRACED], subjects[resp.THREE_NODES], "cpu")
        for case, subjects in data["tracing"].items()])


def render_scripts(page, data):
    page.prose(f"""
        {scripts.CLIENTS} clients run a Lua script that writes four keys: it increments a common key and sets three
        undeclared ones. The native Pinyon nodes share one core. Three nodes must lock and commit across owners, unless
        the group has a single owner. The last row releases locks without contention.""")
    page.comparisons("Case", [
        *(compare(f"{name.removeprefix('Pinyon, ')}: {measure}", data["contended"], field, format_value, name)
          for name in (proxy.ONE_NODE, resp.THREE_NODES, scripts.SINGLE_OWNER)
          for measure, field, format_value in (("throughput", "rate", rate), ("p99", "p99", duration))),
        compare("lock release, one node: CPU", data["release"], "cpu", pinyon=proxy.ONE_NODE)])


def render_contention(page, data):
    page.prose(f"""
        {contention.CLIENTS} clients of three nodes each delete a random key and one shared key. `DEL own shared` is
        usually a transaction across two owners. The rate of two separate `DEL`s is derived from one run of each.""")
    page.table(["Clients connect", contention.TOGETHER, contention.APART, "Ratio"], [
        ratio_row(case, result["steady"][contention.TOGETHER], result["steady"][contention.APART], "rate", rate)
        for case, result in data.items()])
    page.prose(f"Next, {contention.BURST_CLIENTS:,} connections send `DEL a b c d` at once.")
    page.table(["Clients connect", "Errors", "Time to the last reply"], [
        [case, figure(result["burst"], "errors", whole), figure(result["burst"], "time")]
        for case, result in data.items()])


def render_workloads(page, data):
    page.prose(f"""
        Three native nodes without replicas have a round trip of {workloads.ROUND_TRIP_MS} ms between them. The scripts
        imitate those of frameworks. First, one connection starts {workloads.REQUESTS_PER_SECOND:,} requests per second
        on schedule. Each request is a rate limiter's `EVALSHA`, a `GET` and an `EXPIRE`.
        For comparison, `INCR` replaces the script.""")
    page.table(["Median latency", workloads.SCRIPT, workloads.INCR, "Ratio"], [
        [placement, *compare(placement, subjects, "time", pinyon=workloads.SCRIPT, rivals=[workloads.INCR])[2:-1]]
        for placement, subjects in data["limiter"].items()])
    page.prose("""
        Next, the group has a single owner, and the clients connect to another node. Redis is as far from its clients as
        that owner. The time of a save is the inverse of the throughput.""")
    one_owner = data["one_owner"]
    rows = [compare(case, subjects, "time") for case, subjects in one_owner.items()]
    page.table(["Time", PINYON, rows[0][1], "Ratio", "Result", "Server CPU, Pinyon", "Server CPU, Redis"], [
        [case, *cells, *(figure(samples, "cpu") for samples in one_owner[case].values())] for case, _, *cells in rows])
    errors = sum(sample["errors"] for subjects in one_owner.values() for sample in subjects[PINYON])
    page.prose(f"Pinyon returned {whole(errors)} errors.")
    page.prose(f"On one node, a script decodes and encodes {len(workloads.DOCUMENT) / 1000:.0f} KB of JSON.")
    page.comparisons("Server CPU time", [compare("cjson", data["cjson"], "cpu")])


def render_clients(page, data):
    page.prose(f"""
        An application uses `HybridCache` as a client of one native server. Both caches bypass their in-process level
        (L1), so every request reaches the server (L2). An L1 hit takes {figure(data["l1"][clients.CLIENT], "time")} in
        a client, and {figure(data["l1"][clients.EMBEDDED], "time")} in an embedded node.""")
    page.comparisons("CPU time of application and server", [
        compare(case, subjects, "cpu", pinyon=clients.CLIENT) for case, subjects in data["l2"].items()])
    page.prose(f"""
        Next, {clients.CLIENT_COUNT} idle clients in one process connect to a warm server. One client then writes a key
        that all have in L1, and all read it. This is measured once, so its uncertainty is unknown.""")
    page.table(["Transport", "Server memory per client", "Added threads", "Median write", "Slowest", "Stale reads"],
               [[name, size(row["bytes"]), whole(row["threads"]), duration(row["p50"]), duration(row["max"]),
                 whole(row["stale"])] for name, row in data["many"].items()])


def render_startup(page, data):
    page.prose(f"""
        A minimal web application starts, makes {startup.READS:,} tagged reads of {startup.KEYS} new keys, removes
        {startup.TAG_REMOVALS} tags, waits {startup.IDLE_SECONDS} seconds and stops. The embedded node joins one other
        instance, and leaves again. Only the application's own process is measured. Pinyon's libraries are precompiled,
        as in its packages. Pinyon connects before the application is ready, and Microsoft's HybridCache at the first
        read.""")
    measures = [("CPU time", "cpu"), ("time to ready", "ready"), ("time to the first value", "first_read")]
    setups = {"Client": minimal_app.CLIENT, "Embedded": minimal_app.EMBEDDED}
    page.comparisons("Measure", [compare(f"{setup}: {title}", data["runs"], field, pinyon=cache)
                                 for setup, cache in setups.items()
                                 for title, field in measures])
    page.prose(f"""
        In one further run, the application reads {KEY_COUNT:,} warm keys (Zipf, exponent 1) {startup.READS_PER_SECOND}
        times a second, without writes. The table leaves out background traffic, such as Pinyon's lease renewals or
        Microsoft's write to Redis.""")
    page.table(["Cache", "Reads that wait for the network", "Round trips from a miss to the first local hit"],
               [[cache, percent(use["share"]), whole(use["round_trips"])] for cache, use in data["network"].items()])


def render_outages(page, data):
    page.prose(f"""
        Instances of a minimal web application reach one server through a relay, which either resets all connections or
        silently holds back all data. Each cell has the count with resets, and then the count with held-back data. The
        counts are from one run, and lower is better. Pinyon is a client with default settings. FusionCache has Redis as
        L2 and backplane, auto-recovery, and the timeouts that its guide recommends. Microsoft's HybridCache has no
        backplane, so its L1 expires after {outages.MICROSOFT_L1_SECONDS} seconds. Both store sessions with Microsoft's
        Redis cache.

        One instance removes a key and a tag at the start of a cut, and two instances read the entries
        {outages.RECOVERY_SECONDS} seconds after its end. When the database fails too, fail-safe is on, except in
        Microsoft's HybridCache, which has none. In the last table, nothing is cut: Pinyon is embedded with `MinMembers`
        set to 2, and the second instance starts {outages.SECOND_INSTANCE_SECONDS} seconds after the first.""")
    reset, silent = data["reset"], data["cut"]
    page.table(["Outage", *(cache.partition(",")[0] for cache in reset)], [
        [row, *(f"{whole(reset[cache][row])}; {whole(silent[cache][row])}" for cache in reset)]
        for row in next(iter(reset.values()))])
    start = data["start"]
    page.table(["Startup", *(cache.partition(",")[0] for cache in start)], [
        [row, *(whole(counts[row]) for counts in start.values())] for row in next(iter(start.values()))])


def render_quiet(page, data):
    page.prose(f"""
        Instances of a minimal web application read the same {len(quiet.READS)} warm, tagged entries through
        HybridCache. They embed Pinyon, are clients of one Pinyon server, or use FusionCache with one Redis server as L2
        and backplane. They run without profile-guided compilation. A read waits if it does not complete
        synchronously. The figures are from one run, and lower is better.

        Each instance reads {quiet.READS_PER_SECOND} random entries per second, and one instance removes an unused tag
        {quiet.REMOVALS_PER_SECOND} times per second. An instance joins, or is paused for {quiet.PAUSE_SECONDS} seconds.
        The other instances' reads count for {quiet.WINDOW_SECONDS} seconds from the join or the start of the pause.
        Only embedded nodes have a failover. FusionCache's removals do not wait for the other instances.

        An idle instance reads {quiet.IDLE_READS_PER_SECOND} entries per second. The CPU time excludes the server. The
        packets include those of the server, and TCP acknowledgements. The JIT compiler still optimizes code in these
        new processes, so its background thread is counted separately.""")
    rows = [("Join: reads that wait", "join_waited", percent),
            ("Join: slowest tag removal", "join_removal", duration),
            ("Join: failed tag removals", "join_failed", whole),
            ("Pause: reads that wait", "pause_waited", percent),
            ("Pause: slowest tag removal", "pause_removal", duration),
            ("Pause: slowest tag removal after the failover", "failover_removal", duration),
            ("Pause: failed tag removals", "pause_failed", whole),
            ("Idle: share of a core per instance", "cpu", "{:.2%}".format),
            ("Idle: additional share for the JIT compiler", "jit_cpu", "{:.2%}".format),
            ("Idle: packets per instance", "packets", rate),
            ("Idle: reads that wait", "idle_waited", percent)]
    columns = {f"{count} × {cache}": sample for count, samples in data.items() for cache, sample in samples.items()}
    page.table(["Instances", *columns], [
        [label, *("–" if sample[field] is None else format_value(sample[field]) for sample in columns.values())]
        for label, field, format_value in rows])


def render_collections(page, data):
    page.prose(f"""
        Each server has one core and receives the same commands, in pipelines of {resp.PIPELINE} on {resp.CONNECTIONS}
        connections. The writes grow {resp_collections.SMALL_KEYS:,} collections to {resp_collections.SMALL_MEMBERS}
        members each.""")
    page.comparisons("Server CPU time", [compare(case, servers, "cpu") for case, servers in data["pipelined"].items()])

    page.prose("""
        With a replica, one client adds members one at a time. Pinyon waits for its replica, so the other servers get
        an extra `WAIT 1 0` with each write. CPU time includes the replica, and traffic is what the replica receives
        per member.""")
    rows = []
    for name, sizes in data["replicated"].items():
        rows += [compare(f"{name}, {int(members):,}: CPU", servers, "cpu") for members, servers in sizes.items()]
        largest = max(sizes, key=int)
        rows.append(compare(f"{name}, {int(largest):,}: traffic", sizes[largest], "replicated", size))
    page.comparisons("Command, members", rows)

    page.prose("Memory is the growth of a new server's resident memory, including that of the .NET runtime.")
    page.comparisons("Memory", [compare(case, servers, "bytes", size) for case, servers in data["memory"].items()])

    page.prose("Microsoft's `RedisCache` stores each entry as a hash. Here, no process is pinned to a core.")
    page.comparisons("Throughput", [
        compare(case, servers, "rate", rate) for case, servers in data["redis_cache"].items()])


def render_memory(page, data):
    page.prose(f"""
        A new server receives {data["entries"]:,} entries. The overhead is the growth of its resident memory per entry,
        minus the key and the value. In every server, the overhead varies with the size and the number of entries.
        Private memory is the resident memory without mapped files, which processes share and the kernel can reclaim.
        Pinyon is the native server, as we ship it. Garnet is left out, because it allocates its index in advance.""")
    labels = {
        "empty": "Empty server",
        "empty_private": "Empty server, private",
        "overhead": "Overhead per entry",
        "overhead_with_ttl": "Overhead per expiring entry",
        "connections": f"{data['connections']:,} idle connections",
    }
    page.comparisons("Memory", [compare(label, data["servers"], field, size) for field, label in labels.items()])


def render_isolation(page, data):
    page.prose(f"""
        A Python client sends {isolation.REQUESTS_PER_SECOND:,} requests per second on schedule to {isolation.NODES}
        nodes, half `GET` and half `SET`. Another client repeats a slow command on other keys. That command takes a core
        from this machine, so the ratio compares the p99 latency with that beside a busy process.""")
    reference = per_round(data["latency"][isolation.BUSY_PROCESS], "p99")
    page.table(["Beside", "p99", "Ratio", "Slowest", "Errors"], [
        [name, figure(samples, "p99"),
         spread([ours / theirs for ours, theirs in zip(per_round(samples, "p99"), reference)], number),
         figure(samples, "max"), whole(sum(sample["errors"] for sample in samples))]
        for name, samples in data["latency"].items()])
    (few, many), (few_threads, many_threads) = isolation.CLIENT_COUNTS, data["threads"]
    page.prose(f"A server has {few_threads} threads with {few} active .NET clients, and {many_threads} with {many}.")


def render_groups(page, data):
    page.prose("""
        Callers use random keys of a group on one of two nodes. A typed hit returns an immutable object, and half of its
        keys belong to the other node. The other calls use 100 bytes that the caller's node owns, without a replica.
        Pinyon copies those bytes, whereas the other caches store and return references. BitFaster's cache is its
        `ConcurrentLfu`. groupcache has neither integer keys nor a set. A caller passes a string or an integer, so
        Pinyon's time includes encoding the key.""")
    for rival in (group_calls.MEMORY_CACHE, "BitFaster", "groupcache"):
        page.comparisons("CPU time", [compare(case, subjects, "cpu", rivals=[rival])
                                      for case, subjects in data["main"].items() if rival in subjects])
    page.prose(f"""
        In the next table, one caller uses {group_calls.FEW_KEYS} keys, which its own node owns except in the first two
        rows. The last {len(group_calls.CLUSTER_CALLS)} calls involve both nodes, and count the CPU time of both, but
        only the caller's allocations.""")
    alone = {call: data["main"][group_calls.name_case(call, group_calls.FEW_KEYS, threads=1)][PINYON]
             for call in group_calls.MAIN_CALLS.values()}
    page.table(["Call", "CPU time", "Allocated bytes"], [
        [call, figure(samples, "cpu"), whole(statistics.median(per_round(samples, "allocated")))]
        for call, samples in (alone | data["other"]).items()])


def render_typed(page, data):
    page.prose(f"""
        Callers read random keys of a typed group on one of two nodes, and get an immutable object of 192 bytes. Half of
        the keys belong to the other node, unless a row says otherwise. The budgets are raised so that a million objects
        fit. A key with a registered format is formatted and parsed at each hit. Writes and tag removals concern other
        keys of the same group, and their CPU time in the caller's process counts. MemoryCache has no tags, so it gets
        writes in both rows. Each time includes the measuring loop, which takes {figure(data["loop"], "cpu")}.""")
    page.comparisons("CPU time of a hit", [compare(case, subjects, "cpu") for case, subjects in data["hits"].items()])
    page.table(["Managed heap", *data["heap"]], [["An entry with an int key", *map(size, data["heap"].values())]])
    page.prose(f"""
        With default settings, a node reads {typed_reads.STEADY_KEYS:,} keys of the other node in a steady stream. It
        has 24 typed groups, and the keys are spread over some of them.""")
    page.table(["Groups with keys", "Reads with a round trip"],
               [[groups, f"{share:.2%}"] for groups, share in data["trips"].items()])
    page.prose(f"""
        A node reads {typed_reads.BEYOND_KEYS:,} of its own keys with an L1 of {typed_reads.BEYOND_BUDGET}, which holds
        a twelfth of them.""")
    page.table(["CPU time", PINYON, typed_reads.NO_L1, "Ratio"],
               [ratio_row("A read beyond L1", data["beyond"][PINYON], data["beyond"][typed_reads.NO_L1], "cpu")])


def render_loaders(page, data):
    page.prose(f"""
        Two instances read rows from a local PostgreSQL through EF Core, with pooled contexts and
        {loaders.POOL_SIZE} connections each. Their callers together read {loaders.COLD_KEYS:,} uncached rows once each,
        with single gets. In the burst, {loaders.BURST_KEYS} callers read one row each. The processes have been warmed
        up on other rows, which their caches may still hold. The cases other than the burst have three
        rounds. The failed reads are the sum of all rounds.

        Pinyon's groups have default settings and `AddEntityFrameworkCore`, and another instance owns half of the keys.
        Its batch loader queries a list of keys, and all others query one row. Microsoft's HybridCache and FusionCache
        use only their instance's memory, so they neither share nor invalidate entries. No row is read twice, so sharing
        saves Pinyon no query. The queries include Pinyon's readings of PostgreSQL's counters. A result compares the
        time with that of the rival against which Pinyon did worst.""")
    rows = []
    for case, caches in data["cold"].items():
        for cache, samples in caches.items():
            result = compare(case, caches, "time", pinyon=cache)[-1] if cache.startswith(PINYON) else ""
            rows.append([case, cache, figure(samples, "queries", "{:,.0f}".format), figure(samples, "time"),
                         f"{loaders.count_failed(samples):,}", result])
    page.table(["Cold start", "Cache", "Queries", "Time", "Failed reads", "Result"], rows, text_columns=2)

    possible = data["orders"][loaders.RECORD]
    page.prose(f"""
        Two Pinyon instances get {loaders.REQUESTS:,} seeded requests for {loaders.ORDERS} orders (Zipf, exponent 1),
        starting with empty caches. An order is an entity with private setters, and is loaded with `Include`. Its
        {loaders.LINES} lines refer to it. {loaders.WRITE_SHARE:.0%} of the requests change a line with `SaveChanges`,
        and {possible["reads"]:,} are reads. The requests do not overlap, so this is no test of races.

        A hit is a correct read during which neither instance has loaded an order. The possible hits are those of the
        same data as a record that JSON restores: {possible["hits"]:,}, where an ideal shared cache has
        {data["ideal_hits"]:,}. A read is wrong if it lacks a commit that had returned before it began. The queries are
        those that load an order.""")
    page.table(["Orders", "Hits ÷ possible hits", "Queries", "Wrong reads", "Failed reads"], [
        [name, f"{counts['hits'] / possible['hits']:.2f}",
         *(f"{counts[field]:,}" for field in ("queries", "wrong", "failed"))]
        for name, counts in data["orders"].items()])

    page.prose(f"""
        One caller reads {loaders.HIT_ORDERS} cached orders. The first three rows are Pinyon's. MemoryCache returns one
        shared object, whereas the other caches return a copy, because an order's list is mutable.""")
    page.table(["A hit of an order", "CPU time", "Allocated"], [
        [name, figure(data["hits"][name], "cpu"), figure(data["hits"][name], "allocated", size)]
        if name in data["hits"] else [name, "not cached", ""]
        for name in loaders.ORDER_READERS | loaders.RIVAL_ORDER_READERS])


def gap_closed(ratios, lru, optimum):
    """Returns the share of LRU's avoidable misses that a policy avoids: the mean over the traces of their means."""
    means = []
    for trace, sizes in ratios.items():
        gaps = {entries: lru[trace][entries] - optimum[trace][entries] for entries in sizes}
        shares = [(lru[trace][entries] - sizes[entries]) / gap for entries, gap in gaps.items() if gap >= MIN_GAP]
        if shares:
            means.append(statistics.mean(shares))
    return statistics.mean(means)


def render_eviction(page, data):
    policies = data["miss_ratios"]
    [lru], [optimum] = policies[LRU], policies[OPTIMUM]
    traces = sorted(lru)
    tuned = f"tuned on {len(TUNING_TRACES.intersection(traces))} of these {len(traces)} traces"
    page.prose(f"""
        Public request traces are replayed through Pinyon's store at several cache sizes, with new hash seeds in each
        round. **Pinyon's default policy, w-tinylfu, was {tuned}, so the comparison favors it.** We tuned none of the
        alternatives. Their figures are cited from `bench/traces/reference.csv`, which holds one result per trace and
        size from {", ".join(sorted(set(data["sources"].values())))}. Sizes count entries, so no policy pays for its
        metadata.

        The score is the share of LRU's avoidable misses that a policy avoids: LRU scores 0%, and Belady's offline
        optimum ({OPTIMUM}) scores 100%. Sizes at which the two differ by less than {MIN_GAP:.0%} of the requests are
        left out.""")
    scores = {policy: [{"gap": gap_closed(ratios, lru, optimum)} for ratios in rounds]
              for policy, rounds in policies.items() if policy != OPTIMUM}
    bars = dict(sorted(medians(scores, "gap").items(), key=lambda item: -item[1]))
    page.chart("eviction", charts.bar_chart, f"Score (higher is better); w-tinylfu was {tuned}", {"all": bars}, percent)
    page.comparisons("Score", [compare(f"w-tinylfu, {tuned}", scores, "gap", percent, DEFAULT_POLICY)])

    def hit_ratio(policy, trace):
        return spread([1 - statistics.mean(ratios[trace].values()) for ratios in policies[policy]], percent)

    page.prose("These hit ratios are averaged over the cache sizes. Pinyon was tuned on every unmarked trace.")
    shown = [DEFAULT_POLICY, *(policy for policy in bars if not policy.startswith(PINYON)), OPTIMUM]
    page.table(["Trace", *shown], [
        [trace if trace in TUNING_TRACES else f"{trace} (not tuned)", *(hit_ratio(policy, trace) for policy in shown)]
        for trace in traces])


def slowest_per_interval(requests, interval=0.25, since=-1):
    slowest = {}
    for start, latency, _ in requests:
        if start >= since:
            middle = (start // interval + 0.5) * interval
            slowest[middle] = max(latency, slowest.get(middle, 0))
    return sorted(slowest.items())


def summarize_failure(requests):
    latencies = sorted(latency for start, latency, _ in requests if start >= 0)
    outcomes = [outcome for start, _, outcome in requests if start >= 0]
    reads = outcomes.count("hit") + outcomes.count("miss")
    return {"requests": len(outcomes), "failed": outcomes.count("failed"), "max": latencies[-1],
            "missed": outcomes.count("miss") / max(reads, 1), "p99": latencies[len(latencies) * 99 // 100]}


def render_failover(page, data):
    page.prose(f"""
        A Python client sends {failover.REQUESTS_PER_SECOND} HTTP requests per second, {failover.WRITE_SHARE:.0%} of
        them writes, to two of three nodes with a static member list. The third node is then killed or frozen. Requests
        start on schedule and are never retried, and without the failure every read would hit. Clients of the failed
        node would have to reconnect, which is not measured. The table covers the requests after the failure.""")
    page.chart("failover", charts.latency_chart, "Slowest request per quarter second (lower is better)",
               "Start of the request, in seconds after the failure",
               {name: slowest_per_interval(sum(rounds, [])) for name, rounds in data.items()})
    columns = {"requests": whole, "failed": whole, "missed": percent, "p99": duration, "max": duration}
    summaries = {name: list(map(summarize_failure, rounds)) for name, rounds in data.items()}
    page.table(["Third node", "Requests", "Failed", "Reads that missed", "p99 latency", "Slowest"], [
        [name, *(figure(samples, *column) for column in columns.items())] for name, samples in summaries.items()])


def render_join(page, data):
    counts = " or ".join(f"{count:,} values of {case}" for case, (_, count) in join.CASES.items())
    page.prose(f"""
        Two nodes store {counts}, and a third node joins. A Python client reads {join.READS_PER_SECOND:,} keys per
        second on schedule, and every read must hit. The table shows the p99 latency. An unrelated server starts first,
        which shows the cost of sharing the cores with a starting process. JIT nodes compile their code while they
        serve.""")
    phases = {"before": "At rest", "unrelated": "Unrelated start", "starting": "Node starts", "migrating": "Migration"}
    page.table(["Nodes", "Values", *phases.values(), "Entries moved"], [
        [build, case,
         *(figure([sample[phase] for sample in samples], "p99") for phase in phases),
         figure(samples, "rate", rate)]
        for build, cases in data.items() for case, samples in cases.items()], text_columns=2)


def render_scale(page, data):
    def megabytes(count):
        return f"{number(count / 2**20)} MB"

    def added_by_join(row, cost):
        return max(0, row["join"][cost] - row["steady"][cost] * row["join"]["seconds"])

    sizes, rival = data["sizes"], data["rival"]
    page.prose(f"""
        Native nodes of 32 MB with gossip and one replica share this machine. **Each figure is a single run.** CPU time
        and loopback bytes are totals of all nodes. During a change, a Python client sends
        {scale_cluster.REQUESTS_PER_SECOND} HTTP requests per second to random nodes, {scale_cluster.WRITE_SHARE:.0%} of
        them writes. Parentheses give the cost of a join without the usual cost of that traffic. The CPU time of a get
        is that of the whole cluster at {scale.READS_PER_SECOND:,} gets per second.

        The first nodes of a cluster wait for a majority (`--min-members`). Without that setting, 96 nodes on two
        cores often [fail to form a cluster](../docs/operate/sizing.md#large-clusters).""")
    if data["unsettled"]:
        page.prose(f"""
            **These clusters did not settle within {scale_cluster.SETTLE_TIMEOUT_SECONDS} s of their start or of a
            change, and have no rows below:** {"; ".join(data["unsettled"])}.""")
    page.chart("scale", charts.bar_chart, "CPU time of all nodes, by cluster size (lower is better)", {
        "Start and form a cluster": {f"Pinyon, {row['nodes']} nodes": row["forming"]["cpu"] for row in sizes},
        "One node joins": {f"Pinyon, {row['nodes']} nodes": row["join"]["cpu"] for row in sizes}
                          | {f"Redis Cluster, {rival['nodes']} nodes": rival["join"]["cpu"]},
    }, duration)
    page.table(["Nodes", "Start unconnected, CPU", "Start and form, CPU", "Formed after", "Join, CPU", "Join, bytes",
                "Idle node, share of a core", "Get, CPU"], [
        [str(row["nodes"]), duration(row["unconnected"]["cpu"]), duration(row["forming"]["cpu"]),
         duration(row["forming"]["settled"]),
         f"{duration(row['join']['cpu'])} ({duration(added_by_join(row, 'cpu'))})",
         f"{megabytes(row['join']['bytes'])} ({megabytes(added_by_join(row, 'bytes'))})",
         f"{row['idle']:.2%}", duration(row["get"])] for row in sizes])
    page.prose(f"""
        In a cluster of {rival["nodes"]} nodes of {rival["name"]}, without replicas or traffic, an idle node uses
        {rival["idle"]:.2%} of a core. A join that `redis-cli` rebalances takes {duration(rival["join"]["cpu"])} of the
        servers' CPU time, and {megabytes(rival["join"]["bytes"])}.""")
    page.prose("""
        These changes follow each other in one cluster. Requests are never retried, and go only to nodes that are ready
        and not stopping. A failover is one node marking another as down, which is correct only after the kill. On a
        saturated machine, the client falls behind its rate, as the request counts show. Embedded nodes are web
        applications.""")
    columns = {"Duration": ("seconds", duration), "Requests": ("requests", whole), "Failed": ("failed", whole),
               "Misses": ("missed", whole), "Keys lost": ("lost", whole), "Failovers": ("failovers", whole),
               "Slowest": ("slowest", duration)}
    if not any(result[field] for changes in data["changes"].values() for result in changes.values()
               for field in ("failed", "missed", "lost")):
        page.prose("No request failed or missed, and no key was lost.")
        del columns["Failed"], columns["Misses"], columns["Keys lost"]
    page.table(["Nodes", "Change", *columns], [
        [cluster, name, *(format_value(result[field]) for field, format_value in columns.values())]
        for cluster, changes in data["changes"].items() for name, result in changes.items()], text_columns=2)


SECTIONS = {
    "http": ("HTTP and gRPC", render_http),
    "origin": ("A cache before an origin", render_origin),
    "files": ("Large files", render_files),
    "hot": ("A hot key", render_hot),
    "peers": ("Peer gets and groupcache", render_peers),
    "groups": ("The calls of a group", render_groups),
    "typed": ("Typed reads and MemoryCache", render_typed),
    "shop": ("A shop on four caches", render_shop),
    "application": ("The operations of an application", render_application),
    "dependencies": ("Automatic invalidation", render_dependencies),
    "loaders": ("Cold starts and entities", render_loaders),
    "dump": ("Dump, load and slot migration", render_dump),
    "resp": ("The Redis protocol", render_resp),
    "instructions": ("Instructions per command", render_instructions),
    "proxy": ("Three nodes and Redis behind a proxy", render_proxy),
    "collections": ("Collections and scripts", render_collections),
    "scripts": ("Scripts that compete", render_scripts),
    "contention": ("Commands that share a key", render_contention),
    "workloads": ("Framework workloads", render_workloads),
    "isolation": ("Beside slow commands", render_isolation),
    "redis": ("IDistributedCache and Redis", render_redis),
    "memory": ("Memory", render_memory),
    "clients": ("Applications as clients", render_clients),
    "startup": ("Application startup", render_startup),
    "outages": ("Outages", render_outages),
    "quiet": ("Idle, paused and joining instances", render_quiet),
    "eviction": ("Eviction policies", render_eviction),
    "failover": ("Node failure", render_failover),
    "join": ("A node joins", render_join),
    "scale": ("Large clusters", render_scale),
}


def render_setup(page, setups):
    page.blocks.append(f"## {page_update.SETUP}")
    page.table(["Item", "Value", "Sections"], page_update.setup_rows(setups), text_columns=3)
    page.prose(f"""
        All processes, including the load generator, share one machine and communicate over loopback. Each section is
        measured separately, so compare figures only within one table. Measure on your own hardware before you plan
        capacity.

        Unless a section says otherwise, servers have default settings and no TLS, persistence or replica. Pinyon is
        JIT-compiled, except where it is called native. Callers choose uniformly from {KEY_COUNT:,} keys of
        {len(KEY_FORMAT % 0)} bytes with values of {len(VALUE)} bytes, and wait for each response. CPU time is per
        request. [The benchmarks' README](README.md) lists the programs that each section needs.""")
    page.blocks.append(f"## {page_update.GUIDE}")
    page.prose(f"""
        After a warm-up, the caches take turns for {ROUNDS} rounds. Most measurements that need new processes
        for each round have three rounds. A figure is the median of the rounds, and parentheses give the lowest and the
        highest round if they differ. The ratio is Pinyon's figure divided by the other's, round by round. Charts show
        medians, and each case has its own scale.

        A **win** or a **loss** means that the same cache was ahead in every round, and that the medians differ by more
        than {MIN_DIFFERENCE:.0%}. With fewer than {MIN_PAIRED_ROUNDS} rounds, the two ranges must not overlap.
        Everything else is a **tie**: this run cannot tell the difference from noise. Among so many comparisons, a few
        narrow results will be chance. The column "Compared with" names the alternative against which Pinyon did
        worst.""")


def render_introduction(page, setups):
    """Adds everything before the first measured section, given {heading: setup} for those sections."""
    page.blocks.append("# All benchmark results")
    page.prose(f"""
        `bench/run.sh` writes this page. [The manual's benchmark page]({MANUAL_PAGE}) selects from it, and is the place
        to start. Each section names its command and the version of Pinyon that it was measured on.""")
    render_setup(page, setups)
