using System.Buffers;
using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Text;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Values;

namespace Pinyon.Procedures;

/// <summary>Encodes and validates the lists of <see cref="KeySnapshot"/> that members exchange.</summary>
internal static class SnapshotCodec
{
    // A list is a sequence of snapshots. Numbers are little-endian, and "bytes" are preceded by a 32-bit length.
    //
    //   snapshot:  key (bytes)   stamp (8)   change (1)   is stored (1)   has entry (1)   [ entry ]
    //   entry:     length (8)   version (8)   time to live (8)   expiration date (8)   time to idle (8)   flags (4)
    //              type (1)   content type (bytes)   tags (bytes)   lock date (8)   value (bytes)
    //
    // The remaining time to live decides when the entry expires, because the members' clocks may differ. If the date
    // agrees with it, the receiver uses the date, so that a client reads back exactly the date that it has set.

    /// <summary>
    /// The milliseconds by which a date may precede the end of the remaining time to live, which arrives late by the
    /// message's time in transit.
    /// </summary>
    private const long MaxTransitTime = 100;

    /// <summary>The milliseconds by which two members' readings of the same wall clock can differ.</summary>
    private const long MaxRoundingError = 2;

    /// <summary>A size that the fixed fields of a snapshot and a content type do not exceed, in bytes.</summary>
    private const int MaxOverhead = 128 + ContentTypes.MaxLength;

    /// <summary>Encodes snapshots.</summary>
    /// <param name="snapshots">The snapshots.</param>
    /// <param name="clock">This node's clock.</param>
    /// <param name="valuesOfChangesOnly">Whether to omit the values that the owner already has.</param>
    public static ReadOnlyMemory<byte> Encode(KeySnapshot[] snapshots, UnixClock clock, bool valuesOfChangesOnly)
    {
        var output = new ByteWriter();
        long now = clock.EntryTime;
        foreach (KeySnapshot snapshot in snapshots)
        {
            WriteBytes(output, snapshot.Key.Bytes.Span);
            WriteNumber(output, (long)snapshot.Stamp);
            output.Write([(byte)snapshot.Change, ToByte(snapshot.IsStored), ToByte(snapshot.Entry is not null)]);
            if (snapshot.Entry is not { Attributes: var attributes } entry) continue;

            WriteNumber(output, entry.Length);
            WriteNumber(output, (long)entry.Version);
            WriteNumber(output, TimeMath.ToRemaining(attributes.ExpiresAt, now));
            WriteNumber(output, TimeMath.SaturatingAdd(attributes.ExpiresAt, clock.GetOffset(now)));
            WriteNumber(output, attributes.TimeToIdle);
            WriteNumber(output, attributes.Flags, sizeof(uint));
            WriteNumber(output, (byte)attributes.Type, sizeof(byte));
            WriteBytes(output, Encoding.Latin1.GetBytes(attributes.ContentType ?? ""));
            WriteBytes(output, attributes.Tags.Span);
            WriteNumber(output, (snapshot.LockTime ?? now) + clock.GetOffset(now));
            bool hasValue = !valuesOfChangesOnly || snapshot.Change is SnapshotChange.Set;
            WriteBytes(output, hasValue ? snapshot.Value.Span : default);
        }

        return output.WrittenMemory;
    }

    /// <summary>Decodes snapshots, which refer to <paramref name="input"/>. Returns false if any is invalid.</summary>
    public static bool TryDecode(
        ReadOnlyMemory<byte> input, UnixClock clock, [NotNullWhen(true)] out KeySnapshot[]? snapshots)
    {
        snapshots = null;
        var reader = new Reader(input);
        List<KeySnapshot> decoded = [];
        while (!reader.IsAtEnd)
        {
            ReadOnlyMemory<byte> key = reader.ReadBytes();
            if (key.Length > CacheKey.MaxLength || decoded.Count == PeerProcedure.MaxKeys) return false;

            var snapshot = new KeySnapshot(new CacheKey(key))
            {
                Stamp = (ulong)reader.ReadNumber(),
                Change = (SnapshotChange)reader.ReadNumber(sizeof(byte)),
                IsStored = reader.ReadNumber(sizeof(byte)) != 0,
            };
            bool hasEntry = reader.ReadNumber(sizeof(byte)) != 0;
            if (hasEntry && !TryReadEntry(ref reader, clock, snapshot)) return false;
            if (reader.IsTruncated || !Enum.IsDefined(snapshot.Change)) return false;
            decoded.Add(snapshot);
        }

        snapshots = [.. decoded];
        return true;
    }

    private static bool TryReadEntry(ref Reader reader, UnixClock clock, KeySnapshot snapshot)
    {
        long length = reader.ReadNumber();
        ulong version = (ulong)reader.ReadNumber();
        long timeToLive = reader.ReadNumber();
        long date = reader.ReadNumber();
        long timeToIdle = reader.ReadNumber();
        if ((length | timeToLive | date | timeToIdle) < 0) return false;

        var attributes = new EntryAttributes
        {
            ExpiresAt = ToExpiresAt(timeToLive, date, clock),
            TimeToIdle = timeToIdle,
            Flags = (uint)reader.ReadNumber(sizeof(uint)),
            Type = (EntryType)reader.ReadNumber(sizeof(byte)),
            ContentType = reader.ReadBytes() is { IsEmpty: false } text ? Encoding.Latin1.GetString(text.Span) : null,
            Tags = reader.ReadBytes(),
        };
        snapshot.Entry = new EntryMetadata(length, version, attributes);
        snapshot.LockTime = reader.ReadNumber() - clock.GetOffset(clock.EntryTime);
        snapshot.Value = reader.ReadBytes();
        bool hasValidContentType = attributes.ContentType is null || ContentTypes.IsValid(attributes.ContentType);
        return hasValidContentType && Enum.IsDefined(attributes.Type) && AreValidTags(attributes.Tags.Span);
    }

    private static long ToExpiresAt(long timeToLive, long date, UnixClock clock)
    {
        if (timeToLive == 0) return 0;
        long now = clock.EntryTime;
        long byDuration = TimeMath.ToAbsolute(timeToLive, now);
        long byDate = date - clock.GetOffset(now);
        return byDate > now && byDuration - byDate is >= -MaxRoundingError and <= MaxTransitTime ? byDate : byDuration;
    }

    private static bool AreValidTags(ReadOnlySpan<byte> tags)
    {
        if (tags.IsEmpty) return true;
        if (tags[0] is 0 or > TagList.MaxTags) return false;

        int position = 1;
        for (int i = 0; i < tags[0]; i++)
        {
            if (position >= tags.Length || tags[position] == 0) return false;
            position += 1 + tags[position];
        }

        return position == tags.Length;
    }

    private static byte ToByte(bool value) => value ? (byte)1 : (byte)0;

    private static void WriteNumber(ByteWriter output, long number, int size = sizeof(long))
    {
        BinaryPrimitives.WriteInt64LittleEndian(output.GetSpan(sizeof(long)), number);
        output.Advance(size);
    }

    private static void WriteBytes(ByteWriter output, ReadOnlySpan<byte> bytes)
    {
        WriteNumber(output, bytes.Length, sizeof(int));
        // Reserve room for the next fields too. Otherwise they would double the buffer after a large value.
        bytes.CopyTo(output.GetSpan(bytes.Length + MaxOverhead));
        output.Advance(bytes.Length);
    }

    /// <summary>Reads fields from a message. Past the end it returns zeros and sets a flag.</summary>
    private struct Reader(ReadOnlyMemory<byte> input)
    {
        private ReadOnlyMemory<byte> _rest = input;

        public readonly bool IsAtEnd => _rest.IsEmpty;

        public bool IsTruncated { get; private set; }

        public long ReadNumber(int size = sizeof(long))
        {
            Span<byte> number = stackalloc byte[sizeof(long)];
            number.Clear();
            Take(size).Span.CopyTo(number);
            return BinaryPrimitives.ReadInt64LittleEndian(number);
        }

        public ReadOnlyMemory<byte> ReadBytes() => Take(ReadNumber(sizeof(int)));

        private ReadOnlyMemory<byte> Take(long length)
        {
            IsTruncated |= length > _rest.Length;
            if (IsTruncated) return default;

            ReadOnlyMemory<byte> taken = _rest[..(int)length];
            _rest = _rest[taken.Length..];
            return taken;
        }
    }
}
