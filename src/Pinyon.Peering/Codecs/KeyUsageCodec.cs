using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>
/// Wire format: is hot u8 | number of lease holders u32 | the name of each (string) | length u32 | tags |
/// is negative u8 | miss cause u8 | seconds missing u32.
/// </summary>
internal sealed class KeyUsageCodec : DetailCodec<KeyUsage>
{
    public override KeyUsage? Read(ref MessageReader message)
    {
        bool isHot = message.ReadBoolean();
        if (message.ReadCount(RequestCodec.MaxItems, sizeof(ushort), out int count) is not ProtocolError.None)
        {
            return null;
        }

        var names = new string[count];
        for (int i = 0; i < names.Length; i++) names[i] = message.ReadText();
        var usage = new KeyUsage(isHot, names)
        {
            Length = message.ReadUInt32(),
            Tags = TagsCodec.Read(ref message, out ProtocolError error),
            IsNegative = message.ReadBoolean(),
            MissCause = (MissCause)message.ReadByte(),
            MissingSeconds = message.ReadUInt32(),
        };
        return error is ProtocolError.None && Enum.IsDefined(usage.MissCause) ? usage : null;
    }

    protected override void Write(KeyUsage detail, ref MessageWriter message)
    {
        message.Write(detail.IsHot);
        message.Write((uint)detail.LeaseHolders.Count);
        foreach (string name in detail.LeaseHolders) message.Write(name);
        message.Write(detail.Length);
        TagsCodec.Write(detail.Tags, ref message);
        message.Write(detail.IsNegative);
        message.Write((byte)detail.MissCause);
        message.Write(detail.MissingSeconds);
    }
}
