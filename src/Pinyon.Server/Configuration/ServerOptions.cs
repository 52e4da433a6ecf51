using System.Collections.Immutable;
using Pinyon.Etcd;
using Pinyon.Server.Configuration.Groups;
using Pinyon.Server.Configuration.Values;
using Pinyon.Text;

namespace Pinyon.Server.Configuration;

/// <summary>The validated configuration of a node.</summary>
/// <remarks>Meaning, default, reason and price of each value are in <see cref="Table.Settings"/> only.</remarks>
internal sealed record ServerOptions
{
    /// <summary>The name of this node's own entry in <see cref="Members"/>.</summary>
    public required string Name { get; init; }

    /// <summary>Where clients connect to.</summary>
    public required BindAddress Http { get; init; }

    /// <summary>Where clients that only need the API of GeeCache connect to; null: there is no such port.</summary>
    public required BindAddress? ApiPort { get; init; }

    /// <summary>Where the HTTP dialects answer.</summary>
    public required DialectOptions Dialects { get; init; }

    /// <summary>Whether the node reads commands from its terminal.</summary>
    public required bool IsInteractive { get; init; }

    /// <summary>How clients know this node, and this node its clients.</summary>
    public required HttpSecurity HttpSecurity { get; init; }

    /// <summary>Where this node listens for members; they may connect to another address.</summary>
    public required BindAddress Peer { get; init; }

    /// <summary>Where the other members connect to, by the own entry in <see cref="Members"/>; null: there is none.
    /// </summary>
    public HostPort? Advertise =>
        Members.FirstOrDefault(member => string.Equals(member.Name, Name, StringComparison.Ordinal))?.Address;

    /// <summary>All members in the order of the list, with this node; only this node if there was no list.</summary>
    public required ImmutableArray<Member> Members { get; init; }

    /// <summary>The names of members whose arrival is logged.</summary>
    public required IReadOnlyList<string> ExpectedMembers { get; init; }

    /// <summary>Where other members may be; null = there is a list of all.</summary>
    public required ImmutableArray<HostPort>? Join { get; init; }

    /// <summary>The name at whose addresses the members are; null: there is none.</summary>
    public required HostPort? Dns { get; init; }

    /// <summary>The etcd in which members find each other; null: there is none.</summary>
    public required EtcdOptions? Etcd { get; init; }

    /// <summary>The name of the cluster, for members that find each other.</summary>
    public required string Cluster { get; init; }

    /// <summary>Where the other members connect to, if that was given.</summary>
    public required HostPort? GivenAddress { get; init; }

    /// <summary>The full name of the file that <see cref="Members"/> came from and will come from; null = there is
    /// none.</summary>
    public required string? MembersFile { get; init; }

    /// <summary>How members know each other.</summary>
    public required PeerSecurity PeerSecurity { get; init; }

    /// <summary>The configured groups, each name once.</summary>
    public required ImmutableArray<GroupSetting> Groups { get; init; }

    /// <summary>How groups evict that do not say so themselves.</summary>
    public required DefaultPolicy Policy { get; init; }

    /// <summary>Whether the loaders are tried, and no node is started.</summary>
    public required bool OnlyChecks { get; init; }

    /// <summary>Whether the demonstration group is added.</summary>
    public required bool Demo { get; init; }

    /// <summary>Bytes for entries, index and bookkeeping; at least 16 MB.</summary>
    public required long MemoryBytes { get; init; }

    /// <summary>Client connections held open at once.</summary>
    public required int MaxConnections { get; init; }

    /// <summary>Bytes of the largest body of one request.</summary>
    public required long MaxBodyBytes { get; init; }

    /// <summary>Bytes of all large messages between members together.</summary>
    public required long MaxInFlightBytes { get; init; }

    /// <summary>The deadline of one request, its hop included.</summary>
    public required TimeSpan RequestTimeout { get; init; }

    /// <summary>How long a stop waits for requests in flight; zero does not wait.</summary>
    public required TimeSpan DrainTimeout { get; init; }

    /// <summary>How long a stop brings entries to other members at most.</summary>
    public required TimeSpan MigrationTimeout { get; init; }

    /// <summary>Bytes a second that are brought to other members at most; 0 = no limit.</summary>
    public long MigrationRate { get; init; }

    /// <summary>Whether log lines are JSON objects, not text.</summary>
    public required bool LogsJson { get; init; }

    /// <summary>The least level that is logged.</summary>
    public required LogLevel LogLevel { get; init; }

    /// <summary>Where metrics, traces and logs are sent; null: nowhere.</summary>
    public OtlpOptions? Otlp { get; init; }

    /// <summary>Sentences about settings that work, but perhaps not as their user expects.</summary>
    public required IReadOnlyList<string> Warnings { get; init; }

    /// <inheritdoc cref="Aliases.Translation"/>
    public required string? Translation { get; init; }

    /// <summary>Has rules of the library speak of settings.</summary>
    public required OptionFormatter Words { get; init; }

    /// <summary>Describes the node to the library, without its groups.</summary>
    public void Describe(PinyonOptions node)
    {
        node.Words = Words;
        node.Name = Name;
        node.PeerEndpoint = Peer.ToEndPoint();
        node.PeerSecretFile = PeerSecurity.SecretFile;
        node.PeerCertificate = PeerSecurity.Certificate;
        node.InsecurePeers = PeerSecurity.IsInsecure;
        node.MaxInFlightBytes = MaxInFlightBytes;
        node.ClusterName = Cluster;
        node.MemoryBytes = MemoryBytes;
        node.RequestTimeout = RequestTimeout;
        node.MigrationBytesPerSecond = MigrationRate;
        node.ChecksGroups = false;   // in a rolling update, any node may get a new group first
        node.MigrationTimeout = MigrationTimeout;
        if (MembersFile is not null) return;   // a service follows it
        if (Join is { } seeds)
        {
            node.Weight = Members[0].Weight;
            node.AdvertisedEndpoint = GivenAddress;
            foreach (HostPort seed in seeds) node.Seeds.Add(seed);
            return;
        }

        foreach (Member member in Members) node.Members.Add(member);
    }
}
