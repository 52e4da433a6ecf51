using Pinyon.Store;

namespace Pinyon.Entries.LargeValues;

/// <summary>
/// Combines the reader and the writer of a group's large values, and modifies large values without copying them out of
/// the store.
/// </summary>
internal sealed class LargeValueStore
{
    /// <summary>
    /// Combines a reader and a writer of large values. They share one memory limit, so their wait queues are linked:
    /// memory that either one releases wakes the waiters of both.
    /// </summary>
    /// <param name="reader">Pins and streams large values.</param>
    /// <param name="writer">Receives large values into the store.</param>
    public LargeValueStore(LargeValueReader reader, LargeValueWriter writer)
    {
        Reader = reader;
        Writer = writer;
        reader.Queue.Companion = writer.Queue;
        writer.Queue.Companion = reader.Queue;
        writer.TryUnpin = reader.UnpinForWrite;
    }

    public LargeValueReader Reader { get; }

    public LargeValueWriter Writer { get; }

    /// <summary>
    /// Builds an uncommitted copy of a value with a new length and some changed ranges. The value is copied within the
    /// store.
    /// </summary>
    /// <param name="source">The key of the value to modify.</param>
    /// <param name="target">The key of the copy.</param>
    /// <param name="version">The version of the value to modify, or 0 if the key has no entry.</param>
    /// <param name="prefix">The encoded entry prefix of the new value, or an empty span.</param>
    /// <param name="length">The new length. The value is truncated, or padded with zeros.</param>
    /// <param name="spareBytes">The bytes by which the copy should be able to grow in place.</param>
    /// <param name="ranges">The ranges to write.</param>
    /// <param name="ignoresQuota">Whether the two values may exceed the store's limit for values in transfer.</param>
    /// <returns>
    /// The uncommitted entry, which the caller must release through <see cref="Writer"/>. Null if the store has no
    /// space for both values, or if the entry's version has changed.
    /// </returns>
    public UncommittedEntry? TryCopyPatched(
        in CacheKey source,
        in CacheKey target,
        ulong version,
        ReadOnlySpan<byte> prefix,
        int length,
        int spareBytes,
        PatchRanges ranges,
        bool ignoresQuota)
    {
        EntryPin? old = null;
        byte[] oldPrefix = [];
        if (version != 0 && (!Reader.TryPin(source, out old, out oldPrefix, ignoresQuota) || old is null)) return null;
        try
        {
            if (old is not null && old.Info.Version != version) return null;

            int start = oldPrefix.Length > 0 ? EntryPrefix.Read(oldPrefix).Length : 0;
            long oldLength = old is null ? 0 : old.Info.Length - start;
            int storedLength = prefix.Length + length;
            int capacity = Math.Min(storedLength + spareBytes, LargeValueWriter.GetMaxLength(prefix));
            if (storedLength > capacity) return null;
            if (Writer.TryReserve(target, capacity, ignoresQuota) is not { } uncommitted) return null;

            uncommitted.SpareBytes = capacity - storedLength;
            uncommitted.Append(prefix);
            if (old is not null) uncommitted.Append(old.Bytes.Slice(start, Math.Min(length, oldLength)));
            for (long gap = length - oldLength; gap > 0;) gap -= AppendZeros(uncommitted, gap);
            while (ranges.TryRead(out int offset, out ReadOnlySpan<byte> bytes))
            {
                uncommitted.Overwrite(prefix.Length + offset, bytes);
            }

            return uncommitted;
        }
        finally
        {
            if (old is not null) Reader.Release(old);
        }
    }

    private static int AppendZeros(UncommittedEntry uncommitted, long maxBytes)
    {
        Span<byte> buffer = uncommitted.GetMemory().Span;
        buffer = buffer[..(int)Math.Min(maxBytes, buffer.Length)];
        buffer.Clear();
        uncommitted.Advance(buffer.Length);
        return buffer.Length;
    }
}
