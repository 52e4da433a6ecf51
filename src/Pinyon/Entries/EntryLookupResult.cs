using System.Runtime.InteropServices;
using Pinyon.FrontEnds;

namespace Pinyon.Entries;

/// <summary>
/// The result of looking up a key in the local store, taking clears, tag removals and expiration into account.
/// </summary>
/// <param name="State">Whether the entry was found, and if not, why.</param>
/// <param name="Value">The value, without the entry prefix.</param>
/// <param name="Flags">The application-defined flags of the entry.</param>
/// <param name="Version">
/// The version of the stored entry, even if that entry is invalidated or stale, or 0 if nothing is stored.
/// </param>
/// <param name="TimeToLive">
/// The remaining time to live in milliseconds (at least 1), or 0 if the entry does not expire.
/// </param>
/// <param name="IsRefreshDue">Whether the entry is still valid but should be reloaded in the background.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct EntryLookupResult(
    EntryState State,
    ReadOnlyMemory<byte> Value = default,
    uint Flags = 0,
    ulong Version = 0,
    long TimeToLive = 0,
    bool IsRefreshDue = false)
{
    /// <summary>
    /// The stream over a large value that was opened instead of copied, or null. The caller must dispose it.
    /// </summary>
    public ValueStream? Stream { get; init; }

    /// <summary>The data type of the value.</summary>
    public EntryType Type { get; init; }

    /// <inheritdoc cref="CacheEntry.ContentType"/>
    public string? ContentType { get; init; }

    /// <summary>Marks a value that has expired but is within its stale-if-error period.</summary>
    public CacheStatus CacheStatus { get; init; }

    /// <summary>
    /// The number of bytes that are missing from the start of the value, because the reader asked for a later position
    /// or the whole value exceeds the reader's size limit.
    /// </summary>
    public int OmittedLength { get; init; }

    /// <summary>
    /// The time in milliseconds for which another member may serve this entry from its near cache, or 0 if the entry
    /// must not be near-cached.
    /// </summary>
    public long NearCacheLifetime { get; init; }

    /// <inheritdoc cref="InvalidationWatermarks.Expired"/>
    public bool IsExpired { get; init; }

    /// <summary>Whether the lookup is a miss that requires a load, because the entry is absent or stale.</summary>
    public bool IsMissing => State is EntryState.Absent or EntryState.Stale;

    /// <summary>The cause of a miss, if the store still has the expired or invalidated entry.</summary>
    public MissCause? KnownMissCause => State switch
    {
        EntryState.Stale => MissCause.Expired,
        EntryState.Absent when Version != 0 => MissCause.Invalidated,
        _ => null,
    };

    /// <summary>
    /// The version that conditional writes compare against: the entry's version if the entry was found, otherwise 0.
    /// </summary>
    public ulong VisibleVersion => State is EntryState.Found ? Version : 0;
}
