using Pinyon.Etcd;
using Pinyon.Store.Eviction;

namespace Pinyon.Server.Configuration;

/// <summary>The table of the server's flags, in the order of <c>--help-all</c>.</summary>
/// <remarks>
/// The help texts and docs/operations/configuration.md are generated from this table. To add a setting, add a row here,
/// and read it in <see cref="ServerOptionsReader"/> or, if applications have the setting too, in
/// <see cref="AspNetCore.Configuration.PinyonOptionsBinder"/>.
/// </remarks>
internal static class Settings
{
    private const string ImpliesInsecure = "A non-loopback address implies --insecure-peers, because the original has "
        + "no protection either, unless --tokens or --http-cert is set. Add --peer-secret-file to exclude others.";

    private const string HidesSdcsKeys = "SDCS keys that start with this path must be requested with the prefix /sdcs.";

    public static IReadOnlyList<(string Title, Setting[] Rows)> Sections { get; } =
    [
        ("Name and addresses", Addresses), ("Client security", ClientSecurity), ("Cluster", Cluster),
        ("Peer security", PeerSecurity), ("Groups", Groups), ("Memory and limits", Limits),
        ("Logs, metrics and traces", Telemetry), ("Compatibility APIs and the shell", CompatibilityApis),
        ("Flags of other caches (one hyphen works too)", ImitatedFlags),
    ];

    public static IReadOnlyList<Setting> All { get; } = [.. Sections.SelectMany(section => section.Rows)];

    /// <summary>
    /// The command-line flags of other cache servers that Pinyon accepts for compatibility.
    /// <see cref="CompatibilityFlags"/> translates them into Pinyon's own settings.
    /// </summary>
    public static Setting[] ImitatedFlags =>
    [
        new("--port PORT", "LRUcache, GeeCache (8001 to 8003) and the Python cache: the HTTP port; the peer port is "
            + "PORT - 100. springcache: the peer port. Implies --root-api documents, except with --address, --peer or "
            + "--etcd.") { DefaultText = "8080; GeeCache 8001, springcache 8888", Min = "101", Max = "65535" },
        new("--ip ADDR", "LRUcache: the address for clients and members. Implies --root-api documents.",
            ImpliesInsecure) { DefaultText = "127.0.0.1" },
        new("--regport PORT", "LRUcache: joins the node that has this HTTP port at the same address. To join a node on "
            + "another machine, use --join.") { DefaultText = "0, which joins no node", Min = "0", Max = "65535" },
        new("--api on|off", "GeeCache: serves the API on port 9999; 1 and 0 work too. Implies --demo, and joins the "
            + "nodes with --port 8001 to 8003 on this machine."),
        new("--address ADDR", "Python cache: the address for clients and members.", ImpliesInsecure),
        new("--replicas COUNT", "Python cache: the number of virtual nodes. It has no effect, and requires --address "
            + "so that it is not mistaken for the replicas of a group."),
        new("--peer NAME,...", "springcache: the names of all members. Requires --name and the environment variable "
            + "IP_ADDRESS. Implies --etcd, --demo and HTTP on port 9999.", ImpliesInsecure),
    ];

    private static Setting[] Addresses =>
    [
        new("--name NAME", "The name of this node. It must be unique in the cluster, and stable across restarts.",
            "Slots are assigned by name, not by address. A node that restarts with the same name gets its slots back; "
            + "with a new name it gets other slots and starts empty.")
            { DefaultText = "the machine's host name", Summary = "Unique name of this node" },
        new("--http [ADDR:]PORT", "The endpoint for HTTP clients. A bare port listens on 127.0.0.1.",
            "With 0.0.0.0 or [::], every machine that can reach this node can read and write the cache, unless "
            + "--tokens is set.") { Default = "127.0.0.1:8080", Summary = "Endpoint for clients (127.0.0.1:8080)" },
        new("--peer-listen [ADDR:]PORT", "The endpoint for other members. A bare port listens on 127.0.0.1.",
            "Members on other machines need a non-loopback address, which requires --peer-secret-file or --peer-cert.")
        {
            Key = nameof(PinyonOptions.PeerEndpoint), Default = "127.0.0.1:7946",
            Summary = "Endpoint for other members (127.0.0.1:7946)",
        },
        new("--config FILE", "A JSON file with settings at its top level.") { Summary = "JSON file with settings" },
    ];

    private static Setting[] ClientSecurity =>
    [
        new("--http-cert FILE", "This node's TLS certificate (PEM). Clients then use https://. The file is reloaded "
            + "every second, so renewal needs no restart.",
            "TLS costs CPU, and each connection uses 30 to 50 KB outside the memory budget instead of 12 KB.")
            { DefaultText = "none, HTTP is not encrypted" },
        new("--http-key FILE", "The private key (PEM) of --http-cert. Anyone who can read it can act as this node."),
        new("--tokens FILE", "The hashes and permissions of up to 1,000 client tokens; --new-token creates one. Every "
            + "request then needs the header Authorization: Bearer TOKEN. GET requires the read permission. Other "
            + "methods, /api/set and /setpeer require write. /statz, /explainz, /leavez, /metrics and the dashboard "
            + "require admin. Without admin, /healthz returns only the status. The file is reloaded every second.")
            { DefaultText = "none, every client has all permissions" },
    ];

    private static Setting[] Cluster =>
    [
        new("--join HOST:PORT,...", "The peer addresses of members to join by gossip. One reachable member is enough, "
            + "and the list may include this node. A host name is resolved on each attempt and may have several "
            + "addresses. A node that reaches no member within 5 s serves alone and keeps trying.",
            "Gossip needs no member list, and detects a failed member in 5 to 14 s. List several members, so that a "
            + "node can start while one of them is down.")
            { Key = nameof(PinyonOptions.Seeds), Summary = "Peer addresses of members to join" },
        new("--dns HOST:PORT", "A DNS name that resolves to all members, and their common peer port. Compose and "
            + "headless Kubernetes services provide such names. It is resolved every 5 s and when a member starts.",
            "No addresses need to be configured, but a failed member keeps its slots until DNS is updated. A member "
            + "that disappears from DNS is probed, and keeps its slots while it responds."),
        new("--etcd URL,...", "The endpoints of an etcd cluster in which members register, such as "
            + "http://10.0.0.5:2379. List several, so that any one of them may fail.",
            "You must operate etcd. All members see a change within milliseconds, and a failed member is removed after "
            + "5 to 10 s. While etcd is unavailable, membership does not change.") { Key = "Etcd:Endpoints" },
        new("--etcd-ca FILE", "The CA certificate (PEM) that verifies etcd over https://.")
            { Key = $"Etcd:{nameof(EtcdOptions.CaCertificateFile)}", DefaultText = "the CAs that the machine trusts" },
        new("--etcd-cert FILE", "This node's client certificate (PEM) for etcd. It is reloaded for each new "
            + "connection, so renewal needs no restart.") { Key = "Etcd:CertificateFile" },
        new("--etcd-key FILE", "The private key (PEM) of --etcd-cert. Anyone who can read it can write to etcd.")
            { Key = "Etcd:KeyFile" },
        new("--cluster NAME", "The cluster name for --join and --etcd. Nodes ignore members with another cluster name, "
            + "so clusters can share an etcd, and a wrong --join address cannot merge two of them.")
            { Key = nameof(PinyonOptions.ClusterName), Default = "pinyon" },
        new("--weight COUNT", "This node's relative share of the keys, with --join or --etcd.",
            "Give a node with twice the memory twice the weight. Weight 0 makes a lite member, which owns no keys: it "
            + "joins and leaves without migration, serves hot keys from its near cache, and forwards all other keys.")
            { Default = "1", Min = "0", Max = $"{Member.MaxWeight}" },
        new("--static NAME=HOST:PORT,...", "The names and peer addresses of all members, including this node.",
            "There is nothing else to operate, but every node needs the same list, and a change needs a restart. Nodes "
            + "with different lists disagree about owners, which causes misses and stale reads; /healthz and the log "
            + "report that after 10 s.") { Key = nameof(PinyonOptions.Members) },
        new("--members-file FILE", "A file with entries as in --static. Every line must end with a newline, and # "
            + "starts a comment. The file is reloaded every second, and a change applies once the file has been "
            + "stable for 2 s. A missing or invalid file changes nothing. A node that is no longer listed owns no keys "
            + "and forwards all requests.",
            "Members can be added and removed without a restart, but nodes with different files disagree about owners: "
            + "update all nodes before the next change. Replace the file atomically, by renaming a new one. Otherwise "
            + "a node may apply a partly written list and migrate entries needlessly."),
        new("--advertise HOST:PORT", "The address at which other members reach this node. Set it behind NAT or a "
            + "published container port, or if the node listens on 0.0.0.0 or [::] and the machine has several "
            + "addresses. If it is wrong, other members cannot reach this node or its keys.")
        {
            Key = nameof(PinyonOptions.AdvertisedEndpoint),
            DefaultText = "this node's entry in the member list, or else the --peer-listen address",
        },
    ];

    private static Setting[] PeerSecurity =>
    [
        new("--peer-secret-file FILE", "A file with the shared secret that authenticates members and encrypts their "
            + "traffic. Create it with openssl rand -hex 32, and give every member the same file. It is reloaded every "
            + "second, and may contain two secrets during a rotation.", "Encryption costs CPU on every peer request.")
            { Summary = "Shared secret; needed between machines" },
        new("--generate-secret on|off", "Writes a new secret to --peer-secret-file if that file does not exist.",
            "Containers that share a volume need no setup step. However, a wrong file name is no longer detected at "
            + "startup: the node generates its own secret, and the other members reject it."),
        new("--peer-cert FILE", "This member's certificate (PEM), as an alternative to a shared secret. It must "
            + "contain --name as a DNS name. The file is reloaded every second; an unusable certificate is ignored.",
            "Members can be excluded individually, but you must operate a CA.") { Key = "PeerCertificate:Certificate" },
        new("--peer-key FILE", "The private key (PEM) of --peer-cert. Anyone who can read it can act as this member.")
            { Key = "PeerCertificate:Key" },
        new("--peer-ca FILE", "The CA certificate (PEM) of the members, or two during a rotation. Every certificate "
            + "from this CA is accepted as a member, so use a dedicated CA.")
            { Key = $"PeerCertificate:{nameof(PeerCertificateFiles.CaCertificate)}" },
        new("--insecure-peers on|off", "Allows a non-loopback --peer-listen address without a secret or certificate.",
            "It saves the CPU for encryption, but anyone who can reach the peer port can read and write all entries."),
    ];

    private static Setting[] Groups =>
    [
        new("--groups NAME[=FROM],...", "The cache groups. FROM is the origin from which missing keys are loaded: a "
            + "URL with {key}, file:DIRECTORY or a database. Add options as ;OPTION=VALUE, for example "
            + "users=file:/srv/users;ttl=60s or default;replicas=1. A JSON object works too: "
            + """{"users": {"From": "file:/srv/users", "TimeToLive": "60s"}}. Every member needs the same groups.""")
            { DefaultText = "one group, named default", Summary = "Cache groups, their origins and options" },
        new("--demo on|off", "Adds the group scores, which loads the keys Tom, Jack and Sam.")
            { Summary = "Adds a sample group, scores" },
        new("--eviction NAME", $"The default eviction policy of groups: {string.Join(", ", EvictionPolicies.Names)}.",
            "w-tinylfu adapts to the workload. lru is the most predictable, but a scan flushes it. midpoint-lru is the "
            + "policy of MySQL's buffer pool, and reports madeYoung and notMadeYoung in /statz.")
            { Default = EvictionPolicies.Names[0] },
        new("--midpoint-old-percent PERCENT", "For midpoint-lru: the size of the old segment, where new entries are "
            + "inserted, like innodb_old_blocks_pct.",
            "A larger old segment gives new entries more time to be read again, but leaves less for proven entries.")
            { Default = "37", Min = "5", Max = "95" },
        new("--midpoint-old-time TIME", "For midpoint-lru: the minimum age at which a hit promotes an entry to the "
            + "young segment, like innodb_old_blocks_time.",
            "A longer time resists scans that read each key twice, but does not promote briefly popular entries.")
            { Default = "1s", Min = "0s", Max = "24h" },
        new("--check on|off", "Validates the configuration, runs one load per group, and exits. It opens no port and "
            + "joins no cluster, so it can run beside a node.")
            { Summary = "Tests the settings and origins, and exits" },
    ];

    private static Setting[] Limits =>
    [
        new("--memory SIZE", "The memory budget for entries, their index and bookkeeping.",
            "A larger budget evicts less. Leave space in a container's limit for the process itself (up to 128 MB), "
            + "for --max-in-flight, and for a few copies of the largest value.")
        {
            Key = nameof(PinyonOptions.MemoryBytes), Min = "16MB",
            Summary = "Memory for entries (half of what is free)",
            DefaultText = "half of the memory available on the machine or container",
        },
        new("--max-connections COUNT", "The maximum number of client connections. At the limit, a new connection "
            + "closes the longest-idle one. The default is lowered, with a warning, to fit ulimit -n.",
            "Each connection uses a file descriptor and several KB outside the memory budget. A lower limit bounds the "
            + "memory that slow or hostile clients can hold.") { Default = "10000", Min = "1", Max = "1000000" },
        new("--max-body SIZE", "The maximum size of a request body. Larger requests fail with 413.",
            "A higher limit allows larger values and batches, which use memory outside the budget while they are read.")
            { Default = "64MB", Min = "1KB", Max = "64MB" },
        new("--max-in-flight SIZE", "The memory budget for messages above 64 KB between members. Requests and replies, "
            + "sent and received, get a quarter each; a message larger than its quarter is sent alone. When the budget "
            + "is used up, requests wait, and fail with 503 at their deadline. Stored large values are streamed in "
            + "chunks and do not count.",
            "A larger budget lets more batches and loaded values be sent at once, but must fit beside --memory. A "
            + "message uses up to twice its size while it is encoded or decoded.")
            { Key = nameof(PinyonOptions.MaxInFlightBytes), Default = "128MB", Min = "72MB" },
        new("--request-timeout TIME", "The timeout of one request, including the hop to the owner. The default is "
            + "longer than it takes to detect a failed owner.",
            "A longer timeout tolerates slow loaders and peers, but keeps clients waiting when a node is in trouble.")
            { Default = "3s", Min = "10ms", Max = "30s" },
        new("--drain-timeout TIME", "How long shutdown waits for in-flight requests; 0s aborts them. The default is "
            + "above --request-timeout, and below the 10 s after which container engines kill a process.",
            "A longer timeout completes more requests, but slows restarts.") { Default = "5s", Min = "0s", Max = "1h" },
        new("--migration-timeout TIME", "How long shutdown may spend migrating this node's entries to other members. "
            + "Entries that are not migrated in time are lost. The default is enough for several gigabytes.",
            "A large node needs more time. The process supervisor must wait this long, plus --drain-timeout.")
            { Default = "30s", Min = "0s", Max = "1h" },
        new("--migration-rate SIZE", "The maximum bytes per second that this node migrates to other members. The "
            + "default is about 10 Gbit/s. Migration to a joining member is slower during its first minute.",
            "A lower rate leaves more network and CPU to clients, but joins and shutdowns take longer, and may exceed "
            + "--migration-timeout.")
            { Key = nameof(PinyonOptions.MigrationBytesPerSecond), Default = "1GB", Min = "1KB" },
    ];

    private static Setting[] Telemetry =>
    [
        new("--log-format text|json", "Writes log lines as text, or as one JSON object per line.") { Default = "text" },
        new("--log-level LEVEL", "The minimum log level: trace, debug, information, warning, error, critical or none. "
            + "The default logs startup, shutdown and membership changes, but not requests.",
            "Lower levels cost throughput and disk space.")
            { Default = "information", Summary = "debug, information (default), warning, ..." },
        new("--otlp URL", "The OpenTelemetry collector that receives metrics, traces and logs.",
            "Timing and sampling every request costs CPU. Data that the collector does not accept is dropped.")
            { DefaultText = "OTEL_EXPORTER_OTLP_ENDPOINT, or none" },
        new("--otlp-protocol NAME", "The collector's protocol: http/protobuf (usually port 4318) or grpc (4317).")
            { DefaultText = "OTEL_EXPORTER_OTLP_PROTOCOL, or http/protobuf" },
        new("--trace-sample-ratio NUMBER", "With --otlp: the fraction of requests without a traceparent header that "
            + "are traced.", "Each traced request costs a few microseconds and up to four spans.")
            { Default = "0.01", Min = "0", Max = "1" },
    ];

    private static Setting[] CompatibilityApis =>
    [
        new("--root-api sdcs|documents", "The API served at /. Both are always available at /sdcs/ and /documents.",
            "POST / has a different meaning in each API, so clients of the other API must use its prefix.")
            { Default = "sdcs" },
        new("--api-group NAME", "The group served by /api, /api/get and /api/set. Use the same one on all members.")
            { DefaultText = "scores if that group exists, or else default" },
        new("--api-port [ADDR:]PORT", "A second HTTP endpoint that serves only /api?key=, which --http serves too. "
            + "Both endpoints share the connection limit, the certificate and the tokens."),
        new("--geecache-path PATH", "An additional prefix for GeeCache's PATH/GROUP/KEY requests.", HidesSdcsKeys)
            { Default = "/_geecache" },
        new("--basepath PATH", "An additional prefix for the Python cache's PATH/GROUP/KEY requests.", HidesSdcsKeys)
            { Default = "/cache" },
        new("--interactive on|off", "Reads commands from the terminal: get, set, delete, owner, nodes, heartbeats, "
            + "quit. The terminal has all permissions, regardless of --tokens. The node stops at the end of input."),
    ];

    public static Setting Get(string flag) => All.First(setting => setting.Flag == flag);
}
