using System.Buffers;
using System.Buffers.Binary;
using Google.Protobuf.Reflection;
using Pinyon.Server.Api;

namespace Pinyon.Server.Grpc.Calls;

/// <summary>
/// Takes the value out of the messages of a write before the gRPC library parses them. The library would copy it into
/// a new array, whereas the cache can read it from the request's pooled body.
/// </summary>
internal static class ValueExtractor
{
    private const int PrefixLength = GrpcRequestReader.PrefixLength;

    /// <summary>Joins the parts of the value within the body, and copies everything else.</summary>
    /// <param name="body">The messages with their prefixes, which <see cref="RequestInspector"/> has accepted.</param>
    /// <param name="valueField">The field in which each message has its part of the value.</param>
    /// <param name="messages">Receives the first message and each later one that has other fields.</param>
    /// <returns>The value, which is a slice of <paramref name="body"/>.</returns>
    /// <exception cref="ApiException">The other fields are too long.</exception>
    public static ReadOnlyMemory<byte> Extract(Memory<byte> body, FieldDescriptor valueField, ByteWriter messages)
    {
        int valueStart = 0;
        int valueLength = 0;
        for (int next = 0; next < body.Length;)
        {
            int start = next + PrefixLength;
            next = start + BinaryPrimitives.ReadInt32BigEndian(body.Span[(next + 1)..]);
            ReadOnlySpan<byte> message = body.Span[start..next];
            (int fieldStart, int partStart, int fieldEnd) = FindLast(message, valueField);
            WriteMessage(message[..fieldStart], message[fieldEnd..], messages);

            // The first part stays in place. Later parts move back over bytes that have already been read.
            if (valueLength == 0) valueStart = start + partStart;
            else message[partStart..fieldEnd].CopyTo(body.Span[(valueStart + valueLength)..]);
            valueLength += fieldEnd - partStart;
        }

        return body.Slice(valueStart, valueLength);
    }

    // If a field occurs more than once, the last occurrence counts. A missing field is an empty one at the start.
    private static (int Start, int ContentsStart, int End) FindLast(ReadOnlySpan<byte> message, FieldDescriptor wanted)
    {
        (int, int, int) found = default;
        for (ReadOnlySpan<byte> rest = message; !rest.IsEmpty;)
        {
            int start = message.Length - rest.Length;
            FieldDescriptor field = RequestInspector.ReadField(ref rest, wanted.ContainingType, out var contents);
            int end = message.Length - rest.Length;
            if (field == wanted) found = (start, end - contents.Length, end);
        }

        return found;
    }

    private static void WriteMessage(ReadOnlySpan<byte> before, ReadOnlySpan<byte> after, ByteWriter messages)
    {
        int length = before.Length + after.Length;
        if (length == 0 && messages.WrittenCount > 0) return;
        if (messages.WrittenCount + length > GrpcRequestReader.MaxOverheadBytes)
        {
            throw new ApiException(
                ApiError.TooLarge,
                $"A request has at most {GrpcRequestReader.MaxOverheadBytes} bytes in addition to its value.");
        }

        Span<byte> prefix = messages.GetSpan(PrefixLength + length);
        prefix[0] = 0;
        BinaryPrimitives.WriteInt32BigEndian(prefix[1..], length);
        messages.Advance(PrefixLength);
        messages.Write(before);
        messages.Write(after);
    }
}
