using System.Buffers;
using System.Buffers.Binary;
using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>
/// Encodes and decodes the message that carries a group's invalidation watermarks: the versions at or below which the
/// group's entries count as removed.
/// </summary>
internal static class WatermarksCodec
{
    // Wire format:
    //   header    group watermark u64 | watermark of other tags u64 | fields of newer versions …
    //   metadata  group name | number of tags u32 | for each tag: hash u64, watermark u64

    private const int OtherTagsOffset = sizeof(ulong);
    private const int HeaderLength = OtherTagsOffset + sizeof(ulong);
    private const int TagLength = 2 * sizeof(ulong);

    public static void Write(GroupWatermarks watermarks, IBufferWriter<byte> writer)
    {
        long metadataLength =
            MessageWriter.SizeOf(watermarks.Group) + sizeof(uint) + (long)watermarks.Tags.Count * TagLength;
        var message = new MessageWriter(writer, HeaderLength, metadataLength, payloadLength: 0);
        message.Write(watermarks.All);
        message.Write(watermarks.OtherTags);
        message.Write((uint)metadataLength);
        message.Write(watermarks.Group);
        message.Write((uint)watermarks.Tags.Count);
        foreach ((ulong tag, ulong version) in watermarks.Tags)
        {
            message.Write(tag);
            message.Write(version);
        }

        message.Commit();
    }

    /// <summary>
    /// Decodes and validates watermarks received from the network. The result does not reference the memory of
    /// <paramref name="message"/>.
    /// </summary>
    public static ProtocolError Read(ReadOnlyMemory<byte> message, out GroupWatermarks? watermarks)
    {
        watermarks = null;
        Span<byte> fields = stackalloc byte[HeaderLength];
        fields.Clear();
        var reader = new MessageReader(message, streamedPayload: null, fields);
        string group = reader.ReadName();
        ProtocolError error = reader.ReadCount(GroupWatermarks.MaxTags, TagLength, out int count);
        if (error is not ProtocolError.None) return error;

        var tags = new KeyValuePair<ulong, ulong>[count];
        for (int i = 0; i < count; i++) tags[i] = new(reader.ReadUInt64(), reader.ReadUInt64());
        if (!reader.IsFullyRead) return ProtocolError.Malformed;

        watermarks = new GroupWatermarks(
            group,
            BinaryPrimitives.ReadUInt64LittleEndian(fields),
            BinaryPrimitives.ReadUInt64LittleEndian(fields[OtherTagsOffset..]),
            tags);
        return ProtocolError.None;
    }
}
