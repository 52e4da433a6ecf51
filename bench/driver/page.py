"""Renders the benchmark page from stored results. The text describes the method; every result is computed."""

import inspect
import itertools
import statistics
import textwrap

import analysis
import charts
import clients
import command
import failover
import join
import page_update
import proxy
import resp
import resp_collections
import scripts
import speed
from eviction import DEFAULT_POLICY, LRU, OPTIMUM
from markup import duration, percent, rate, size, table
from processes import KEY_COUNT, KEY_FORMAT, VALUE
from resp_servers import GARNET, PINYON
from rounds import median

TIE_FACTOR = 1.1
MAX_BACKGROUND_LOAD = 0.2
MIN_GAP = 0.02
MAX_MEMORY_GROWTH = 1.1
MAX_IDLE_CPU = 0.005


class Page:
    """Collects Markdown blocks, chart files, and the comparisons and aims for the summary."""

    def __init__(self):
        self.blocks, self.charts, self.comparisons, self.aims = [], {}, [], []

    def prose(self, text):
        for paragraph in inspect.cleandoc(text).split("\n\n"):
            self.blocks.append(textwrap.fill(paragraph, 120, break_on_hyphens=False, break_long_words=False))

    def table(self, header, rows, text_columns=1):
        self.blocks.append(table(header, rows, text_columns))

    def chart(self, name, draw, title, *arguments):
        self.charts[f"{name}.svg"] = draw(title, *arguments)
        self.blocks.append(f"![{title}](benchmarks/{name}.svg)")

    def compare(self, label, pinyon, others, format_value, best=min):
        """Adds Pinyon's value and the best of the other values to the summary."""
        name = best(others, key=others.get)
        verdict = judge(pinyon / others[name], best)
        self.comparisons.append((verdict, [label, name, format_value(pinyon), format_value(others[name])]))

    def compare_rounds(self, label, subjects, field, format_value, best=min, pinyon=PINYON):
        """Like `compare`, but decides by the median of the rounds' ratios, as an aim does."""
        values = medians(subjects, field)
        name = best(without_pinyon(values), key=values.get)
        verdict = judge(statistics.median(divide_rounds(subjects[pinyon], subjects[name], field)), best)
        self.comparisons.append((verdict, [label, name, format_value(values[pinyon]), format_value(values[name])]))

    def aim(self, label, samples, references, field, at_most=None, at_least=None):
        """Adds the ratio of a field of `samples` to that of `references`, round by round, to the table of aims."""
        ratios = divide_rounds(samples, references, field)
        ratio = statistics.median(ratios)
        is_met = ratio <= at_most if at_most else ratio >= at_least
        limit = f"≤ {at_most:.2f}" if at_most else f"≥ {at_least:.2f}"
        self.aims.append([label, limit, f"{ratio:.2f}", f"{min(ratios):.2f} to {max(ratios):.2f}",
                          "met" if is_met else "**missed**"])

    def share_aim(self, label, shares, at_most):
        """Adds a share that was measured in each round to the table of aims."""
        share = statistics.median(shares)
        self.aims.append([label, f"≤ {at_most:.2%}", f"{share:.2%}", f"{min(shares):.2%} to {max(shares):.2%}",
                          "met" if share <= at_most else "**missed**"])

    def size_aim(self, label, count, at_most):
        """Adds a number of bytes that was measured once to the table of aims."""
        self.aims.append([label, f"≤ {size(at_most)}", size(count), "", "met" if count <= at_most else "**missed**"])


def judge(ratio, best):
    """Returns the verdict for the ratio of Pinyon's value to another. `best` is `min` if lower values are better."""
    if 1 / TIE_FACTOR <= ratio <= TIE_FACTOR:
        return "tie"
    return "win" if best(ratio, 1) == ratio else "loss"


def divide_rounds(samples, references, field):
    return [sample[field] / reference[field] for sample, reference in zip(samples, references)]


def medians(subjects, field):
    return {name: median(samples, field) for name, samples in subjects.items()}


def without_pinyon(values):
    return {name: value for name, value in values.items() if not name.startswith("Pinyon")}


def spread(samples):
    rates = [sample["rate"] for sample in samples]
    return f"{(max(rates) - min(rates)) / statistics.median(rates):.0%}"


def render_http(page, data):
    subjects = data["GET"]
    page.prose(f"""
        wrk sends GET requests to the REST API over {speed.WRK_CONNECTIONS} connections from {speed.WRK_THREADS}
        threads. The bare Kestrel has the same settings and returns a constant response with the same headers and size,
        so it shows the cost of HTTP alone. With three nodes, the connections are divided evenly, and about two thirds
        of the keys need a hop to their owner. The run checks that near caches do not serve them.

        For gRPC, {speed.GRPC_CALLERS} callers in a .NET client get batches of {speed.GRPC_BATCH_KEYS} keys, chosen from
        {speed.GRPC_KEY_COUNT:,}, from the same three nodes. The latency is that of a whole batch. In all rows, CPU time
        is the sum over the server processes, without the client.""")
    cpu = medians(subjects, "cpu")
    page.chart("http", charts.bar_chart, "Server CPU time per key (lower is better)", {"GET": cpu}, duration)
    page.table(["Server", "Keys", "Spread", "p99 latency", "CPU per key"], [
        [name, rate(median(samples, "rate")), spread(samples), duration(median(samples, "p99")), duration(cpu[name])]
        for name, samples in subjects.items()])
    for label, name, limit in (("one node", speed.ONE_NODE, 1.1), ("three nodes", speed.THREE_NODES, 1.8)):
        page.compare(f"REST get, {label}: CPU", cpu[name], without_pinyon(cpu), duration)
        page.aim(f"CPU of a REST get on {label} ÷ bare Kestrel", subjects[name], subjects[speed.BARE], "cpu", limit)
    page.aim("CPU per key of a gRPC batch get ÷ REST get, both on three nodes",
             subjects[speed.GRPC], subjects[speed.THREE_NODES], "cpu", at_most=0.15)


def render_command(page, subjects):
    page.prose("""
        The native `pinyon get` and `curl` each fetch one key from one node over HTTP. The time is that of the whole
        process, from its start to its exit. It includes loading shared libraries, so curl's time depends on how curl
        was built.""")
    page.table(["Command", "Time", "Spread", "CPU"], [
        [name, duration(median(samples, "time")), spread(samples), duration(median(samples, "cpu"))]
        for name, samples in subjects.items()])
    times = medians(subjects, "time")
    page.compare("Get from the command line", times["Pinyon"], without_pinyon(times), duration)
    page.aim("Time of the native `pinyon get` ÷ `curl`", subjects["Pinyon"], subjects["curl"], "time", at_most=2)


def render_dump(page, data):
    small, large = data["small"], data["large"]
    direct = large["routes"][command.DIRECT]
    page.prose(f"""
        Each of {len(direct["dump"])} rounds starts two new nodes, of which one owns 99% of the keys. The native command
        loads {large["entries"]:,} entries from a file into that owner and dumps them again, so that an entry makes one
        hop, as in a migration. Then the owner leaves, and migrates its entries without a rate limit. In one more round,
        the command talks to the other node, so that an entry makes two hops, as most entries do in a large cluster.

        For all three operations, the nodes run on .NET with tiered compilation off. Like the native server, they then
        have no phase of unoptimized code; unlike it, they still compile each method once. With tiered compilation, a
        new node is much slower in its first seconds, which affects a load most.

        The command is timed from its start to its exit, and the migration without the rest of the shutdown. The rows
        with {small["entries"]:,} entries come from a single node, and show whether the command's memory depends on the
        number of entries.""")
    rows = [("Slot migration", large, direct["migration"])]
    rows += [(f"`pinyon {name}` {route}", case, operations[name])
             for name in ("dump", "load") for case in (large, small) for route, operations in case["routes"].items()]
    page.table(["Operation", "Entries", "Rate", "Spread", "Peak memory of the command"], [
        [label, f"{case['entries']:,}", rate(median(samples, "rate")), spread(samples) if len(samples) > 1 else "",
         size(median(samples, "memory")) if "memory" in samples[0] else ""] for label, case, samples in rows])
    for name in ("dump", "load"):
        page.aim(f"Rate of `pinyon {name}` {command.DIRECT} ÷ slot migration",
                 direct[name], direct["migration"], "rate", at_least=0.5)
        page.aim(f"Peak memory of `pinyon {name}`, {large['entries']:,} ÷ {small['entries']:,} entries",
                 direct[name], small["routes"][command.DIRECT][name], "memory", at_most=MAX_MEMORY_GROWTH)


def render_remote(page, data, chart_name, label):
    rates = {case: medians(subjects, "rate") for case, subjects in data.items()}
    page.chart(chart_name, charts.bar_chart, "Requests per second (higher is better)", rates, rate)
    page.table(["Case", "Cache", "Requests", "Spread", "p99 latency", "CPU, both processes", "CPU, server only"], [
        [case, name, rate(rates[case][name]), spread(samples),
         *(duration(median(samples, field)) for field in ("p99", "cpu", "server_cpu"))]
        for case, subjects in data.items() for name, samples in subjects.items()], text_columns=2)
    for case, subjects in data.items():
        cpu = medians(subjects, "cpu")
        page.compare(f"{label} {case}: throughput", rates[case]["Pinyon"], without_pinyon(rates[case]), rate, best=max)
        page.compare(f"{label} {case}: CPU", cpu["Pinyon"], without_pinyon(cpu), duration)
    case, subjects = next(iter(data.items()))
    server_cpu = medians(subjects, "server_cpu")
    page.compare(f"{label} {case}: server CPU only", server_cpu["Pinyon"], without_pinyon(server_cpu), duration)


def render_peers(page, data):
    page.prose("""
        One process gets keys that a second process owns. Pinyon's near cache and groupcache's hot cache are off, so
        every get makes the hop. groupcache sends one HTTP/1.1 request per get, and has an idle connection for every
        caller here, which is more than Go's default. Pinyon multiplexes the gets on its own protocol. Pinyon also
        polls briefly for the next message, which lowers the latency of a single caller and costs CPU time.""")
    render_remote(page, data, "peers", "Peer")


def render_redis(page, data):
    page.prose("""
        An application uses `IDistributedCache`, backed either by a Pinyon node in a second process or by Microsoft's
        Redis implementation and a local redis-server without persistence. All keys belong to the other process, and
        Pinyon's near cache is off. The figures include the .NET client library, so they do not show the limit of
        Redis itself. Redis runs commands on one thread, whereas Pinyon may use every core. Over a real network, the
        round trip would dominate the latency of both. Neither cache has a replica here, although
        `AddDistributedCache` has one by default.""")
    render_remote(page, data, "redis", "IDistributedCache")
    for case, at_most in (("get of 100 KB, 8 callers", 1), ("set, 32 callers", 0.7)):
        page.aim(f"CPU of `IDistributedCache` {case} ÷ Redis", data[case][PINYON], data[case]["Redis"], "cpu", at_most)


def render_resp(page, data):
    page.prose(f"""
        `redis-benchmark -c {resp.CONNECTIONS} -d {resp.VALUE_BYTES} -r {resp.KEY_COUNT}` runs on one core, and the
        server is pinned to another. Every GET is a hit, and every SET overwrites a key. The servers have their default
        settings, without persistence. One client core cannot always saturate a server, so compare CPU time rather than
        throughput.

        The three nodes share the server's core, and their CPU time is added up. All connections go to one node, which
        forwards about two thirds of the commands. Its near cache served {percent(data["near_cache_share"])} of the
        GETs. The aims refer to the Redis or Valkey with the lowest CPU time in each case; the summary includes
        Garnet.""")
    cases = data["cases"]
    cpu = {case: medians(subjects, "cpu") for case, subjects in cases.items()}
    page.chart("resp", charts.bar_chart, "Server CPU time per request (lower is better)", cpu, duration)
    page.table(["Case", "Server", "Requests", "Spread", "p99 latency", "CPU per request"], [
        [case, name, rate(median(samples, "rate")), spread(samples), duration(median(samples, "p99")),
         duration(cpu[case][name])]
        for case, subjects in cases.items() for name, samples in subjects.items()], text_columns=2)
    for case, subjects in cases.items():
        others = without_pinyon(cpu[case])
        page.compare_rounds(f"Redis protocol, {case}: CPU", subjects, "cpu", duration)
        best = min((name for name in others if not name.startswith(GARNET)), key=others.get)
        is_pipelined = resp.THREE_NODES in subjects
        page.aim(f"CPU of {case} ÷ {best}", subjects[PINYON], subjects[best], "cpu", 0.65 if is_pipelined else 1.05)
        if is_pipelined:
            page.compare_rounds(f"Redis protocol, {case}, three nodes: CPU", subjects, "cpu", duration,
                                pinyon=resp.THREE_NODES)
            page.aim(f"CPU of {case}, on three nodes ÷ {best}", subjects[resp.THREE_NODES], subjects[best], "cpu", 2)


def render_proxy(page, data):
    page.prose(f"""
        A proxy is the usual way to give a plain Redis client a cluster. Here it is twemproxy with three servers of
        {data["redis"]}. Pinyon is the native executable with its near cache off, and all clients connect to one node.
        The table shows the CPU time per request of all server processes, which share one core. `redis-benchmark` has
        another core and {resp.CONNECTIONS} connections, or {proxy.LARGE_CONNECTIONS} for values above 64 KB.""")
    cpu = {case: medians(subjects, "cpu") for case, subjects in data["cases"].items()}
    names = [resp.THREE_NODES, proxy.PROXY, proxy.REPLICATED, proxy.ONE_NODE, proxy.REDIS]
    page.table(["Case", *names], [
        [case, *(duration(times[name]) if name in times else "" for name in names)] for case, times in cpu.items()])
    for case, subjects in data["cases"].items():
        aims, cluster = proxy.CASES[case], subjects[resp.THREE_NODES]
        pair = {PINYON: cluster, "Redis behind twemproxy": subjects[proxy.PROXY]}
        page.compare_rounds(f"Cluster for plain clients, {case}: CPU", pair, "cpu", duration)
        page.aim(f"CPU of {case}, three native nodes ÷ proxy", cluster, subjects[proxy.PROXY], "cpu", aims.cluster_aim)
        if aims.replica_aim:
            page.aim(f"CPU of {case}, with a replica ÷ without", subjects[proxy.REPLICATED], cluster, "cpu",
                     aims.replica_aim)
        if aims.one_node_aim:
            page.aim(f"CPU of {case}, one native node ÷ {data['redis']}", subjects[proxy.ONE_NODE],
                     subjects[proxy.REDIS], "cpu", aims.one_node_aim)


def render_scripts(page, data):
    page.prose(f"""
        {scripts.CLIENTS} clients run a script that increments one common key and sets three undeclared keys. Pinyon is
        the native executable, and all clients connect to one node. All server processes share one core.""")
    redis, contended, release = data["redis"], data["contended"], data["release"]
    page.table(["Server", "Scripts", "Median latency", "p99 latency", "CPU per script"], [
        [name, rate(median(samples, "rate")), *(duration(median(samples, field)) for field in ("p50", "p99", "cpu"))]
        for name, samples in contended.items()])
    for name in (proxy.ONE_NODE, resp.THREE_NODES):
        middles = [{"p99": sample["p50"]} for sample in contended[name]]
        page.aim(f"Competing scripts, p99 ÷ median latency: {name}", contended[name], middles, "p99", 3)
    page.aim(f"Rate of competing scripts, one native node ÷ {redis}", contended[proxy.ONE_NODE], contended[redis],
             "rate", at_least=0.5)
    page.aim(f"CPU of {resp_collections.SCRIPT_CASE}, one native node ÷ {redis}", release[proxy.ONE_NODE],
             release[redis], "cpu", 1.3)


def render_clients(page, data):
    page.prose("""
        An application uses `HybridCache` with strings of 100 bytes, as a client of one native server. L2 requests
        bypass L1 and use no TLS. Their CPU time is that of the application and the server together.""")
    page.table(["Case", "Cache", "Rate", "CPU per request", "Allocated"], [
        [case, name, rate(median(samples, "rate")), duration(median(samples, "cpu")),
         size(round(median(samples, "allocated")))]
        for case, subjects in ({"L1 hit": data["l1"]} | data["l2"]).items() for name, samples in subjects.items()])
    page.aim("L1 hit, client ÷ embedded node", data["l1"][clients.CLIENT], data["l1"][clients.EMBEDDED], "time", 1.05)
    for case, subjects in data["l2"].items():
        page.aim(f"CPU of {case}, client ÷ {clients.MICROSOFT}", subjects[clients.CLIENT],
                 subjects[clients.MICROSOFT], "cpu", 0.7)

    page.prose(f"""
        {clients.CLIENT_COUNT} clients run in one process on the server's machine. The table shows how the server's
        resident memory and threads grow while they are idle, in one round. The server has already served requests, so
        its heap has its working size. One client then writes a key that all have in their L1, and all read it.""")
    page.table(["Transport", "Memory per client", "Added threads, peak", "Write, median", "Write, max", "Stale reads"],
               [[name, size(row["bytes"]), f"{row['threads']}", duration(row["p50"]), duration(row["max"]),
                 f"{row['stale']}"] for name, row in data["many"].items()])
    for name, row in data["many"].items():
        page.size_aim(f"Server memory per idle client, {name}", row["bytes"], 100 << 10)


def render_analysis(page, data):
    page.prose("""
        A client overfills a native server with keys whose fate it knows, reads each key once, and asks for one report.
        Reads are sampled at this rate, and most removals are older than the history of all keys.""")
    page.table(["Share", "True", "Reported"],
               [[name, f"{true:.1%}", f"{reported:.1%}"] for name, true, reported in data["shares"]])
    error = max(abs(true - reported) for _, true, reported in data["shares"])
    page.share_aim("Largest error of a share in the analysis", [error], 0.05)

    page.prose(f"""
        A server with {analysis.ENTRIES:,} entries serves GETs on one core, with and without one report per second.""")
    page.table(["Server", "GETs", "p99"], [[name, rate(median(samples, "rate")), duration(median(samples, "p99"))]
                                           for name, samples in data["reads"].items()])
    page.aim("p99 of GET during a report ÷ without one", data["reads"][analysis.ANALYZED],
             data["reads"][analysis.QUIET], "p99", 2)


def render_collections(page, data):
    render_small_collections(page, data["pipelined"])
    render_large_collections(page, data["replicated"])

    page.prose("""
        Memory is the growth of the resident memory of a new server, in one round. Keys have 20 bytes, a hash has 52
        bytes of fields and values, and a member has 16 bytes. Pinyon's figures include the growth of the .NET
        runtime.""")
    memory = data["memory"]
    page.table(["Data", *next(iter(memory.values()))],
               [[case, *map(size, servers.values())] for case, servers in memory.items()])
    for case, servers in memory.items():
        page.compare(f"Memory of {case}", servers[PINYON], without_pinyon(servers), size)
        redis = min(only_redis(servers), key=servers.get)
        page.aim(f"Memory of {case} ÷ {redis}", [{"size": servers[PINYON]}], [{"size": servers[redis]}], "size", 0.8)

    page.prose("""
        Microsoft's `RedisCache` stores each entry as a hash. The same client program uses each server through the Redis
        protocol, and no process is pinned to a core.""")
    page.table(["Case", "Server", "Requests", "Spread", "p99 latency", "Server CPU per request"], [
        [case, name, rate(median(samples, "rate")), spread(samples), duration(median(samples, "p99")),
         duration(median(samples, "server_cpu"))]
        for case, subjects in data["redis_cache"].items() for name, samples in subjects.items()], text_columns=2)
    for case, subjects in data["redis_cache"].items():
        rates = medians(subjects, "rate")
        page.compare_rounds(f"`RedisCache` {case}: throughput", subjects, "rate", rate, best=max)
        redis = max(only_redis(rates), key=rates.get)
        page.aim(f"Rate of `RedisCache` {case} ÷ {redis}", subjects[PINYON], subjects[redis], "rate", at_least=1)


def only_redis(names):
    return [name for name in names if name.startswith("Redis")]


def render_small_collections(page, cases):
    page.prose(f"""
        The server is pinned to one core, and a Python client keeps {resp.PIPELINE} commands in flight on each of
        {resp.CONNECTIONS} connections and checks every reply. In random order, the writes grow
        {resp_collections.SMALL_KEYS:,} collections from nothing to {resp_collections.SMALL_MEMBERS} members of 16
        bytes, so every write adds a member, which redis-benchmark cannot arrange. Every `HGET` finds its field in such
        a hash, and every script finds its token and deletes the key. The table shows the server's CPU time per
        request, without that of resetting the keys between passes.""")
    cpu = {case: medians(subjects, "cpu") for case, subjects in cases.items()}
    page.table(["Command", *next(iter(cpu.values()))],
               [[case, *map(duration, servers.values())] for case, servers in cpu.items()])
    for case, subjects in cases.items():
        label, others = f"{case}, pipeline {resp.PIPELINE}", without_pinyon(cpu[case])
        page.compare_rounds(f"Redis protocol, {label}: CPU", subjects, "cpu", duration)
        is_script = case == resp_collections.SCRIPT_CASE
        best = min(only_redis(others) if is_script else others, key=others.get)
        page.aim(f"CPU of {label} ÷ {best}", subjects[PINYON], subjects[best], "cpu", 1.25 if is_script else 1)


def render_large_collections(page, commands):
    page.prose(f"""
        With a replica, one client adds {resp_collections.ADDED_PER_PASS:,} new members, one at a time, at the owner of
        the key: all to one large collection, or {resp_collections.ADDED_PER_KEY} to each of several small ones. Owner
        and replica share one core, and their CPU time is added up. It includes the system calls of a request without
        pipelining, which do not depend on the size. The bytes are all that the replica receives over TCP, per
        member. Pinyon waits for its replica, so the other servers get `WAIT 1 0` with each write.""")
    page.table(["Command", "Server", "Members", "CPU per member", "Replicated per member"], [
        [name, server, f"{int(members):,}", duration(median(samples, "cpu")), size(median(samples, "replicated"))]
        for name, sizes in commands.items() for members, servers in sizes.items()
        for server, samples in servers.items()], text_columns=2)
    for name, sizes in commands.items():
        (few, small), (many, large) = sizes.items()
        label, cpu = f"{name} with a replica, {int(many):,} members", medians(large, "cpu")
        page.compare(f"{label}: CPU", cpu[PINYON], without_pinyon(cpu), duration)
        page.aim(f"CPU of {label} ÷ {int(few):,} members", large[PINYON], small[PINYON], "cpu", at_most=3)
        page.size_aim(f"Bytes replicated by {label}", median(large[PINYON], "replicated"), 16 * 2**10)


def render_memory(page, data):
    servers = data["servers"]
    page.prose(f"""
        A new server receives {data["entries"]:,} entries as `SET` commands, and another one receives them with a time
        to live. The overhead is the growth of the resident memory per entry, minus the key and the value. For all
        servers, it varies with the size and the number of entries, because of allocation size classes and the load of
        the hash table. A third server accepts {data["connections"]:,} connections, each of which sends one `GET` and
        then stays idle. The kernel's memory for the sockets is not counted. Pinyon's figures include the growth of the
        .NET runtime. This section has one round.""")
    columns = {
        "empty": ("Memory of an empty server", None),
        "overhead": ("Memory overhead per entry", 32),
        "overhead_with_ttl": ("Memory overhead per entry with a time to live", 48),
        "connections": (f"Memory of {data['connections']:,} idle connections", 40 * 2**20),
    }
    page.table(["Server", "Empty", "Overhead per entry", "With a time to live", "Idle connections"], [
        [name, *(size(server[field]) for field in columns)] for name, server in servers.items()])
    for field, (label, limit) in columns.items():
        values = {name: server[field] for name, server in servers.items()}
        page.compare(label, values[PINYON], without_pinyon(values), size)
        if limit:
            page.size_aim(label, values[PINYON], limit)


def render_idle(page, data):
    nodes, samples = data["nodes"], data["samples"]
    page.prose(f"""
        {nodes} empty nodes find each other by gossip, and receive no requests. The rounds begin
        {data["settle_seconds"]:.0f} seconds after every node has connected to all others. The figures are means over
        the nodes. Gossip probes one member per second, which keeps a few connection threads alive in a cluster
        of any size.""")
    page.table(["Nodes", "Peer connections per node", "Connection threads", "All threads", "CPU of one core"],
               [[f"{nodes}", f"{2 * (nodes - 1)}", f"{median(samples, 'connection_threads'):.1f}",
                 f"{median(samples, 'threads'):.0f}", f"{median(samples, 'cpu'):.2%}"]], text_columns=0)
    page.share_aim(f"CPU of an idle node among {nodes}", [sample["cpu"] for sample in samples], MAX_IDLE_CPU)


def render_in_process(page, data, chart_name):
    times = {case: medians(subjects, "time") for case, subjects in data.items()}
    compared = {case: values for case, values in times.items() if len(values) > 1}
    page.chart(chart_name, charts.bar_chart, "Time per operation (lower is better)", compared, duration)
    page.table(["Case", "Cache", "Time", "Spread", "Allocated"], [
        [case, name, duration(times[case][name]), spread(samples), size(median(samples, "allocated"))]
        for case, subjects in data.items() for name, samples in subjects.items()], text_columns=2)
    return times


def render_hybrid(page, data):
    page.prose("""
        One caller reads one key that is in the in-process cache (L1). Pinyon's key belongs to a second process, so
        each hit also checks the read lease. The other caches run with default options and without an L2 cache.

        The caches do different work for mutable values. Pinyon and Microsoft's HybridCache give each caller its own
        copy: Microsoft's deserializes the value, and Pinyon makes a shallow clone where that is safe, as for the single
        object here. FusionCache by default returns the same instance to all callers, which must not modify it.""")
    for case, times in render_in_process(page, data, "hybrid").items():
        page.compare(f"L1 hit, {case}", times["Pinyon"], without_pinyon(times), duration)


def render_local(page, data):
    page.prose("""
        One caller uses keys that its own process stores. "Pinyon node" is the public API, and "Pinyon store alone" is
        the storage engine below it. Pinyon stores bytes in native memory and copies the value on every operation. The
        others store and return a reference, and the dictionary has neither eviction nor expiration. The entries fit
        in the processor's caches, and only the inserts run against a full store. The times include the benchmark
        loop. The gets on two threads use nine times as many keys, which nearly fill the store, and a dictionary that
        copies each value too. With a prepared key, the node neither encodes a string nor allocates the value.""")
    times = render_in_process(page, data, "local")
    for other in ("MemoryCache", "groupcache"):
        page.compare("Local get", times["get"]["Pinyon node"], {other: times["get"][other]}, duration)
    overwrites = times["overwrite"]
    page.compare("Local overwrite, store alone", overwrites["Pinyon store alone"], without_pinyon(overwrites), duration)
    if gets := times.get("get on two threads, nearly full"):
        page.compare("Get on two threads, store alone", gets["Pinyon store alone"], without_pinyon(gets), duration)
        store, dictionary = data["get on two threads, nearly full"].values()
        page.aim("Time of a get on two threads, nearly full store ÷ dictionary with a copy",
                 store, dictionary, "time", at_most=1.25)


def gap_closed(ratios, policy):
    """Returns the share of LRU's avoidable misses that a policy avoids: the mean over the traces of their means."""
    means = []
    for trace, sizes in ratios[policy].items():
        lru, optimum = ratios[LRU][trace], ratios[OPTIMUM][trace]
        shares = [(lru[entries] - ratio) / (lru[entries] - optimum[entries])
                  for entries, ratio in sizes.items() if lru[entries] - optimum[entries] >= MIN_GAP]
        if shares:
            means.append(statistics.mean(shares))
    return statistics.mean(means)


def render_eviction(page, data):
    ratios = data["miss_ratios"]
    traces = sorted(ratios[DEFAULT_POLICY])
    page.prose(f"""
        Public request traces are replayed through Pinyon's store at several cache sizes, counted in entries. Only the
        rows named Pinyon are measured by this run; w-tinylfu is the default policy. **All other rows are copied from
        the file reference.csv that accompanies the traces**, and were computed earlier for the same traces and sizes.
        Pinyon's default policy was chosen and tuned with these traces, so the comparison favors it.

        The chart shows how much of the gap between LRU and the offline optimum (Belady's algorithm) each policy
        closes, averaged over sizes and then over traces. Sizes with a gap below {MIN_GAP:.0%} of the requests are left
        out.""")
    gaps = {policy: gap_closed(ratios, policy) for policy in ratios}
    ranking = sorted(gaps, key=gaps.get, reverse=True)
    bars = {policy: gaps[policy] for policy in ranking if policy != OPTIMUM}
    page.chart("eviction", charts.bar_chart, "Gap between LRU and the optimum that is closed (higher is better)",
               {"all": bars}, percent)
    page.compare("Eviction: gap to the optimum closed", gaps[DEFAULT_POLICY], without_pinyon(bars), percent, best=max)

    page.prose("The table shows the hit ratio per trace, averaged over the sizes. The best real policy is bold.")
    hits = {policy: {trace: round(1 - statistics.mean(ratios[policy][trace].values()), 3) for trace in traces}
            for policy in ranking}
    best = {trace: max(hits[policy][trace] for policy in bars) for trace in traces}

    def cell(policy, trace):
        text = percent(hits[policy][trace])
        return f"**{text}**" if policy != OPTIMUM and hits[policy][trace] == best[trace] else text

    page.table(["Policy", *traces], [[policy, *(cell(policy, trace) for trace in traces)] for policy in ranking])
    by_source = {}
    for policy, source in data["sources"].items():
        by_source.setdefault(source, []).append(policy)
    sources = "; ".join(f"{source} for {', '.join(policies)}" for source, policies in by_source.items())
    page.prose(f"Sources named in reference.csv: {sources}.")


def slowest_per_interval(requests, interval=0.25, since=-1):
    slowest = {}
    for start, latency, _ in requests:
        if start >= since:
            middle = (start // interval + 0.5) * interval
            slowest[middle] = max(latency, slowest.get(middle, 0))
    return sorted(slowest.items())


def render_failover(page, data):
    rounds = len(next(iter(data.values())))
    page.prose(f"""
        Clients send {failover.REQUESTS_PER_SECOND} HTTP requests per second, {failover.WRITE_SHARE:.0%} of them writes,
        to two nodes of a cluster of three with a static member list. The third node is then killed (SIGKILL) or frozen
        (SIGSTOP). Requests start on schedule and are never retried, and latency includes the Python client. Without
        the failure, every read would be a hit. Clients of the failed node itself would have to reconnect to another
        node, which is not measured. The table covers all requests after the failure in {rounds} new clusters per
        scenario.""")
    pooled = {name: [request for run in runs for request in run] for name, runs in data.items()}
    page.chart("failover", charts.latency_chart, "Slowest request per quarter second (lower is better)",
               "Start of the request, in seconds after the failure",
               {name: slowest_per_interval(requests) for name, requests in pooled.items()})
    rows = []
    for name, requests in pooled.items():
        latencies = sorted(latency for start, latency, _ in requests if start >= 0)
        outcomes = [outcome for start, _, outcome in requests if start >= 0]
        reads = outcomes.count("hit") + outcomes.count("miss")
        quantiles = [latencies[len(latencies) // 2], latencies[len(latencies) * 99 // 100], latencies[-1]]
        rows.append([name, f"{len(outcomes):,}", f"{outcomes.count('failed'):,}",
                     percent(outcomes.count("miss") / max(reads, 1)), *map(duration, quantiles)])
    page.table(["Third node", "Requests", "Failed", "Reads that missed", "p50 latency", "p99 latency", "Slowest"], rows)


def render_join(page, data):
    counts = " or ".join(f"{count:,} values of {case}" for case, (_, count) in join.CASES.items())
    page.prose(f"""
        Two nodes without replicas store {counts}, and a third node joins by gossip. One client reads
        {join.READS_PER_SECOND:,} random keys per second from the first node over the Redis protocol, and every read is
        a hit. Reads start on schedule, and latency includes the Python client. The new process starts on the same
        cores, so its start is shown apart from the migration, which is throttled. JIT nodes, like embedded ones, also
        compile the code of their first migration while they serve. They run with tiered compilation off.""")
    phases = ("before", "starting", "migrating")
    rows = []
    for build, case in itertools.product(data, join.CASES):
        samples = data[build][case]
        reads = {phase: [sample[phase] for sample in samples] for phase in phases}
        rows.append([build, case, *(duration(median(reads[phase], "p99")) for phase in phases),
                     duration(median(reads["migrating"], "max")), rate(median(samples, "rate"))])
        page.aim(f"p99 of reads of {case} while slots migrate to a new {build} node ÷ before",
                 reads["migrating"], reads["before"], "p99", at_most=2)
    page.table(["Server", "Values", "p99 before", "p99 while the process starts", "p99 while slots migrate",
                "Slowest while slots migrate", "Entries migrated"], rows, text_columns=2)


SECTIONS = {
    "http": ("REST, gRPC and a bare Kestrel", render_http),
    "command": ("The pinyon command and curl", render_command),
    "dump": ("Dump, load and slot migration", render_dump),
    "peers": ("Peer gets and groupcache", render_peers),
    "resp": ("The Redis protocol", render_resp),
    "proxy": ("Three nodes and Redis behind a proxy", render_proxy),
    "collections": ("Collections and scripts", render_collections),
    "scripts": ("Scripts that compete", render_scripts),
    "redis": ("IDistributedCache and Redis", render_redis),
    "memory": ("Memory", render_memory),
    "idle": ("An idle cluster", render_idle),
    "hybrid": ("HybridCache and FusionCache", render_hybrid),
    "clients": ("Applications as clients", render_clients),
    "analysis": ("Analysis", render_analysis),
    "local": ("Local operations", render_local),
    "eviction": ("Eviction policies", render_eviction),
    "failover": ("Node failure", render_failover),
    "join": ("A node joins", render_join),
}


def render_setup(page, setup):
    page.blocks.append("## Setup")
    page.table(["Item", "Value"], [["Date", setup["date"]], ["Revision", setup["revision"]],
                                   ["Machine", setup["machine"]], ["Versions", setup["versions"]]], text_columns=2)
    page.prose(f"""
        All processes, including the load generator, share this machine and communicate over loopback without TLS.
        Throughput and latency therefore also depend on how the processes divide the cores; CPU time per request
        depends less on that. Compare figures within one table, and measure on your own hardware before you plan
        capacity.

        Unless a section says otherwise, a workload chooses uniformly from {KEY_COUNT:,} keys of {len(KEY_FORMAT % 0)}
        bytes with values of {len(VALUE)} bytes, and each caller waits for a response before it sends the next request.
        After a warm-up, the caches take turns for {setup["rounds"]} rounds. A figure is the median of the rounds.
        The spread is the difference between the fastest and the slowest round, relative to the median. In a
        chart with several cases, each case has its own scale.""")


def render_summary(page, comparisons):
    page.blocks.append("## Summary")
    page.prose("Each row compares Pinyon with the best alternative that was measured for the case. The sections below "
               "explain where the alternatives do less work, or more. Like the aims, the rows for the Redis protocol "
               "and `RedisCache` are judged round by round, so a tie can show medians that differ by more.")
    headings = {"win": "Where Pinyon wins", "tie": f"Ties (within {TIE_FACTOR - 1:.0%})", "loss": "Where Pinyon loses"}
    for verdict, heading in headings.items():
        rows = [row for row_verdict, row in comparisons if row_verdict == verdict]
        page.blocks.append(f"### {heading}")
        page.table(["Case", "Compared with", "Pinyon", "Other"], rows, text_columns=2)


def render_aims(page, aims):
    page.blocks.append("### Aims")
    page.prose("These are the project's aims for its APIs, its command and its memory. Where an aim is a ratio, each "
               "round gives one ratio, and the median of these ratios decides whether the aim is met.")
    page.table(["Measurement", "Aim", "Median", "Range of the rounds", "Result"], aims)


def render_deviations(page, own, setup):
    """Notes how a section that was measured separately, or on a busy machine, differs from the setup."""
    differences = [own[field] for field in ("date", "revision", "machine", "versions") if own[field] != setup[field]]
    if differences:
        page.prose(f"This section was measured separately: {'; '.join(differences)}.")
    if own["background_load"] > MAX_BACKGROUND_LOAD:
        page.prose(f"**Other programs used {own['background_load']:.0%} of the CPU when this section started.**")


def write(target, results):
    """Writes the page. A section without stored results keeps its text and its rows in the summary, if it has any."""
    old_text = target.read_text(encoding="utf-8") if target.exists() and set(SECTIONS) - set(results) else ""
    setup = next((results[name]["environment"] for name in SECTIONS if name in results), None)
    if not setup and old_text:
        return
    setup = setup and setup | (page_update.read_setup(old_text) or {})
    body = Page()
    for name, (heading, render) in SECTIONS.items():
        body.blocks.append(f"## {heading}")
        if name in results:
            render_deviations(body, results[name]["environment"], setup)
            render(body, results[name]["data"])
        else:
            body.prose(f"Not measured. Run `bench/run.sh {name}`.")

    head = Page()
    head.blocks.append("# Benchmarks")
    head.prose("""
        This page is generated by `bench/run.sh`; do not edit it. [bench/README.md](../bench/README.md) explains how to
        repeat the measurements.""")
    if setup:
        render_setup(head, setup)
        render_summary(head, body.comparisons)
        render_aims(head, body.aims)

    chart_directory = target.with_suffix("")
    chart_directory.mkdir(parents=True, exist_ok=True)
    for file_name, content in body.charts.items():
        (chart_directory / file_name).write_text(content, encoding="utf-8")
    measured = [f"## {heading}" for name, (heading, _) in SECTIONS.items() if name in results]
    text = page_update.merge(old_text, "\n\n".join(head.blocks + body.blocks), measured)
    target.write_text(text, encoding="utf-8")
