using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Wire format: length i64 | time to idle ms i64.</summary>
internal sealed class EntryMetadataCodec : DetailCodec<PeerEntryMetadata>
{
    public override PeerEntryMetadata? Read(ref MessageReader message)
    {
        var metadata = new PeerEntryMetadata(message.ReadInt64(), message.ReadInt64());
        return (metadata.Length | metadata.TimeToIdle) < 0 ? null : metadata;
    }

    protected override void Write(PeerEntryMetadata detail, ref MessageWriter message)
    {
        message.Write(detail.Length);
        message.Write(detail.TimeToIdle);
    }
}
