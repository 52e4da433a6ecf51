using Pinyon.Store;

namespace Pinyon.Messages;

/// <summary>
/// The version and metadata of an entry that an owner sends to a replica, in addition to the fields of an ordinary
/// write.
/// </summary>
/// <param name="Version">The version that the owner assigned to the entry.</param>
internal sealed record PeerEntryState(ulong Version) : PeerDetail
{
    /// <summary>
    /// Whether the entry has been deleted. The replica then stores a tombstone (a record of the removal) for the
    /// duration of <see cref="PeerItem.TimeToLive"/>, or no tombstone if that is zero.
    /// </summary>
    public bool IsRemoved { get; init; }

    /// <summary>
    /// Whether only the slot's owner may accept the entry, because the sender will then drop its copy.
    /// </summary>
    public bool IsForOwner { get; init; }

    /// <summary>
    /// The sender's clock at a time when it still had the entry. The receiver's forgotten removals from before that
    /// time do not apply to the entry.
    /// </summary>
    public ulong KnownUntil { get; init; }

    /// <summary>Whether this is a negative cache entry, which records that the key has no value.</summary>
    public bool IsNegative { get; init; }

    /// <summary>
    /// Whether the entry was loaded by a fallback node, which serves the key while its owner is unreachable. Such a
    /// provisional entry never replaces a regular entry, only another provisional one.
    /// </summary>
    public bool IsProvisional { get; init; }

    /// <summary>
    /// The number of milliseconds until the entry should be refreshed by reloading it, or zero for never.
    /// </summary>
    public long RefreshIn { get; init; }

    /// <summary>
    /// How many milliseconds after its expiration the entry is retained, for stale-if-error and revalidation.
    /// </summary>
    public long StaleIfError { get; init; }

    /// <summary>The <see cref="LoadResult.Validator"/> of a loaded entry, or null.</summary>
    public string? Validator { get; init; }

    /// <summary>
    /// The milliseconds that remain of the entry's time to idle, or zero if the entry has no time to idle.
    /// </summary>
    public long IdleRemaining { get; init; }

    /// <summary>
    /// How often the entry was accessed at the sender. Unspecified for a new write, which the receiver's eviction
    /// policy treats like a local write.
    /// </summary>
    public AccessFrequency Frequency { get; init; }

    /// <summary>The patches that stand for the entry's value, or null if the item contains the value.</summary>
    public PeerPatchChain? Chain { get; init; }

    /// <inheritdoc/>
    public override long Bytes => (Chain?.Bytes ?? 0) + (Validator?.Length ?? 0);
}
