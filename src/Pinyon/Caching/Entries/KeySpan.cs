using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Entries;

/// <summary>
/// A key whose bytes are borrowed, for example from a connection's input buffer, with its hash and its slot in a group.
/// Only an operation that has to wait needs a <see cref="CacheKey"/> instead.
/// </summary>
internal readonly ref struct KeySpan(EntryKey key, int slot)
{
    public EntryKey StoreKey { get; } = key;

    public int Slot { get; } = slot;

    public ReadOnlySpan<byte> Bytes => StoreKey.Bytes;

    /// <inheritdoc cref="EntryKey.Hash"/>
    public ulong Hash => StoreKey.Hash;

    public static implicit operator KeySpan(scoped in CacheKey key) => new(key.StoreKey, key.Slot);

    /// <summary>Returns the key with its own copy of the bytes, for the group that has the given mapping.</summary>
    public CacheKey Copy(SlotMapping mapping) => new(Bytes.ToArray(), Hash, Slot, mapping.Source);
}

/// <summary>Lets a dictionary with keys of type <see cref="CacheKey"/> look up a <see cref="KeySpan"/>.</summary>
internal sealed class KeySpanComparer : IEqualityComparer<CacheKey>, IAlternateEqualityComparer<KeySpan, CacheKey>
{
    public static KeySpanComparer Instance { get; } = new();

    public bool Equals(CacheKey x, CacheKey y) => x == y;

    public bool Equals(KeySpan alternate, CacheKey other) => alternate.Bytes.SequenceEqual(other.Bytes.Span);

    public int GetHashCode(CacheKey obj) => obj.Hash.GetHashCode();

    public int GetHashCode(KeySpan alternate) => alternate.Hash.GetHashCode();

    public CacheKey Create(KeySpan alternate) => throw new NotSupportedException("Copy the key before adding it.");
}
