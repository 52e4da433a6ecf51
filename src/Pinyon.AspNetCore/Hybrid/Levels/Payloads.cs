using System.Buffers;
using System.Numerics;
using System.Runtime.InteropServices;
using Pinyon.AspNetCore.Serialization;
using Pinyon.Peers;

namespace Pinyon.AspNetCore.Hybrid.Levels;

/// <summary>
/// Converts between application objects and the serialized payloads that are stored in the cluster, and creates the
/// matching L1 entries. Serialization failures are reported as cache events instead of being thrown.
/// </summary>
/// <param name="codecs">Provides the serializer for each type.</param>
/// <param name="longest">The maximum size of a serialized value in bytes.</param>
/// <param name="events">Receives serialization failures.</param>
internal sealed class Payloads(ValueCodecs codecs, long longest, HybridEvents events)
{
    /// <summary>Deserializes a payload that was read from the cluster, and creates an L1 entry for it.</summary>
    /// <returns>The entry, or null if the payload cannot be deserialized as <typeparamref name="T"/>.</returns>
    public LocalValue<T>? Read<T>(HybridCall call, in PeerResult found, long sentAt, out T value)
    {
        value = default!;
        Exception? fault = null;
        try
        {
            ValueCodec<T> codec = codecs.Of<T>();
            if (PayloadHeader.TryRead(found.Value, out PayloadHeader header, out ReadOnlyMemory<byte> bytes)
                && IsCompatible(header, codec, call)
                && bytes.Length <= longest)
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

    /// <summary>
    /// Serializes a value and creates an L1 entry for it. The entry holds its own copy of a mutable value, so the
    /// caller may modify the value afterwards.
    /// </summary>
    /// <returns>
    /// The L1 entry, which is null if serialization failed, and the item to store in the cluster, which is null if the
    /// value must not be cached.
    /// </returns>
    public (LocalValue<T>? Entry, PeerItem? Item) Write<T>(HybridCall call, T value, in EntryLife life, long now)
    {
        try
        {
            // Serialization is skipped for an immutable object that is stored only in L1 and has an explicit size.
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

    private static bool IsCompatible<T>(in PayloadHeader header, ValueCodec<T> codec, HybridCall call)
    {
        if (header.Serializer != codec.Id) return false;
        if (header.Schema != (call.Options.SchemaVersion ?? 0)) return false;
        return !header.IsNull || default(T) is null;
    }

    private static uint ChecksumOf(ReadOnlySpan<byte> bytes)
    {
        uint sum = 0;
        foreach (ulong word in MemoryMarshal.Cast<byte, ulong>(bytes)) sum = BitOperations.Crc32C(sum, word);
        foreach (byte rest in bytes[^(bytes.Length % sizeof(ulong))..]) sum = BitOperations.Crc32C(sum, rest);
        return sum;
    }
}
