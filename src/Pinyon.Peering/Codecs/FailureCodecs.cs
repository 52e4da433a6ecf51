using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Wire format: message (string).</summary>
internal sealed class ErrorCodec : DetailCodec<PeerError>
{
    public override PeerError? Read(ref MessageReader message) => new(message.ReadText());

    protected override void Write(PeerError detail, ref MessageWriter message) => message.Write(detail.Message);
}

/// <summary>Wire format: clock u64.</summary>
internal sealed class ClockRejectionCodec : DetailCodec<ClockRejection>
{
    public override ClockRejection? Read(ref MessageReader message) => new(message.ReadUInt64());

    protected override void Write(ClockRejection detail, ref MessageWriter message) => message.Write(detail.Clock);
}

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
