using System.Buffers.Binary;
using Pinyon.Values;

namespace Pinyon.Resp.Collections;

/// <summary>Validates a client's item sequence, and builds a collection from it.</summary>
/// <inheritdoc cref="CollectionExporter" path="/remarks"/>
internal static class CollectionImporter
{
    /// <summary>Returns a collection that has no key. Dispose it on the same thread.</summary>
    /// <exception cref="FormatException">The sequence is invalid. The message is meant for the client.</exception>
    /// <exception cref="CacheException">The collection is too large.</exception>
    public static CollectionEditor Import(
        EntryType type, ReadOnlySpan<byte> sequence, MemoryBudget budget, CancellationToken cancellationToken)
    {
        int count = ReadNumber(ref sequence);
        if (count == 0) throw new FormatException("A collection needs at least one item. Delete the key instead.");

        var editor = CollectionEditor.Create(type, budget);
        try
        {
            for (int i = 0; i < count; i++)
            {
                cancellationToken.ThrowIfCancellationRequested();
                if (TryAddNext(editor, type, ref sequence)) continue;
                throw new FormatException($"The item at index {i} repeats a field or member. Send each only once.");
            }

            while (type is EntryType.Hash && sequence.Length > sizeof(long))
            {
                cancellationToken.ThrowIfCancellationRequested();
                AddExpiration(new HashCollection(editor), ref sequence);
            }

            if (!sequence.IsEmpty) throw new FormatException($"The item count is {count}, but more bytes follow.");
            return editor;
        }
        catch
        {
            editor.Dispose();
            throw;
        }
    }

    // Returns false for a duplicate.
    private static bool TryAddNext(CollectionEditor editor, EntryType type, ref ReadOnlySpan<byte> sequence)
    {
        ReadOnlySpan<byte> name = ReadString(ref sequence);
        switch (type)
        {
            case EntryType.Hash:
                return new HashCollection(editor).Set(name, ReadString(ref sequence));
            case EntryType.Set:
                return new HashCollection(editor).Set(name);
            case EntryType.SortedSet:
                double score = BinaryPrimitives.ReadDoubleLittleEndian(ReadBytes(ref sequence, sizeof(double)));
                if (double.IsNaN(score)) throw new FormatException($"The score at index {editor.Items.Count} is NaN.");
                return new SortedSetCollection(editor).Set(name, score);
            default:
                new ListCollection(editor).Insert(editor.Items.Count, name);
                return true;
        }
    }

    private static void AddExpiration(HashCollection hash, ref ReadOnlySpan<byte> sequence)
    {
        ReadOnlySpan<byte> field = ReadString(ref sequence);
        long time = BinaryPrimitives.ReadInt64LittleEndian(ReadBytes(ref sequence, sizeof(long)));
        bool isFirstTime = hash.TryFind(field, out Item item) && item.ExpiresAt == 0;
        if (!isFirstTime || time is <= 0 or > ExpirationIndex.MaxTime)
        {
            throw new FormatException("After the items, list each expiring field once, with a valid Unix time.");
        }

        hash.TrySetExpiration(field, time);
    }

    private static ReadOnlySpan<byte> ReadString(scoped ref ReadOnlySpan<byte> sequence) =>
        ReadBytes(ref sequence, ReadNumber(ref sequence));

    private static int ReadNumber(ref ReadOnlySpan<byte> sequence)
    {
        long number = 0;
        for (int shift = 0; shift < 32; shift += 7)
        {
            byte next = ReadBytes(ref sequence, 1)[0];
            number |= (long)(next & 0x7F) << shift;
            if (next < 0x80 && number <= int.MaxValue) return (int)number;
        }

        throw new FormatException("The item count and each length must be a varint below 2^31.");
    }

    private static ReadOnlySpan<byte> ReadBytes(scoped ref ReadOnlySpan<byte> sequence, int length)
    {
        if (length > sequence.Length) throw new FormatException("The value ends before its last item is complete.");
        ReadOnlySpan<byte> bytes = sequence[..length];
        sequence = sequence[length..];
        return bytes;
    }
}
