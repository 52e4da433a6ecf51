using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Wire format: rank u8.</summary>
internal sealed class FallbackRedirectCodec : DetailCodec<FallbackRedirect>
{
    public override FallbackRedirect? Read(ref MessageReader message) =>
        new(Rank: message.ReadByte());

    protected override void Write(FallbackRedirect detail, ref MessageWriter message)
    {
        message.Write((byte)detail.Rank);
    }
}
