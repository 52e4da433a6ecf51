using Pinyon.Etcd;
using Pinyon.Store.Eviction;

namespace Pinyon.Server.Configuration;

/// <summary>The table of the server's flags, in the order of <c>--help-all</c>.</summary>
/// <remarks>
/// The help texts and docs/reference/configuration.md are generated from this table. To add a setting, add a row here,
/// and read it in <see cref="ServerOptionsReader"/>. If applications have the setting too, add a row to
/// <see cref="AspNetCore.Configuration.NodeSettings"/> instead of reading it.
/// </remarks>
internal static class Settings
{
    private const string ImpliesInsecure = "On a non-loopback address, this flag turns on --insecure-peers, so any "
        + "machine in a private network can join the cluster. Add --peer-secret-file to prevent that. Public addresses "
        + "need --allow-public. A node with --tokens or --http-cert refuses to start with such an unprotected peer "
        + "port.";

    private const string OpensToNetwork = "With 0.0.0.0 or [::], every machine in a private network that can reach "
        + "this node can read and write the cache, unless --tokens is set. Public addresses need --tokens or "
        + "--allow-public.";

    private const string HidesSdcsKeys = "The node also serves cache keys directly at /KEY (the SDCS API). A key that "
        + "starts with this URL prefix cannot be read that way; request it at /sdcs/KEY instead.";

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
        new("--port PORT", "Alone, --port is the same as --http PORT. With one hyphen, or with another flag of one of "
            + "the caches that Pinyon replaces, it is that cache's port flag, and members connect to PORT - 100. With "
            + "--peer, members connect to PORT itself. The flags of other caches imply --memory 256MB and their "
            + "eviction policy.")
            { DefaultText = "8080; GeeCache 8001, springcache 8888", Min = "1", Max = "65535" },
        new("--ip ADDR", "For compatibility with LRUcache, a cache server that Pinyon replaces: the IP address on "
            + "which this node listens for clients and members. Implies --root-api documents, which serves LRUcache's "
            + "API at /.",
            ImpliesInsecure) { DefaultText = "127.0.0.1" },
        new("--regport PORT", "For compatibility with LRUcache, a cache server that Pinyon replaces: joins the cluster "
            + "of the node that has the same IP address as this node and the given HTTP port. To join a node on "
            + "another machine, use --join.") { DefaultText = "0, which joins no node", Min = "0", Max = "65535" },
        new("--api on|off", "For compatibility with GeeCache, a cache server that Pinyon replaces: if on, also serves "
            + "/api?key= on port 9999. The values 1 and 0 mean on and off. The flag implies --demo, and joins the "
            + "nodes on this machine that were started with -port 8001 to 8003."),
        new("--address ADDR", "For compatibility with the Python cache server that Pinyon replaces: the IP address on "
            + "which this node listens for clients and members. Implies --demo.", ImpliesInsecure),
        new("--peer NAME,...", "For compatibility with springcache, a cache server that Pinyon replaces: the names of "
            + "all members. Requires --name, and this node's address in the environment variable IP_ADDRESS. Implies "
            + "--etcd, --demo and HTTP on port 9999. The node exits unless all members register within 30 s. Nodes "
            + "whose lists have no name in common form separate clusters.",
            ImpliesInsecure),
    ];

    private static Setting[] Addresses =>
    [
        new("--name NAME", "The name of this node. It must be unique in the cluster, and stable across restarts.",
            "A node's name, not its address, determines which keys it owns. A node that restarts with the same name "
            + "owns the same keys again; with a new name it owns other keys and starts empty.")
            { DefaultText = "the machine's host name", Summary = "Unique name of this node" },
        new("--http [ADDR:]PORT", "The address and port on which this node serves HTTP clients. A port without an "
            + "address listens on 127.0.0.1.",
            OpensToNetwork) { Default = "127.0.0.1:8080", Summary = "Endpoint for clients (127.0.0.1:8080)" },
        new("--grpc [ADDR:]PORT", "The address and port on which this node serves gRPC clients. A port without an "
            + "address listens on 127.0.0.1. --http-cert, --tokens, --max-body and --max-connections apply to this "
            + "port too.",
            OpensToNetwork) { DefaultText = "none, gRPC is off", Summary = "Endpoint for gRPC clients" },
        new("--resp [ADDR:]PORT", "The address and port on which this node serves Redis clients. A port without an "
            + "address listens on 127.0.0.1. --http-cert, --tokens, --max-body and --max-connections apply to this "
            + "port too.",
            OpensToNetwork)
            { DefaultText = "none, the Redis protocol is off", Summary = "Endpoint for Redis clients" },
        new("--notify-keyspace-events CLASSES", "The keyspace notifications that the cluster publishes to Redis "
            + "clients, in the letters of Redis's setting. Ex, for example, reports expired keys.",
            "The flag of the most recently started node applies to all members. CONFIG SET overrides it until the "
            + "whole cluster restarts.") { DefaultText = "the setting of the other members, or none" },
        new("--resp-cluster [ADDR:]PORT", "The address and port on which this node serves Redis clients in cluster "
            + "mode, which send each command to the owner of its key. The group default must have hash-tags=on. The "
            + "settings that apply to --resp apply to this port too.",
            "Cluster mode saves a network hop, but clients must reach every node, and one command cannot name keys "
            + "of several slots.") { DefaultText = "none, cluster mode is off" },
        new("--resp-cluster-advertise HOST:PORT", "The address at which clients reach this node's --resp-cluster port. "
            + "Set it behind NAT or a port mapping, or to a name that the TLS certificate has.")
            { DefaultText = "the address of --resp-cluster; for 0.0.0.0 or [::], the host that members use" },
        new("--peer-listen [ADDR:]PORT", "The address and port on which this node accepts connections from other "
            + "cluster members. A port without an address listens on 127.0.0.1.",
            "Members on other machines need a non-loopback address, which requires --peer-secret-file or --peer-cert. "
            + "Port 0 selects a free port and appends it to --name, so that two processes can overlap on one machine. "
            + "They find each other through --join or --etcd, or else if they have the same user and either the same "
            + "--cluster or the same working directory.")
        {
            Key = nameof(PinyonOptions.PeerEndpoint), Default = "127.0.0.1:7946",
            Summary = "Endpoint for other members (127.0.0.1:7946)",
        },
        new("--peer-transport tcp|grpc", "How requests travel between this server and other members. Two servers use "
            + "gRPC if both select it; all other pairs of members use TCP. The port and the authentication are the "
            + "same. The flags of LRUcache and springcache select grpc.",
            "gRPC is a standard protocol, but costs more CPU time for each request.") { Default = "tcp" },
        new("--config FILE", "A JSON file from which the server reads settings. Put the keys at the top level of the "
            + "file, not in a Pinyon section. When the file changes, the node adds new groups, applies changed origins "
            + "and lifetimes, and logs the changes that need a restart.") { Summary = "JSON file with settings" },
    ];

    private static Setting[] ClientSecurity =>
    [
        new("--http-cert FILE", "The TLS certificate (PEM) with which this node serves clients over https://. The file "
            + "is reloaded every second, so renewal needs no restart.",
            "TLS costs CPU, and each connection uses 30 to 50 KB outside the memory budget instead of 12 KB.")
            { DefaultText = "none, HTTP is not encrypted" },
        new("--http-key FILE", "The private key (PEM) of --http-cert. Anyone who can read it can act as this node."),
        new("--tokens FILE", "A file that lists up to 1,000 client access tokens, each as a hash with its permissions "
            + "(read, write or admin) for the whole node or for some cache groups. Clients must then send the header "
            + "Authorization: Bearer TOKEN, or a Basic password. Create a token with --new-token. The file is "
            + "reloaded every second. Without a peer secret, a peer certificate or --insecure-peers, the peer port "
            + "stays closed.")
            { DefaultText = "none, clients in private networks may do everything except stop the node" },
        new("--allow-public on|off", "Lets clients with public addresses use this node without --tokens. Otherwise "
            + "such a node serves only its own machine and private networks, and answers health probes from anywhere.",
            "Anyone who reaches a client port can then read and write the cache. Use it only behind a firewall, for "
            + "example if your own machines or pods have global IPv6 addresses."),
        new("--ignore-forwarded on|off", "Lets a node without --tokens serve requests whose X-Forwarded-For or "
            + "Forwarded header has a public address. Connections from public addresses are still refused.",
            "Every client that the proxy admits can then read and write the cache."),
        new("--allowed-hosts NAME,...", "The names that clients may use in the Host header, in addition to IP "
            + "addresses and the machine's local names, such as localhost and host.docker.internal. *.example.com "
            + "allows all subdomains, and * allows every name. Requests with another name fail with 403.",
            "The check keeps web pages from reading the cache through DNS rebinding. List every name under which "
            + "clients or proxies reach this node.")
            { DefaultText = "every name with --tokens; otherwise names without a dot, or none on a loopback address" },
        new("--allow-leave on|off", "Lets clients stop this node, as 'pinyon leave' does, without --tokens.",
            "Every client that can reach the HTTP port, also through a proxy, can then stop the node. SIGTERM stops a "
            + "node in the same way, and needs no flag."),
        new("--scripts on|off", "Lets Redis clients run Lua scripts. If off, this node refuses EVAL, EVALSHA and "
            + "SCRIPT, runs no script for another member, and never loads the Lua library.",
            "Turn scripts off on every node if no client needs them, or if Lua has a vulnerability. Many libraries for "
            + "locks and rate limits need scripts.") { Default = "on" },
    ];

    private static Setting[] Cluster =>
    [
        new("--join HOST:PORT,...", "The addresses of existing members through which this node joins a cluster that "
            + "uses gossip. One reachable member is enough, and the list may include this node. A node that reaches no "
            + "member keeps trying. Unless --min-members forbids that, it serves alone after 5 s if all addresses "
            + "refuse connections, and otherwise after 60 s.",
            "Gossip needs no member list, and detects a failed member in 5 to 14 s. List several members, so that a "
            + "node can start while one of them is down.")
            { Key = nameof(PinyonOptions.Seeds), Summary = "Peer addresses of members to join" },
        new("--dns HOST:PORT", "Discovers the cluster's members through DNS. HOST is a name that resolves to the "
            + "members, such as a headless Kubernetes service. PORT is the port of their --peer-listen. Each node "
            + "resolves the name every 5 s and when a member starts.",
            "With DNS discovery, no addresses need to be configured, but a failed member keeps owning its keys until "
            + "DNS is updated. A node that DNS does not list, such as a pod that is not ready, introduces itself and "
            + "is a member as long as it answers probes."),
        new("--etcd URL,...", "The endpoints of an etcd cluster in which members register, such as "
            + "http://10.0.0.5:2379. List several, so that any one of them may fail. A registration expires if its "
            + "member does not renew it for 5 s. To change that time, set the configuration key Etcd:LeaseTime (2s to "
            + "1h), which has no flag.",
            "You must operate an etcd cluster. In return, all members see a change within milliseconds, and a failed "
            + "member is removed after 5 to 10 s. While etcd is unavailable, membership does not change, and a "
            + "starting node waits.") { Key = "Etcd:Endpoints" },
        new("--etcd-ca FILE", "The CA certificate (PEM) that verifies etcd over https://.")
            { Key = $"Etcd:{nameof(EtcdOptions.CaCertificateFile)}", DefaultText = "the CAs that the machine trusts" },
        new("--etcd-cert FILE", "This node's client certificate (PEM) for etcd, followed by any intermediate "
            + "certificates. It is reloaded for each new connection, so renewal needs no restart.")
            { Key = "Etcd:CertificateFile" },
        new("--etcd-key FILE", "The private key (PEM) of --etcd-cert. Anyone who can read it can write to etcd.")
            { Key = "Etcd:KeyFile" },
        new("--cluster NAME", "The name of the cluster. Nodes with different cluster names exchange no data, even at a "
            + "reused address, and can share an etcd. Give each cluster on a network its own name.")
            { Key = nameof(PinyonOptions.ClusterName), Default = "pinyon" },
        new("--min-members COUNT", "The number of members, including this node, that a starting node must reach. Until "
            + "then, it is not ready, its reads miss, and it refuses writes. If silent members later leave a node "
            + "below this number, it refuses updates, such as INCR and HSET. If most of its cluster is silent, it "
            + "serves nothing until it has this number again. Members that leave or exit do not count as silent.",
            "Use a majority of the nodes, so that a node that restarts without its network cannot overwrite the "
            + "cluster's entries. Discovery must then list unready nodes too.") { Default = "1", Min = "1" },
        new("--update-failover-timeout TIME", "How long other nodes refuse updates of a key whose owner does not "
            + "answer. An update is a write that depends on the current value, such as INCR or HSET. Afterwards, "
            + "another node accepts new updates, although its entry can be old or missing. An outage that ends 2 s "
            + "before this timeout loses no acknowledged update. The keys of a process that has exited are taken over "
            + "at once.",
            "A longer timeout protects longer outages, but updates fail for longer after a host has died. With 0s, "
            + "no update is refused, even below --min-members.") { Default = "10s", Min = "0s", Max = "1h" },
        new("--weight COUNT", "This node's relative share of the keys, in a cluster that is formed with --join or "
            + "--etcd.",
            "Give a node with twice the memory twice the weight.")
            { Default = "1", Min = "1", Max = $"{Member.MaxWeight}" },
        new("--zone NAME", "The name that this node shares with the members that can fail together with it, such as "
            + "its host or availability zone. A key's replicas and fallback nodes are in other zones than its owner "
            + "whenever possible. With --static or --members-file, list each member as NAME=HOST:PORT@ZONE.",
            "With replicas, no entry is lost when a whole zone fails. Keep the zones about equally large, because the "
            + "members of a small zone store more replicas.")
            { DefaultText = "none, the node shares a zone with no other member" },
        new("--static NAME=HOST:PORT,...", "A fixed list of all cluster members, including this node. Each item gives "
            + "a member's name and the address at which other members reach it, and may end with @ZONE (see --zone).",
            "A static member list needs no discovery service, but every node needs the same list, and a change needs a "
            + "restart. Nodes with different lists disagree about owners, which causes misses and stale reads; "
            + "/healthz and the log report that after 10 s.") { Key = nameof(PinyonOptions.Members) },
        new("--members-file FILE", "A file that lists all cluster members as NAME=HOST:PORT entries. A # starts a "
            + "comment. A running node applies a change once the file has been stable for 2 s, and ignores a missing "
            + "or invalid file.",
            "Members can be added and removed without a restart, but nodes with different files disagree about who "
            + "owns a key. Update all nodes before the next change. Replace the file by renaming a new one, so that no "
            + "node reads a partly written list."),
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
        new("--peer-secret HEX", "The shared secret itself, instead of --peer-secret-file. Set it in the environment "
            + "or a configuration file; it is refused on the command line. During a rotation, separate two secrets "
            + "with a comma.", "It needs no mounted file, but changes only with a restart."),
        new("--generate-secret on|off", "Writes a new secret to --peer-secret-file if that file does not exist.",
            "With a generated secret, containers that share a volume need no setup step. However, a wrong file "
            + "name is no longer detected at startup: the node generates its own secret, and the other members "
            + "reject it."),
        new("--peer-cert FILE", "The certificate (PEM) with which this node authenticates to other members, as an "
            + "alternative to a shared secret. It must contain the node's name (--name) as a DNS name. The file is "
            + "reloaded every second; an unusable certificate is ignored.",
            "With certificates, each member has its own credentials, but you must operate a certificate authority "
            + "(CA).") { Key = "PeerCertificate:Certificate" },
        new("--peer-key FILE", "The private key (PEM) of --peer-cert. Anyone who can read it can act as this member.")
            { Key = "PeerCertificate:Key" },
        new("--peer-ca FILE", "The certificate (PEM) of the CA that issues the members' certificates. The file may "
            + "contain two CAs while you replace one with the other. Every certificate from this CA is accepted as a "
            + "member, so use a dedicated CA.")
            { Key = $"PeerCertificate:{nameof(PeerCertificateFiles.CaCertificate)}" },
        new("--insecure-peers on|off", "Lets this node accept connections from members on other machines without "
            + "authentication or encryption. Otherwise, a non-loopback --peer-listen address requires a secret or a "
            + "certificate, as does any peer port of a node with --tokens.",
            "Unencrypted peer traffic costs less CPU time, but anyone who can reach the peer port can read and write "
            + "all entries."),
    ];

    private static Setting[] Groups =>
    [
        new("--groups NAME[=FROM],...", "The cache groups, which are named caches with their own options. For example, "
            + "users=file:/srv/users;ttl=60s defines the group users, which loads missing keys from a directory and "
            + "keeps them for 60 s. FROM can also be a URL with {key} or a database. The same group in JSON is "
            + """{"users": {"From": "file:/srv/users", "TimeToLive": "60s"}}. Members may have different groups.""")
            { DefaultText = "one group, named default", Summary = "Cache groups, their origins and options" },
        new("--demo on|off", "Adds a sample cache group named scores, whose built-in loader has values for the keys "
            + "Tom, Jack and Sam.")
            { DefaultText = "off; on with --local-cluster", Summary = "Adds a sample group, scores" },
        new("--replicas COUNT", "The number of members, 0 to 3, that store each entry in addition to its owner, in all "
            + "groups that do not set replicas themselves. With the Python cache's --address, the flag is ignored.",
            "With a replica, entries survive the crash of their owner, but use twice the memory, and writes wait for "
            + "another member.")
        {
            DefaultText = "1; 0 for groups with an origin, and with the flags of other caches; none in a cluster for "
                + "groups with entries that may not be evicted",
        },
        new("--placement NAME", "The default placement of groups, and thus of all Redis databases: sharded divides a "
            + "group's keys among all members, and single-owner keeps each group on one member.",
            "With one owner, scripts and transactions on many keys take one round trip, but the group must fit on one "
            + "node. Every member needs the same value, so a rolling restart cannot change it.")
            { Default = "sharded" },
        new("--eviction NAME", $"The default eviction policy of groups: {string.Join(", ", EvictionPolicies.Names)}.",
            "w-tinylfu adapts to the workload. lru is the most predictable, but a scan of many keys evicts its popular "
            + "entries. midpoint-lru is the scan-resistant LRU of MySQL's buffer pool.")
            { Default = EvictionPolicies.Names[0] },
        new("--eviction-scope NAME", "The entries that groups may evict by default: all, volatile for only those that "
            + "expire, or none. These correspond to Redis's allkeys, volatile and noeviction policies.",
            "Entries that may not be evicted can use three quarters of their group's guaranteed memory. Further writes "
            + "of such entries fail until some are deleted. In a cluster, such a group also needs --replicas, or its "
            + "own replicas option.")
            { Default = "all" },
        new("--midpoint-old-percent PERCENT", "The midpoint-lru eviction policy keeps new entries in an old segment, "
            + "which is evicted first, until a hit promotes them. This setting is the size of that segment, as a "
            + "percentage of the LRU list. It corresponds to MySQL's innodb_old_blocks_pct.",
            "A larger old segment gives new entries more time to be read again, but leaves less space for entries "
            + "that have already been read again.")
            { Default = "37", Min = "5", Max = "95" },
        new("--midpoint-old-time TIME", "The midpoint-lru eviction policy evicts new entries first, unless a hit has "
            + "promoted them. This setting is how old an entry must be before a hit promotes it. It corresponds to "
            + "MySQL's innodb_old_blocks_time.",
            "A longer minimum age keeps a scan that reads each key twice from evicting popular entries, but "
            + "entries that are popular only briefly are then not protected from eviction.")
            { Default = "1s", Min = "0s", Max = "24h" },
        new("--check on|off", "Validates the configuration, tests each group's origin by loading one key, and exits. "
            + "The check opens no port and joins no cluster, so it can run while a node is running.")
            { Summary = "Tests the settings and origins, and exits" },
    ];

    private static Setting[] Limits =>
    [
        new("--memory SIZE", "The memory budget for entries, their index and bookkeeping.",
            "A larger budget evicts less. The defaults of --max-connections, --max-body and --max-in-flight follow "
            + "from the memory that the budget leaves, so a larger budget lowers them.")
        {
            Key = nameof(PinyonOptions.MemoryBytes), Min = "16MB",
            Summary = "Memory for entries (half of what is free)",
            DefaultText = "half of the memory that the runtime leaves available on the machine or container",
        },
        new("--max-connections COUNT", "The maximum number of client connections. At the limit, a new connection "
            + "closes the longest-idle one. If the limit on open files (ulimit -n) is too low for the default, the "
            + "server lowers the default and logs a warning.",
            "Each connection uses a file descriptor and several KB outside the memory budget. A lower limit bounds the "
            + "memory that slow or hostile clients can hold.")
            { Default = "10000", DefaultText = "10000, or fewer in a small container", Min = "1", Max = "1000000" },
        new("--max-body SIZE", "The maximum size of a request body. Larger requests fail with 413.",
            "A higher limit allows larger values and batches, which use memory outside the budget while they are read.")
            { Default = "64MB", DefaultText = "64MB, or less in a small container", Min = "1KB", Max = "64MB" },
        new("--max-in-flight SIZE", "The memory budget for large messages (above 64 KB) that are in transit between "
            + "members. When the budget is used up, requests wait, and fail with 503 if they time out. Stored large "
            + "values are streamed in chunks, and count with at most 1 MB each.",
            "A larger message budget lets members send more batches and loaded values at once, but needs memory in "
            + "addition to --memory. A message uses up to twice its size while it is encoded or decoded.")
        {
            Key = nameof(PinyonOptions.MaxInFlightBytes), Min = "1MB",
            Default = "128MB", DefaultText = "128MB, or less in a small container",
        },
        new("--request-timeout TIME", "The timeout of one request, including the time to forward it to the member that "
            + "owns the key. The default is longer than it takes to detect a failed owner. A removal by tag or prefix "
            + "waits longer for a slow member.",
            "A longer timeout tolerates slow peers, but keeps clients waiting when a node is in trouble. For a slow "
            + "origin, raise the group's load-timeout instead.")
            { Default = "3s", Min = "10ms", Max = "30s" },
        new("--drain-timeout TIME", "How long shutdown waits for in-flight requests; 0s aborts them. The default is "
            + "longer than --request-timeout, so that requests can finish, and shorter than the 10 s after which "
            + "container engines kill a stopping process.",
            "A longer drain timeout lets more requests finish during shutdown, but slows restarts.")
            { Default = "5s", Min = "0s", Max = "1h" },
        new("--migration-timeout TIME", "How long shutdown waits for a migration of this node's entries that makes no "
            + "progress. The remaining entries are then lost. A migration that makes progress continues until it is "
            + "complete, or until a second signal arrives. A starting node waits equally long for replicas that make "
            + "no progress, and is then ready without them.",
            "A longer timeout tolerates longer stalls of other members. The process supervisor must wait for the "
            + "migration, whose duration pinyon doctor estimates, plus this timeout, --drain-timeout and one request "
            + "timeout.")
            { Default = "30s", Min = "0s", Max = "1h" },
        new("--migration-rate SIZE", "The maximum bytes per second that this node migrates to other members. The "
            + "default is about 10 Gbit/s. Migration to a joining member is slower during its first minute.",
            "A lower rate leaves more network and CPU to clients, but joins and shutdowns take longer.")
            { Key = nameof(PinyonOptions.MigrationBytesPerSecond), Default = "1GB", Min = "1KB" },
    ];

    private static Setting[] Telemetry =>
    [
        new("--log-format text|json", "Writes log lines as text, or as one JSON object per line.") { Default = "text" },
        new("--log-level LEVEL", "The minimum log level: trace, debug, information, warning, error, critical or none. "
            + "The default logs startup, shutdown and membership changes, but not requests.",
            "More verbose log levels cost throughput and disk space.")
            { Default = "information", Summary = "debug, information (default), warning, ..." },
        new("--otlp URL", "The OpenTelemetry collector that receives metrics, traces and logs.",
            "With an OpenTelemetry collector, the node times every request and traces a sample, which costs CPU. "
            + "Data that the collector does not accept is dropped.")
            { DefaultText = "OTEL_EXPORTER_OTLP_ENDPOINT, or none" },
        new("--otlp-protocol NAME", "The protocol of the OpenTelemetry collector that --otlp names: http/protobuf "
            + "(usually port 4318) or grpc (4317).")
            { DefaultText = "OTEL_EXPORTER_OTLP_PROTOCOL, or http/protobuf" },
        new("--trace-sample-ratio NUMBER", "The fraction of requests that are traced when an OpenTelemetry collector "
            + "(--otlp) is set. It applies only to requests without a traceparent "
            + "header.", "Each traced request costs a few microseconds and up to four spans.")
            { Default = "0.01", Min = "0", Max = "1" },
        new("--key-patterns GLOB,...", "Up to 32 patterns, such as product:*, by which 'pinyon analyze' and the "
            + "metrics divide the keys of every group. The first match counts. Write ? for a comma in a key, and give "
            + "all members the same list.",
            "The analysis detects patterns by itself, but only configured patterns become labels of metrics. Each adds "
            + "nine time series for every group that has such keys."),
    ];

    private static Setting[] CompatibilityApis =>
    [
        new("--root-api sdcs|documents", "Pinyon implements the HTTP APIs of two other cache servers, SDCS and "
            + "LRUcache, that both use the root path /. This setting selects which one is served there: sdcs for SDCS, "
            + "or documents for LRUcache. Both APIs are always available at /sdcs/ and /documents.",
            "POST / means different things in the SDCS API and in LRUcache's documents API, so only one of them "
            + "can be served at /. Clients of the other API must add /sdcs or /documents to their URLs.")
            { Default = "sdcs" },
        new("--api-group NAME", "The cache group that the HTTP endpoints /api, /api/get and /api/set read and write. "
            + "Use the same group on all members.")
            { DefaultText = "the group scores if it exists, or else the group default" },
        new("--api-port [ADDR:]PORT", "Opens a second HTTP port that serves only GET /api?key=KEY, for clients that "
            + "expect to read values on a separate port. It shares the connection limit, the certificate and the "
            + "tokens of the main port (--http)."),
        new("--geecache-path PATH", "An additional URL prefix under which this node serves the API of GeeCache, a "
            + "cache server that Pinyon replaces. Requests have the form PATH/GROUP/KEY.", HidesSdcsKeys)
            { Default = "/_geecache" },
        new("--basepath PATH", "An additional URL prefix under which this node serves the API of the Python cache "
            + "server that Pinyon replaces. Requests have the form PATH/GROUP/KEY.", HidesSdcsKeys)
            { Default = "/cache" },
        new("--interactive on|off", "Starts a shell in the node's terminal, with the commands get, set, delete, owner, "
            + "nodes, heartbeats and quit. The shell needs no access token. The node stops when the shell's input "
            + "ends."),
    ];

    public static Setting Get(string flag) => All.First(setting => setting.Flag == flag);
}
