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
    //             | number of key prefixes u32 | for each prefix: length u8, prefix, watermark u64

    private const int OtherTagsOffset = sizeof(ulong);
    private const int HeaderLength = OtherTagsOffset + sizeof(ulong);
    private const int TagLength = 2 * sizeof(ulong);

    /// <summary>The encoded size of a prefix watermark, not counting the bytes of the prefix.</summary>
    private const int PrefixFieldsLength = 1 + sizeof(ulong);

    public static void Write(GroupWatermarks watermarks, IBufferWriter<byte> writer)
    {
        long tagsLength = sizeof(uint) + (long)watermarks.Tags.Count * TagLength;
        long prefixesLength = sizeof(uint) + watermarks.Prefixes.Sum(prefix => PrefixFieldsLength + prefix.Key.Length);
        long metadataLength = MessageWriter.SizeOf(watermarks.Group) + tagsLength + prefixesLength;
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

        message.Write((uint)watermarks.Prefixes.Count);
        foreach ((byte[] prefix, ulong version) in watermarks.Prefixes)
        {
            message.Write(checked((byte)prefix.Length));
            message.Write(prefix);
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
        error = reader.ReadCount(GroupWatermarks.MaxPrefixes, PrefixFieldsLength, out count);
        if (error is not ProtocolError.None) return error;

        var prefixes = new KeyValuePair<byte[], ulong>[count];
        for (int i = 0; i < count; i++)
        {
            prefixes[i] = new(reader.ReadBytes(reader.ReadByte()).ToArray(), reader.ReadUInt64());
        }

        if (!reader.IsFullyRead) return ProtocolError.Malformed;
        if (Array.Exists(prefixes, prefix => prefix.Key.Length == 0)) return ProtocolError.EmptyKey;

        watermarks = new GroupWatermarks(
            group,
            BinaryPrimitives.ReadUInt64LittleEndian(fields),
            BinaryPrimitives.ReadUInt64LittleEndian(fields[OtherTagsOffset..]),
            tags)
        {
            Prefixes = prefixes,
        };
        return ProtocolError.None;
    }
}
