using System.Collections.Concurrent;
using Pinyon.Routing;
using Pinyon.Text;

namespace Pinyon.Entries;

/// <summary>
/// The invalidation watermarks of a group. An entry is invalid if its version is at or below the watermark of the
/// group, of its slot, of one of its tags, or of a prefix of its key.
/// </summary>
internal sealed class InvalidationWatermarks
{
    // Raising a watermark invalidates entries in constant time, including old entries that arrive later from other
    // members. Tags are identified by a hash that is the same on all members. A hash collision invalidates extra
    // entries, which is acceptable for a cache.
    //
    // Each removal of a new tag adds a watermark, so their number is bounded in two ways:
    //
    //   by age    A watermark is dropped once the sweep has removed all local entries that it invalidates, and the
    //             tombstone lifetime has passed, after which no older entry can arrive.
    //   by size   When the table is full, the lowest quarter of the watermarks is merged into one watermark for all
    //             tagged entries. This invalidates too much rather than too little. Merges are counted, and the
    //             merged watermark ages out like the others.
    //
    // A table of n watermarks is therefore exact for up to n removals of different tags within ten minutes. The
    // watermarks of key prefixes age in the same way, but have their own table and way of merging (PrefixWatermarks).

    /// <summary>
    /// The memory used to record one tag's watermark (the version up to which the tag was removed), in bytes: a
    /// dictionary node and its bucket.
    /// </summary>
    public const int BytesPerTag = 64;

    /// <summary>
    /// When the table of tag watermarks (the version thresholds of removed tags) is full, the lowest 1/4 of them are
    /// merged into one.
    /// </summary>
    private const int MergeDivisor = 4;

    private static readonly ulong ExpiredTag = MemberHash.Of(StrictUtf8.GetBytes(TagList.Expired));
    private static readonly ulong AnyTag = MemberHash.Of(StrictUtf8.GetBytes(TagList.Any));

    private readonly Lock _lock = new();
    private readonly SlotWatermarks _slots = new();
    private SlotSet _slotsRaisedDuringSweep = SlotSet.Empty;
    private readonly ConcurrentDictionary<ulong, ulong> _tags = new();
    private readonly PrefixWatermarks _prefixes;
    private int _maxTags;
    private ulong _group;
    private ulong _otherTags;
    private ulong _highest;
    private ulong _anyTag;
    private ulong _expired;
    private long _mergedCount;
    private long _raiseCount;
    private bool _isRaising;

    /// <summary>
    /// The lowest watermark of a tag or prefix that was raised after the last sweep began, or the highest possible
    /// version if none was. A watermark that this node learns of late can be lower than those that were already swept.
    /// </summary>
    private ulong _lowestUnswept = ulong.MaxValue;

    /// <summary>Creates an empty set of invalidation watermarks.</summary>
    /// <param name="bytes">
    /// The memory budget for tag watermarks, in bytes. There is always space for at least one.
    /// </param>
    /// <param name="prefixBytes">The memory limit for the watermarks of key prefixes, in bytes.</param>
    public InvalidationWatermarks(long bytes, long prefixBytes = MemoryPlan.MaxPrefixWatermarkBytes)
    {
        _prefixes = new PrefixWatermarks(prefixBytes);
        SetBudget(bytes);
    }

    /// <summary>
    /// The highest version that any watermark invalidates. An entry with a higher version is certainly not invalidated.
    /// </summary>
    public ulong Highest => Volatile.Read(ref _highest);

    /// <summary>
    /// The number of times that any invalidation watermark has been raised. In-process (L1) caches compare it with an
    /// earlier reading to detect clears and tag removals.
    /// </summary>
    public long RaiseCount => Volatile.Read(ref _raiseCount);

    /// <summary>
    /// The expiration watermark: entries up to this version stay in the store, but L1 caches treat them as expired. It
    /// is exchanged between members like a tag watermark, and is never dropped.
    /// </summary>
    public ulong Expired => Volatile.Read(ref _expired);

    /// <summary>The number of removed tags whose watermark (version threshold) is currently stored.</summary>
    public int TagCount => _tags.Count;

    /// <summary>
    /// The number of tag watermarks (version thresholds of removed tags) that were merged into <see cref="OtherTags"/>
    /// because the table was full.
    /// </summary>
    public long MergedCount => Interlocked.Read(ref _mergedCount);

    /// <inheritdoc cref="PrefixWatermarks.Count"/>
    public int PrefixCount => _prefixes.Count;

    /// <inheritdoc cref="PrefixWatermarks.MergedCount"/>
    public long MergedPrefixCount => _prefixes.MergedCount;

    /// <summary>
    /// The version at or below which all entries of the group count as removed, or 0 if the group has never been
    /// cleared.
    /// </summary>
    public ulong Group => Volatile.Read(ref _group);

    /// <summary>
    /// The version up to which every entry that has any tag is invalid, or 0 if there is none. It replaces the
    /// watermarks of individual tags that were merged because their table was full.
    /// </summary>
    public ulong OtherTags => Volatile.Read(ref _otherTags);

    /// <summary>
    /// Sets the memory budget for tag watermarks, in bytes. Excess watermarks are merged when further tags are removed.
    /// </summary>
    public void SetBudget(long bytes) => _maxTags = (int)Math.Clamp(bytes / BytesPerTag, 1, int.MaxValue);

    /// <summary>
    /// Returns the tag watermarks as pairs of tag hash and version, including the expiration watermark.
    /// </summary>
    public KeyValuePair<ulong, ulong>[] ToArray() =>
        Expired == 0 ? _tags.ToArray() : [.. _tags.ToArray(), new(ExpiredTag, Expired)];

    /// <summary>Returns the watermarks of key prefixes as pairs of prefix and version.</summary>
    /// <param name="includeMerged">Whether to include the watermarks that this node may have merged.</param>
    public IEnumerable<KeyValuePair<byte[], ulong>> GetPrefixes(bool includeMerged) =>
        _prefixes.GetWatermarks().Where(watermark => includeMerged || watermark.Value > _prefixes.HighestMerged);

    /// <summary>
    /// Announces that the caller is about to take a version from the clock and raise a watermark to it.
    /// <see cref="WaitForRaise"/> blocks until the same thread calls <see cref="EndRaise"/>.
    /// </summary>
    public void BeginRaise()
    {
        _lock.Enter();
        Interlocked.Exchange(ref _isRaising, true);
    }

    public void EndRaise()
    {
        Volatile.Write(ref _isRaising, false);
        _lock.Exit();
    }

    /// <summary>Waits while another thread is between <see cref="BeginRaise"/> and <see cref="EndRaise"/>.</summary>
    public void WaitForRaise()
    {
        if (!Volatile.Read(ref _isRaising)) return;
        _lock.Enter();
        _lock.Exit();
    }

    /// <summary>Invalidates all entries of the group whose version is at most <paramref name="version"/>.</summary>
    public void RaiseGroup(ulong version)
    {
        lock (_lock)
        {
            _group = Math.Max(_group, version);
            RaiseHighestLocked(version);
        }
    }

    /// <summary>
    /// Invalidates all entries in <paramref name="slots"/> whose version is at most <paramref name="version"/>.
    /// </summary>
    public void RaiseSlots(SlotSet slots, ulong version)
    {
        if (slots.IsEmpty) return;
        lock (_lock)
        {
            foreach (int slot in slots) _slots.Raise(slot, version);
            _slotsRaisedDuringSweep |= slots;
            RaiseHighestLocked(version);
        }
    }

    /// <summary>
    /// Returns whether <paramref name="slot"/> has a watermark, a version threshold at or below which its entries count
    /// as removed. Such entries may still be in the store, until the background sweep deletes them.
    /// </summary>
    public bool HasSlotWatermark(int slot) => _slots.Get(slot) != 0;

    /// <summary>
    /// Invalidates all entries with <paramref name="tag"/> whose version is at most <paramref name="version"/>.
    /// </summary>
    public void RaiseTag(ReadOnlySpan<byte> tag, ulong version)
    {
        lock (_lock) RaiseTagLocked(MemberHash.Of(tag), version);
    }

    /// <summary>
    /// Invalidates all entries whose key starts with <paramref name="prefix"/> and whose version is at most
    /// <paramref name="version"/>.
    /// </summary>
    public void RaisePrefix(ReadOnlySpan<byte> prefix, ulong version)
    {
        lock (_lock)
        {
            // A merge extends old watermarks to more keys, so those watermarks need another sweep too.
            bool hasMerged = _prefixes.Raise(prefix, version);
            _lowestUnswept = Math.Min(_lowestUnswept, hasMerged ? 1 : version);
            RaiseHighestLocked(version);
        }
    }

    /// <summary>
    /// Applies the clears and tag removals that another member knows of, by raising each local watermark (the version
    /// up to which entries count as removed) to that member's value.
    /// </summary>
    /// <param name="group">The other member's <see cref="Group"/> watermark.</param>
    /// <param name="otherTags">The other member's <see cref="OtherTags"/> watermark.</param>
    /// <param name="tags">The other member's tag watermarks, as pairs of tag hash and version.</param>
    public void Raise(ulong group, ulong otherTags, IReadOnlyList<KeyValuePair<ulong, ulong>> tags)
    {
        lock (_lock)
        {
            if (otherTags > _otherTags) _lowestUnswept = Math.Min(_lowestUnswept, otherTags);
            Volatile.Write(ref _otherTags, Math.Max(_otherTags, otherTags));
            Volatile.Write(ref _group, Math.Max(_group, group));
            RaiseHighestLocked(Math.Max(group, otherTags));
            foreach ((ulong tag, ulong version) in tags)
            {
                if (version > GetTagWatermark(tag)) RaiseTagLocked(tag, version);
            }
        }
    }

    /// <summary>
    /// Returns whether another member knows of a clear or tag removal that this node has missed: one of its watermarks
    /// (version thresholds) is higher than the corresponding local watermark.
    /// </summary>
    /// <inheritdoc cref="Raise"/>
    public bool IsBehind(ulong group, ulong otherTags, IReadOnlyList<KeyValuePair<ulong, ulong>> tags)
    {
        lock (_lock)
        {
            return group > _group
                || otherTags > _otherTags
                || tags.Any(watermark => watermark.Value > GetTagWatermark(watermark.Key));
        }
    }

    private ulong GetTagWatermark(ulong tag) =>
        Math.Max(_group, tag == ExpiredTag ? _expired : _tags.GetValueOrDefault(tag, _otherTags));

    /// <summary>
    /// Marks the start of a sweep, a scan of the store that removes invalidated entries. Slot watermarks that are
    /// raised from now on are retained by <see cref="EndSweep"/>, because this sweep may miss their entries.
    /// </summary>
    /// <returns>True if the watermark of a tag or prefix was raised since the previous call.</returns>
    public bool BeginSweep()
    {
        lock (_lock)
        {
            bool hasUnswept = _lowestUnswept != ulong.MaxValue;
            _lowestUnswept = ulong.MaxValue;
            _slotsRaisedDuringSweep = SlotSet.Empty;
            return hasUnswept;
        }
    }

    /// <summary>
    /// Marks the end of a sweep, which has removed the invalidated entries from the store, and drops the slot
    /// watermarks that were not raised during it. If they stayed, they would also invalidate older entries that are
    /// later migrated into those slots.
    /// </summary>
    public void EndSweep()
    {
        lock (_lock) _slots.Reset(except: _slotsRaisedDuringSweep);
    }

    /// <summary>
    /// Whether any hash slot has an invalidation watermark: a version threshold at or below which the slot's entries
    /// count as removed.
    /// </summary>
    public bool HasSlotWatermarks => _slots.Any;

    /// <summary>
    /// Drops the watermarks of tags and key prefixes that are no longer needed: those at or below both
    /// <paramref name="sweptVersion"/> and <paramref name="agedVersion"/>, unless they were raised after the last sweep
    /// began. Call it only between sweeps.
    /// </summary>
    /// <param name="sweptVersion">
    /// The version up to which the sweep has removed all invalidated entries from this node.
    /// </param>
    /// <param name="agedVersion">The version up to which watermarks are older than the tombstone lifetime.</param>
    public void DropWatermarks(ulong sweptVersion, ulong agedVersion)
    {
        lock (_lock)
        {
            ulong limit = Math.Min(Math.Min(sweptVersion, agedVersion), _lowestUnswept - 1);
            _prefixes.DropUpTo(limit);
            if (_otherTags <= limit) Volatile.Write(ref _otherTags, 0);
            foreach ((ulong tag, ulong watermark) in _tags)
            {
                if (watermark <= limit) _tags.TryRemove(tag, out _);
            }
        }
    }

    /// <summary>
    /// Returns whether an entry counts as removed, because its version is at or below the watermark (version threshold)
    /// of the group, its slot, one of its tags or a prefix of its key.
    /// </summary>
    /// <param name="version">The entry's version.</param>
    /// <param name="key">The entry's key.</param>
    /// <param name="tags">The entry's tags in <see cref="TagList"/> format, or an empty span.</param>
    public bool IsInvalidated(ulong version, in CacheKey key, ReadOnlySpan<byte> tags) =>
        version <= Highest && IsInvalidated(version, key.Bytes.Span, key.Slot, tags);

    /// <summary>Returns whether an entry counts as removed, given the bytes and the slot of its key.</summary>
    public bool IsInvalidated(ulong version, ReadOnlySpan<byte> key, int slot, ReadOnlySpan<byte> tags) =>
        version <= Highest && (version <= _slots.Get(slot) || IsCleared(version, key, tags));

    /// <summary>
    /// Returns whether a clear, or a removal by tag or prefix, has invalidated an entry. Ignores the per-slot version
    /// thresholds (slot watermarks), which invalidate entries on this node only.
    /// </summary>
    public bool IsCleared(ulong version, ReadOnlySpan<byte> key, ReadOnlySpan<byte> tags = default) =>
        version <= Group || _prefixes.Covers(key, version) || IsInvalidatedByTag(version, tags);

    /// <summary>
    /// Returns whether the result of a load that started at <paramref name="version"/> is out of date, because a later
    /// clear, removal by tag or prefix, or expiration of all entries (<see cref="Expired"/>) applies to it.
    /// </summary>
    public bool IsSuperseded(ulong version, in CacheKey key, ReadOnlySpan<byte> tags) =>
        version <= Expired || IsCleared(version, key.Bytes.Span, tags);

    private bool IsInvalidatedByTag(ulong version, ReadOnlySpan<byte> tags)
    {
        if (tags.IsEmpty) return false;
        if (version <= Volatile.Read(ref _otherTags)) return true;

        ReadOnlySpan<byte> rest = tags[1..];
        for (int i = 0; i < tags[0]; i++)
        {
            ulong tag = MemberHash.Of(TagList.ReadNext(ref rest));
            if (tag == AnyTag) return version <= Volatile.Read(ref _anyTag);
            if (_tags.TryGetValue(tag, out ulong watermark) && version <= watermark) return true;
        }

        return false;
    }

    private void RaiseTagLocked(ulong tag, ulong version)
    {
        if (tag == ExpiredTag)
        {
            Volatile.Write(ref _expired, Math.Max(_expired, version));
        }
        else
        {
            if (_tags.Count >= _maxTags && !_tags.ContainsKey(tag)) MergeLocked();
            _tags[tag] = Math.Max(_tags.GetValueOrDefault(tag), version);
            Volatile.Write(ref _anyTag, Math.Max(_anyTag, version));
            _lowestUnswept = Math.Min(_lowestUnswept, version);
        }

        RaiseHighestLocked(version);
    }

    // Merges the lowest quarter of the tag watermarks into one. The merged watermark is raised before the individual
    // ones are removed, so that a concurrent reader never sees an invalidated entry as valid.
    private void MergeLocked()
    {
        KeyValuePair<ulong, ulong>[] lowest =
            [.. _tags.OrderBy(pair => pair.Value).Take(Math.Max(1, _maxTags / MergeDivisor))];
        Volatile.Write(ref _otherTags, Math.Max(_otherTags, lowest[^1].Value));
        foreach (KeyValuePair<ulong, ulong> watermark in lowest) _tags.TryRemove(watermark.Key, out _);
        Interlocked.Add(ref _mergedCount, lowest.Length);
    }

    private void RaiseHighestLocked(ulong version)
    {
        Volatile.Write(ref _highest, Math.Max(_highest, version));
        Interlocked.Increment(ref _raiseCount);
    }
}
