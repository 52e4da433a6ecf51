using System.Buffers;
using System.Numerics;
using System.Runtime.InteropServices;
using Pinyon.AspNetCore.Serialization;
using Pinyon.Peers;

namespace Pinyon.AspNetCore.Hybrid.Levels;

/// <summary>Makes entries of values and of bytes. What fails is an event, never an exception.</summary>
/// <param name="codecs">The serializers.</param>
/// <param name="longest">The most bytes of a value.</param>
/// <param name="events">Where failures go.</param>
internal sealed class Payloads(ValueCodecs codecs, long longest, HybridEvents events)
{
    /// <summary>Makes an entry of what the cluster has.</summary>
    /// <returns>Null: it cannot be read as this type.</returns>
    public LocalValue<T>? Read<T>(HybridCall call, in PeerResult found, long sentAt, out T value)
    {
        value = default!;
        Exception? fault = null;
        try
        {
            ValueCodec<T> codec = codecs.Of<T>();
            if (PayloadHeader.TryRead(found.Value, out PayloadHeader header, out ReadOnlyMemory<byte> bytes)
                && header.Serializer == codec.Id && header.Schema == (call.Options.SchemaVersion ?? 0)
                && bytes.Length <= longest && (!header.IsNull || value is null))
            {
                var entry = new LocalValue<T>(call, header.Reload, found.Length, sentAt, found.TimeToLive)
                {
                    Version = found.Version,
                    Checksum = found.Flags,
                };
                if (!header.IsNull) value = entry.Keep(codec, bytes);
                return entry;
            }
        }
        catch (Exception thrown)
        {
            fault = thrown;
        }

        events.Note(HybridEventKind.Unreadable, call.Text, call.Tags, fault);
        return null;
    }

    /// <summary>Makes an entry of a caller's value, which the caller may change afterwards.</summary>
    /// <returns>The entry, or null if the value cannot be serialized; and what to cache, or null if nothing.</returns>
    public (LocalValue<T>? Entry, PeerItem? Item) Write<T>(HybridCall call, T value, in EntryLife life, long now)
    {
        try
        {
            // An object that stays here, is shared, and has a size needs no bytes.
            ValueCodec<T> codec = codecs.Of<T>();
            bool isShared = value is null || codec.Sharing is Sharing.SameInstance;
            bool hasBytes = value is not null && (!isShared || call.WritesCluster || call.Options.LocalSize is null);
            var buffer = new ArrayBufferWriter<byte>();
            new PayloadHeader(codec.Id, call.Options.SchemaVersion ?? 0, value is null, life.Reload).Write(buffer);
            int start = buffer.WrittenCount;
            if (hasBytes) codec.Write(value, buffer);

            var entry = new LocalValue<T>(call, life.Reload, buffer.WrittenCount, now, life.TimeToLive)
            {
                Checksum = ChecksumOf(buffer.WrittenSpan),
            };
            if (isShared) entry.Share(value);
            else entry.Keep(codec, buffer.WrittenSpan[start..].ToArray());

            bool fits = buffer.WrittenCount - start <= longest;
            if (!fits) events.Note(HybridEventKind.TooLarge, call.Text, call.Tags);
            var item = new PeerItem(call.Key, buffer.WrittenMemory, entry.Checksum, life.TimeToLive);
            return (entry, fits && life.TimeToLive > 0 ? item with { Tags = life.Tags } : null);
        }
        catch (Exception fault)
        {
            events.Note(HybridEventKind.Unwritable, call.Text, call.Tags, fault);
            return (null, null);
        }
    }

    private static uint ChecksumOf(ReadOnlySpan<byte> bytes)
    {
        uint sum = 0;
        foreach (ulong word in MemoryMarshal.Cast<byte, ulong>(bytes)) sum = BitOperations.Crc32C(sum, word);
        foreach (byte rest in bytes[^(bytes.Length % sizeof(ulong))..]) sum = BitOperations.Crc32C(sum, rest);
        return sum;
    }
}
