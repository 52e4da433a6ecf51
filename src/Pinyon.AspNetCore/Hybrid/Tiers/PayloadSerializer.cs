using System.Buffers;
using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.ExceptionServices;
using System.Runtime.InteropServices;
using System.Text;
using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.AspNetCore.Serialization;

namespace Pinyon.AspNetCore.Hybrid.Tiers;

/// <summary>
/// Converts between application objects and the serialized payloads that are stored in the cluster, and creates the
/// matching L1 entries. Serialization failures are reported as cache events instead of being thrown.
/// </summary>
/// <param name="codecs">Provides the serializer for each type.</param>
/// <param name="maxPayloadBytes">The maximum size of a serialized value in bytes, before compression.</param>
/// <param name="compressionThreshold">The size in bytes above which values are compressed, or null for never.</param>
/// <param name="events">Receives serialization failures.</param>
internal sealed class PayloadSerializer(
    ValueCodecProvider codecs, long maxPayloadBytes, long? compressionThreshold, HybridEventReporter events)
{
    /// <summary>Deserializes a payload that was read from the cluster, and creates an L1 entry for it.</summary>
    /// <returns>The entry, or null if the payload cannot be deserialized as <typeparamref name="T"/>.</returns>
    public TypedL1Entry<T>? Deserialize<T>(HybridCall call, in CacheEntry found, long size, long sentAt, out T value)
    {
        value = default!;
        Exception? error = null;
        try
        {
            ValueCodec<T> codec = codecs.GetCodec<T>();
            bool isReadable =
                PayloadHeader.TryRead(found.Bytes, out PayloadHeader header, out ReadOnlyMemory<byte> bytes)
                && header.SchemaVersion == (call.Options.SchemaVersion ?? 0)
                && Math.Max(bytes.Length, header.DecompressedLength) <= maxPayloadBytes;

            // An entry from before dependencies were tracked has no record of them, so it is loaded again.
            if (isReadable && call.TracksDependencies && header.ReloadInfo is not { IsTracked: true }) return null;

            if (isReadable && header.DecompressedLength != 0)
            {
                size += header.DecompressedLength - bytes.Length; // The L1 cache holds the decompressed value.
                bytes = PayloadCompressor.Decompress(bytes.Span, header.DecompressedLength);
            }

            // Other members of the same type are expected during a deployment, like another schema version.
            bool isSameType = isReadable && IsSameType(header, codec, found.ContentType, bytes);
            if (isReadable && !isSameType && header.TypeId != codec.TypeId)
            {
                events.Report(HybridCacheEventKind.TypeMismatch, call.KeyText, call.Tags);
                return null;
            }

            if (isSameType && IsSameFormat(header, codec))
            {
                long timeToLive = TimeMath.ToMilliseconds(found.TimeToLive);
                var entry = new TypedL1Entry<T>(call, header.ReloadInfo, size, sentAt, timeToLive)
                {
                    Version = found.Version,
                    Checksum = found.Flags,
                };
                if (!header.IsNull) value = entry.SetSerializedValue(codec, bytes, codec.Read(bytes));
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
    /// <param name="call">The call that stores the value.</param>
    /// <param name="value">The value.</param>
    /// <param name="lifetime">The time to live and the tags of the new entry.</param>
    /// <param name="now">The current time, on the clock by which entries expire.</param>
    /// <param name="isLoaded">Whether a factory can load the value again, for a reader with other members.</param>
    public SerializedValue<T> Serialize<T>(HybridCall call, T value, in EntryLifetime lifetime, long now, bool isLoaded)
    {
        if (call.IsLocalOnly) return CreateLocalOnly(call, value, EntryMarker.AnyType, size: 0, lifetime, now);

        bool isConsumed = false;
        try
        {
            // A lazy sequence that fails has lost the items before the failure.
            ValueCodec<T> codec = codecs.GetCodec<T>();
            isConsumed = true;
            value = codec.Materialize(value);
            isConsumed = false;

            // Callers share the original object only if it is immutable, and no other instance can deserialize a
            // different object. A shared object need not be serialized if it is not written to the cluster and has an
            // explicit LocalSize (its size need not be measured).
            bool isSameEverywhere = codec.IsLossless || !call.WritesCluster;
            bool isShared = value is null || (isSameEverywhere && codec.IsImmutable(value));
            bool needsSerialization =
                value is not null && (!isShared || call.WritesCluster || call.Options.LocalSize is null);
            var buffer = new ArrayBufferWriter<byte>();
            int schemaVersion = call.Options.SchemaVersion ?? 0;
            PayloadHeader header = new(codec.FormatId, codec.TypeId, schemaVersion, value is null, lifetime.ReloadInfo);
            header.Write(buffer);
            int start = buffer.WrittenCount;
            CheckedCopy<T>? exhausted = needsSerialization ? Write(codec, value, buffer) : null;
            CheckedCopy<T> copy = exhausted ?? new(value);
            if (exhausted is null && !isShared) copy = codec.Copy(value, buffer.WrittenMemory[start..]);
            if (copy.Loss is { } loss)
            {
                isConsumed = copy.IsOriginalConsumed;
                throw new LossyValueException(loss);
            }

            long size = buffer.WrittenCount;
            foreach (string tag in lifetime.Tags) size += Encoding.UTF8.GetByteCount(tag);
            var entry = new TypedL1Entry<T>(call, lifetime.ReloadInfo, size, now, lifetime.TimeToLive)
            {
                Checksum = ComputeChecksum(buffer.WrittenSpan),
            };
            T unconsumed = value;
            if (isShared) entry.SetSharedValue(value);
            else unconsumed = entry.SetSerializedValue(codec, buffer.WrittenSpan[start..].ToArray(), copy.Value);
            if (copy.IsOriginalConsumed) value = unconsumed;

            bool fits = buffer.WrittenCount - start <= maxPayloadBytes;
            if (!fits) events.Report(HybridCacheEventKind.TooLarge, call.KeyText, call.Tags);
            if (!fits || lifetime.TimeToLive <= 0) return new(entry, null, value);

            ReadOnlyMemory<byte> payload = buffer.WrittenMemory;
            if (ShouldCompress(call, payload.Length - start)
                && PayloadCompressor.TryCompress(header, payload.Span[start..], out ReadOnlyMemory<byte> compressed))
            {
                payload = compressed;
            }

            var timeToLive = TimeSpan.FromMilliseconds(lifetime.TimeToLive);
            var item = new CacheValue(payload, entry.Checksum, timeToLive)
            {
                Tags = lifetime.Tags,
                ContentType = isLoaded && value is not null ? codec.Shape.Text : null,
            };
            return new(entry, item, value);
        }
        catch (Exception error)
        {
            events.ReportSerializationFailure(typeof(T), call.KeyText, call.Tags, error);
            var failed = new SerializedValue<T>(null, null, value) { Error = error, IsConsumed = isConsumed };
            if (!IsImmutable(value)) return failed with { IsPrivate = true };

            // Other instances can load their own object, but would never see one that was set only here.
            if (error is not LossyValueException || !isLoaded || isConsumed) return failed;

            long size = call.Options.LocalSize ?? ObjectSizeEstimator.Estimate(value, maxPayloadBytes);
            return size <= maxPayloadBytes
                ? CreateLocalOnly(call, value, codecs.GetCodec<T>().TypeId, size, lifetime, now)
                : new(null, null, value);
        }
    }

    /// <summary>Returns whether a call's object is cached under a marker. If not, its value replaces it.</summary>
    public bool Accepts<T>(HybridCall call, EntryMarker marker) =>
        call.IsLocalOnly || marker.Header.TypeId == codecs.GetCodec<T>().TypeId;

    // Returns null, or the loss if the serializer has failed after it exhausted a sequence of the value.
    private static CheckedCopy<T>? Write<T>(ValueCodec<T> codec, T value, IBufferWriter<byte> target)
    {
        try
        {
            codec.Write(value, target);
            return null;
        }
        catch (Exception)
        {
            if (codec.FindExhaustion(value) is { } exhausted) return exhausted;
            throw;
        }
    }

    private static SerializedValue<T> CreateLocalOnly<T>(
        HybridCall call, T value, uint typeId, long size, in EntryLifetime lifetime, long now)
    {
        size += lifetime.Tags.Sum(Encoding.UTF8.GetByteCount);
        var entry = new TypedL1Entry<T>(call, lifetime.ReloadInfo, size, now, lifetime.TimeToLive);
        entry.SetSharedValue(value);
        return new(entry, lifetime.TimeToLive > 0 ? EntryMarker.CreateValue(typeId, lifetime) : null, value);
    }

    // Does not use the codec, whose creation may be what has failed.
    private static bool IsImmutable<T>(T value) =>
        !RuntimeHelpers.IsReferenceOrContainsReferences<T>() || ImmutabilityChecker.IsImmutable(value);

    private bool ShouldCompress(HybridCall call, int length) => length > compressionThreshold
        && call.WritesCluster
        && !call.Options.HasFlag(HybridCacheEntryFlags.DisableCompression);

    private static bool IsSameType<T>(
        in PayloadHeader header, ValueCodec<T> codec, string? contentType, ReadOnlyMemory<byte> bytes) =>
        header.IsNull ? header.TypeId == codec.TypeId : codec.CanRead(header.TypeId, contentType, bytes);

    private static bool IsSameFormat<T>(in PayloadHeader header, ValueCodec<T> codec) =>
        header.FormatId == codec.FormatId && (!header.IsNull || default(T) is null);

    private static uint ComputeChecksum(ReadOnlySpan<byte> bytes)
    {
        uint sum = 0;
        foreach (ulong word in MemoryMarshal.Cast<byte, ulong>(bytes)) sum = BitOperations.Crc32C(sum, word);
        foreach (byte rest in bytes[^(bytes.Length % sizeof(ulong))..]) sum = BitOperations.Crc32C(sum, rest);
        return sum;
    }
}

/// <summary>The forms in which the tiers store a value.</summary>
/// <param name="Entry">The L1 entry, or null if the value has no equal copy.</param>
/// <param name="Item">The item to store in the cluster, or null if the value must not be cached.</param>
/// <param name="Value">The original, or a copy if serialization has consumed a lazy sequence of the original.</param>
internal readonly record struct SerializedValue<T>(TypedL1Entry<T>? Entry, CacheValue? Item, T Value)
{
    /// <summary>Whether the value is mutable and has no equal copy, so that only one caller may receive it.</summary>
    public bool IsPrivate { get; init; }

    /// <summary>The reason why the value has no equal copy, or null.</summary>
    public Exception? Error { get; init; }

    /// <summary>Whether <see cref="Error"/> has also cost the original its items, so no caller may use it.</summary>
    public bool IsConsumed { get; init; }

    /// <summary>Throws the <see cref="Error"/>, if there is one.</summary>
    public void ThrowIfFailed()
    {
        if (Error is LossyValueException) throw new NotSupportedException(Error.Message);
        if (Error is not null) ExceptionDispatchInfo.Throw(Error);
    }
}
