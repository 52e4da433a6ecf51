using System.Buffers;

namespace Pinyon.Peering.Tests.Bulk;

internal static class Bytes
{
    /// <summary>Returns the bytes that a codec writes for a message.</summary>
    public static byte[] Of<T>(T message, Action<T, IBufferWriter<byte>> write)
    {
        var writer = new ArrayBufferWriter<byte>();
        write(message, writer);
        return writer.WrittenSpan.ToArray();
    }
}
