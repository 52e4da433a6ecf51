using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>
/// Wire format: start u32, whose highest bit means "from the end" | maximum length u32 | private u8 | marks u8 |
/// load ticket u64, if it is marked | wanted version u64, if it is marked.
/// </summary>
internal sealed class ReadOptionsCodec : DetailCodec<PeerReadOptions>
{
    private const uint FromEndBit = 1u << 31;

    [Flags]
    private enum Marks : byte
    {
        None = 0,
        LoadOverdue = 1,
        LoadTicket = 2,
        NeedsFreePermit = 4,
        LendsPermit = 8,
        WantedVersion = 16,
    }

    public override PeerReadOptions? Read(ref MessageReader message)
    {
        uint start = message.ReadUInt32();
        var index = new Index((int)(start & ~FromEndBit), fromEnd: (start & FromEndBit) != 0);
        int maxLength = message.ReadClampedInt32();
        bool isPrivate = message.ReadBoolean();
        var marks = (Marks)message.ReadByte();
        return new PeerReadOptions(index, maxLength)
        {
            IsPrivate = isPrivate,
            IsLoadOverdue = marks.HasFlag(Marks.LoadOverdue),
            LoadTicket = marks.HasFlag(Marks.LoadTicket) ? message.ReadUInt64() : 0,
            WantedVersion = marks.HasFlag(Marks.WantedVersion) ? message.ReadUInt64() : 0,
            Nesting = (marks & (Marks.NeedsFreePermit | Marks.LendsPermit)) switch
            {
                Marks.None => LoadNesting.None,
                Marks.NeedsFreePermit => LoadNesting.NeedsFreePermit,
                _ => LoadNesting.LendsPermit,
            },
        };
    }

    protected override void Write(PeerReadOptions detail, ref MessageWriter message)
    {
        message.Write((uint)detail.Start.Value | (detail.Start.IsFromEnd ? FromEndBit : 0));
        message.Write((uint)detail.MaxLength);
        message.Write(detail.IsPrivate);
        Marks marks = (detail.IsLoadOverdue ? Marks.LoadOverdue : Marks.None)
            | (detail.LoadTicket == 0 ? Marks.None : Marks.LoadTicket)
            | (detail.WantedVersion == 0 ? Marks.None : Marks.WantedVersion)
            | (detail.Nesting is LoadNesting.NeedsFreePermit ? Marks.NeedsFreePermit : Marks.None)
            | (detail.Nesting is LoadNesting.LendsPermit ? Marks.LendsPermit : Marks.None);
        message.Write((byte)marks);
        if (detail.LoadTicket != 0) message.Write(detail.LoadTicket);
        if (detail.WantedVersion != 0) message.Write(detail.WantedVersion);
    }
}

/// <summary>Wire format: ticket u64 | load timeout ms u32.</summary>
internal sealed class RunningLoadCodec : DetailCodec<RunningLoad>
{
    public override RunningLoad? Read(ref MessageReader message)
    {
        var load = new RunningLoad(message.ReadUInt64(), message.ReadUInt32());
        return load.Ticket == 0 ? null : load;
    }

    protected override void Write(RunningLoad detail, ref MessageWriter message)
    {
        message.Write(detail.Ticket);
        message.Write(detail.TimeoutMilliseconds);
    }
}

/// <summary>Wire format: version u64 | flags u32.</summary>
internal sealed class CachedCopyCodec : DetailCodec<CachedCopy>
{
    public override CachedCopy? Read(ref MessageReader message) => new(message.ReadUInt64(), message.ReadUInt32());

    protected override void Write(CachedCopy detail, ref MessageWriter message)
    {
        message.Write(detail.Version);
        message.Write(detail.Flags);
    }
}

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
