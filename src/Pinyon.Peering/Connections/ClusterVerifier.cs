using System.Text;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Diagnostics;
using Pinyon.Messages;

namespace Pinyon.Peering.Connections;

/// <summary>
/// Creates a node's hello messages, and verifies that the other side of each connection is the intended member of the
/// same cluster. Both sides compare the same two hello messages, before either sends data.
/// </summary>
/// <remarks>
/// The checks prevent accidents, such as a reused address. A foreign node counts as a member that is down. Only a
/// <see cref="PeerIdentity"/> stops an attacker. See docs/internals/decisions.md#cluster-identity.
/// </remarks>
/// <param name="clusterName">The name of this node's cluster.</param>
/// <param name="foreignNodes">Records the refused connections.</param>
internal sealed class ClusterVerifier(string clusterName, ForeignNodeLog foreignNodes)
{
    /// <summary>The maximum number of listed addresses that a hello message contains.</summary>
    public const int MaxListedAddresses = 64;

    /// <summary>The maximum length, in characters, at which another node's text appears in a message.</summary>
    private const int MaxQuotedLength = 255;

    /// <summary>Creates a verifier that has the default cluster name and logs nothing.</summary>
    public ClusterVerifier()
        : this(HelloMessage.DefaultClusterName, new ForeignNodeLog(NullLogger.Instance, TimeProvider.System))
    {
    }

    public ForeignNodeLog ForeignNodes => foreignNodes;

    /// <summary>
    /// A function that returns the addresses that this node's member list or DNS name contains. They distinguish
    /// clusters with the same name. Gossip and etcd list none, because they know the run ID of each member instead.
    /// </summary>
    public Func<IEnumerable<HostPort>> ListAddresses { get; set; } = static () => [];

    /// <summary>
    /// Whether this node uses gossip or etcd. A client that has found it in a member list or through DNS then belongs
    /// to another cluster, because all members use the same provider.
    /// </summary>
    public bool IsFoundByRunId { get; set; }

    /// <summary>Receives the introductions of verified clients, or null without DNS or database discovery.</summary>
    public IIntroductionReceiver? Introductions { get; set; }

    /// <summary>Returns the hello message with which this node opens a connection.</summary>
    public HelloMessage CreateClientHello(PeerHello self, HelloRecipient recipient)
    {
        ulong recipientAddress = HashOf(recipient.Address);
        IEnumerable<ulong> listed = ListAddresses().Select(HashOf).Order().Take(MaxListedAddresses);
        return new HelloMessage(self)
        {
            ClusterName = clusterName,
            RecipientName = recipient.Name,
            RecipientRunId = recipient.RunId,
            RecipientAddress = recipientAddress,
            ListedAddresses = [.. listed],
        };
    }

    /// <summary>Returns the hello message with which this node rejects a connection.</summary>
    public HelloMessage CreateRejection(PeerHello self, string reason) =>
        new(self, reason) { ClusterName = clusterName };

    /// <summary>
    /// Returns this node's answer to a client's hello message. The answer has a rejection reason if the client meant to
    /// reach another node, or shares no protocol version with this one.
    /// </summary>
    public HelloMessage AnswerClient(PeerHello self, HelloMessage client)
    {
        var answer = new HelloMessage(self)
        {
            ClusterName = clusterName,
            ListsOtherMembers = ListsOtherMembers(client),
        };
        HelloMismatch mismatch = FindMismatch(client, answer);
        if (mismatch is HelloMismatch.None) return answer with { KnownAddresses = AcceptIntroduction(client) };

        // Record only clients of other clusters. A wrong name or run ID is the client's outdated knowledge of this
        // cluster, and the client reports it.
        if (mismatch is HelloMismatch.ClusterName or HelloMismatch.MemberList)
        {
            string members = mismatch is HelloMismatch.MemberList ? " that lists other members" : "";
            foreignNodes.Record(
                $"A node of cluster '{Quote(client.ClusterName)}'{members} connected to the peer port of this node, "
                + $"which belongs to cluster '{clusterName}'.",
                isMemberExpected: false);
        }
        else if (mismatch is HelloMismatch.Protocol)
        {
            foreignNodes.RecordIncompatible(
                $"A node that connected to the peer port speaks {client.Peer.Versions}, and this node {self.Versions}.",
                isMemberExpected: false);
        }

        return answer with { RejectionReason = $"This node {Describe(mismatch, client, answer)}." };
    }

    /// <summary>Verifies the server's answer to this node's hello message.</summary>
    /// <returns>An exception if the server is not <paramref name="recipient"/>; otherwise null.</returns>
    public ForeignNodeException? VerifyServer(HelloRecipient recipient, HelloMessage client, HelloMessage server)
    {
        HelloMismatch mismatch = FindMismatch(client, server);
        if (mismatch is HelloMismatch.None) return null;

        string description = Describe(mismatch, client, server);
        if (mismatch is HelloMismatch.Protocol)
        {
            foreignNodes.RecordIncompatible($"The node at {recipient.Address} {description}.", !recipient.MayBeGone);
            return new ForeignNodeException($"the node at that address {description}") { IsIncompatible = true };
        }

        // Do not record what every cluster sees in normal operation: a member that has restarted, or a new member at
        // the address of a dead one.
        bool isRoutine = mismatch is HelloMismatch.RunId || (mismatch is HelloMismatch.NodeName && recipient.MayBeGone);
        if (!isRoutine) foreignNodes.Record($"The node at {recipient.Address} {description}.", !recipient.MayBeGone);
        return new ForeignNodeException($"the node at that address {description}")
        {
            HasOtherClusterName = mismatch is HelloMismatch.ClusterName,
        };
    }

    /// <summary>
    /// Passes on the client's introduction if both nodes list the same DNS name, or another common address than the one
    /// to which the client connected. That address alone proves nothing, because it may have been reused.
    /// </summary>
    /// <returns>The known addresses for the answer, or null if no introduction was accepted.</returns>
    private IReadOnlyList<HostPort>? AcceptIntroduction(HelloMessage client)
    {
        if (client.SenderAddress is not { } address || !Member.IsValidName(client.Peer.Name)) return null;
        IEnumerable<ulong> common = ListAddresses().Select(HashOf).Intersect(client.ListedAddresses);
        return common.Any(hash => hash != client.RecipientAddress)
            ? Introductions?.OnIntroduction(new Member(client.Peer.Name, $"{address}") { RunId = client.Peer.RunId })
            : null;
    }

    private static HelloMismatch FindMismatch(HelloMessage client, HelloMessage server)
    {
        if (client.ClusterName != server.ClusterName) return HelloMismatch.ClusterName;
        if (AreDifferent(client.RecipientName, server.Peer.Name, unknown: "")) return HelloMismatch.NodeName;
        if (AreDifferent(client.RecipientRunId, server.Peer.RunId, unknown: 0UL)) return HelloMismatch.RunId;
        if (server.ListsOtherMembers) return HelloMismatch.MemberList;
        bool hasCommonVersion = HelloMessage.NegotiateVersion(client.Peer, server.Peer) is not null;
        return hasCommonVersion ? HelloMismatch.None : HelloMismatch.Protocol;
    }

    private static bool AreDifferent<T>(T expected, T actual, T unknown)
        where T : IEquatable<T> =>
        !expected.Equals(unknown) && !actual.Equals(unknown) && !expected.Equals(actual);

    private static string Describe(HelloMismatch mismatch, HelloMessage client, HelloMessage server) => mismatch switch
    {
        HelloMismatch.ClusterName =>
            $"belongs to cluster '{Quote(server.ClusterName)}', not '{Quote(client.ClusterName)}'",
        HelloMismatch.NodeName => $"is named '{Quote(server.Peer.Name)}', not '{Quote(client.RecipientName)}'",
        HelloMismatch.RunId => "is a new process with the same name",
        HelloMismatch.Protocol => $"speaks {server.Peer.Versions}, not {client.Peer.Versions}",
        _ => "lists other members, so it belongs to another cluster with the same name",
    };

    private static string Quote(string text) => SafeText.Escape(text[..Math.Min(text.Length, MaxQuotedLength)]);

    private static ulong HashOf(HostPort address) =>
        StableHash.Of(Encoding.UTF8.GetBytes(address.ToString().ToUpperInvariant()));

    /// <summary>
    /// Returns whether this node and the client both list several addresses, and the only one that they have in common
    /// is the address to which the client connected. Two lists of one cluster overlap further, unless a single change
    /// replaces all other members.
    /// Also returns true if the client lists addresses although this node's cluster has no such list.
    /// </summary>
    private bool ListsOtherMembers(HelloMessage client)
    {
        if (client.ListedAddresses.IsEmpty) return false;
        if (IsFoundByRunId) return true;
        HashSet<ulong> listed = [.. ListAddresses().Select(HashOf)];

        // Lists that do not even agree on this node's address cannot be compared, as happens behind a proxy.
        if (!listed.Remove(client.RecipientAddress)) return false;
        return listed.Count > 0 && !listed.Overlaps(client.ListedAddresses);
    }
}

/// <summary>The way in which the server of a connection differs from the node that the client meant to reach.</summary>
internal enum HelloMismatch
{
    /// <summary>The server is the intended node.</summary>
    None,

    /// <summary>The server has another cluster name.</summary>
    ClusterName,

    /// <summary>The server has another node name.</summary>
    NodeName,

    /// <summary>The server is another process with the intended name, usually because the member restarted.</summary>
    RunId,

    /// <summary>The member lists of client and server have no address in common except the server's.</summary>
    MemberList,

    /// <summary>The server belongs to the client's cluster, but the two have no protocol version in common.</summary>
    Protocol,
}
