using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Wire format: uses hash tags u8.</summary>
internal sealed class KeyWatchCodec : DetailCodec<KeyWatch>
{
    public override KeyWatch? Read(ref MessageReader message) => new(message.ReadBoolean());

    protected override void Write(KeyWatch detail, ref MessageWriter message) => message.Write(detail.UsesHashTags);
}
