using System.Buffers;
using Google.Protobuf;
using Microsoft.Extensions.Caching.Hybrid;

namespace Prices;

/// <summary>Serializes cached values of a generated Protocol Buffers message type.</summary>
internal sealed class ProtobufSerializer<T> : IHybridCacheSerializer<T>
    where T : IMessage<T>, new()
{
    private readonly MessageParser<T> _parser = new(() => new T());

    public T Deserialize(ReadOnlySequence<byte> source) => _parser.ParseFrom(source);

    public void Serialize(T value, IBufferWriter<byte> target) => value.WriteTo(target);
}
