using System.Buffers;
using System.Numerics;
using System.Runtime.InteropServices;
using Pinyon.AspNetCore.Serialization;
using Pinyon.Messages;

namespace Pinyon.AspNetCore.Hybrid.Tiers;

/// <summary>
/// Converts between application objects and the serialized payloads that are stored in the cluster, and creates the
/// matching L1 entries. Serialization failures are reported as cache events instead of being thrown.
/// </summary>
/// <param name="codecs">Provides the serializer for each type.</param>
/// <param name="maxPayloadBytes">The maximum size of a serialized value in bytes.</param>
/// <param name="events">Receives serialization failures.</param>
internal sealed class PayloadSerializer(ValueCodecProvider codecs, long maxPayloadBytes, HybridEventReporter events)
{
    /// <summary>Deserializes a payload that was read from the cluster, and creates an L1 entry for it.</summary>
    /// <returns>The entry, or null if the payload cannot be deserialized as <typeparamref name="T"/>.</returns>
    public TypedL1Entry<T>? Deserialize<T>(HybridCall call, in PeerResult found, long sentAt, out T value)
    {
        value = default!;
        Exception? error = null;
        try
        {
            ValueCodec<T> codec = codecs.GetCodec<T>();
            if (PayloadHeader.TryRead(found.Value, out PayloadHeader header, out ReadOnlyMemory<byte> bytes)
                && IsCompatible(header, codec, call)
                && bytes.Length <= maxPayloadBytes)
            {
                var entry = new TypedL1Entry<T>(call, header.ReloadInfo, found.Length, sentAt, found.TimeToLive)
                {
                    Version = found.Version,
                    Checksum = found.Flags,
                };
                if (!header.IsNull) value = entry.SetSerializedValue(codec, bytes);
                return entry;
            }
        }
        catch (Exception exception)
        {
            error = exception;
        }

        events.Report(HybridCacheEventKind.DeserializationFailed, call.KeyText, call.Tags, error);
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
    public (TypedL1Entry<T>? Entry, PeerItem? Item) Serialize<T>(
        HybridCall call, T value, in EntryLifetime lifetime, long now)
    {
        try
        {
            // Decide whether the value must be serialized. It need not be if it is immutable (no copies are needed), is
            // not written to the cluster, and has an explicit LocalSize (its size need not be measured).
            ValueCodec<T> codec = codecs.GetCodec<T>();
            bool isShared = value is null || codec.CloneStrategy is CloneStrategy.SameInstance;
            bool needsSerialization =
                value is not null && (!isShared || call.WritesCluster || call.Options.LocalSize is null);
            var buffer = new ArrayBufferWriter<byte>();
            new PayloadHeader(codec.FormatId, call.Options.SchemaVersion ?? 0, value is null, lifetime.ReloadInfo)
                .Write(buffer);
            int start = buffer.WrittenCount;
            if (needsSerialization) codec.Write(value, buffer);

            var entry = new TypedL1Entry<T>(call, lifetime.ReloadInfo, buffer.WrittenCount, now, lifetime.TimeToLive)
            {
                Checksum = ComputeChecksum(buffer.WrittenSpan),
            };
            if (isShared) entry.SetSharedValue(value);
            else entry.SetSerializedValue(codec, buffer.WrittenSpan[start..].ToArray());

            bool fits = buffer.WrittenCount - start <= maxPayloadBytes;
            if (!fits) events.Report(HybridCacheEventKind.TooLarge, call.KeyText, call.Tags);
            var item = new PeerItem(call.Key, buffer.WrittenMemory, entry.Checksum, lifetime.TimeToLive);
            return (entry, fits && lifetime.TimeToLive > 0 ? item with { Tags = lifetime.Tags } : null);
        }
        catch (Exception error)
        {
            events.Report(HybridCacheEventKind.SerializationFailed, call.KeyText, call.Tags, error);
            return (null, null);
        }
    }

    private static bool IsCompatible<T>(in PayloadHeader header, ValueCodec<T> codec, HybridCall call)
    {
        if (header.FormatId != codec.FormatId) return false;
        if (header.SchemaVersion != (call.Options.SchemaVersion ?? 0)) return false;
        return !header.IsNull || default(T) is null;
    }

    private static uint ComputeChecksum(ReadOnlySpan<byte> bytes)
    {
        uint sum = 0;
        foreach (ulong word in MemoryMarshal.Cast<byte, ulong>(bytes)) sum = BitOperations.Crc32C(sum, word);
        foreach (byte rest in bytes[^(bytes.Length % sizeof(ulong))..]) sum = BitOperations.Crc32C(sum, rest);
        return sum;
    }
}
