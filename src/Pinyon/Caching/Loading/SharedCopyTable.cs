using Pinyon.Entries;

namespace Pinyon.Loading;

/// <summary>
/// Copies a large stored value once for all waiters that need it at about the same time, such as those of an overdue
/// load. The table does not keep a copy alive.
/// </summary>
internal sealed class SharedCopyTable(EntryReader reader)
{
    private const int Capacity = 32;

    // A collision only costs another copy.
    private readonly Copy?[] _copies = new Copy?[Capacity];

    /// <summary>Returns the value of an entry that a lookup has found, or null if the entry is gone by now.</summary>
    public ReadOnlyMemory<byte>? GetValue(in CacheKey key, in EntryHeader entry)
    {
        using (reader.KeyLocks.GetLock(key.Hash).Enter())
        {
            ref Copy? copy = ref _copies[key.Hash % Capacity];
            if (copy is { } known && known.Id == (key.Hash, entry.Version) && known.Bytes.TryGetTarget(out var bytes))
            {
                return new ReadOnlyMemory<byte>(bytes, bytes.Length - entry.Length, entry.Length);
            }

            var buffer = new EntryBuffer(int.MaxValue);
            reader.Peek(key, ref buffer, out EntryHeader current);
            if (current.State is EntryState.Absent || current.Version != entry.Version) return null;
            if (!buffer.IsTooLarge) copy = new Copy((key.Hash, entry.Version), new(buffer.Array!));
            return buffer.Value;
        }
    }

    /// <summary>The stored bytes of an entry, which end with its value.</summary>
    private sealed record Copy((ulong KeyHash, ulong Version) Id, WeakReference<byte[]> Bytes);
}
