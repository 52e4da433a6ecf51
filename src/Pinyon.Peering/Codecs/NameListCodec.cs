using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Wire format: length in bytes u32 | for each name: length u16 | name.</summary>
internal sealed class NameListCodec : DetailCodec<NameList>
{
    public override NameList? Read(ref MessageReader message) => new(message.ReadBytes(message.ReadClampedInt32()));

    protected override void Write(NameList detail, ref MessageWriter message)
    {
        message.Write((uint)detail.Encoded.Length);
        message.Write(detail.Encoded.Span);
    }
}
