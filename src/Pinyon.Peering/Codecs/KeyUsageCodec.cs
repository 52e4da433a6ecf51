using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Wire format: is hot u8 | number of lease holders u32 | the name of each (string).</summary>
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
        return new KeyUsage(isHot, names);
    }

    protected override void Write(KeyUsage detail, ref MessageWriter message)
    {
        message.Write(detail.IsHot);
        message.Write((uint)detail.LeaseHolders.Count);
        foreach (string name in detail.LeaseHolders) message.Write(name);
    }
}
