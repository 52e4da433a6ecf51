using System.Buffers;
using System.Buffers.Binary;
using Pinyon.Peers.Details;

namespace Pinyon.Peering.Frames;

/// <summary>Encodes and decodes the message that carries a group's invalidation watermarks.</summary>
internal static class FloorsCodec
{
    // Wire format:
    //   header    group watermark u64 | watermark of other tags u64 | fields of newer versions …
    //   metadata  group name | number of tags u32 | for each tag: hash u64, watermark u64

    private const int OtherTagsAt = sizeof(ulong);
    private const int HeaderLength = OtherTagsAt + sizeof(ulong);
    private const int TagLength = 2 * sizeof(ulong);

    public static void Write(PeerFloors floors, IBufferWriter<byte> writer)
    {
        long meta = MessageWriter.SizeOf(floors.Group) + sizeof(uint) + (long)floors.Tags.Count * TagLength;
        var message = new MessageWriter(writer, HeaderLength, meta, payload: 0);
        message.Write(floors.All);
        message.Write(floors.OtherTags);
        message.Write((uint)meta);
        message.Write(floors.Group);
        message.Write((uint)floors.Tags.Count);
        foreach ((ulong tag, ulong version) in floors.Tags)
        {
            message.Write(tag);
            message.Write(version);
        }

        message.End();
    }

    /// <summary>
    /// Decodes and validates watermarks received from the network. The result does not reference the memory of
    /// <paramref name="message"/>.
    /// </summary>
    public static WireFault Read(ReadOnlyMemory<byte> message, out PeerFloors? floors)
    {
        floors = null;
        Span<byte> fields = stackalloc byte[HeaderLength];
        fields.Clear();
        var reader = new MessageReader(message, rest: null, fields);
        string group = reader.ReadName();
        WireFault fault = reader.ReadCount(PeerFloors.MaxTags, TagLength, out int count);
        if (fault is not WireFault.None) return fault;

        var tags = new KeyValuePair<ulong, ulong>[count];
        for (int i = 0; i < count; i++) tags[i] = new(reader.ReadUInt64(), reader.ReadUInt64());
        if (!reader.IsWhole) return WireFault.Malformed;

        floors = new PeerFloors(
            group,
            BinaryPrimitives.ReadUInt64LittleEndian(fields),
            BinaryPrimitives.ReadUInt64LittleEndian(fields[OtherTagsAt..]),
            tags);
        return WireFault.None;
    }
}
