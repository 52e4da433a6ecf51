using System.Buffers;
using System.Buffers.Binary;
using System.Runtime.InteropServices;
using Pinyon.AspNetCore.Hybrid.Tiers;

namespace Pinyon.AspNetCore.Hybrid.Freshness;

/// <summary>Says when a value was read from database tables, and in which state those tables were.</summary>
/// <param name="FirstQueryAt">
/// The time of the earliest query, in milliseconds on the clock by which entries expire. In a stored value, it counts
/// from the value's removal, which the key's owner tracks, so the wall clocks of the instances need not agree.
/// </param>
/// <param name="Stamps">The tables. Empty if the state of any of them is unknown.</param>
internal sealed record TableReads(long FirstQueryAt, TableStamp[] Stamps)
{
    // The binary layout, with little-endian numbers:
    //
    //   first query i64 | stamp count u8 | for each stamp: table u64 | position i64

    /// <summary>The most tables of one value. A value with more has no stamps.</summary>
    public const int MaxStamps = 128;

    private const int StampLength = sizeof(ulong) + sizeof(long);

    /// <summary>Reads that are older than any bound.</summary>
    public static TableReads OfUnknownAge { get; } = new(-2 * EntryLifetime.MaxMilliseconds, []);

    /// <summary>The number of bytes that <see cref="Write"/> writes.</summary>
    public int Length => sizeof(long) + sizeof(byte) + (Stamps.Length * StampLength);

    /// <summary>Returns the reads of a value that is built from two others, each of which may have none.</summary>
    public static TableReads? Combine(TableReads? one, TableReads? other)
    {
        if (one is null || other is null) return one ?? other;

        long firstQueryAt = Math.Min(one.FirstQueryAt, other.FirstQueryAt);
        if (one.Stamps.Length == 0 || other.Stamps.Length == 0) return new TableReads(firstQueryAt, []);

        TableStamp[] stamps =
            [.. one.Stamps.Concat(other.Stamps).OrderBy(stamp => stamp.Position).DistinctBy(stamp => stamp.Table)];
        return new TableReads(firstQueryAt, stamps.Length <= MaxStamps ? stamps : []);
    }

    /// <summary>Decodes untrusted input. Returns null if it is malformed.</summary>
    public static TableReads? TryRead(ref SequenceReader<byte> reader)
    {
        if (!reader.TryReadLittleEndian(out long firstQueryAt) || !reader.TryRead(out byte count)) return null;
        if (firstQueryAt is > 0 or < long.MinValue / 2 || reader.Remaining < count * StampLength) return null;

        TableStamp[] stamps = count == 0 ? [] : new TableStamp[count];
        for (int i = 0; i < count; i++)
        {
            reader.TryReadLittleEndian(out long table);
            reader.TryReadLittleEndian(out long position);
            stamps[i] = new TableStamp((ulong)table, position);
        }

        return new TableReads(firstQueryAt, stamps);
    }

    /// <summary>Returns these reads with a time that is later by some milliseconds.</summary>
    public TableReads Shift(long milliseconds) => this with { FirstQueryAt = FirstQueryAt + milliseconds };

    public void Write(IBufferWriter<byte> target)
    {
        Span<byte> bytes = target.GetSpan(Length);
        BinaryPrimitives.WriteInt64LittleEndian(bytes, FirstQueryAt);
        bytes[sizeof(long)] = (byte)Stamps.Length;
        bytes = bytes[(sizeof(long) + sizeof(byte))..];
        foreach (TableStamp stamp in Stamps)
        {
            BinaryPrimitives.WriteUInt64LittleEndian(bytes, stamp.Table);
            BinaryPrimitives.WriteInt64LittleEndian(bytes[sizeof(ulong)..], stamp.Position);
            bytes = bytes[StampLength..];
        }

        target.Advance(Length);
    }
}

/// <summary>The state of a table before a query, which only an <see cref="ITableAccountant"/> interprets.</summary>
/// <param name="Table">Identifies the table, its database and its server.</param>
/// <param name="Position">Rises with the table's changes. The query has seen all changes up to this number.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct TableStamp(ulong Table, long Position);
