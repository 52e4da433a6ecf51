using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Wire format: message (string).</summary>
internal sealed class ErrorCodec : DetailCodec<PeerError>
{
    public override PeerError? Read(ref MessageReader message) => new(message.ReadText());

    protected override void Write(PeerError detail, ref MessageWriter message) => message.Write(detail.Message);
}
