using System.Runtime.CompilerServices;
using Pinyon.AspNetCore.Serialization;

namespace Pinyon.AspNetCore.Hybrid.Levels;

/// <summary>An entry with its value: as an object if callers can share or clone that, else as bytes.</summary>
internal sealed class LocalValue<T>(HybridCall call, Reload? reload, long bytes, long now, long timeToLive)
    : LocalEntry(call, reload, bytes, now, timeToLive)
{
    private ValueCodec<T>? _codec;
    private ReadOnlyMemory<byte> _bytes;
    private Sharing _sharing = Sharing.SameInstance;
    private T _value = default!;

    /// <summary>Keeps an object that cannot change.</summary>
    public void Share(T value) => _value = value;

    /// <summary>Keeps a value that has come as bytes. Throws what its serializer throws.</summary>
    /// <returns>The value for the first caller.</returns>
    public T Keep(ValueCodec<T> codec, ReadOnlyMemory<byte> serialized)
    {
        T value = codec.Read(serialized);
        bool isDerived = codec.Sharing is Sharing.Clone && value?.GetType() != typeof(T);
        _sharing = isDerived ? Sharing.Deserialize : codec.Sharing;
        if (_sharing is Sharing.Deserialize) (_codec, _bytes) = (codec, serialized);
        else _value = value;
        return _sharing is Sharing.Clone ? (T)Sharings.Clone(value!) : value;
    }

    /// <summary>The value for one more caller.</summary>
    /// <returns>False: its serializer, which has read it before, fails now.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryRead(out T value)
    {
        if (!IsUsed) IsUsed = true;
        value = _value;
        return _sharing is Sharing.SameInstance || TryCopy(ref value);
    }

    private bool TryCopy(ref T value)
    {
        try
        {
            value = _codec is null ? (T)Sharings.Clone(value!) : _codec.Read(_bytes);
            return true;
        }
        catch (Exception)
        {
            return false;   // it is fetched anew, and a failure then is reported
        }
    }
}
