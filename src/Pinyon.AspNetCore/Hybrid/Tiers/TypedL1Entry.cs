using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Pinyon.AspNetCore.Serialization;

namespace Pinyon.AspNetCore.Hybrid.Tiers;

/// <summary>
/// An in-process (L1) cache entry with a typed value. The value is held as an object if it can be shared or
/// shallow-copied, and otherwise as bytes that are deserialized for each caller.
/// </summary>
internal sealed class TypedL1Entry<T>(
    HybridCall call, EntryReloadInfo? reloadInfo, long payloadSize, long now, long timeToLive)
    : L1Entry(call, reloadInfo, payloadSize, now, timeToLive)
{
    /// <summary>The most bytes of a message's headers that an entry retains, to avoid copying its value.</summary>
    private const int MaxUnusedBytes = 128;

    private ValueCodec<T>? _codec;
    private ReadOnlyMemory<byte> _serialized;
    private CloneStrategy _cloneStrategy = CloneStrategy.SameInstance;
    private T _value = default!;

    /// <summary>Sets the entry's value to an immutable object, which all callers will share.</summary>
    public void SetSharedValue(T value) => _value = value;

    /// <summary>
    /// Sets the entry's value from its serialized form, and an object that was just deserialized from that form.
    /// </summary>
    /// <returns>A deserialized object that the caller may use and modify.</returns>
    public T SetSerializedValue(ValueCodec<T> codec, ReadOnlyMemory<byte> serialized, T value)
    {
        bool isDerived = codec.CloneStrategy is CloneStrategy.ShallowCopy && value?.GetType() != typeof(T);
        _cloneStrategy = isDerived ? CloneStrategy.Deserialize : codec.CloneStrategy;
        if (codec.IsImmutable(value)) _cloneStrategy = CloneStrategy.SameInstance;
        if (_cloneStrategy is CloneStrategy.Deserialize)
        {
            _codec = codec;
            _serialized = IsPartOfLargerBuffer(serialized) ? serialized.ToArray() : serialized;
        }
        else
        {
            _value = value;
        }

        return _cloneStrategy is CloneStrategy.ShallowCopy ? (T)CloneStrategySelector.ShallowCopy(value!) : value;
    }

    /// <summary>
    /// Gets the value for one caller, copying it if the type is mutable. Also marks the entry as recently read, which
    /// delays its eviction.
    /// </summary>
    /// <returns>False if deserializing the copy threw an exception.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryRead(out T value)
    {
        if (!IsVisited) IsVisited = true;
        value = _value;
        return _cloneStrategy is CloneStrategy.SameInstance || TryCopy(ref value);
    }

    /// <summary>
    /// Returns whether retaining <paramref name="bytes"/> would also retain memory that the entry's size does not
    /// count, such as the other values of a reply to a batch.
    /// </summary>
    private static bool IsPartOfLargerBuffer(ReadOnlyMemory<byte> bytes) =>
        !MemoryMarshal.TryGetArray(bytes, out ArraySegment<byte> part)
        || part.Array!.Length - part.Count > MaxUnusedBytes;

    private bool TryCopy(ref T value)
    {
        try
        {
            value = _codec is null ? (T)CloneStrategySelector.ShallowCopy(value!) : _codec.Read(_serialized);
            return true;
        }
        catch (Exception)
        {
            // Treat a failed copy as a miss, without reporting it. The caller then fetches the entry from the cluster
            // again, and reports the error if that deserialization also fails.
            return false;
        }
    }
}
