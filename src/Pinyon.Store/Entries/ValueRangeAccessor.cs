using System.Buffers.Binary;
using System.Runtime.CompilerServices;

namespace Pinyon.Store.Entries;

/// <summary>
/// Reads, overwrites and checksums the values of one shard, in a time that does not grow with a value's length. Callers
/// must hold the shard's lock.
/// </summary>
internal sealed class ValueRangeAccessor(EntryMemory entries)
{
    // The first range access to a large value creates its summary, which lasts until the entry is freed. The summary
    // lists the full-page segments, which never move, so that an access need not follow their chain. A checksum is
    // cached once a caller has asked for it, until the entry is overwritten or freed.
    //
    // The checksum is the value's length plus one hash for each 8-byte word and its position. Overwriting a range
    // therefore subtracts the hashes of the old words and adds those of the new ones. The hash is the output function
    // of SplitMix64 (Steele, Lea and Flood, 2014). Members compare checksums, so they are part of the peer protocol.
    private const int MaxUnsummarizedLength = 64 << 10;

    /// <summary>The length of the shortest value whose checksum is cached.</summary>
    private const int MinCachedChecksumLength = 8 << 10;

    private const int WordBytes = sizeof(ulong);
    private const int ChunkBytes = 1024;

    // The key is the entry's first segment, because compaction can move the main block.
    private readonly Dictionary<uint, uint[]> _summaries = [];

    // The key is the entry.
    private readonly Dictionary<uint, ulong> _checksums = [];

    /// <summary>Copies the bytes of a value from <paramref name="start"/> until the target is full.</summary>
    public bool TryRead(uint entry, in EntryShape shape, int start, Span<byte> target) =>
        Seek(entry, in shape, start).TryCopyTo(target);

    /// <summary>Allocates in advance what <see cref="Write"/> and <see cref="ClearEnd"/> need for a value.</summary>
    public void PrepareWrite(uint entry, in EntryShape shape) => _ = GetSummary(entry, in shape);

    /// <summary>Overwrites a range within a value. The caller must signal the write to lock-free readers.</summary>
    public void Write(uint entry, in EntryShape shape, int start, scoped ReadOnlySpan<byte> bytes)
    {
        bool hasChecksum = _checksums.TryGetValue(entry, out ulong checksum);
        if (hasChecksum) checksum -= HashWords(entry, in shape, start, bytes.Length);
        Seek(entry, in shape, start).Overwrite(bytes);
        if (hasChecksum) _checksums[entry] = checksum + HashWords(entry, in shape, start, bytes.Length);
    }

    /// <summary>Fills the last <paramref name="count"/> bytes of a value that has just grown with zeros.</summary>
    public void ClearEnd(uint entry, in EntryShape shape, int count)
    {
        int start = shape.ValueLength - count;
        PayloadReader value = Seek(entry, in shape, start);
        ReadOnlySpan<byte> zeros = stackalloc byte[ChunkBytes];
        for (int rest = count; rest > 0; rest -= ChunkBytes) value.Overwrite(zeros[..Math.Min(rest, ChunkBytes)]);
        if (!_checksums.TryGetValue(entry, out ulong checksum)) return;

        int firstNewWord = (start + WordBytes - 1) / WordBytes * WordBytes;
        for (int i = firstNewWord; i < shape.ValueLength; i += WordBytes) checksum += Hash(word: 0, i);
        _checksums[entry] = checksum + (ulong)count;
    }

    /// <summary>Returns the checksum of a value. Only the first call for a large value reads all of it.</summary>
    public ulong GetChecksum(uint entry, in EntryShape shape)
    {
        if (_checksums.TryGetValue(entry, out ulong checksum)) return checksum;
        checksum = (ulong)shape.ValueLength + HashWords(entry, in shape, 0, shape.ValueLength);
        if (shape.ValueLength >= MinCachedChecksumLength) _checksums[entry] = checksum;
        return checksum;
    }

    /// <summary>Drops the checksum of an entry that is being overwritten or freed.</summary>
    public void ForgetChecksum(uint entry)
    {
        if (_checksums.Count > 0) _checksums.Remove(entry);
    }

    public void MoveChecksum(uint from, uint to)
    {
        if (_checksums.Remove(from, out ulong checksum)) _checksums[to] = checksum;
    }

    /// <summary>Drops the summary of an entry that is being freed.</summary>
    public void Forget(uint firstSegment) => _summaries.Remove(firstSegment);

    private static ulong Hash(ulong word, int position)
    {
        ulong state = word + ((ulong)position * 0x9E37_79B9_7F4A_7C15);
        state = (state ^ (state >> 30)) * 0xBF58_476D_1CE4_E5B9;
        state = (state ^ (state >> 27)) * 0x94D0_49BB_1331_11EB;
        return state ^ (state >> 31);
    }

    // Returns the sum of the hashes of all words that overlap a range. The value's last word is padded with zeros.
    [SkipLocalsInit]
    private ulong HashWords(uint entry, in EntryShape shape, int start, int length)
    {
        int position = start / WordBytes * WordBytes;
        int end = Math.Min((start + length + WordBytes - 1) / WordBytes * WordBytes, shape.ValueLength);
        PayloadReader value = Seek(entry, in shape, position);
        Span<byte> chunk = stackalloc byte[ChunkBytes];
        ulong sum = 0;
        while (position < end)
        {
            int count = Math.Min(end - position, ChunkBytes);
            _ = value.TryCopyTo(chunk[..count]);
            chunk.Slice(count, -count & (WordBytes - 1)).Clear();
            for (int i = 0; i < count; i += WordBytes)
            {
                sum += Hash(BinaryPrimitives.ReadUInt64LittleEndian(chunk[i..]), position + i);
            }

            position += count;
        }

        return sum;
    }

    private PayloadReader Seek(uint entry, scoped in EntryShape shape, int start)
    {
        var payload = new PayloadReader(entries, entry, in shape);
        payload.Skip(shape.KeyLength + start, GetSummary(entry, in shape));
        return payload;
    }

    private uint[]? GetSummary(uint entry, in EntryShape shape)
    {
        if (shape.ValueLength <= MaxUnsummarizedLength) return null;
        uint first = entries.FirstSegment(entry);
        if (_summaries.TryGetValue(first, out uint[]? summary)) return summary;

        uint[] segments = new uint[shape.PlanBlocks(entries.Classes).FullSegments];
        segments[0] = first;
        for (int i = 1; i < segments.Length; i++) segments[i] = entries.NextSegment(segments[i - 1]);
        return _summaries[first] = segments;
    }
}
