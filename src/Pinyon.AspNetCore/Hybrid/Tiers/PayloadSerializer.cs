using System.Buffers;
using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.ExceptionServices;
using System.Runtime.InteropServices;
using System.Text;
using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.AspNetCore.L1;
using Pinyon.AspNetCore.Serialization;
using Pinyon.AspNetCore.Serialization.Copying;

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
    /// <summary>More than an L1 entry counts besides its key and its value, unless it has long tags.</summary>
    private const int MaxEntryOverhead = 1024;

    /// <summary>
    /// Returns whether the L1 cache stores an entry of a size. A tree of objects that it would refuse is held as bytes.
    /// </summary>
    public Func<long, bool> FitsInL1 { private get; init; } = static _ => true;

    /// <summary>Deserializes a payload that was read from the cluster, and creates an L1 entry for it.</summary>
    /// <returns>The entry, or null if the payload cannot be deserialized as <typeparamref name="T"/>.</returns>
    public HybridEntry<T>? Deserialize<T>(HybridCall call, in CacheEntry found, long size, long sentAt, out T value)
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

            long otherBytes = size - bytes.Length;
            if (isReadable && header.DecompressedLength != 0)
            {
                bytes = PayloadCompressor.Decompress(header, bytes.Span);
            }

            // Other members of the same type are expected during a deployment, like another schema version.
            bool isSameType = isReadable && IsSameType(header, codec, found.ContentType, bytes);
            if (isReadable && !isSameType && !codec.IsOwnType(header.TypeId))
            {
                events.Report(HybridCacheEventKind.TypeMismatch, call.KeyText, call.Tags);
                return null;
            }

            if (isSameType && IsSameFormat(header, codec))
            {
                if (!header.IsNull) value = codec.Read(bytes);
                L1Value<T> held = header.IsNull ? default : HoldDeserialized(call, codec, value, bytes);
                long timeToLive = TimeMath.ToMilliseconds(found.TimeToLive);
                return new HybridEntry<T>(call, header.ReloadInfo, held, otherBytes, sentAt, timeToLive)
                {
                    Version = found.Version,
                    Checksum = found.Flags,
                };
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
    /// <param name="isLoaded">Whether a factory has returned the value, so each instance can load its own.</param>
    public SerializedValue<T> Serialize<T>(HybridCall call, T value, in EntryLifetime lifetime, long now, bool isLoaded)
    {
        if (call.IsLocalOnly)
        {
            return CreateLocalOnly(call, value, L1Value<T>.Share(value, size: 0), EntryMarker.AnyType, lifetime, now);
        }

        bool isConsumed = false;
        ValueCodec<T>? codec = null;
        PooledBuffer? buffer = new();
        try
        {
            // 1. Run a lazy sequence. One that fails has lost the items before the failure.
            codec = codecs.GetCodec<T>();
            isConsumed = true;
            value = codec.Materialize(value);
            isConsumed = false;

            // 2. Write the payload, and make the L1 entry's own form of the value.
            int schemaVersion = call.Options.SchemaVersion ?? 0;
            PayloadHeader header = new(codec.FormatId, codec.TypeId, schemaVersion, value is null, lifetime.ReloadInfo);
            header.Write(buffer);
            int start = buffer.WrittenCount;
            CheckedCopy<T> copy = WriteValue(call, codec, value, buffer, out L1Value<T> held);
            if (copy.Loss is { } loss)
            {
                isConsumed = copy.IsOriginalConsumed;
                throw new LossyValueException(loss);
            }

            if (copy.IsOriginalConsumed) value = copy.Value;
            long otherBytes = start + lifetime.Tags.Sum(Encoding.UTF8.GetByteCount);
            var entry = new HybridEntry<T>(call, lifetime.ReloadInfo, held, otherBytes, now, lifetime.TimeToLive)
            {
                Checksum = ComputeChecksum(buffer.WrittenSpan),
            };
            bool fits = buffer.WrittenCount - start <= maxPayloadBytes;
            if (!fits) events.Report(HybridCacheEventKind.TooLarge, call.KeyText, call.Tags);
            if (!fits || lifetime.TimeToLive <= 0) return new(entry, null, value);

            // 3. Create the item for the cluster, which takes over the buffer.
            if (ShouldCompress(call, buffer.WrittenCount - start)
                && PayloadCompressor.TryCompress(header, buffer.WrittenSpan[start..]) is { } compressed)
            {
                buffer.Dispose();
                buffer = compressed;
            }

            var item = new CacheValue(bytes: default, entry.Checksum, TimeSpan.FromMilliseconds(lifetime.TimeToLive))
            {
                Tags = lifetime.Tags,
                ContentType = value is not null ? codec.Shape.Text : null,
            };
            if (!call.WritesCluster) return new(entry, item, value);

            var result = new SerializedValue<T>(entry, item with { Bytes = buffer.WrittenMemory }, value)
            {
                Buffer = buffer,
            };
            buffer = null;
            return result;
        }
        catch (Exception error)
        {
            // Other instances can load their own object, but would never see one that was set only here.
            string? obstacle = null;
            long maxBytes = Math.Max(maxPayloadBytes, call.Options.LocalSize ?? 0);
            bool mayKeep = isLoaded && !isConsumed;
            if (mayKeep && codec is not null && L1Value<T>.TryHoldLocal(value, maxBytes, out var held, out obstacle))
            {
                events.ReportLocalObject(typeof(T), call.KeyText, call.Tags, error);
                return CreateLocalOnly(call, value, held, codec.TypeId, lifetime, now);
            }

            events.ReportSerializationFailure(typeof(T), call.KeyText, call.Tags, error, obstacle);
            return new(null, null, value) { Error = error, IsConsumed = isConsumed, IsPrivate = !IsImmutable(value) };
        }
        finally
        {
            buffer?.Dispose();
        }
    }

    /// <summary>Returns whether a call's object is cached under a marker. If not, its value replaces it.</summary>
    public bool Accepts<T>(HybridCall call, EntryMarker marker) =>
        call.IsLocalOnly || codecs.GetCodec<T>().IsOwnType(marker.Header.TypeId);

    // Appends a value to the payload, and returns its loss, or the copy that has to replace a consumed original.
    private CheckedCopy<T> WriteValue<T>(
        HybridCall call, ValueCodec<T> codec, T value, PooledBuffer buffer, out L1Value<T> held)
    {
        held = default;
        if (value is null) return default;

        // Callers share the original object only if it is immutable, and no other instance can deserialize a
        // different object. A shared object need not be serialized if it is not written to the cluster and has an
        // explicit LocalSize (its size need not be measured).
        int start = buffer.WrittenCount;
        if ((codec.IsLossless || !call.WritesCluster) && codec.IsImmutable(value))
        {
            bool needsSerialization = call.WritesCluster || call.Options.LocalSize is null;
            CheckedCopy<T>? failure = needsSerialization ? Write(codec, value, buffer) : null;
            held = L1Value<T>.Share(value, buffer.WrittenCount - start);
            return failure ?? default;
        }

        // The copy is serialized, so that both tiers agree even if another thread modifies the original.
        if (codec.Copier is { } copier && copier.TryCopyOriginal(value, out T tree, out long size))
        {
            codec.Write(tree, buffer);
            ReadOnlySpan<byte> written = buffer.WrittenSpan[start..];
            if (codec.IsImmutable(tree)) held = L1Value<T>.Share(tree, written.Length);
            else if (CanHoldTree(call, size)) held = L1Value<T>.Copy(copier, tree, size);
            else held = L1Value<T>.Deserialize(codec, written.ToArray());
            return default;
        }

        if (Write(codec, value, buffer) is { } exhausted) return exhausted;

        // A deserialized object may refer to its bytes, so these must not be pooled.
        byte[] bytes = buffer.WrittenSpan[start..].ToArray();
        if (!codec.ComparesCopies)
        {
            held = L1Value<T>.Deserialize(codec, bytes);
            return default;
        }

        CheckedCopy<T> copy = codec.Compare(value, bytes);
        if (copy.Loss is null) held = HoldDeserialized(call, codec, copy.Value, bytes);
        return copy;
    }

    private L1Value<T> HoldDeserialized<T>(HybridCall call, ValueCodec<T> codec, T value, ReadOnlyMemory<byte> bytes)
    {
        var held = L1Value<T>.OfDeserialized(codec, value, bytes, mayCopy: call.WritesL1);
        bool isRefusedTree = held.Copier is TreeCopier<T> && !CanHoldTree(call, held.Size);
        return isRefusedTree ? L1Value<T>.Deserialize(codec, bytes) : held;
    }

    private bool CanHoldTree(HybridCall call, long size) =>
        FitsInL1((call.Options.LocalSize ?? size) + (sizeof(char) * call.KeyText.Length) + MaxEntryOverhead);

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
        HybridCall call, T value, L1Value<T> held, uint typeId, in EntryLifetime lifetime, long now)
    {
        long tagBytes = lifetime.Tags.Sum(Encoding.UTF8.GetByteCount);
        var entry = new HybridEntry<T>(call, lifetime.ReloadInfo, held, tagBytes, now, lifetime.TimeToLive);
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
        header.IsNull ? codec.IsOwnType(header.TypeId) : codec.CanRead(header.TypeId, contentType, bytes);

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
/// <param name="Entry">The L1 entry, or null if the value can be neither copied nor shared.</param>
/// <param name="Item">The item to store in the cluster, or null if the value must not be cached.</param>
/// <param name="Value">The original, or a copy if serialization has consumed a lazy sequence of the original.</param>
internal readonly record struct SerializedValue<T>(HybridEntry<T>? Entry, CacheValue? Item, T Value)
{
    /// <summary>Whether the value is mutable and has no equal copy, so that only one caller may receive it.</summary>
    public bool IsPrivate { get; init; }

    /// <summary>The reason why the value has no equal copy, or null.</summary>
    public Exception? Error { get; init; }

    /// <summary>Whether <see cref="Error"/> has also cost the original its items, so no caller may use it.</summary>
    public bool IsConsumed { get; init; }

    /// <summary>
    /// Holds the bytes of <see cref="Item"/>. Dispose it after a successful write only, because a request that has
    /// failed or was cancelled can still be reading them.
    /// </summary>
    public PooledBuffer? Buffer { get; init; }

    /// <summary>Throws the <see cref="Error"/>, if there is one.</summary>
    public void ThrowIfFailed()
    {
        if (Error is LossyValueException) throw new NotSupportedException(Error.Message);
        if (Error is not null) ExceptionDispatchInfo.Throw(Error);
    }
}
