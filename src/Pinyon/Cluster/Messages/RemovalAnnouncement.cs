namespace Pinyon.Messages;

/// <summary>
/// Lists the members that have confirmed a <see cref="PeerOperation.AnnounceRemoval"/>, and whose near caches the
/// owners therefore need not invalidate for that removal.
/// </summary>
/// <param name="Id">The <see cref="UpcomingRemoval.Id"/> of the removal.</param>
/// <param name="ValidUntil">The reading of the hybrid logical clock until which an owner may rely on the list.</param>
/// <param name="Members">The hashes of the members' names.</param>
internal sealed record RemovalAnnouncement(ulong Id, ulong ValidUntil, ulong[] Members)
{
    /// <summary>The time from the first request of an announcement to <see cref="ValidUntil"/>.</summary>
    public static readonly TimeSpan Lifetime = TimeSpan.FromSeconds(15);

    /// <summary>The reading of the hybrid logical clock in the announcement's requests.</summary>
    public ulong SentAt => HybridClock.Subtract(ValidUntil, Lifetime);

    private bool IncludesAll { get; init; }

    /// <summary>Returns an announcement that is not sent, for a removal that all members must confirm.</summary>
    public static RemovalAnnouncement ToAllMembers(ulong id, ulong sentAt) =>
        new(id, HybridClock.Add(sentAt, Lifetime), Members: []) { IncludesAll = true };

    public bool Includes(ulong nameHash) => IncludesAll || Members.AsSpan().Contains(nameHash);
}
