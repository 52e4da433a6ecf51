using System.Net;
using Microsoft.Extensions.Logging;
using Pinyon.AspNetCore.Configuration;
using Pinyon.AspNetCore.Discovery;
using Pinyon.Configuration;
using Pinyon.Messages;
using Pinyon.Peering;
using Pinyon.Peering.Connections;

namespace Pinyon;

/// <summary>The options of a hosted node. The defaults give a single node with one group, <c>default</c>.</summary>
/// <remarks>
/// Each property can also be set in the configuration section <c>Pinyon</c>, which overrides code. The standalone
/// server reads the same keys. Write sizes as <c>256MB</c>, and durations as <c>60s</c> or <c>00:01:00</c>.
/// </remarks>
/// <example>
/// <code>
/// "Pinyon": {
///   "MemoryBytes": "512MB",
///   "Seeds": [ "10.0.0.1:7946", "10.0.0.2:7946" ],
///   "PeerSecretFile": "/run/secrets/pinyon",
///   "Groups": { "users": { "TimeToLive": "5m", "ReplicaCount": 1 } }
/// }
/// </code>
/// </example>
public sealed class PinyonOptions
{
    private const int DefaultPeerPort = 7946;

    /// <summary>The environment variables that AWS Lambda, Azure Functions and Cloud Run set.</summary>
    private static readonly string[] ServerlessVariables =
        ["AWS_LAMBDA_FUNCTION_NAME", "FUNCTIONS_WORKER_RUNTIME", "K_SERVICE"];

    /// <summary>Holds the options that the core library reads, and supplies their defaults and their ranges.</summary>
    private readonly PinyonNodeOptions _node = new() { Name = Environment.MachineName };

    /// <summary>The name of this node, unique in the cluster. The default is the machine's host name.</summary>
    public string Name { get => _node.Name; set => _node.Name = value; }

    /// <summary>
    /// The peer addresses of servers, as <c>HOST:PORT</c> separated by commas. If set, this application is a client of
    /// their cluster: it opens no port and stores no slots, and the settings for membership have no effect. One
    /// reachable address is enough. The default is null, which embeds a member in the application.
    /// </summary>
    /// <remarks>
    /// A client needs the servers' <see cref="ClusterName"/> and credentials. While it reaches no server, its factories
    /// and loaders run without the cluster. Its other requests wait for up to <see cref="RequestTimeout"/> during the
    /// first ten seconds, and then fail with <see cref="CacheFailure.NotJoined"/>.
    /// </remarks>
    public string? Servers { get; set; }

    /// <summary>
    /// Whether this node keeps local copies of entries, in the L1 of <c>HybridCache</c> and in its near cache. Without
    /// them, every read asks the key's owner, and no write waits for this node. The default, null, means false for a
    /// client on AWS Lambda, Azure Functions and Cloud Run, which suspend idle processes, and true elsewhere.
    /// </summary>
    public bool? EnableLocalCache { get; set; }

    /// <summary>
    /// The memory for the objects that this node's typed groups keep in their in-process (L1) caches, in bytes. The
    /// groups share it by their use, and it is not part of <see cref="MemoryBytes"/>. One object may use a quarter of
    /// it, and 0 keeps no objects. The default is about 1/16 of the container's memory limit, and at most 64 MB.
    /// </summary>
    public long MaxTypedLocalBytes { get; set; } = MemoryPlan.Embedded.L1Bytes;

    /// <summary>
    /// Gives this application its own groups in a cluster that other applications use too. With <c>shop</c>, the group
    /// <c>users</c> is <c>shop.users</c> in the cluster, in logs and in metrics, while the application's code and
    /// configuration keep the name <c>users</c>. It consists of ASCII letters, digits, hyphens and underscores.
    /// </summary>
    /// <remarks>
    /// Applications with the same value share their groups. The default, null, and the empty string both add no prefix.
    /// With null, the objects and distributed cache entries of another application without a prefix are misses, and a
    /// warning is logged if an application with another name declares the same group.
    /// </remarks>
    public string? GroupPrefix { get => _node.GroupPrefix; set => _node.GroupPrefix = value; }

    /// <summary>
    /// A static list of all members, including this node. Every member must have the same list. The default is empty.
    /// </summary>
    public IList<Member> Members { get; } = [];

    /// <summary>
    /// The peer addresses of existing members that this node contacts to join their cluster by gossip. One reachable
    /// member is enough, and the list may include this node. A node that lists only itself starts a cluster that other
    /// nodes can join. The default is empty.
    /// </summary>
    public IList<HostPort> Seeds { get; } = [];

    /// <summary>
    /// A DNS name that resolves to the addresses of the members, and their common peer port. The name may omit members
    /// that are starting or stopping, as a Kubernetes headless service does. The default is null.
    /// </summary>
    public HostPort? Dns { get; set; }

    /// <summary>
    /// Whether the instances of this application that run on this machine automatically form a cluster over loopback.
    /// If <see cref="ClusterName"/> is set, the cluster includes every local instance with that cluster name.
    /// </summary>
    /// <remarks>
    /// The default, null, means true in the Development environment, unless membership or a fixed peer port is
    /// configured. Elsewhere, an application without a source of members fails to start until this option is set. False
    /// declares a single instance, so the start also fails if it would turn <c>UseDatabaseDiscovery</c> off. If a test
    /// or tool hosts the application, neither start fails, and null means true only with port 0 in
    /// <see cref="PeerEndpoint"/>.
    /// </remarks>
    public bool? JoinLocal { get; set; }

    /// <summary>
    /// The name of the cluster, 1 to 255 characters. With every membership provider, a node exchanges no data with a
    /// node that has another cluster name. The default is <c>pinyon</c>.
    /// </summary>
    public string ClusterName { get; set; } = HelloMessage.DefaultClusterName;

    /// <summary>
    /// The address at which other members reach this node. The default, null, means this node's entry in
    /// <see cref="Members"/>, or else <see cref="PeerEndpoint"/>, or else the machine's only IPv4 address.
    /// </summary>
    public HostPort? AdvertisedEndpoint { get; set; }

    /// <summary>
    /// This node's relative share of the keys, from 1 to <see cref="Member.MaxWeight"/>. The default is 1, and other
    /// values require gossip or etcd.
    /// </summary>
    public int Weight { get; set; } = 1;

    /// <summary>
    /// The number of members, including this node, that a starting node must reach. Until then, the node is not ready,
    /// its reads miss, its loaders and factories run uncached, and its writes and removals fail with
    /// <see cref="CacheFailure.NotJoined"/>. Before the host has started, they first wait for up to five minutes. But
    /// those of <c>HybridCache</c> return, and are replayed as removals. The default is 1.
    /// </summary>
    /// <remarks>
    /// Discovery must list instances that are not ready. A node that falls below the minimum later stays ready, but its
    /// health check is degraded. If the missing members are silent, instead of having left or exited, the node refuses
    /// updates (see <see cref="UpdateFailoverTimeout"/>). If they are most of its cluster, the node is cut off and uses
    /// no cache: for 30 seconds, and for as long as it is below this minimum. With a value above 1, new nodes that
    /// reach only each other wait up to 60 seconds while a discovered address is silent.
    /// </remarks>
    public int MinMembers { get => _node.MinMembers; set => _node.MinMembers = value; }

    /// <summary>
    /// How long updates of a key fail with <see cref="CacheFailure.UpdateRefused"/> while its owner does not answer.
    /// Afterwards, another node accepts new updates. An update is a write that depends on the current value, such as an
    /// increment or a conditional set. The range is zero to one hour, and the default is 10 seconds.
    /// </summary>
    /// <remarks>
    /// An outage that ends two seconds before this timeout loses no update. The timeout does not run while another
    /// member reaches the owner, or below <see cref="MinMembers"/>. Reads, sets and removals are never refused, nor are
    /// the keys of a process that has exited. Zero refuses no update at all.
    /// </remarks>
    public TimeSpan UpdateFailoverTimeout
    {
        get => _node.UpdateFailoverTimeout;
        set => _node.UpdateFailoverTimeout = value;
    }

    /// <summary>
    /// The name that this node shares with the members that can fail together with it, such as its host or availability
    /// zone. A key's replicas and fallback nodes are in other zones than its owner whenever possible. The default is
    /// empty: this node shares a zone with no other member.
    /// </summary>
    /// <remarks>
    /// Gossip, etcd and DNS membership publish the zone. <see cref="Members"/> and a custom provider must state every
    /// member's <see cref="Member.Zone"/> themselves.
    /// </remarks>
    public string Zone { get; set; } = "";

    /// <summary>
    /// A custom membership provider. The default, null, uses the <see cref="IMembershipProvider"/> service if one is
    /// registered.
    /// </summary>
    public IMembershipProvider? Membership { get; set; }

    /// <summary>The local endpoint on which this node listens for other members.</summary>
    /// <remarks>
    /// The default, null, listens on all interfaces at the port of this node's address. If that address is loopback and
    /// members are not authenticated, it listens only on loopback. A node without peers does not listen.
    /// <para>
    /// Port 0 selects a free port, and appends that port to <see cref="Name"/>. Processes with the same configuration
    /// can then overlap on one machine, as they do in an IIS recycle. They find each other through <see cref="Seeds"/>
    /// or etcd, or through <see cref="JoinLocal"/>. Other membership providers need a fixed port.
    /// </para>
    /// </remarks>
    public IPEndPoint? PeerEndpoint { get; set; }

    /// <summary>
    /// The path of a file with the shared secret that authenticates members and encrypts their traffic. Create it with
    /// <c>openssl rand -hex 32</c>, and give every member the same file. The default is null.
    /// </summary>
    public string? PeerSecretFile { get; set; }

    /// <summary>
    /// The shared secret itself, for example from a key vault, as an alternative to <see cref="PeerSecretFile"/>. It is
    /// read only at startup. During a rotation, separate two secrets with a comma. The default is null.
    /// </summary>
    public string? PeerSecret { get; set; }

    /// <summary>
    /// The certificate files that authenticate this member, as an alternative to <see cref="PeerSecretFile"/>. The
    /// certificate must contain <see cref="Name"/> as a DNS name. The default is null.
    /// </summary>
    public PeerCertificateFiles? PeerCertificate { get; set; }

    /// <summary>
    /// Whether the peer port may listen on a non-loopback address without a secret or certificate. Anyone who can reach
    /// the port can then read and write all entries. The default is false.
    /// </summary>
    public bool InsecurePeers { get; set; }

    /// <inheritdoc cref="PinyonNodeOptions.MemoryBytes"/>
    public long MemoryBytes { get => _node.MemoryBytes; set => _node.MemoryBytes = value; }

    /// <inheritdoc cref="PinyonNodeOptions.RequestTimeout"/>
    public TimeSpan RequestTimeout { get => _node.RequestTimeout; set => _node.RequestTimeout = value; }

    /// <summary>
    /// The maximum total size, in bytes, of the large messages (above 64 KB) that are in transit between this node and
    /// other members. The default is about 1/32 of the container's memory limit, and at most 128 MB. The minimum is
    /// 1 MB. If the value is above 128 MB, its sum with <see cref="MemoryBytes"/> must fit into the available memory.
    /// </summary>
    public long MaxInFlightBytes { get; set; } = MemoryPlan.Embedded.MessageBytes;

    /// <summary>
    /// How long shutdown waits for a migration of this node's entries that makes no progress. The remaining entries are
    /// then lost. The range is zero to one day, and the default is 25 seconds. A stopping host also ends the migration
    /// after five sixths of its <c>HostOptions.ShutdownTimeout</c>, so raise that timeout for a large cache. A starting
    /// node waits equally long for replicas that make no progress, and is then ready without them.
    /// </summary>
    public TimeSpan MigrationTimeout { get => _node.MigrationTimeout; set => _node.MigrationTimeout = value; }

    /// <inheritdoc cref="PinyonNodeOptions.MigrationBytesPerSecond"/>
    public long MigrationBytesPerSecond
    {
        get => _node.MigrationBytesPerSecond;
        set => _node.MigrationBytesPerSecond = value;
    }

    /// <inheritdoc cref="PinyonNodeOptions.KeyPatterns"/>
    public IList<string> KeyPatterns => _node.KeyPatterns;

    /// <summary>
    /// The cache groups. Members may have different groups. If the list is empty, the node has one group,
    /// named <c>default</c>.
    /// </summary>
    public IList<GroupOptions> Groups { get; } = [];

    /// <inheritdoc cref="PinyonNodeOptions.MemoryPlan"/>
    internal MemoryPlan MemoryPlan { get => _node.MemoryPlan; set => _node.MemoryPlan = value; }

    /// <inheritdoc cref="PinyonNodeOptions.IsServer"/>
    internal bool IsServer { get => _node.IsServer; set => _node.IsServer = value; }

    /// <inheritdoc cref="PinyonNodeOptions.ClientGroupDefaults"/>
    internal GroupOptions? ClientGroupDefaults
    {
        get => _node.ClientGroupDefaults;
        set => _node.ClientGroupDefaults = value;
    }

    /// <summary>Replaces the network transport in tests and simulations. Null selects the real one.</summary>
    internal IPeerTransport? Transport { get; set; }

    /// <summary>
    /// The messages of the errors that were found while binding configuration or parsing member addresses.
    /// </summary>
    internal List<string> ConfigurationErrors { get; } = [];

    /// <summary>
    /// A function that takes the name of an option, and returns true if the option's configured value was rejected as
    /// invalid.
    /// </summary>
    internal Func<string, bool> HasConfigurationError { get; set; } = static _ => false;

    /// <summary>
    /// A function that returns the name by which validation errors refer to an option. It takes the option's key and
    /// its cache group (or null). The standalone server replaces the function, so that errors name its command-line
    /// flags.
    /// </summary>
    internal Func<string, string?, string> DescribeOption { get; set; } = OptionError.Describe;

    /// <summary>The options of the node's HybridCache instances, by group name.</summary>
    internal Dictionary<string, PinyonHybridCacheOptions> HybridCaches { get; } = new(StringComparer.Ordinal);

    /// <summary>
    /// The number of cache groups that the application's code had added before configuration was bound, or null if no
    /// configuration was bound. It is used to warn about groups that exist only in the configuration.
    /// </summary>
    internal int? GroupsInCode { get; set; }

    /// <summary>
    /// The available memory in bytes against which the memory options are validated, or null to ask the operating
    /// system.
    /// </summary>
    internal long? AvailableMemory { get; set; }

    /// <summary>
    /// Whether the node imports the entries of its hash slots from other members when the host starts, and migrates its
    /// entries to other members when the host stops.
    /// </summary>
    internal bool MigratesSlots { get; set; } = true;

    /// <summary>The etcd settings, or null if the application has not called <c>UseEtcd</c>.</summary>
    internal IServiceDiscoveryOptions? Etcd { get; set; }

    /// <summary>Whether the application has registered an <see cref="IMembershipProvider"/> service.</summary>
    internal bool HasMembershipService { get; set; }

    /// <summary>Returns the IP addresses of this machine.</summary>
    internal Func<IEnumerable<IPAddress>> MachineAddresses { get; set; } = static () => [];

    /// <summary>Returns the IP addresses of a DNS name. Tests replace the function.</summary>
    internal Func<string, CancellationToken, Task<IPAddress[]>> ResolveHost { get; set; } =
        System.Net.Dns.GetHostAddressesAsync;

    /// <summary>Returns the value of an environment variable. Tests replace the function.</summary>
    internal Func<string, string?> ReadEnvironment { get; set; } = Environment.GetEnvironmentVariable;

    /// <summary>The parsed <see cref="Servers"/>, which are set when the node starts, or null for a member.</summary>
    internal ClientNodeOptions? Client { get => _node.Client; set => _node.Client = value; }

    internal bool AuthenticatesPeers => this is not { PeerSecret: null, PeerSecretFile: null, PeerCertificate: null };

    /// <summary>The table of <c>UseDatabaseDiscovery</c>, or null if that was not called.</summary>
    internal DatabaseDiscoveryOptions? Database { get; set; }

    /// <summary>This node's entry in <see cref="Members"/>, or null if it is not listed.</summary>
    internal Member? OwnEntry => Members.FirstOrDefault(member => member?.Name == Name);

    /// <summary>The peer port that this node advertises if no address is configured.</summary>
    internal int OwnPort => PeerEndpoint is { Port: > 0 } endpoint ? endpoint.Port : Dns?.Port ?? DefaultPeerPort;

    /// <summary>Adds a group, or configures the existing group with that name.</summary>
    /// <param name="name">The name of the group.</param>
    /// <param name="configure">Sets the group's options.</param>
    /// <returns>These options, for chaining.</returns>
    public PinyonOptions AddGroup(string name, Action<GroupOptions>? configure = null)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(name);
        GroupOptions group = GetOrAddGroup(name);
        configure?.Invoke(group);
        return this;
    }

    /// <summary>
    /// Returns the options of a group for modification. An existing instance is replaced by a copy, because the
    /// application may have added the same instance to several nodes.
    /// </summary>
    internal GroupOptions GetOrAddGroup(string name)
    {
        for (int i = 0; i < Groups.Count; i++)
        {
            if (Groups[i]?.Name == name) return Groups[i] = Groups[i].Clone();
        }

        Groups.Add(new GroupOptions { Name = name });
        return Groups[^1];
    }

    /// <summary>Returns the name by which validation errors refer to an option.</summary>
    internal string Describe(string key, string? group = null) => DescribeOption(key, group);

    /// <summary>Turns discovery through the database off, together with the endpoints that were meant for it.</summary>
    internal void SkipDatabase(string reason)
    {
        if (ClusterPlan.Of(this).Kind is ClusterKind.Database) (PeerEndpoint, AdvertisedEndpoint) = (null, null);
        Database = Database! with { ReasonToSkip = reason };
    }

    /// <summary>
    /// Loads the secret or certificate that authenticates this node to other members. Returns null if neither is
    /// configured.
    /// </summary>
    internal PeerIdentity? CreateIdentity(ILoggerFactory loggers, TimeProvider time)
    {
        if (PeerSecret is { } text) return PeerIdentity.FromSecretText(Name, text, time);
        if (PeerSecretFile is { } secret) return PeerIdentity.FromSecret(Name, secret, loggers, time);
        return PeerCertificate is { } files ? PeerIdentity.FromCertificate(Name, files, loggers, time) : null;
    }

    /// <summary>
    /// Creates a membership provider with a fixed member list: <see cref="Members"/>, or only this node if that list is
    /// empty.
    /// </summary>
    internal IMembershipProvider CreateStaticMembership() =>
        new StaticMembership(Members.Count > 0 ? Members : [new Member(Name, $"127.0.0.1:{OwnPort}") { Zone = Zone }]);

    internal PinyonNodeOptions ToNodeOptions(IMembershipProvider membership, IPeerTransport transport)
    {
        PinyonNodeOptions node = _node.Clone();
        node.Membership = membership;
        node.Transport = transport;
        node.HasLocalCache = EnableLocalCache
            ?? (Client is null || !ServerlessVariables.Any(name => ReadEnvironment(name) is [_, ..]));
        if (Groups.Count > 0) node.Groups = [.. Groups];
        return node;
    }
}
