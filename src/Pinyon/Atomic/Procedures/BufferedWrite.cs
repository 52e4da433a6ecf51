using Pinyon.Entries;
using Pinyon.Store;

namespace Pinyon.Procedures;

/// <summary>
/// The uncommitted state of one key in a <see cref="BufferedView"/>: a removal, a new value, or the changed blocks
/// of the stored value. A small change of a large collection therefore copies little.
/// </summary>
/// <param name="key">The key.</param>
/// <param name="stored">The key's entry in the store, or null if it has none.</param>
/// <param name="reserve">Called with a number of bytes before they are allocated.</param>
internal sealed class BufferedWrite(CacheKey key, EntryMetadata? stored, Action<long> reserve)
{
    private const int BlockLength = 256;
    private const int BytesPerBlock = BlockLength + 64;

    /// <summary>The whole value, followed by zeros, or null if the stored value is patched.</summary>
    private byte[]? _value;

    private Dictionary<int, byte[]>? _blocks;

    public CacheKey Key => key;

    public EntryMetadata? Stored { get; } = stored;

    /// <summary>The new metadata, or null if the key is removed. A replaced value has version 0.</summary>
    public EntryMetadata? Entry { get; set; } = stored;

    public bool HasNewExpiration { get; set; }

    /// <summary>Whether the key has been given a whole value, even if it has been removed since.</summary>
    public bool WasSet { get; set; }

    /// <summary>The result of <see cref="IProcedureView.GetLockTime"/> for a value from another key, or null.</summary>
    public long? LockTime { get; set; }

    /// <summary>The store memory that has been reserved for committing this write.</summary>
    public long ReservedStoreBytes { get; set; }

    private EntryMetadata Current => Entry.GetValueOrDefault();

    public void Replace(ReadOnlySpan<byte> value, in EntryAttributes attributes)
    {
        if (_value is null || _value.Length < value.Length) Reallocate(value.Length);
        value.CopyTo(_value);
        _value.AsSpan(value.Length).Clear();
        _blocks = null;
        WasSet = true;
        Entry = new EntryMetadata(value.Length, Version: 0, attributes);
    }

    /// <summary>Pads the value with zeros up to a length, and writes ranges. Returns false after an eviction.</summary>
    public bool TryPatch(IProcedureView store, int length, PatchRanges ranges)
    {
        Invariant.Assert(length >= Current.Length, "A patch of a buffered value does not shorten it.");
        Entry = Current with { Length = length };
        if (_value is not null)
        {
            if (length > _value.Length) Reallocate(length + (length / 8));
            ranges.ApplyTo(_value);
            return true;
        }

        while (ranges.TryRead(out int offset, out ReadOnlySpan<byte> bytes))
        {
            for (int index = offset / BlockLength; index * BlockLength < offset + bytes.Length; index++)
            {
                if (GetOrLoadBlock(store, index) is not { } block) return false;
                CopyOverlap(bytes, offset, block, index * BlockLength);
            }
        }

        return true;
    }

    /// <summary>Copies a range of the new value. If the stored value has been evicted, removes the key.</summary>
    public bool TryCopy(IProcedureView store, long offset, Span<byte> destination)
    {
        if (_value is not null)
        {
            CopyOverlap(_value, sourceOffset: 0, destination, offset);
            return true;
        }

        int storedBytes = (int)Math.Clamp(Stored.GetValueOrDefault().Length - offset, 0, destination.Length);
        if (!store.TryCopy(key.Bytes.Span, Current.Version, offset, destination[..storedBytes]))
        {
            Entry = null;
            return false;
        }

        destination[storedBytes..].Clear();
        for (long index = offset / BlockLength; index * BlockLength < offset + destination.Length; index++)
        {
            CopyOverlap(_blocks?.GetValueOrDefault((int)index), index * BlockLength, destination, offset);
        }

        return true;
    }

    /// <summary>Counts the work of <see cref="ApplyTo"/>, which copies a value that grows.</summary>
    public void AddCommitCost(WorkMeter meter)
    {
        const int StoreWriteCost = 512;
        meter.Add(StoreWriteCost);
        if (Current.Length > Stored?.Length) meter.AddCopy(Current.Length);
    }

    /// <summary>Writes the new entry to the store. An eviction since the first read counts as a later delete.</summary>
    /// <returns><see cref="WriteStatus.Stored"/>, or the reason why the value does not fit.</returns>
    public WriteStatus ApplyTo(IProcedureView store)
    {
        (long length, ulong version, EntryAttributes attributes) = Current;
        ReadOnlySpan<byte> name = key.Bytes.Span;
        if (_value is not null) return store.Set(name, _value.AsSpan(0, (int)length), attributes);

        bool hasPatch = _blocks is not null || length != Stored?.Length;
        WriteStatus status = hasPatch ? store.Patch(name, version, CreatePatch((int)length)) : WriteStatus.Stored;
        if (status is WriteStatus.Stored && HasNewExpiration)
        {
            status = store.SetExpiration(name, attributes.ExpiresAt, attributes.TimeToIdle);
        }

        if (status is not WriteStatus.NotFound) return status;

        // The lost change must not leave a stale value on a replica.
        store.Remove(name);
        return WriteStatus.Stored;
    }

    // Copies the bytes that two ranges of the value have in common.
    private static void CopyOverlap(ReadOnlySpan<byte> source, long sourceOffset, Span<byte> target, long targetOffset)
    {
        long start = Math.Max(sourceOffset, targetOffset);
        long length = Math.Min(sourceOffset + source.Length, targetOffset + target.Length) - start;
        if (length <= 0) return;
        source.Slice((int)(start - sourceOffset), (int)length).CopyTo(target[(int)(start - targetOffset)..]);
    }

    private void Reallocate(int capacity)
    {
        reserve(capacity - (_value?.Length ?? 0));
        _value = ByteArrays.Copy(_value, capacity);
    }

    private byte[]? GetOrLoadBlock(IProcedureView store, int index)
    {
        _blocks ??= [];
        if (_blocks.TryGetValue(index, out byte[]? block)) return block;

        reserve(BytesPerBlock);
        block = new byte[BlockLength];
        return TryCopy(store, index * BlockLength, block) ? _blocks[index] = block : null;
    }

    private ValuePatch CreatePatch(int length)
    {
        _blocks ??= [];
        var patch = new ValuePatch();
        patch.Reset(length);
        patch.EnsureCapacity(_blocks.Count, _blocks.Count * BlockLength);
        foreach ((int index, byte[] block) in _blocks)
        {
            int offset = index * BlockLength;
            patch.Add(offset, block.AsSpan(0, Math.Min(BlockLength, length - offset)));
        }

        return patch;
    }
}
