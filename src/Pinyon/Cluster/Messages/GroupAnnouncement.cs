using System.Collections.Immutable;

namespace Pinyon.Messages;

/// <summary>The message with which a member tells other members which groups it has, and with which options.</summary>
/// <param name="Member">The name of the sender.</param>
/// <param name="RunId">The run ID of the sender's process.</param>
/// <param name="Sequence">A number that the sender increments whenever its announcement changes.</param>
/// <param name="Groups">The sender's groups, by name.</param>
internal sealed record GroupAnnouncement(
    string Member, ulong RunId, ulong Sequence, IReadOnlyDictionary<string, GroupDefinition> Groups)
{
    /// <summary>The maximum number of groups in an announcement, which must fit into one frame.</summary>
    public const int MaxGroups = 1_000;

    /// <summary>The maximum length of <see cref="SharedGroups"/>.</summary>
    public const int MaxSharedGroups = 16;

    /// <summary>The application in which the sender runs.</summary>
    public ApplicationIdentity Application { get; init; } = ApplicationIdentity.None;

    /// <summary>The shared groups that a member has detected. Its clients cannot see each other.</summary>
    public ImmutableArray<SharedGroup> SharedGroups { get; init; } = [];

    /// <summary>The sender's hybrid logical clock when it joined the cluster, or 0 while it is starting.</summary>
    public ulong JoinedAt { get; init; }

    /// <summary>Whether the sender is a client, which stores no entries.</summary>
    public bool IsClient { get; init; }

    /// <summary>
    /// A number that the sender increments to make its connections send an unchanged announcement again. It is not a
    /// part of the wire format.
    /// </summary>
    public int Repetition { get; private init; }

    /// <summary>Returns the same announcement with the next <see cref="Repetition"/>.</summary>
    public GroupAnnouncement Repeat() => this with { Repetition = Repetition + 1 };

    /// <summary>Returns whether a connection that has last sent <paramref name="sent"/> must send this one.</summary>
    public bool IsDueAfter(GroupAnnouncement? sent) => sent?.Sequence != Sequence || sent.Repetition != Repetition;

    /// <summary>
    /// Returns whether the sender joined the cluster before the sender of <paramref name="other"/>. A member that is
    /// still starting counts as the last to join, and the members' names break a tie. Clients follow all members.
    /// </summary>
    public bool JoinedBefore(GroupAnnouncement other)
    {
        if (IsClient != other.IsClient) return other.IsClient;
        if (JoinedAt == other.JoinedAt) return string.CompareOrdinal(Member, other.Member) < 0;
        return JoinedAt != 0 && (other.JoinedAt == 0 || JoinedAt < other.JoinedAt);
    }
}

/// <summary>A group that two applications declare, although the first of them has set no group prefix.</summary>
internal sealed record SharedGroup(string Group, string Application, string OtherApplication);

/// <summary>The options of one group on one member, in the form in which members exchange them.</summary>
/// <param name="IsDeclared">
/// Whether the member's own configuration has the group. If not, the member only stores the group for other members.
/// </param>
/// <param name="Settings">One number for each option, in the order of the table in <c>GroupSettings</c>.</param>
internal sealed record GroupDefinition(bool IsDeclared, ImmutableArray<long> Settings)
{
    /// <summary>The maximum number of settings in a definition, which leaves space for future options.</summary>
    public const int MaxSettings = 64;

    /// <summary>Whether a client has declared the group. Members then retain it while it has entries.</summary>
    public bool IsForClients { get; init; }

    /// <summary>The options that the declaring client leaves to each server's defaults.</summary>
    public InheritableOptions Unset { get; init; }
}
