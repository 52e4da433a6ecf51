namespace Pinyon.AspNetCore.Configuration;

/// <summary>How a node finds its cluster, as it follows from the node's options.</summary>
/// <param name="Kind">The source of the members.</param>
/// <param name="Contacts">The seeds, DNS name or etcd servers that the node contacts to discover members.</param>
/// <param name="HasPeerPort">Whether the node listens for other members.</param>
internal sealed record ClusterPlan(ClusterKind Kind, IReadOnlyList<HostPort> Contacts, bool HasPeerPort)
{
    /// <summary>Whether the node announces itself to its members, instead of being in a given list.</summary>
    public bool IsDiscovered => IsFoundByRunId || Kind is ClusterKind.Dns or ClusterKind.Database;

    /// <summary>Whether discovery publishes a record of each process, with its run ID and weight.</summary>
    public bool IsFoundByRunId => Kind is ClusterKind.Local or ClusterKind.Gossip or ClusterKind.Etcd;

    /// <summary>Whether the options say where the other members are, which a peer port alone does not.</summary>
    public bool HasMemberSource =>
        Contacts.Count > 0 || Kind is not (ClusterKind.Alone or ClusterKind.Local or ClusterKind.Gossip);

    /// <summary>Resolves options. Of several sources, which validation rejects, the first applies.</summary>
    public static ClusterPlan Of(PinyonOptions options)
    {
        ClusterKind kind = options switch
        {
            { Servers: [_, ..] } => ClusterKind.Client,
            { Membership: not null } or { HasMembershipService: true } => ClusterKind.Custom,
            { Members.Count: > 0 } => ClusterKind.Static,
            { Dns: not null } => ClusterKind.Dns,
            { Etcd.Addresses.Count: > 0 } => ClusterKind.Etcd,
            { Seeds.Count: > 0 } => ClusterKind.Gossip,
            { Database.ReasonToSkip: null, JoinLocal: null, Transport: null } => ClusterKind.Database,

            // A node that joined a local instance while its seeds were down would never join the seeds' cluster, so
            // the local instances count only if nothing else leads to members.
            { JoinLocal: true } or { JoinLocal: null, PeerEndpoint.Port: 0 } => ClusterKind.Local,
            { PeerEndpoint: not null } => ClusterKind.Gossip,
            _ => ClusterKind.Alone,
        };
        bool hasPeerPort = kind switch
        {
            ClusterKind.Alone or ClusterKind.Client => false,
            ClusterKind.Static => options is { Members.Count: > 1 } or { PeerEndpoint: not null },
            _ => true,
        };
        HostPort[] contacts = options.Dns is { } name ? [name] : [.. options.Seeds, .. options.Etcd?.Addresses ?? []];
        return new ClusterPlan(kind, contacts, hasPeerPort);
    }
}

/// <summary>The sources from which a node learns the members of its cluster.</summary>
internal enum ClusterKind
{
    /// <summary>The node is its own cluster, and opens no port.</summary>
    Alone,

    /// <summary>Gossip, whose seeds are the instances that are running on this machine.</summary>
    Local,

    /// <summary>The list in <see cref="PinyonOptions.Members"/>.</summary>
    Static,

    /// <summary>The application's own <see cref="IMembershipProvider"/>, or a server's file of members.</summary>
    Custom,

    /// <summary>Gossip with configured seeds, or without any on the first node.</summary>
    Gossip,

    Dns,

    Etcd,

    /// <summary>A table in the application's database.</summary>
    Database,

    /// <summary>The node is no member, and asks the servers in <see cref="PinyonOptions.Servers"/>.</summary>
    Client,
}
