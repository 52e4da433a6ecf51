using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using MessagePack;
using Microsoft.Extensions.Caching.Hybrid;

namespace Prices;

/// <summary>Creates a MessagePack serializer for each type that has <see cref="MessagePackObjectAttribute"/>.</summary>
internal sealed class MessagePackSerializers : IHybridCacheSerializerFactory
{
    public bool TryCreateSerializer<T>([NotNullWhen(true)] out IHybridCacheSerializer<T>? serializer)
    {
        serializer = typeof(T).IsDefined(typeof(MessagePackObjectAttribute), inherit: false) ? new Packed<T>() : null;
        return serializer is not null;
    }

    private sealed class Packed<T> : IHybridCacheSerializer<T>
    {
        public T Deserialize(ReadOnlySequence<byte> source) => MessagePackSerializer.Deserialize<T>(source);

        public void Serialize(T value, IBufferWriter<byte> target) => MessagePackSerializer.Serialize(target, value);
    }
}
