using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Wire format: at least one tag, as <see cref="TagsCodec"/> writes them.</summary>
internal sealed class EntryTagsCodec : DetailCodec<EntryTags>
{
    public override EntryTags? Read(ref MessageReader message)
    {
        var detail = new EntryTags(TagsCodec.Read(ref message, out ProtocolError error));
        return error is ProtocolError.None && !detail.Tags.IsDefault ? detail : null;
    }

    protected override void Write(EntryTags detail, ref MessageWriter message) =>
        TagsCodec.Write(detail.Tags, ref message);
}
