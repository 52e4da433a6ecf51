using System.Collections.Immutable;
using System.Runtime.InteropServices;
using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Encodes and decodes the tags of an item or of a scanned entry. A default array means no tags.</summary>
internal static class TagsCodec
{
    // Wire format: count u8 | for each tag: length u8 | tag

    /// <summary>Returns the encoded size of the tags in bytes.</summary>
    public static int SizeOf(ImmutableArray<ReadOnlyMemory<byte>> tags)
    {
        int size = 1;
        foreach (ReadOnlyMemory<byte> tag in tags.AsSpan()) size += 1 + tag.Length;
        return size;
    }

    public static void Write(ImmutableArray<ReadOnlyMemory<byte>> tags, ref MessageWriter message)
    {
        message.Write(checked((byte)tags.AsSpan().Length));
        foreach (ReadOnlyMemory<byte> tag in tags.AsSpan())
        {
            message.Write(checked((byte)tag.Length));
            message.Write(tag.Span);
        }
    }

    public static ImmutableArray<ReadOnlyMemory<byte>> Read(ref MessageReader message, out ProtocolError error)
    {
        int count = message.ReadByte();
        error = count > PeerItem.MaxTags ? ProtocolError.TooManyTags : ProtocolError.None;
        if (count == 0 || error is not ProtocolError.None) return default;

        var tags = new ReadOnlyMemory<byte>[count];
        for (int i = 0; i < tags.Length && error is ProtocolError.None; i++)
        {
            tags[i] = message.ReadBytes(message.ReadByte());
            error = tags[i].IsEmpty ? ProtocolError.BadTag : ProtocolError.None;
        }

        return ImmutableCollectionsMarshal.AsImmutableArray(tags);
    }
}
