using System.Buffers;
using System.Text;
using Pinyon.Routing;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>Values of one type as bytes, and back. Both ways throw what their serializer throws.</summary>
/// <param name="name">Names the format, alike in all processes.</param>
/// <param name="write">Serializes.</param>
/// <param name="read">Deserializes.</param>
internal sealed class ValueCodec<T>(
    string name, Action<T, IBufferWriter<byte>> write, Func<ReadOnlyMemory<byte>, T> read)
{
    /// <summary>The format, as payloads name it.</summary>
    public uint Id { get; } = (uint)MemberHash.Of(Encoding.UTF8.GetBytes(name));

    /// <summary>How one value is given to many callers.</summary>
    public Sharing Sharing { get; } = Sharings.Of<T>();

    public void Write(T value, IBufferWriter<byte> target) => write(value, target);

    public ReadOnlyMemory<byte> ToBytes(T value)
    {
        var buffer = new ArrayBufferWriter<byte>();
        write(value, buffer);
        return buffer.WrittenMemory;
    }

    public T Read(ReadOnlyMemory<byte> bytes) => read(bytes);
}
