namespace Pinyon.Messages;

/// <summary>
/// The version and metadata of an entry that an owner sends to a replica, in addition to the fields of an ordinary
/// write.
/// </summary>
/// <param name="Version">The version that the owner assigned to the entry.</param>
internal sealed record PeerEntryState(ulong Version) : PeerDetail
{
    /// <summary>
    /// Whether the entry has been deleted. The item's time to live is then the lifetime of the tombstone; zero means
    /// that no tombstone is stored.
    /// </summary>
    public bool IsRemoved { get; init; }

    /// <summary>Whether this is a negative cache entry, which records that the key has no value.</summary>
    public bool IsNegative { get; init; }

    /// <summary>
    /// Whether a fallback node loaded the entry instead of the owner. A provisional entry can replace only another
    /// provisional entry.
    /// </summary>
    public bool IsProvisional { get; init; }

    /// <summary>
    /// The number of milliseconds until the entry should be refreshed by reloading it, or zero for never.
    /// </summary>
    public long RefreshIn { get; init; }

    /// <summary>
    /// How many milliseconds after its expiration the entry may still be served if reloading it fails.
    /// </summary>
    public long StaleIfError { get; init; }
}
