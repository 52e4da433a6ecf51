using System.Collections.Immutable;
using System.Runtime.InteropServices;
using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Messages;

/// <summary>
/// One key in a request to another member, together with the value and write options if the operation stores a value.
/// </summary>
/// <param name="Key">
/// The name of the item's subject, with its precomputed hash. That is a cache key unless the
/// <see cref="PeerOperation"/> names a tag, a key prefix, a channel or a member. Empty if the item has no subject.
/// </param>
/// <param name="Value">
/// The caller's data: the value to write, the message to publish, or the argument of a procedure.
/// </param>
/// <param name="Flags">The entry's flags, which are stored unchanged.</param>
/// <param name="TimeToLive">
/// The time to live in milliseconds, counted from when the request is sent. Zero selects the group's default, which may
/// be no expiration.
/// </param>
/// <param name="When">
/// The condition that the existing entry must satisfy. Never <see cref="Condition.IfNewer"/>, which only the owner uses
/// internally.
/// </param>
/// <param name="ExpectedVersion">The version that <see cref="Condition.IfVersion"/> requires.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct PeerItem(
    CacheKey Key,
    ReadOnlyMemory<byte> Value = default,
    uint Flags = 0,
    long TimeToLive = 0,
    Condition When = Condition.Always,
    ulong ExpectedVersion = 0)
{
    /// <summary>The maximum number of tags on one entry.</summary>
    public const int MaxTags = 16;

    /// <summary>The maximum length of a tag, in bytes.</summary>
    public const int MaxTagLength = 255;

    /// <summary>The maximum length of the key prefix in <see cref="PeerOperation.RemovePrefix"/>, in bytes.</summary>
    public const int MaxPrefixLength = 255;

    /// <summary>
    /// How many milliseconds the entry lives after its last access. Zero selects the group's default, which may be no
    /// limit.
    /// </summary>
    public long TimeToIdle { get; init; }

    /// <summary>The data type of the value.</summary>
    public EntryType Type { get; init; }

    /// <summary>The content type to store with the value, or null. It satisfies <see cref="ContentTypes"/>.</summary>
    public string? ContentType { get; init; }

    /// <summary>
    /// The tags by which the entry can be invalidated together with other entries. The default value means no tags.
    /// </summary>
    public ImmutableArray<ReadOnlyMemory<byte>> Tags { get; init; }

    /// <summary>
    /// The entry's version and metadata at its owner, if the operation is <see cref="PeerOperation.Replicate"/>;
    /// otherwise null.
    /// </summary>
    public PeerEntryState? State
    {
        get => Detail as PeerEntryState;
        init => Detail = value;
    }

    /// <summary>The change to apply, if the operation is <see cref="PeerOperation.Update"/>; otherwise null.</summary>
    public PeerUpdate? Update
    {
        get => Detail as PeerUpdate;
        init => Detail = value;
    }

    /// <summary>
    /// The cursor and filter of the scan, if the operation is <see cref="PeerOperation.Scan"/>; otherwise null.
    /// </summary>
    public PeerScan? Scan
    {
        get => Detail as PeerScan;
        init => Detail = value;
    }

    /// <summary>In a get or a load, the part of the value that the sender needs, or null for all of it.</summary>
    public PeerReadOptions? ReadOptions
    {
        get => Detail as PeerReadOptions;
        init => Detail = value;
    }

    /// <summary>The procedure and its keys, if the operation runs procedures; otherwise null.</summary>
    public PeerProcedure? Procedure
    {
        get => Detail as PeerProcedure;
        init => Detail = value;
    }

    /// <summary>The operation-specific data of any type, or null if the item has none.</summary>
    public PeerDetail? Detail { get; init; }

    /// <summary>The number of keys in the item. Only a procedure has more than one.</summary>
    public int KeyCount => Procedure?.Keys.Length ?? 1;

    /// <summary>The size in bytes of the item's key and of the variable-length data in its detail.</summary>
    public long KeyBytes => Key.Bytes.Length + (Detail?.Bytes ?? 0);

    /// <summary>
    /// A large value that is streamed instead of being held in <see cref="Value"/>. Only a request with a single item
    /// can have a stream.
    /// </summary>
    public ValueStream? Stream { get; init; }

    /// <summary>The length of the value in bytes, whether the value is in memory or streamed.</summary>
    public long Length => Stream?.Length ?? Value.Length;

    /// <summary>Whether the writer expects frequent reads of the key, so that it may be near-cached at once.</summary>
    public bool IsHot { get; init; }

    /// <summary>Whether the sender wants to store the entry in its in-process (L1) cache.</summary>
    public bool IsForL1 { get; init; }

    /// <summary>Whether a get that misses should be granted the key's load lease, if no caller holds it.</summary>
    public bool WantsLoadLease { get; init; }

    /// <summary>Whether this read continues one that the analysis has counted, for example after a load.</summary>
    public bool IsRepeated { get; init; }

    /// <summary>Gives every key of the items the slot that it has in a group.</summary>
    public static void AssignSlots(PeerItem[] items, SlotMapping mapping)
    {
        foreach (ref PeerItem item in items.AsSpan())
        {
            CacheKey key = item.Key.WithSlot(mapping);
            if (key.Slot != item.Key.Slot) item = item with { Key = key };
            if (item.Procedure is not { Keys: var keys }) continue;
            for (int i = 0; i < keys.Length; i++) keys[i] = keys[i].WithSlot(mapping);
        }
    }
}
