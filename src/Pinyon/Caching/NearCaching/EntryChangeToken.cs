using System.Runtime.CompilerServices;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.ReadLeases;
using Pinyon.Values;
using Pinyon.Views;

namespace Pinyon.NearCaching;

/// <summary>
/// A change token that indicates whether an object in an L1 cache still matches the entry at the key's owner.
/// </summary>
/// <remarks>
/// Create the token before requesting the entry. The token is invalid until <see cref="Grant"/> is called.
/// </remarks>
/// <param name="key">The entry's key.</param>
/// <param name="changeCounters">The group's per-key change counters.</param>
/// <param name="removals">Knows the group's removals by tag or prefix.</param>
/// <param name="hits">Receives the key once per report period while the object is being served.</param>
/// <param name="views">Knows when the key's slot has changed its owner, and when this node has been paused.</param>
internal sealed class EntryChangeToken(
    CacheKey key, KeyChangeCounters changeCounters, RemovalFilter removals, L1HitQueue hits, ViewPublisher views)
{
    private readonly long _changeCount = changeCounters.GetCount(key.Hash);
    private long _checkedOwnerChanges = views.OwnerChanges.Sequence;
    private long _checkedSlotInvalidations = changeCounters.Slots.Sequence;
    private HeldReadLease? _lease;
    private long _expiresAt;
    private long _expiresAtEntryTime;
    private int _reportedPeriod;
    private ulong _version;
    private byte[] _tags = [];
    private long _checkedRemovals = -1;
    private long _checkedRaiseCount = removals.Watermarks.RaiseCount;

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
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool IsValid(long now, long entryTime)
    {
        if (now >= _expiresAt || entryTime >= _expiresAtEntryTime) return false;
        if (HasKeyChanged() || views.OwnerChanges.HasChanged(key.Slot, ref _checkedOwnerChanges)) return false;
        if (removals.ChangeCount != _checkedRemovals && !CheckRemovals()) return false;

        if (_reportedPeriod != hits.Period) ReportHit();
        _lease?.MarkUsed(now);
        return _lease?.IsValid(now) ?? !views.Pauses.MayHavePaused(now);
    }

    /// <summary>Checks the entry against the removals by tag or prefix, and returns false if any applies.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    public bool CheckRemovals()
    {
        long changeCount = removals.ChangeCount;
        long raiseCount = removals.Watermarks.RaiseCount;
        if (removals.Affects(_version, key.Bytes.Span, _tags)) return false;
        if (removals.Watermarks.Forgotten.MayCoverLocalCopy(_version, _checkedRaiseCount)) return false;
        if (_checkedRaiseCount < removals.RaiseCountAtExpiration) return false;
        _checkedRemovals = changeCount;
        _checkedRaiseCount = raiseCount;
        return true;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool HasKeyChanged() => changeCounters.GetCount(key.Hash) != _changeCount
        || changeCounters.Slots.HasChanged(key.Slot, ref _checkedSlotInvalidations);

    [MethodImpl(MethodImplOptions.NoInlining)]
    private void ReportHit()
    {
        _reportedPeriod = hits.Period;
        hits.Add(key);
    }
}
