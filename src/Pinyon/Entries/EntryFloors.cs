using System.Collections.Concurrent;
using Pinyon.Routing;
using Pinyon.Text;

namespace Pinyon.Entries;

/// <summary>
/// What was cleared: no entry of the group, of a slot or of a tag at or below its floor counts any more (R8).
/// </summary>
internal sealed class EntryFloors
{
    // A floor hides at once what takes long to find and to remove, and what arrives late. A tag is known by its hash,
    // which is the same at all members: two tags with one hash would hide a little too much, which a cache may do.
    //
    // Each removal of a tag that has none adds a floor, so they are bounded twice:
    //
    //   by age     a floor is forgotten once the sweep has removed everything that it hides here, and a tombstone's
    //              life has passed since it was raised: nothing older can arrive then (R8)
    //   by bytes   when the table is full, the lowest quarter of the floors becomes one floor for all tags that have
    //              none. That hides too much rather than too little, is counted, and ends by age like the others.
    //
    // So with a table of n floors, n removals of different tags within ten minutes hide exactly what they name.

    /// <summary>What one tag's floor takes: a node of the dictionary, and its bucket.</summary>
    public const int TagBytes = 64;

    /// <summary>Of what is merged when the table is full.</summary>
    private const int MergedPart = 4;

    private static readonly ulong ExpiredTag = MemberHash.Of(StrictUtf8.GetBytes(TagList.Expired));
    private static readonly ulong AnyTag = MemberHash.Of(StrictUtf8.GetBytes(TagList.Any));

    private readonly int _maxTags;
    private readonly Lock _lock = new();
    private readonly SlotFloors _slots = new();
    private SlotSet _raised = SlotSet.Empty;
    private readonly ConcurrentDictionary<ulong, ulong> _tags = new();
    private ulong _group;
    private ulong _otherTags;
    private ulong _highest;
    private ulong _anyTag;
    private ulong _expired;
    private long _merged;
    private long _raises;

    /// <param name="bytes">What the floors of tags may take; at least one is kept.</param>
    public EntryFloors(long bytes) => _maxTags = (int)Math.Clamp(bytes / TagBytes, 1, int.MaxValue);

    /// <summary>No entry above this is hidden.</summary>
    public ulong Highest => Volatile.Read(ref _highest);

    /// <summary>How often a floor was raised.</summary>
    public long Raises => Volatile.Read(ref _raises);

    /// <summary>
    /// Entries up to this version stay, but first levels take them as expired. It travels like the floor of a tag, and
    /// is never forgotten.
    /// </summary>
    public ulong Expired => Volatile.Read(ref _expired);

    /// <summary>Floors of tags that are remembered.</summary>
    public int Tags => _tags.Count;

    /// <summary>Floors of tags that had to become one for all other tags, because the table was full.</summary>
    public long Merged => Interlocked.Read(ref _merged);

    /// <summary>The floor of all entries; 0 = none.</summary>
    public ulong Group => Volatile.Read(ref _group);

    /// <summary>The floor of entries whose tags have none of their own; 0 = none.</summary>
    public ulong OtherTags => Volatile.Read(ref _otherTags);

    /// <summary>The floors of tags, by their hash.</summary>
    public KeyValuePair<ulong, ulong>[] ToArray() =>
        Expired == 0 ? _tags.ToArray() : [.. _tags.ToArray(), new(ExpiredTag, Expired)];

    /// <summary>Hides all entries of the group up to a version.</summary>
    public void RaiseGroup(ulong version)
    {
        lock (_lock)
        {
            _group = Math.Max(_group, version);
            RaiseHighestLocked(version);
        }
    }

    /// <summary>Hides all entries of some slots up to a version.</summary>
    public void RaiseSlots(SlotSet slots, ulong version)
    {
        if (slots.IsEmpty) return;
        lock (_lock)
        {
            foreach (int slot in slots) _slots.Raise(slot, version);
            _raised |= slots;
            RaiseHighestLocked(version);
        }
    }

    /// <summary>Whether entries of a slot are hidden that are still to be removed.</summary>
    public bool HasLeftovers(int slot) => _slots.At(slot) != 0;

    /// <summary>Hides all entries with a tag up to a version.</summary>
    public void RaiseTag(ReadOnlySpan<byte> tag, ulong version)
    {
        lock (_lock) RaiseTagLocked(MemberHash.Of(tag), version);
    }

    /// <summary>Raises the floors that are lower here than at another member.</summary>
    /// <param name="group">Its <see cref="Group"/>.</param>
    /// <param name="otherTags">Its <see cref="OtherTags"/>.</param>
    /// <param name="tags">Floors of tags, by their hash.</param>
    public void Raise(ulong group, ulong otherTags, IReadOnlyList<KeyValuePair<ulong, ulong>> tags)
    {
        lock (_lock)
        {
            Volatile.Write(ref _otherTags, Math.Max(_otherTags, otherTags));
            Volatile.Write(ref _group, Math.Max(_group, group));
            RaiseHighestLocked(Math.Max(group, otherTags));
            foreach ((ulong tag, ulong version) in tags)
            {
                if (version > FloorOf(tag)) RaiseTagLocked(tag, version);
            }
        }
    }

    /// <summary>Whether one of another member's floors is higher than here.</summary>
    /// <inheritdoc cref="Raise"/>
    public bool IsBelow(ulong group, ulong otherTags, IReadOnlyList<KeyValuePair<ulong, ulong>> tags)
    {
        lock (_lock)
        {
            return group > _group || otherTags > _otherTags || tags.Any(floor => floor.Value > FloorOf(floor.Key));
        }
    }

    private ulong FloorOf(ulong tag) =>
        Math.Max(_group, tag == ExpiredTag ? _expired : _tags.GetValueOrDefault(tag, _otherTags));

    /// <summary>A pass over all entries begins, which removes what is hidden.</summary>
    public void BeginSweep()
    {
        lock (_lock) _raised = SlotSet.Empty;
    }

    /// <summary>The pass is over. The floors of slots that were there when it began hide nothing any more, and are
    /// forgotten: what the slot's next holder brings may have such versions, and counts.</summary>
    public void EndSweep()
    {
        lock (_lock) _slots.Forget(except: _raised);
    }

    /// <summary>Whether a slot has a floor.</summary>
    public bool HasSlots => _slots.Any;

    /// <summary>Forgets the floors of tags that have served their time.</summary>
    /// <param name="swept">Everything that floors up to this version hide was removed from this node.</param>
    /// <param name="old">Floors up to this version are older than a tombstone's life.</param>
    public void Forget(ulong swept, ulong old)
    {
        ulong limit = Math.Min(swept, old);
        lock (_lock)
        {
            if (_otherTags <= limit) Volatile.Write(ref _otherTags, 0);
            foreach ((ulong tag, ulong floor) in _tags)
            {
                if (floor <= limit) _tags.TryRemove(tag, out _);
            }
        }
    }

    /// <summary>Whether an entry does not count any more.</summary>
    /// <param name="version">The entry's version.</param>
    /// <param name="slot">Its key's slot.</param>
    /// <param name="tags">Its <see cref="TagList"/>, or nothing.</param>
    public bool Hides(ulong version, int slot, ReadOnlySpan<byte> tags) =>
        version <= Highest && (version <= _slots.At(slot) || IsCleared(version, tags));

    /// <summary>Whether a clear or the removal of a tag has ended an entry, wherever it is kept.</summary>
    public bool IsCleared(ulong version, ReadOnlySpan<byte> tags) =>
        version <= Volatile.Read(ref _group) || (!tags.IsEmpty && HidesTagged(version, tags));

    /// <summary>Whether what a load of that version brings is cleared or expired already.</summary>
    public bool IsOvertaken(ulong version, ReadOnlySpan<byte> tags) => version <= Expired || IsCleared(version, tags);

    private bool HidesTagged(ulong version, ReadOnlySpan<byte> tags)
    {
        if (version <= Volatile.Read(ref _otherTags)) return true;

        ReadOnlySpan<byte> rest = tags[1..];
        for (int i = 0; i < tags[0]; i++)
        {
            ulong tag = MemberHash.Of(TagList.Next(ref rest));
            if (tag == AnyTag) return version <= Volatile.Read(ref _anyTag);
            if (_tags.TryGetValue(tag, out ulong floor) && version <= floor) return true;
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
        }

        RaiseHighestLocked(version);
    }

    // The floor for all others first: a reader between the two lines sees too much hidden, not too little.
    private void MergeLocked()
    {
        KeyValuePair<ulong, ulong>[] lowest =
            [.. _tags.OrderBy(pair => pair.Value).Take(Math.Max(1, _maxTags / MergedPart))];
        Volatile.Write(ref _otherTags, Math.Max(_otherTags, lowest[^1].Value));
        foreach (KeyValuePair<ulong, ulong> floor in lowest) _tags.TryRemove(floor.Key, out _);
        Interlocked.Add(ref _merged, lowest.Length);
    }

    private void RaiseHighestLocked(ulong version)
    {
        Volatile.Write(ref _highest, Math.Max(_highest, version));
        Interlocked.Increment(ref _raises);
    }
}
