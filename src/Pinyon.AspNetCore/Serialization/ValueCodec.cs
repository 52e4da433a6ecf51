using System.Buffers;
using System.Text;
using Pinyon.Routing;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>
/// Serializes and deserializes the cached values of one type. Exceptions from the underlying serializer propagate to
/// the caller.
/// </summary>
/// <param name="formatName">The name of the serialization format. It must be the same in every process.</param>
/// <param name="write">Serializes a value to a buffer writer.</param>
/// <param name="read">Deserializes a value from bytes.</param>
internal sealed class ValueCodec<T>(
    string formatName, Action<T, IBufferWriter<byte>> write, Func<ReadOnlyMemory<byte>, T> read)
{
    /// <summary>
    /// The hash of the format name. It is stored in each payload's header, so that a reader can detect a value that
    /// another serializer wrote.
    /// </summary>
    public uint FormatId { get; } = (uint)MemberHash.Of(Encoding.UTF8.GetBytes(formatName));

    /// <summary>
    /// How a cached value of this type is returned to multiple callers: as the same instance, as a shallow copy, or
    /// deserialized again.
    /// </summary>
    public CloneStrategy CloneStrategy { get; } = CloneStrategySelector.Select<T>();

    public void Write(T value, IBufferWriter<byte> target) => write(value, target);

    public ReadOnlyMemory<byte> ToBytes(T value)
    {
        var buffer = new ArrayBufferWriter<byte>();
        write(value, buffer);
        return buffer.WrittenMemory;
    }

    public T Read(ReadOnlyMemory<byte> bytes) => read(bytes);
}
