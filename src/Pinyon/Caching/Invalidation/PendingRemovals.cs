using System.Collections.Immutable;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Values;

namespace Pinyon.Invalidation;

/// <summary>An immutable set of the removals in one group that have failed, and have not been replayed yet.</summary>
internal sealed record PendingRemovals
{
    /// <summary>The memory limit of the set, in bytes.</summary>
    public const int MaxBytes = 4 << 20;

    /// <summary>The estimated memory of one removal in bytes, in addition to its key or tag.</summary>
    private const int OverheadBytes = 300;

    public static PendingRemovals None { get; } = new();

    public int Count => Keys.Count + Broadcasts.Count;

    public bool IsFull => Bytes >= MaxBytes;

    public bool IncludesClear => Broadcasts.ContainsKey(PendingRemoval.ClearHash);

    public IEnumerable<PendingRemoval> All => Broadcasts.Values.Concat(Keys.Values);

    /// <summary>The removals of keys, by <see cref="PendingRemoval.Hash"/>.</summary>
    private ImmutableDictionary<ulong, PendingRemoval> Keys { get; init; } = [];

    /// <summary>The clear and the removals of tags, by <see cref="PendingRemoval.Hash"/>.</summary>
    private ImmutableDictionary<ulong, PendingRemoval> Broadcasts { get; init; } = [];

    private long Bytes { get; init; }

    /// <summary>Returns the set with a removal, which replaces an earlier removal of the same key or tag.</summary>
    public PendingRemovals With(PendingRemoval removal)
    {
        long bytes = Bytes + (Find(removal) is null ? SizeOf(removal) : 0);
        return removal.Operation.IsBroadcast()
            ? this with { Broadcasts = Broadcasts.SetItem(removal.Hash, removal), Bytes = bytes }
            : this with { Keys = Keys.SetItem(removal.Hash, removal), Bytes = bytes };
    }

    /// <summary>Returns the set without a replayed removal, unless a later removal has replaced that one.</summary>
    public PendingRemovals Without(PendingRemoval removal)
    {
        if (Find(removal) != removal) return this;
        long bytes = Bytes - SizeOf(removal);
        return removal.Operation.IsBroadcast()
            ? this with { Broadcasts = Broadcasts.Remove(removal.Hash), Bytes = bytes }
            : this with { Keys = Keys.Remove(removal.Hash), Bytes = bytes };
    }

    /// <summary>Returns the pending removal of the same key or tag as <paramref name="removal"/>, or null.</summary>
    public PendingRemoval? Find(PendingRemoval removal) =>
        (removal.Operation.IsBroadcast() ? Broadcasts : Keys).GetValueOrDefault(removal.Hash);

    /// <summary>Returns whether a pending removal may apply to the entry that a read has found.</summary>
    /// <param name="key">The entry's key.</param>
    /// <param name="tags">The entry's tags as a <see cref="TagList"/>, or null if they are unknown.</param>
    public bool MayAffect(in CacheKey key, byte[]? tags)
    {
        if (!Keys.IsEmpty && Keys.ContainsKey(StableHash.Of(key.Bytes.Span))) return true;
        if (Broadcasts.IsEmpty) return false;
        if (tags is null || IncludesClear || Broadcasts.ContainsKey(TagList.ExpiredHash)) return true;

        foreach (ulong tag in new TagHashEnumerator(tags))
        {
            if (tag == TagList.AnyHash || Broadcasts.ContainsKey(tag)) return true;
        }

        return false;
    }

    private static int SizeOf(PendingRemoval removal) => OverheadBytes + removal.Item.Key.Bytes.Length;
}

/// <summary>One call's removal of a key or a tag, or its clear of a group.</summary>
/// <param name="operation">A delete, a tag removal or a clear.</param>
/// <param name="name">The key or the tag, or an empty key for a clear.</param>
internal sealed class PendingRemoval(PeerOperation operation, CacheKey name)
{
    public static readonly ulong ClearHash = StableHash.Of([]);

    public PeerOperation Operation => operation;

    public PeerItem Item => new(name);

    public ulong Hash => StableHash.Of(name.Bytes.Span);
}
