using System.Collections.Immutable;
using Pinyon.Server.Configuration.Groups;
using Pinyon.Server.Configuration.Values;

namespace Pinyon.Server.Configuration.Table;

/// <summary>The table of settings, in the order of the help text.</summary>
/// <remarks>
/// The only list of them: the command line, <c>--help</c>, the keys in files, the names of environment variables and
/// docs/operations/configuration.md are generated from it. A new setting is a field here and a property of
/// <see cref="ServerOptions"/>.
/// </remarks>
internal static class Settings
{
    private const string NameAndAddresses = "Name and addresses";
    private const string Clients = "Encryption and rights of clients";
    private const string Groups = GroupSettings.Section;
    private const string MemoryAndLimits = "Memory and limits";
    private const string Logs = "Logs, metrics and traces";

    private static readonly string[] Sections =
    [
        NameAndAddresses, Clients, MemberSettings.Section, Groups, DialectSettings.Section, MemoryAndLimits, Logs,
        AliasSettings.Section,
    ];

    private static readonly List<Setting> Table = [];

    public static readonly Setting<string> Name = Row(new Setting<string>
    {
        Flag = "--name",
        Shape = "NAME",
        Section = NameAndAddresses,
        DefaultInWords = "the machine's host name",
        Meaning = "The name of this node in the cluster; unique, and the same after a restart.",
        Reason = "With one node on a machine, the name of the machine is unique and stable.",
        Price = "Slots follow the name, not the address: a node that returns with the same name gets its slots "
            + "back, one that returns with a different name gets different slots and starts empty.",
        Parser = ValueParsers.Taking<string>(StaticList.NameForm, StaticList.TryParseName),
    });

    public static readonly Setting<BindAddress> Http = Row(new Setting<BindAddress>
    {
        Flag = "--http",
        Shape = "[ADDR:]PORT",
        Section = NameAndAddresses,
        Default = "127.0.0.1:8080",
        Meaning = "Where clients reach this node over HTTP; a port alone is on 127.0.0.1.",
        Reason = "A new node is reachable only from its own machine until it is configured otherwise.",
        Price = "With 0.0.0.0 or [::] every machine that can reach this one can read and write the cache, unless "
            + "clients need tokens (--tokens).",
        Parser = ValueParsers.Taking<BindAddress>(BindAddress.Form, BindAddress.TryParse),
    });

    public static readonly Setting<BindAddress> PeerListen = Row(new Setting<BindAddress>
    {
        Flag = "--peer-listen",
        Shape = "[ADDR:]PORT",
        Section = NameAndAddresses,
        Default = "127.0.0.1:7946",
        Meaning = "Where the other members reach this node; a port alone is on 127.0.0.1.",
        Reason = "The same caution as with --http; 7946 is the customary port of gossip protocols.",
        Price = "Members on other machines need an address that they can connect to. An address other than loopback "
            + "needs --peer-secret-file or --peer-cert, so that only members can connect.",
        Parser = ValueParsers.Taking<BindAddress>(BindAddress.Form, BindAddress.TryParse),
    });

    public static readonly Setting<string> Config = Row(new Setting<string>
    {
        Flag = "--config",
        Shape = "FILE",
        Section = NameAndAddresses,
        Meaning = "A JSON file with settings at its top level.",
        Reason = "Flags are enough for a first cluster.",
        Price = "A file can be reviewed and mounted; a key in it that is not a setting keeps the node from starting.",
        Parser = ValueParsers.FileName,
    });

    public static readonly Setting<string> HttpCert = Row(new Setting<string>
    {
        Flag = "--http-cert",
        Shape = "FILE",
        Section = Clients,
        DefaultInWords = "none, HTTP is not encrypted",
        Meaning = "This node's certificate in PEM form: clients then use https://.",
        Reason = "On one machine no others can listen.",
        Price = "The CPU of a TLS handshake for each connection, and of encryption; and 30 to 50 KB of memory outside "
            + "the budget for each open connection, in place of 12 KB. The file is read again every second, so that a "
            + "renewed certificate needs no restart.",
        Parser = ValueParsers.FileName,
    });

    public static readonly Setting<string> HttpKey = Row(new Setting<string>
    {
        Flag = "--http-key",
        Shape = "FILE",
        Section = Clients,
        Meaning = "The private key of --http-cert in PEM form.",
        Reason = "It belongs to the certificate.",
        Price = "Everyone who can read it can pass for this node.",
        Parser = ValueParsers.FileName,
    });

    public static readonly Setting<string> Tokens = Row(new Setting<string>
    {
        Flag = "--tokens",
        Shape = "FILE",
        Section = Clients,
        DefaultInWords = "none, every client may do everything",
        Meaning = "The tokens of clients, with their rights; --new-token makes one.",
        Reason = "A first try needs none.",
        Price = "Every request needs a token in its header: Authorization: Bearer TOKEN. GET needs the read right, "
            + "other methods and /api/set and /setpeer write, /statz, /explainz, /leavez, /metrics and the dashboard "
            + "admin; /healthz tells others only its status. The file is read again every second, has up to 1,000 "
            + "tokens and only their hashes.",
        Parser = ValueParsers.FileName,
    });

    public static readonly Setting<ImmutableArray<GroupSetting>> GroupList = Row(
        new Setting<ImmutableArray<GroupSetting>>
        {
            Flag = "--groups",
            Shape = "NAME[=FROM],...",
            Section = Groups,
            DefaultInWords = "only the group default",
            Meaning = "Groups besides the default one; FROM is a URL with {key}, file:DIRECTORY or a database.",
            Reason = "For keys and values that clients set, one group is enough.",
            Price = "A missing key of a group with FROM is loaded from there, once in the cluster; every member "
                + "needs the same list. The words of a group may follow, each as ;WORD=VALUE: "
                + "users=https://origin.example/users/{key};ttl=60s;share=2. The list may configure the group "
                + "default: default;replicas=1. In place of the list there may be a JSON object, in a file or as the "
                + """value: {"users": {"From": "file:/srv/users", "Ttl": "60s"}}.""",
            Parser = Configuration.Groups.GroupList.Parse,
        });

    public static readonly Setting<bool> Demo = Row(new Setting<bool>
    {
        Flag = "--demo",
        Shape = "on|off",
        Section = Groups,
        Default = "off",
        Alone = "on",
        Meaning = "Adds the group scores, which has the keys Tom, Jack and Sam; the flag alone means on.",
        Reason = "It is for a first try.",
        Price = "A small share of the memory.",
        Parser = ValueParsers.Switch,
    });

    public static readonly Setting<long> Memory = Row(new Setting<long>
    {
        Flag = "--memory",
        Shape = "SIZE",
        Section = MemoryAndLimits,
        DefaultInWords = "half of the memory that the machine or container has left",
        Lowest = "16MB",
        Meaning = "This node's budget for entries, index and bookkeeping together.",
        Reason = "A node usually has its container to itself, and the process needs memory besides its entries.",
        Price = "Higher keeps more entries and evicts later, at the expense of memory that nothing else can use. The "
            + "process itself needs up to 128 MB more, and large values on their way between members need "
            + "--max-in-flight and a few times the largest value: leave that much in a container's limit. The "
            + "maximum is what the machine or container has left.",
        Parser = ValueParsers.Size,
    });

    public static readonly Setting<int> MaxConnections = Row(new Setting<int>
    {
        Flag = "--max-connections",
        Shape = "COUNT",
        Section = MemoryAndLimits,
        Default = "10000",
        Lowest = "1",
        Highest = "1000000",
        Meaning = "Maximum of open client connections; one more closes the longest idle one.",
        Reason = "More than a few hundred application processes with connection pools need. It is lower where the "
            + "process may open fewer files (ulimit -n), and the log says so.",
        Price = "Higher serves more clients at once, at the expense of some KB of memory outside the budget and one "
            + "file descriptor for each. Lower limits the memory that slow or hostile clients take.",
        Parser = ValueParsers.WholeNumber,
    });

    public static readonly Setting<long> MaxBody = Row(new Setting<long>
    {
        Flag = "--max-body",
        Shape = "SIZE",
        Section = MemoryAndLimits,
        Default = "64MB",
        Lowest = "1KB",
        Highest = "64MB",
        Meaning = "The largest request body; a larger one is answered with 413.",
        Reason = "Far above a sensible value, so that only mistakes reach it.",
        Price = "Higher takes larger values and larger batches, at the expense of memory outside the budget while "
            + "such a body is read.",
        Parser = ValueParsers.Size,
    });

    public static readonly Setting<long> MaxInFlight = Row(new Setting<long>
    {
        Flag = "--max-in-flight",
        Shape = "SIZE",
        Section = MemoryAndLimits,
        Default = "128MB",
        Lowest = "72MB",
        Meaning = "Memory for all messages above 64 KB between members together.",
        Reason = "Requests and replies, sent and received, have a quarter each: enough for six full replies of 5 MB; "
            + "a message longer than its quarter travels alone. The minimum is the length of the largest message.",
        Price = "Higher lets more batches and loaded values travel at once, at the expense of memory outside the "
            + "budget: more than the default has to fit what the machine or container has left beside --memory. A "
            + "message takes up to twice its length while it is encoded or decoded. When the memory is in use, "
            + "requests wait, and fail with 503 at their deadline. A long value that is stored travels in pieces and "
            + "takes none of it.",
        Parser = ValueParsers.Size,
    });

    public static readonly Setting<TimeSpan> RequestTimeout = Row(new Setting<TimeSpan>
    {
        Flag = "--request-timeout",
        Shape = "TIME",
        Section = MemoryAndLimits,
        Default = "3s",
        Lowest = "10ms",
        Highest = "30s",
        Meaning = "The deadline of one request, including its hop to the owner.",
        Reason = "Longer than it takes to detect the loss of an owner.",
        Price = "Higher waits longer for slow loaders and slow peers, at the expense of clients that wait for a node "
            + "in trouble. Lower fails sooner, also where the owner would still have answered.",
        Parser = ValueParsers.Duration,
    });

    public static readonly Setting<TimeSpan> DrainTimeout = Row(new Setting<TimeSpan>
    {
        Flag = "--drain-timeout",
        Shape = "TIME",
        Section = MemoryAndLimits,
        Default = "5s",
        Lowest = "0s",
        Highest = "1h",
        Meaning = "How long a stop waits for requests in flight.",
        Reason = "Above --request-timeout, so that every accepted request is answered, and below the 10 s after which "
            + "container engines kill the process.",
        Price = "Higher finishes more requests before the end, at the expense of slower restarts; 0s aborts requests.",
        Parser = ValueParsers.Duration,
    });

    public static readonly Setting<TimeSpan> MigrationTimeout = Row(new Setting<TimeSpan>
    {
        Flag = "--migration-timeout",
        Shape = "TIME",
        Section = MemoryAndLimits,
        Default = "30s",
        Lowest = "0s",
        Highest = "1h",
        Meaning = "How long a stop brings this node's entries to the other members, at most.",
        Reason = "Enough for some gigabytes. A node without entries, or alone, does not wait.",
        Price = "Higher loses nothing of a large node, at the expense of slower stops: what ends the process must "
            + "wait so long, and --drain-timeout on top. What is not there when the time is over is lost; 0s loses all.",
        Parser = ValueParsers.Duration,
    });

    public static readonly Setting<long> MigrationRate = Row(new Setting<long>
    {
        Flag = "--migration-rate",
        Shape = "SIZE",
        Section = MemoryAndLimits,
        Default = "1GB",
        Lowest = "1KB",
        Meaning = "How much of its entries a node brings to others in a second, at most.",
        Reason = "About what a network of 10 Gbit/s carries. A join is slower in its first minute.",
        Price = "Lower leaves more of the network and the processor to clients when members change, at the expense of "
            + "longer joins and stops: what a stop has not brought within --migration-timeout is lost.",
        Parser = ValueParsers.Size,
    });

    public static readonly Setting<bool> LogFormat = Row(new Setting<bool>
    {
        Flag = "--log-format",
        Shape = "text|json",
        Section = Logs,
        Default = "text",
        Meaning = "Lines of text, or one JSON object per line.",
        Reason = "The first reader of a log is a person at a terminal.",
        Price = "json keeps the fields separate for a log store, at the expense of lines that are hard to read.",
        Parser = ValueParsers.OneOf(
            ["text", "json"], static (string name, out bool isJson) => (isJson = name == "json") || name == "text"),
    });

    public static readonly Setting<LogLevel> LogLevel = Row(new Setting<LogLevel>
    {
        Flag = "--log-level",
        Shape = "LEVEL",
        Section = Logs,
        Default = "information",
        Meaning = "The lowest level logged: trace, debug, information, warning, error, critical or none.",
        Reason = "Starts, stops and changes of the cluster are logged, single requests are not.",
        Price = "Lower logs more, at the expense of throughput and disk; warning logs only trouble.",
        Parser = ValueParsers.OneOf<LogLevel>(),
    });

    public static readonly Setting<Uri> Otlp = Row(new Setting<Uri>
    {
        Flag = "--otlp",
        Shape = "URL",
        Section = Logs,
        DefaultInWords = "OTEL_EXPORTER_OTLP_ENDPOINT, or none",
        Meaning = "The OpenTelemetry collector that gets metrics, traces and logs.",
        Reason = "A node sends nothing unless it is asked to.",
        Price = "Every request is timed and sampled, which costs CPU. What the collector does not take is dropped.",
        Parser = ValueParsers.Taking("an address such as http://collector:4318", static (string text, out Uri url) =>
            Uri.TryCreate($"{text.TrimEnd('/')}/", UriKind.Absolute, out url!)
            && url is { Scheme: "http" or "https", UserInfo: "", Query: "", Fragment: "" }),
    });

    public static readonly Setting<bool> OtlpProtocol = Row(new Setting<bool>
    {
        Flag = "--otlp-protocol",
        Shape = "NAME",
        Section = Logs,
        DefaultInWords = "OTEL_EXPORTER_OTLP_PROTOCOL, or http/protobuf",
        Meaning = "What the collector speaks: http/protobuf or grpc.",
        Reason = "OpenTelemetry recommends it, and every proxy passes it on.",
        Price = "Collectors usually take http/protobuf on port 4318, and grpc on 4317.",
        Parser = ValueParsers.OneOf(["http/protobuf", "grpc"], static (string name, out bool isGrpc) =>
            (isGrpc = name == "grpc") || name == "http/protobuf"),
    });

    public static readonly Setting<double> TraceShare = Row(new Setting<double>
    {
        Flag = "--trace-sample-ratio",
        Shape = "NUMBER",
        Section = Logs,
        Default = "0.01",
        Lowest = "0",
        Highest = "1",
        Meaning = "With --otlp: the share of requests without a traceparent that are traced.",
        Reason = "A cache answers far more requests than a collector wants to keep.",
        Price = "Higher finds rare requests, at the expense of some microseconds and up to four spans for each.",
        Parser = ValueParsers.Number,
    });

    /// <summary>Every setting, by section.</summary>
    public static IReadOnlyList<Setting> All { get; } =
    [
        .. Table.Concat(MemberSettings.All).Concat(DialectSettings.All).Concat(AliasSettings.All)
            .Concat(GroupSettings.All)
            .OrderBy(setting => Array.IndexOf(Sections, setting.Section)),
    ];

    // Static fields are initialized in the order of the source: the table comes first.
    private static Setting<T> Row<T>(Setting<T> setting)
    {
        Table.Add(setting);
        return setting;
    }
}
