using Pinyon.Store;

namespace Pinyon.Entries.Loans;

/// <summary>
/// Combines the reader and the writer of a group's large values, and modifies large values without copying them out of
/// the store.
/// </summary>
internal sealed class LongValues
{
    /// <summary>Links the wait queues of the reader and the writer, which share one memory limit.</summary>
    /// <param name="reads">Pins and streams large values.</param>
    /// <param name="writes">Receives large values into the store.</param>
    public LongValues(LongReads reads, LongWrites writes)
    {
        Reads = reads;
        Writes = writes;
        reads.Queue.Other = writes.Queue;
        writes.Queue.Other = reads.Queue;
    }

    public LongReads Reads { get; }

    public LongWrites Writes { get; }

    /// <summary>
    /// Builds an uncommitted copy of a value with <paramref name="bytes"/> written at <paramref name="offset"/>. The
    /// unchanged parts are copied within the store.
    /// </summary>
    /// <param name="key">The key of the entry.</param>
    /// <param name="version">The version of the value to modify, or 0 if the key has no entry.</param>
    /// <param name="prefix">The encoded entry prefix of the new value, or an empty span.</param>
    /// <param name="offset">The position at which to write. A gap after the old value is filled with zeros.</param>
    /// <param name="bytes">The bytes to write.</param>
    /// <returns>
    /// The uncommitted entry, which the caller must release through <see cref="Writes"/>. Null if the store has no
    /// space for both values, or if the entry's version has changed.
    /// </returns>
    public EntryDraft? TryChange(
        in CacheKey key, ulong version, ReadOnlySpan<byte> prefix, long offset, ReadOnlySpan<byte> bytes)
    {
        EntryPin? old = null;
        byte[] oldPrefix = [];
        if (version != 0 && (!Reads.TryPin(key, out old, out oldPrefix) || old is null)) return null;
        try
        {
            if (old is not null && old.Info.Version != version) return null;

            int start = oldPrefix.Length > 0 ? EntryPrefix.Read(oldPrefix).Length : 0;
            long oldLength = old is null ? 0 : old.Info.Length - start;
            long behind = offset + bytes.Length;
            long length = prefix.Length + Math.Max(oldLength, behind);
            if (length > StoreOptions.MaxValueBytesLimit) return null;
            if (Writes.TryBegin(key, length) is not { } draft) return null;

            draft.Append(prefix);
            Copy(old, start, Math.Min(offset, oldLength), draft);
            for (long left = offset - oldLength; left > 0;) left -= Clear(draft, left);
            draft.Append(bytes);
            Copy(old, start + behind, oldLength - behind, draft);
            return draft;
        }
        finally
        {
            if (old is not null) Reads.Release(old);
        }
    }

    private static void Copy(EntryPin? pin, long start, long count, EntryDraft draft)
    {
        for (int i = 0; count > 0; i++)
        {
            ReadOnlySpan<byte> piece = pin!.Pieces[i].Span;
            int skipped = (int)Math.Min(start, piece.Length);
            start -= skipped;
            piece = piece[skipped..];
            piece = piece[..(int)Math.Min(count, piece.Length)];
            draft.Append(piece);
            count -= piece.Length;
        }
    }

    private static int Clear(EntryDraft draft, long most)
    {
        Span<byte> place = draft.GetMemory().Span;
        place = place[..(int)Math.Min(most, place.Length)];
        place.Clear();
        draft.Advance(place.Length);
        return place.Length;
    }
}
