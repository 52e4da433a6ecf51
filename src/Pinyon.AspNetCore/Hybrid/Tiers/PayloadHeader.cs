using System.Buffers;
using System.Buffers.Binary;
using System.Text;
using Pinyon.AspNetCore.Hybrid.Freshness;
using Pinyon.Values;

namespace Pinyon.AspNetCore.Hybrid.Tiers;

/// <summary>The header that precedes each serialized <c>HybridCache</c> value that is stored in the cluster.</summary>
/// <param name="FormatId">The ID of the serialization format in which the value was written.</param>
/// <param name="TypeId">The ID of the type as which the value was cached.</param>
/// <param name="SchemaVersion">The schema version that the application assigned to the value's type.</param>
/// <param name="IsNull">True if the cached value is null, in which case no bytes follow the header.</param>
/// <param name="ReloadInfo">The metadata that is stored with the value, or null if no reader needs it.</param>
internal readonly record struct PayloadHeader(
    uint FormatId, uint TypeId, int SchemaVersion, bool IsNull, EntryReloadInfo? ReloadInfo)
{
    // The binary layout of a payload:
    //
    //   'H' | format u8 = 2 | flags u8 | serializer u32 | type u32 | schema i32 | length i32 | reload info | value
    //
    //   flags         1 = the value is null, 2 = reload info is present, 4 = the value is compressed,
    //                 8 = the payload is the marker of a local-only object, and has no value,
    //                 16 = fail-safe has stored an expired value again, 32 = the tags include the dependencies,
    //                 64 = the ETag field has queries, and a factory can receive the ETag,
    //                 128 = the compression is Zstandard instead of Brotli; invalid without the flag 4
    //   length        the length of the value after decompression; present only if the value is compressed
    //   reload info   fail-safe ms i64 | refresh ms i64 | last modified ticks i64 | ETag | tag count u8 | tags
    //   ETag          a string, whose bytes may begin with: 0xFF | has queries u8 | if so, the TableReads
    //
    // The payload repeats the entry's tags, so that a hit can pass them on to an entry that is built from it.
    //
    // A release takes a payload with a flag that it does not know for a miss: 0.1.0 the flag 64, and 0.2.0 the flag
    // 128. The queries are in the ETag field because 0.1.0 ignores that field unless a factory receives the ETag.
    //
    // Numbers are little-endian. A string is an i32 length followed by its bytes. The fail-safe and refresh periods are
    // measured backwards from the entry's removal, which the key's owner tracks, so the wall clocks of the nodes need
    // not agree.

    private const byte NullFlag = 1;
    private const byte ReloadInfoFlag = 2;
    private const byte CompressedFlag = 4;
    private const byte MarkerFlag = 8;
    private const byte StaleFlag = 16;
    private const byte TrackedFlag = 32;
    private const byte ExtendedETagFlag = 64;
    private const byte ZstandardFlag = 128;

    /// <summary>Begins an ETag field with queries. UTF-8 never has this byte.</summary>
    private const byte ReadsPrefix = 0xFF;

    /// <summary>The length of the value after decompression in bytes, or 0 if the value is not compressed.</summary>
    public int DecompressedLength { get; init; }

    /// <summary>Whether the value is compressed with Brotli instead of Zstandard.</summary>
    public bool IsBrotli { get; private init; }

    /// <summary>Whether the payload is an <see cref="EntryMarker"/>.</summary>
    public bool IsMarker { get; init; }

    private static ReadOnlySpan<byte> Signature => [(byte)'H', 2];

    /// <summary>
    /// Splits a payload into its header and the serialized value. The input is untrusted, because any client can write
    /// to the cache group.
    /// </summary>
    /// <returns>False if the input does not start with a valid header.</returns>
    public static bool TryRead(ReadOnlyMemory<byte> payload, out PayloadHeader header, out ReadOnlyMemory<byte> value)
    {
        header = default;
        value = default;
        var reader = new SequenceReader<byte>(new(payload));
        if (!reader.IsNext(Signature, advancePast: true)) return false;
        if (!reader.TryRead(out byte flags)) return false;
        if (!reader.TryReadLittleEndian(out int formatId)) return false;
        if (!reader.TryReadLittleEndian(out int typeId)) return false;
        if (!reader.TryReadLittleEndian(out int schema)) return false;

        int length = 0;
        bool isCompressed = (flags & CompressedFlag) != 0;
        bool isZstandard = (flags & ZstandardFlag) != 0;
        if (isZstandard && !isCompressed) return false;
        if (isCompressed && (!reader.TryReadLittleEndian(out length) || length <= 0)) return false;

        bool hasReload = (flags & ReloadInfoFlag) != 0;
        EntryReloadInfo? reloadInfo = hasReload ? ReadReloadInfo(ref reader, flags) : null;
        header = new((uint)formatId, (uint)typeId, schema, (flags & NullFlag) != 0, reloadInfo)
        {
            DecompressedLength = length,
            IsBrotli = isCompressed && !isZstandard,
            IsMarker = (flags & MarkerFlag) != 0,
        };
        value = payload[(int)reader.Consumed..];
        return !hasReload || header.ReloadInfo is not null;
    }

    public void Write(IBufferWriter<byte> target)
    {
        bool describesReads =
            ReloadInfo is { IsTracked: true } && (ReloadInfo.Reads is not null || MayNameTable(ReloadInfo.Tags));
        int flags = (IsNull ? NullFlag : 0)
            | (ReloadInfo is null ? 0 : ReloadInfoFlag)
            | (ReloadInfo is { IsStale: true } ? StaleFlag : 0)
            | (ReloadInfo is { IsTracked: true } ? TrackedFlag : 0)
            | (describesReads && ReloadInfo!.OffersStaleValue ? ExtendedETagFlag : 0)
            | (IsMarker ? MarkerFlag : 0)
            | (DecompressedLength == 0 ? 0 : CompressedFlag)
            | (DecompressedLength == 0 || IsBrotli ? 0 : ZstandardFlag);
        target.Write(Signature);
        Write(target, flags, sizeof(byte));
        Write(target, FormatId, sizeof(uint));
        Write(target, TypeId, sizeof(uint));
        Write(target, SchemaVersion, sizeof(int));
        if (DecompressedLength != 0) Write(target, DecompressedLength, sizeof(int));
        if (ReloadInfo is null) return;

        Write(target, ReloadInfo.FailSafePeriod, sizeof(long));
        Write(target, ReloadInfo.RefreshPeriod, sizeof(long));
        Write(target, ReloadInfo.LastModified?.UtcTicks ?? 0, sizeof(long));
        if (describesReads) WriteReadsAndETag(target, ReloadInfo.Reads, ReloadInfo.ETag ?? "");
        else WriteString(target, ReloadInfo.ETag ?? "");
        Write(target, ReloadInfo.Tags.Length, sizeof(byte));
        foreach (string tag in ReloadInfo.Tags) WriteString(target, tag);
    }

    private static EntryReloadInfo? ReadReloadInfo(ref SequenceReader<byte> reader, byte flags)
    {
        if (!TryRead(ref reader, EntryLifetime.MaxMilliseconds, out long failSafePeriod)) return null;
        if (!TryRead(ref reader, EntryLifetime.MaxMilliseconds, out long refreshPeriod)) return null;
        if (!TryRead(ref reader, DateTimeOffset.MaxValue.UtcTicks, out long modified)) return null;
        if (!TryReadField(ref reader, out ReadOnlySequence<byte> etagField)) return null;
        var etag = new SequenceReader<byte>(etagField);
        bool describesReads = etag.IsNext(ReadsPrefix, advancePast: true);
        bool hasReads = describesReads && !etag.IsNext(0, advancePast: true);
        TableReads? reads = hasReads && etag.IsNext(1, advancePast: true) ? TableReads.TryRead(ref etag) : null;
        if (hasReads && reads is null) return null;
        if (!reader.TryRead(out byte count)) return null;

        var tags = new string[count];
        for (int i = 0; i < count; i++) tags[i] = ReadString(ref reader) ?? "";
        if (TagList.Validate(tags) is not null) return null;
        return new EntryReloadInfo(failSafePeriod, refreshPeriod, tags)
        {
            IsStale = (flags & StaleFlag) != 0,
            IsTracked = (flags & TrackedFlag) != 0,
            Reads = !describesReads && MayNameTable(tags) ? TableReads.OfUnknownAge : reads,
            ETag = etag.End ? null : Encoding.UTF8.GetString(etag.UnreadSequence),
            LastModified = modified == 0 ? null : new DateTimeOffset(modified, TimeSpan.Zero),
        };
    }

    private static bool TryRead(ref SequenceReader<byte> reader, long max, out long number) =>
        reader.TryReadLittleEndian(out number) && number >= 0 && number <= max;

    // In an entry of release 0.1.0, only the tags reveal a query. Combined tags may hide the tags of one.
    private static bool MayNameTable(string[] tags) =>
        Array.Exists(tags, static tag => tag.StartsWith('\0') || tag.StartsWith("db:", StringComparison.Ordinal));

    private static bool TryReadField(ref SequenceReader<byte> reader, out ReadOnlySequence<byte> bytes)
    {
        bytes = default;
        return reader.TryReadLittleEndian(out int length) && length >= 0 && reader.TryReadExact(length, out bytes);
    }

    private static string? ReadString(ref SequenceReader<byte> reader) =>
        TryReadField(ref reader, out ReadOnlySequence<byte> text) ? Encoding.UTF8.GetString(text) : null;

    private static void WriteReadsAndETag(IBufferWriter<byte> target, TableReads? reads, string etag)
    {
        ReadOnlySpan<byte> prefix = [ReadsPrefix, reads is null ? (byte)0 : (byte)1];
        Write(target, prefix.Length + (reads?.Length ?? 0) + Encoding.UTF8.GetByteCount(etag), sizeof(int));
        target.Write(prefix);
        reads?.Write(target);
        Encoding.UTF8.GetBytes(etag, target);
    }

    private static void WriteString(IBufferWriter<byte> target, string text)
    {
        Write(target, Encoding.UTF8.GetByteCount(text), sizeof(int));
        Encoding.UTF8.GetBytes(text, target);
    }

    private static void Write(IBufferWriter<byte> target, long number, int bytes)
    {
        BinaryPrimitives.WriteInt64LittleEndian(target.GetSpan(sizeof(long)), number);
        target.Advance(bytes);
    }
}
