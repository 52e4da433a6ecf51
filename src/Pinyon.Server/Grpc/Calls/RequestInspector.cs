using System.Runtime.InteropServices;
using System.Text.Unicode;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Pinyon.Server.Api;

namespace Pinyon.Server.Grpc.Calls;

/// <summary>Validates and measures an encoded request message without allocating memory.</summary>
/// <remarks>
/// The generated parser cannot be given an untrusted message directly. It would turn 4 MB of one-byte keys into 100 MB
/// of objects, and would ignore an unknown field, even if the field is the condition of a write.
/// </remarks>
internal static class RequestInspector
{
    /// <summary>The estimated memory of a parsed field apart from its contents.</summary>
    private const int BytesPerField = 64;

    private const int MaxVarintLength = 10;

    /// <summary>Inspects a message whose fields are integers, booleans, strings, bytes and other messages.</summary>
    /// <exception cref="ApiException">The message is malformed, or has an unknown field.</exception>
    public static RequestShape Inspect(ReadOnlySpan<byte> message, MessageDescriptor type)
    {
        int keys = 0;
        long objectBytes = 0;
        while (!message.IsEmpty)
        {
            FieldDescriptor field = ReadField(ref message, type, out ReadOnlySpan<byte> contents);
            objectBytes += BytesPerField + InspectContents(contents, field);
            if (field.IsRepeated) keys++;
        }

        return new RequestShape(keys, objectBytes);
    }

    /// <summary>Removes the first field from a message.</summary>
    /// <param name="message">The remaining fields of the message.</param>
    /// <param name="type">The type of the message.</param>
    /// <param name="contents">The bytes of the field's string or message. They are empty for a number.</param>
    /// <inheritdoc cref="Inspect" path="/exception"/>
    public static FieldDescriptor ReadField(
        scoped ref ReadOnlySpan<byte> message, MessageDescriptor type, out ReadOnlySpan<byte> contents)
    {
        FieldDescriptor field = ReadTag(ref message, type);
        ulong number = ReadVarint(ref message, type);
        ulong length = HasLength(field) ? number : 0;
        if (length > (ulong)message.Length) throw Malformed(type);

        contents = message[..(int)length];
        message = message[(int)length..];
        return field;
    }

    private static long InspectContents(ReadOnlySpan<byte> contents, FieldDescriptor field) => field.FieldType switch
    {
        FieldType.Message => Inspect(contents, field.MessageType).ObjectBytes,
        FieldType.String when Utf8.IsValid(contents) => (long)contents.Length * sizeof(char),
        FieldType.String => throw ApiException.Invalid($"The field {field.FullName} is not valid UTF-8."),
        _ => 0,
    };

    private static FieldDescriptor ReadTag(ref ReadOnlySpan<byte> message, MessageDescriptor type)
    {
        ulong tag = ReadVarint(ref message, type);
        if (tag > int.MaxValue) throw Malformed(type);

        int number = WireFormat.GetTagFieldNumber((uint)tag);
        FieldDescriptor field = type.FindFieldByNumber(number) ?? throw ApiException.Invalid(
            $"{type.Name} has no field {number} on this node. Use the cache.proto of the node's version.");
        var expected = HasLength(field) ? WireFormat.WireType.LengthDelimited : WireFormat.WireType.Varint;
        return WireFormat.GetTagWireType((uint)tag) == expected ? field : throw Malformed(type);
    }

    private static ulong ReadVarint(ref ReadOnlySpan<byte> message, MessageDescriptor type)
    {
        ulong value = 0;
        for (int i = 0; i < Math.Min(message.Length, MaxVarintLength); i++)
        {
            value |= (ulong)(message[i] & 0x7F) << (7 * i);
            if (message[i] >= 0x80) continue;
            message = message[(i + 1)..];
            return value;
        }

        throw Malformed(type);
    }

    private static bool HasLength(FieldDescriptor field) =>
        field.FieldType is FieldType.String or FieldType.Bytes or FieldType.Message;

    private static ApiException Malformed(MessageDescriptor type) =>
        ApiException.Invalid($"The request is not a valid encoding of {type.FullName}.");
}

/// <summary>The size of a request message after parsing, as <see cref="RequestInspector"/> predicts it.</summary>
/// <param name="Keys">The number of keys or items of a batch.</param>
/// <param name="ObjectBytes">The memory for the message's objects and strings, without its keys and values.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct RequestShape(int Keys, long ObjectBytes);
