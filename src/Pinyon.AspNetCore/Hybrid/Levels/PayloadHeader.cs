using System.Buffers;
using System.Buffers.Binary;
using System.Text;
using Pinyon.Peers;

namespace Pinyon.AspNetCore.Hybrid.Levels;

/// <summary>What stands in front of a serialized value in the cluster.</summary>
/// <param name="Serializer">The format of the value.</param>
/// <param name="Schema">The application's version of its type.</param>
/// <param name="IsNull">The value is null, and has no bytes.</param>
/// <param name="Reload">Null if the entry only expires.</param>
internal readonly record struct PayloadHeader(uint Serializer, int Schema, bool IsNull, Reload? Reload)
{
    //   'H' | format u8 = 1 | marks u8 | serializer u32 | schema i32 | reload, if marked | the value
    //
    //   marks    1 null, 2 reload
    //   reload   grace ms i64 | refresh ms i64 | last modified, ticks i64 | ETag | number of tags u8 | tags
    //
    // Numbers are little-endian; a text is its length i32 and its bytes. Times count back from the end of the entry,
    // which its owner keeps, so no wall clocks have to agree (R10).

    private const byte NullMark = 1;
    private const byte ReloadMark = 2;

    private static ReadOnlySpan<byte> Start => [(byte)'H', 1];

    /// <summary>Reads bytes that anything may have written.</summary>
    /// <returns>Whether they are a payload.</returns>
    public static bool TryRead(ReadOnlyMemory<byte> payload, out PayloadHeader header, out ReadOnlyMemory<byte> value)
    {
        (header, value) = (default, default);
        var reader = new SequenceReader<byte>(new(payload));
        if (!reader.IsNext(Start, advancePast: true) || !reader.TryRead(out byte marks)
            || marks > (NullMark | ReloadMark)
            || !reader.TryReadLittleEndian(out int serializer) || !reader.TryReadLittleEndian(out int schema))
        {
            return false;
        }

        bool hasReload = (marks & ReloadMark) != 0;
        header = new((uint)serializer, schema, (marks & NullMark) != 0, hasReload ? ReadReload(ref reader) : null);
        value = payload[(int)reader.Consumed..];
        return !hasReload || header.Reload is not null;
    }

    public void Write(IBufferWriter<byte> target)
    {
        target.Write(Start);
        target.Write([(byte)((IsNull ? NullMark : 0) | (Reload is null ? 0 : ReloadMark))]);
        Write(target, Serializer, sizeof(uint));
        Write(target, Schema, sizeof(int));
        if (Reload is null) return;

        Write(target, Reload.Grace, sizeof(long));
        Write(target, Reload.Refresh, sizeof(long));
        Write(target, Reload.LastModified?.UtcTicks ?? 0, sizeof(long));
        WriteText(target, Encoding.UTF8.GetBytes(Reload.ETag ?? ""));
        Write(target, Reload.Tags.Length, sizeof(byte));
        foreach (ReadOnlyMemory<byte> tag in Reload.Tags) WriteText(target, tag.Span);
    }

    private static Reload? ReadReload(ref SequenceReader<byte> reader)
    {
        if (!TryRead(ref reader, EntryLife.Longest, out long grace)
            || !TryRead(ref reader, EntryLife.Longest, out long refresh)
            || !TryRead(ref reader, DateTimeOffset.MaxValue.UtcTicks, out long modified)
            || ReadText(ref reader) is not { } etag
            || !reader.TryRead(out byte count) || count > PeerItem.MaxTags)
        {
            return null;
        }

        var tags = new ReadOnlyMemory<byte>[count];
        for (int i = 0; i < count; i++) tags[i] = ReadText(ref reader);
        if (Array.Exists(tags, static tag => tag.Length is 0 or > PeerItem.MaxTagLength)) return null;
        return new Reload(grace, refresh, [.. tags])
        {
            ETag = etag.Length == 0 ? null : Encoding.UTF8.GetString(etag),
            LastModified = modified == 0 ? null : new DateTimeOffset(modified, TimeSpan.Zero),
        };
    }

    private static bool TryRead(ref SequenceReader<byte> reader, long most, out long number) =>
        reader.TryReadLittleEndian(out number) && number >= 0 && number <= most;

    private static byte[]? ReadText(ref SequenceReader<byte> reader) =>
        reader.TryReadLittleEndian(out int length) && length >= 0 && reader.TryReadExact(length, out var text)
            ? text.ToArray()
            : null;

    private static void WriteText(IBufferWriter<byte> target, ReadOnlySpan<byte> text)
    {
        Write(target, text.Length, sizeof(int));
        target.Write(text);
    }

    private static void Write(IBufferWriter<byte> target, long number, int bytes)
    {
        BinaryPrimitives.WriteInt64LittleEndian(target.GetSpan(sizeof(long)), number);
        target.Advance(bytes);
    }
}
