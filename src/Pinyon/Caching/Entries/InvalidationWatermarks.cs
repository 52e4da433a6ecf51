using System.Collections.Concurrent;
using Pinyon.Placement;
using Pinyon.Values;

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
    // Each removal of a new tag or prefix adds a watermark to a table of limited size. The more the table fills, the
    // stronger the measure:
    //
    //   half full      WatermarkPruner forgets the older half, which every member has applied. No entry is affected.
    //   nearly full    Further removals wait for the pruner.
    //   full           Old watermarks are merged, which invalidates too much rather than too little. The table fills
    //                  only if the pruner must retain the watermarks for a member that is unreachable.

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

    /// <summary><see cref="ForgottenTags"/> may use a further quarter of the table's memory budget.</summary>
    private const int ForgottenTagsDivisor = 4;

    /// <summary>The upper limit for the table's size, because members send the whole table when they connect.</summary>
    private const long MaxBytesLimit = 64 << 20;

    private readonly OrderedLock _lock = new();
    private readonly SlotWatermarks _slots = new();
    private SlotSet _slotsRaisedDuringSweep = SlotSet.Empty;
    private readonly ConcurrentDictionary<ulong, ulong> _tags = new();
    private readonly PrefixWatermarks _prefixes = new();
    private readonly ForgottenTags _forgottenTags = new();
    private volatile ForgottenWatermarks _forgotten = ForgottenWatermarks.None;
    private long _maxBytes;
    private ulong _group;
    private ulong _otherTags;
    private ulong _highest;
    private ulong _anyTag;
    private ulong _expired;
    private long _mergedCount;
    private long _raiseCount;
    private long _clearCount;
    private long _missedCount;

    /// <summary>
    /// The lowest watermark of a tag or prefix that was raised after <see cref="BeginForgetting"/>, or the highest
    /// possible version if none was.
    /// </summary>
    private ulong _lowestRecent = ulong.MaxValue;

    /// <summary>Creates an empty set of invalidation watermarks.</summary>
    /// <param name="bytes">The memory budget for the watermarks of tags and key prefixes, in bytes.</param>
    public InvalidationWatermarks(long bytes) => SetBudget(bytes);

    /// <summary>
    /// Occurs just before watermarks, or announcements of removals, are forgotten. A cache that holds entries outside
    /// the store must check them now.
    /// </summary>
    public event EventHandler? Forgetting;

    /// <summary>The removals whose watermark may still rise, up to any version that has been issued so far.</summary>
    public PreparedRemovals Prepared { get; } = new();

    /// <summary>Describes the watermarks of tags and key prefixes that this node no longer has.</summary>
    /// <remarks>Read this property after checking an entry against the watermarks, not before.</remarks>
    public ForgottenWatermarks Forgotten => _forgotten;

    /// <summary>Whether the watermarks of tags and key prefixes use half of their memory budget or more.</summary>
    public bool IsHalfFull => Bytes >= _maxBytes / 2;

    /// <summary>Whether the watermarks of tags and key prefixes use three quarters of their budget or more.</summary>
    public bool IsNearlyFull => Bytes >= _maxBytes / 4 * 3;

    private long Bytes => ((long)TagCount * BytesPerTag) + _prefixes.Bytes;

    /// <summary>
    /// The highest version that any watermark invalidates. An entry with a higher version is certainly not invalidated.
    /// </summary>
    public ulong Highest => Volatile.Read(ref _highest);

    /// <summary>
    /// The number of times that any watermark has been raised. An entry that was valid need not be checked again while
    /// this number is unchanged.
    /// </summary>
    public long RaiseCount => Volatile.Read(ref _raiseCount);

    /// <summary>The part of <see cref="RaiseCount"/> that concerns all entries of the group.</summary>
    public long ClearCount => Volatile.Read(ref _clearCount);

    /// <summary>Counts the calls of <see cref="Raise"/>, which brings the removals that this node has missed.</summary>
    public long MissedCount => Volatile.Read(ref _missedCount);

    /// <summary>
    /// The expiration watermark: entries up to this version stay in the store, but L1 caches treat them as expired. It
    /// is exchanged between members like a tag watermark, and is never dropped.
    /// </summary>
    public ulong Expired => Volatile.Read(ref _expired);

    /// <summary>The number of removed tags whose watermark (version threshold) is currently stored.</summary>
    public int TagCount { get; private set; }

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
    /// Sets the memory budget for the watermarks of tags and key prefixes, in bytes. To avoid merging, a call lowers
    /// the budget at most until the table is half full, so repeat the call while watermarks are being forgotten.
    /// </summary>
    public void SetBudget(long bytes) =>
        _maxBytes = Math.Max(Math.Min(bytes, MaxBytesLimit), Math.Min(_maxBytes, 2 * Bytes));

    /// <summary>Returns the versions of all watermarks of tags and key prefixes, in no particular order.</summary>
    public IEnumerable<ulong> GetVersions() => _tags.Select(tag => tag.Value)
        .Concat(_prefixes.GetWatermarks().Select(prefix => prefix.Value))
        .Concat(OtherTags == 0 ? [] : [OtherTags]);

    /// <summary>
    /// Returns the tag watermarks as pairs of tag hash and version, including the expiration watermark.
    /// </summary>
    public KeyValuePair<ulong, ulong>[] ToArray() =>
        Expired == 0 ? _tags.ToArray() : [.. _tags.ToArray(), new(TagList.ExpiredHash, Expired)];

    /// <summary>Returns the watermarks of key prefixes as pairs of prefix and version.</summary>
    public IEnumerable<KeyValuePair<byte[], ulong>> GetPrefixes() => _prefixes.GetWatermarks();

    /// <summary>Invalidates all entries of the group whose version is at most <paramref name="version"/>.</summary>
    public void RaiseGroup(ulong version)
    {
        using (_lock.Enter())
        {
            _group = Math.Max(_group, version);
            RaiseHighestLocked(version);
            Interlocked.Increment(ref _clearCount);
        }
    }

    /// <summary>
    /// Invalidates all entries in <paramref name="slots"/> whose version is at most <paramref name="version"/>.
    /// </summary>
    public void RaiseSlots(SlotSet slots, ulong version)
    {
        if (slots.IsEmpty) return;
        using (_lock.Enter())
        {
            _slots.Raise(slots, version);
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
    /// Invalidates all entries with <paramref name="tag"/>, or with a tag in <paramref name="furtherTagHashes"/>, whose
    /// version is at most <paramref name="version"/>.
    /// </summary>
    public void RaiseTag(ReadOnlySpan<byte> tag, ulong version, ReadOnlySpan<ulong> furtherTagHashes = default)
    {
        using (_lock.Enter())
        {
            RaiseTagLocked(StableHash.Of(tag), version);
            foreach (ulong hash in furtherTagHashes) RaiseTagLocked(hash, version);
        }
    }

    /// <summary>Hides the entries of a prepared removal whose version is at most <paramref name="version"/>.</summary>
    public void RaisePrepared(PreparedRemoval removal, ulong version)
    {
        using (_lock.Enter())
        {
            removal.Watermark = version;
            RaiseHighestLocked(version);
        }
    }

    /// <summary>
    /// Invalidates all entries whose key starts with <paramref name="prefix"/> and whose version is at most
    /// <paramref name="version"/>.
    /// </summary>
    public void RaisePrefix(ReadOnlySpan<byte> prefix, ulong version)
    {
        using (_lock.Enter())
        {
            _prefixes.Raise(prefix, version);
            OnTableChangedLocked(version);
        }
    }

    /// <summary>
    /// Applies the clears and tag removals that another member knows of, by raising each local watermark (the version
    /// up to which entries count as removed) to that member's value.
    /// </summary>
    /// <param name="group">The other member's <see cref="Group"/> watermark.</param>
    /// <param name="otherTags">The other member's <see cref="OtherTags"/> watermark.</param>
    /// <param name="tags">The other member's tag watermarks, as pairs of tag hash and version.</param>
    public void Raise(ulong group, ulong otherTags, IEnumerable<KeyValuePair<ulong, ulong>> tags)
    {
        Interlocked.Increment(ref _missedCount);
        using (_lock.Enter())
        {
            if (otherTags > _otherTags) _lowestRecent = Math.Min(_lowestRecent, otherTags);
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
        using (_lock.Enter())
        {
            return group > _group
                || otherTags > _otherTags
                || tags.Any(watermark => watermark.Value > GetTagWatermark(watermark.Key));
        }
    }

    private ulong GetTagWatermark(ulong tag) =>
        Math.Max(_group, tag == TagList.ExpiredHash ? _expired : _tags.GetValueOrDefault(tag, _otherTags));

    /// <summary>
    /// Marks the start of a sweep, a scan of the store that removes invalidated entries. Slot watermarks that are
    /// raised from now on are retained by <see cref="EndSweep"/>, because this sweep may miss their entries.
    /// </summary>
    /// <returns>The <see cref="RaiseCount"/> up to which the sweep removes all invalidated entries.</returns>
    public long BeginSweep()
    {
        using (_lock.Enter())
        {
            _slotsRaisedDuringSweep = SlotSet.Empty;
            return _raiseCount;
        }
    }

    /// <summary>
    /// Marks the end of a sweep, which has removed the invalidated entries from the store, and drops the slot
    /// watermarks that were not raised during it. If they stayed, they would also invalidate older entries that are
    /// later migrated into those slots.
    /// </summary>
    public void EndSweep()
    {
        using (_lock.Enter()) _slots.Reset(except: _slotsRaisedDuringSweep);
    }

    /// <summary>
    /// Whether any hash slot has an invalidation watermark: a version threshold at or below which the slot's entries
    /// count as removed.
    /// </summary>
    public bool HasSlotWatermarks => _slots.Any;

    /// <summary>Selects the current watermarks of tags and key prefixes up to a version for forgetting.</summary>
    /// <returns>The argument for <see cref="Forget"/>, which is valid until the next call.</returns>
    public ForgottenWatermarks BeginForgetting(ulong version, HybridClock clock)
    {
        using (_lock.Enter())
        {
            _lowestRecent = ulong.MaxValue;
            return new ForgottenWatermarks(version, _raiseCount, clock.Next());
        }
    }

    /// <summary>Raises <see cref="Forgetting"/>, so that caches outside the store check their entries.</summary>
    /// <returns>A <see cref="RaiseCount"/> that no earlier check has seen.</returns>
    public long CheckLocalCopies()
    {
        long raiseCount = Interlocked.Increment(ref _raiseCount);
        Forgetting?.Invoke(this, EventArgs.Empty);
        return raiseCount;
    }

    /// <summary>
    /// Forgets the watermarks that <see cref="BeginForgetting"/> has selected, except those that were raised since. The
    /// store must no longer have any entry that the selected watermarks invalidate.
    /// </summary>
    public void Forget(ForgottenWatermarks selected)
    {
        Forgetting?.Invoke(this, EventArgs.Empty);
        using (_lock.Enter())
        {
            ulong limit = Math.Min(selected.Version, _lowestRecent - 1);
            KeyValuePair<ulong, ulong>[] tags = [.. _tags.Where(tag => tag.Value <= limit)];
            ulong otherTags = _otherTags <= limit ? _otherTags : 0;

            // Publish the loss first, so that a reader that misses a watermark is certain to see the loss.
            _forgotten = selected with { Version = Math.Max(_forgotten.Version, limit) };
            _forgottenTags.Add(tags, _maxBytes / ForgottenTagsDivisor);
            _forgottenTags.AddUnknown(otherTags);
            if (otherTags != 0) Volatile.Write(ref _otherTags, 0);
            RemoveTagsLocked(tags);
            _prefixes.DropUpTo(limit);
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
    /// <remarks>The prepared removals are read first, because each raises its watermarks before it ends.</remarks>
    public bool IsCleared(ulong version, ReadOnlySpan<byte> key, ReadOnlySpan<byte> tags = default) =>
        version <= Group || _prefixes.Covers(key, version)
        || Prepared.Hides(version, tags) || IsInvalidatedByTag(version, tags);

    /// <summary>Returns false if <see cref="IsSuperseded"/> is false for every key and all tags.</summary>
    public bool MayBeSuperseded(ulong version) => !Prepared.IsEmpty || version <= Highest;

    /// <summary>
    /// Returns whether the result of a load that started at <paramref name="version"/> is out of date, because a later
    /// clear, removal by tag or prefix, or expiration of all entries (<see cref="Expired"/>) applies to it.
    /// </summary>
    /// <remarks>
    /// Forgotten prefixes do not matter, because the removal of a prefix ends the loads of its keys at once.
    /// </remarks>
    public bool IsSuperseded(ulong version, in CacheKey key, ReadOnlySpan<byte> tags) =>
        Prepared.Affects(tags)
        || version <= Expired || IsCleared(version, key.Bytes.Span, tags) || _forgottenTags.MayCover(version, tags);

    /// <summary>Returns whether a tag's watermark invalidates an entry. Ignores the prepared removals.</summary>
    public bool IsInvalidatedByTag(ulong version, ReadOnlySpan<byte> tags)
    {
        if (tags.IsEmpty) return false;
        foreach (ulong tag in new TagHashEnumerator(tags))
        {
            if (tag == TagList.AnyHash && version <= Volatile.Read(ref _anyTag)) return true;
            if (_tags.TryGetValue(tag, out ulong watermark) && version <= watermark) return true;
        }

        // Read the merged watermark last, because a merge raises it before removing the watermarks that it replaces.
        return version <= OtherTags;
    }

    private void RaiseTagLocked(ulong tag, ulong version)
    {
        if (tag == TagList.ExpiredHash)
        {
            Volatile.Write(ref _expired, Math.Max(_expired, version));
            RaiseHighestLocked(version);
            Interlocked.Increment(ref _clearCount);
            return;
        }

        if (!_tags.TryGetValue(tag, out ulong previous)) TagCount++;
        _tags[tag] = Math.Max(previous, version);
        Volatile.Write(ref _anyTag, Math.Max(_anyTag, version));
        OnTableChangedLocked(version);
    }

    private void OnTableChangedLocked(ulong version)
    {
        _lowestRecent = Math.Min(_lowestRecent, version);
        if (Bytes > _maxBytes) MergeLocked();
        RaiseHighestLocked(version);
    }

    // Frees memory by merging old watermarks of tags or of prefixes, whichever kind uses more memory.
    private void MergeLocked()
    {
        // A merge extends old watermarks to more entries, so none may be forgotten before another sweep.
        _lowestRecent = 1;
        if (_prefixes.Bytes > Bytes / 2)
        {
            _prefixes.MergeOlderHalf();
            return;
        }

        KeyValuePair<ulong, ulong>[] lowest =
            [.. _tags.OrderBy(pair => pair.Value).Take(Math.Max(1, TagCount / MergeDivisor))];
        Volatile.Write(ref _otherTags, Math.Max(_otherTags, lowest[^1].Value));
        RemoveTagsLocked(lowest);
        Interlocked.Add(ref _mergedCount, lowest.Length);
    }

    private void RemoveTagsLocked(KeyValuePair<ulong, ulong>[] tags)
    {
        foreach (KeyValuePair<ulong, ulong> tag in tags) _tags.TryRemove(tag);
        TagCount -= tags.Length;
    }

    private void RaiseHighestLocked(ulong version)
    {
        Volatile.Write(ref _highest, Math.Max(_highest, version));
        Interlocked.Increment(ref _raiseCount);
    }
}
