using System.Runtime.CompilerServices;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.ReadLeases;
using Pinyon.Values;

namespace Pinyon.NearCaching;

/// <summary>
/// A change token that indicates whether an object in an L1 cache still matches the entry at the key's owner.
/// </summary>
/// <remarks>
/// Create the token before requesting the entry. The token is invalid until <see cref="Grant"/> is called.
/// </remarks>
/// <param name="key">The entry's key.</param>
/// <param name="changes">The state of the entry's group.</param>
internal sealed class EntryChangeToken(in CacheKey key, GroupChanges changes)
{
    private readonly byte[] _key = key.Bytes.ToArray();
    private readonly ushort _slot = (ushort)key.Slot;
    private readonly long _changeCount = changes.Keys.GetCount(key.Hash);
    private long _checkedOwnerChanges = changes.Owners.Sequence;
    private long _checkedSlotInvalidations = changes.Keys.Slots.Sequence;
    private HeldReadLease? _lease;
    private long _expiresAt;
    private long _expiresAtEntryTime;
    private int _reportedPeriod;
    private ulong _version;
    private byte[] _tags = [];
    private long _checkedRaiseCount = changes.Removals.Watermarks.RaiseCount;

    public GroupChanges Changes { get; } = changes;

    public ReadOnlySpan<byte> Key => _key;

    /// <summary>The index of the key's counter in <see cref="KeyChangeCounters"/>.</summary>
    public ushort Counter { get; } = (ushort)key.Hash;

    public ReadLeaseHandle Lease => new(_lease);

    /// <summary>The entry's tags, as a <see cref="TagList"/>.</summary>
    public byte[] Tags => _tags;

    /// <summary>The time up to which the owner reports the entry's changes, in monotonic milliseconds.</summary>
    public long ConfirmedUntil => Math.Min(_expiresAt, _lease?.ExpiresAt ?? long.MaxValue);

    /// <summary>Whether this node has learned of a write or a removal that may concern the entry.</summary>
    public bool IsInvalidated => HasKeyChanged() || !CheckRemovals();

    /// <summary>Describes a value that was current at <paramref name="readAt"/>, without a grant.</summary>
    public void Describe(ulong version, string[] tags, long readAt)
    {
        _version = version;
        _tags = TagList.Encode(tags);
        _expiresAt = readAt;
    }

    /// <summary>Activates the token for as long as the owner allows the entry to be cached.</summary>
    /// <param name="entry">The owner's result, with the entry's tags.</param>
    /// <param name="lease">The read lease from the key's owner, or null if this node is the owner.</param>
    /// <param name="sentAt">The time at which the entry was requested, in monotonic milliseconds.</param>
    /// <param name="sentAtEntryTime">
    /// The same moment on the clock by which entries expire. The token expires by whichever clock is faster.
    /// </param>
    public void Grant(in PeerResult entry, HeldReadLease? lease, long sentAt, long sentAtEntryTime)
    {
        long lifetime = Math.Min(entry.NearCacheMilliseconds, ExpirationPolicy.MaxL1Lifetime);
        _version = entry.Version;
        if (entry.Detail is EntryTags tags) _tags = TagList.Encode(tags.Tags);
        _lease = lease;
        _expiresAt = sentAt + lifetime;
        _expiresAtEntryTime = sentAtEntryTime + lifetime;
    }

    /// <summary>
    /// Returns whether the cached object may still be served: the token has not expired, neither the key nor its
    /// slot's owner has changed, and the read lease is still held. An owner has no lease, and must not have been
    /// paused. The call counts as a read of the entry.
    /// </summary>
    /// <param name="now">The current time in monotonic milliseconds, read after the request started.</param>
    /// <param name="entryTime">The same moment on the clock by which entries expire.</param>
    /// <remarks>Each counter that this method depends on must be in <see cref="GroupChanges.GetStamp"/>.</remarks>
    public bool IsValid(long now, long entryTime)
    {
        if (GetRemainingTime(now, entryTime) <= 0 || IsInvalidated) return false;
        if (Changes.Owners.HasChanged(_slot, ref _checkedOwnerChanges)) return false;

        if (_reportedPeriod != Changes.Hits.Period) ReportHit();
        return Changes.IsHeld(_lease, now);
    }

    /// <summary>Returns the milliseconds until the token expires, by the clock that comes first.</summary>
    /// <inheritdoc cref="IsValid" path="/param"/>
    public long GetRemainingTime(long now, long entryTime) =>
        Math.Min(_expiresAt - now, _expiresAtEntryTime - entryTime);

    /// <summary>Checks the entry against the removals by tag or prefix, and returns false if any applies.</summary>
    public bool CheckRemovals()
    {
        RemovalFilter removals = Changes.Removals;
        long raiseCount = removals.Watermarks.RaiseCount;
        if (removals.Affects(_version, _key, _tags)) return false;
        if (removals.Watermarks.Forgotten.MayCoverLocalCopy(_version, _checkedRaiseCount)) return false;
        if (_checkedRaiseCount < removals.RaiseCountAtExpiration) return false;
        if (_checkedRaiseCount < raiseCount) _checkedRaiseCount = raiseCount;
        return true;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool HasKeyChanged() => Changes.Keys.GetCount(Counter) != _changeCount
        || Changes.Keys.Slots.HasChanged(_slot, ref _checkedSlotInvalidations);

    [MethodImpl(MethodImplOptions.NoInlining)]
    private void ReportHit()
    {
        _reportedPeriod = Changes.Hits.Period;
        Changes.Hits.Add(_key);
    }
}
