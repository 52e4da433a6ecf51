using System.Collections.Immutable;
using System.Runtime.InteropServices;
using Pinyon.Peers;
using Pinyon.Peers.Details;
using Pinyon.Store;

namespace Pinyon.Peering.Frames;

/// <summary>Encodes and decodes the individual items within a request.</summary>
internal static class RequestItems
{
    // Wire format of an item: field mask u16 | key length u16 | key | the fields whose bits are set, in this order:
    //
    //   value             length u32; the bytes are in the payload
    //   flags             u32
    //   time to live      ms i64
    //   condition         u8
    //   expected version  u64
    //   time to idle      ms i64
    //   tags              count u8 | for each tag: length u8 | tag
    //   hot               no data
    //   entry state       version u64 | flags u8 | refresh ms i64 | stale-if-error ms i64
    //   update            kind u8 | amount i64
    //   scan              cursor u64 | count u32 | count only u8 | pattern length u16 | pattern

    /// <summary>
    /// The encoded size in bytes of an item with no key and no fields, such as the item of a clear request.
    /// </summary>
    public const int SmallestSize = sizeof(ushort) + sizeof(ushort);

    private const int StateSize = 3 * sizeof(ulong) + 1;
    private const int UpdateSize = 1 + sizeof(long);
    private const int ScanSize = sizeof(ulong) + sizeof(uint) + 1 + sizeof(ushort);

    [Flags]
    private enum Fields : ushort
    {
        None = 0,
        Value = 1 << 0,
        Flags = 1 << 1,
        TimeToLive = 1 << 2,
        When = 1 << 3,
        Expected = 1 << 4,
        TimeToIdle = 1 << 5,
        Tags = 1 << 6,
        Hot = 1 << 7,
        State = 1 << 8,
        Update = 1 << 9,
        Scan = 1 << 10,
        Details = State | Update | Scan,
        All = (Scan << 1) - 1,
    }

    [Flags]
    private enum Marks : byte
    {
        None = 0,
        Removed = 1,
        Absent = 2,
        Provisional = 4,
    }

    /// <summary>Returns the encoded size of an item in bytes, excluding its value.</summary>
    public static int SizeOf(in PeerItem item)
    {
        int size = SmallestSize + item.Key.Bytes.Length;
        Fields fields = FieldsOf(item);
        if (fields is Fields.None) return size;

        size += fields.HasFlag(Fields.Value) ? sizeof(uint) : 0;
        size += fields.HasFlag(Fields.Flags) ? sizeof(uint) : 0;
        size += fields.HasFlag(Fields.TimeToLive) ? sizeof(long) : 0;
        size += fields.HasFlag(Fields.When) ? 1 : 0;
        size += fields.HasFlag(Fields.Expected) ? sizeof(ulong) : 0;
        size += fields.HasFlag(Fields.TimeToIdle) ? sizeof(long) : 0;
        size += fields.HasFlag(Fields.State) ? StateSize : 0;
        size += fields.HasFlag(Fields.Update) ? UpdateSize : 0;
        size += fields.HasFlag(Fields.Scan) ? ScanSize + item.Scan!.Pattern.Length : 0;
        if (fields.HasFlag(Fields.Tags))
        {
            size++;
            foreach (ReadOnlyMemory<byte> tag in item.Tags) size += 1 + tag.Length;
        }

        return size;
    }

    public static void Write(in PeerItem item, ref MessageWriter message)
    {
        Fields fields = FieldsOf(item);
        message.Write((ushort)fields);
        message.Write((ushort)item.Key.Bytes.Length);
        message.Write(item.Key.Bytes.Span);
        if (fields is Fields.None) return;

        if (fields.HasFlag(Fields.Value)) message.Write((uint)item.Length);
        if (fields.HasFlag(Fields.Flags)) message.Write(item.Flags);
        if (fields.HasFlag(Fields.TimeToLive)) message.Write(item.TimeToLive);
        if (fields.HasFlag(Fields.When)) message.Write(ToWire(item.When));
        if (fields.HasFlag(Fields.Expected)) message.Write(item.Expected);
        if (fields.HasFlag(Fields.TimeToIdle)) message.Write(item.TimeToIdle);
        if (fields.HasFlag(Fields.Tags)) WriteTags(item.Tags, ref message);
        if (item.State is { } state) Write(state, ref message);
        if (item.Update is { } update)
        {
            message.Write((byte)update.Kind);
            message.Write(update.Amount);
        }

        if (item.Scan is { } scan) Write(scan, ref message);
    }

    /// <summary>
    /// Decodes one item and validates it for <paramref name="operation"/>. Returns <see cref="WireFault.None"/> on
    /// success.
    /// </summary>
    public static WireFault Read(PeerOperation operation, ref MessageReader message, out PeerItem item)
    {
        item = default;
        var fields = (Fields)message.ReadUInt16();
        ReadOnlyMemory<byte> key = message.ReadBytes(message.ReadUInt16());
        if (message.IsBroken) return WireFault.Malformed;
        if (!Fields.All.HasFlag(fields)) return WireFault.Unsupported;

        WireFault fault = JudgeKey(operation, key.Length);
        if (fault is not WireFault.None) return fault;

        CacheKey known = key.IsEmpty ? default : new CacheKey(key);
        if (fields is Fields.None)
        {
            item = new PeerItem(known);
            return JudgeDetail(operation, item);
        }

        // The arguments are evaluated in wire order, which is the order of the bits in the field mask.
        ValueStream? stream = null;
        item = new PeerItem(
            known,
            fields.HasFlag(Fields.Value) ? message.ReadValue(out stream) : default,
            fields.HasFlag(Fields.Flags) ? message.ReadUInt32() : 0,
            fields.HasFlag(Fields.TimeToLive) ? message.ReadInt64() : 0,
            fields.HasFlag(Fields.When) ? (Condition)message.ReadByte() : Condition.Always,
            fields.HasFlag(Fields.Expected) ? message.ReadUInt64() : 0)
        {
            Stream = stream,
            TimeToIdle = fields.HasFlag(Fields.TimeToIdle) ? message.ReadInt64() : 0,
            Tags = fields.HasFlag(Fields.Tags) ? ReadTags(ref message, out fault) : default,
            IsHot = fields.HasFlag(Fields.Hot),
        };
        fault = fault is WireFault.None ? ReadDetail(fields, ref message, ref item) : fault;
        if (message.IsBroken) return WireFault.Malformed;
        if (fault is not WireFault.None) return fault;
        if ((item.TimeToLive | item.TimeToIdle) < 0) return WireFault.BadTime;
        return item.When > Condition.IfVersion ? WireFault.UnknownCondition : JudgeDetail(operation, item);
    }

    private static Fields FieldsOf(in PeerItem item) =>
        (item.Length == 0 ? Fields.None : Fields.Value)
        | (item.Flags == 0 ? Fields.None : Fields.Flags)
        | (item.TimeToLive == 0 ? Fields.None : Fields.TimeToLive)
        | (item.When is Condition.Always ? Fields.None : Fields.When)
        | (item.Expected == 0 ? Fields.None : Fields.Expected)
        | (item.TimeToIdle == 0 ? Fields.None : Fields.TimeToIdle)
        | (item.Tags.IsDefaultOrEmpty ? Fields.None : Fields.Tags)
        | (item.IsHot ? Fields.Hot : Fields.None)
        | (item.State is null ? Fields.None : Fields.State)
        | (item.Update is null ? Fields.None : Fields.Update)
        | (item.Scan is null ? Fields.None : Fields.Scan);

    private static byte ToWire(Condition condition) => condition <= Condition.IfVersion
        ? (byte)condition
        : throw new ArgumentOutOfRangeException(nameof(condition), condition, "Peers do not accept this condition.");

    private static void WriteTags(ImmutableArray<ReadOnlyMemory<byte>> tags, ref MessageWriter message)
    {
        message.Write(checked((byte)tags.Length));
        foreach (ReadOnlyMemory<byte> tag in tags)
        {
            message.Write(checked((byte)tag.Length));
            message.Write(tag.Span);
        }
    }

    private static void Write(PeerState state, ref MessageWriter message)
    {
        Marks marks = (state.IsRemoved ? Marks.Removed : Marks.None)
            | (state.IsAbsent ? Marks.Absent : Marks.None)
            | (state.IsProvisional ? Marks.Provisional : Marks.None);
        message.Write(state.Version);
        message.Write((byte)marks);
        message.Write(state.RefreshIn);
        message.Write(state.Grace);
    }

    private static void Write(PeerScan scan, ref MessageWriter message)
    {
        message.Write(scan.Position);
        message.Write((uint)scan.Count);
        message.Write(scan.CountsOnly ? (byte)1 : (byte)0);
        message.Write((ushort)scan.Pattern.Length);
        message.Write(scan.Pattern.Span);
    }

    private static ImmutableArray<ReadOnlyMemory<byte>> ReadTags(ref MessageReader message, out WireFault fault)
    {
        int count = message.ReadByte();
        fault = count > PeerItem.MaxTags ? WireFault.TooManyTags : WireFault.None;
        if (count == 0 || fault is not WireFault.None) return default;

        var tags = new ReadOnlyMemory<byte>[count];
        for (int i = 0; i < tags.Length && fault is WireFault.None; i++)
        {
            tags[i] = message.ReadBytes(message.ReadByte());
            fault = tags[i].IsEmpty ? WireFault.BadTag : WireFault.None;
        }

        return ImmutableCollectionsMarshal.AsImmutableArray(tags);
    }

    private static WireFault ReadDetail(Fields fields, ref MessageReader message, ref PeerItem item)
    {
        switch (fields & Fields.Details)
        {
            case Fields.None:
                return WireFault.None;
            case Fields.State:
                PeerState state = ReadState(ref message);
                item = item with { State = state };
                if (state.Version == 0) return WireFault.NoState;
                return (state.RefreshIn | state.Grace) < 0 ? WireFault.BadTime : WireFault.None;
            case Fields.Update:
                var update = new PeerUpdate((PeerUpdateKind)message.ReadByte(), message.ReadInt64());
                item = item with { Update = update };
                return !Enum.IsDefined(update.Kind) || update is { Kind: PeerUpdateKind.SetRange, Amount: < 0 }
                    ? WireFault.BadUpdate
                    : WireFault.None;
            case Fields.Scan:
                PeerScan scan = ReadScan(ref message);
                item = item with { Scan = scan };
                return scan.Count == 0 || scan.Pattern.Length > KeyPattern.MaxLength
                    ? WireFault.BadScan
                    : WireFault.None;
            default:
                return WireFault.Malformed;
        }
    }

    private static PeerState ReadState(ref MessageReader message)
    {
        ulong version = message.ReadUInt64();
        var marks = (Marks)message.ReadByte();
        return new PeerState(version)
        {
            IsRemoved = marks.HasFlag(Marks.Removed),
            IsAbsent = marks.HasFlag(Marks.Absent),
            IsProvisional = marks.HasFlag(Marks.Provisional),
            RefreshIn = message.ReadInt64(),
            Grace = message.ReadInt64(),
        };
    }

    private static PeerScan ReadScan(ref MessageReader message)
    {
        ulong position = message.ReadUInt64();
        int count = (int)Math.Min(message.ReadUInt32(), int.MaxValue);
        bool countsOnly = message.ReadByte() != 0;
        return new PeerScan(position, count, message.ReadBytes(message.ReadUInt16()), countsOnly);
    }

    private static WireFault JudgeKey(PeerOperation operation, int length) => operation switch
    {
        PeerOperation.Clear or PeerOperation.Scan => length == 0 ? WireFault.None : WireFault.LongKey,
        // The key, a member name, is omitted when the sender only queries the slots.
        PeerOperation.Take => WireFault.None,
        PeerOperation.RemoveTag when length > PeerItem.MaxTagLength => WireFault.BadTag,
        _ => length == 0 ? WireFault.EmptyKey : WireFault.None,
    };

    // Checks that an item has update or scan parameters exactly when the operation is Update or Scan, and that a
    // replicated item has an entry state. Other operations may also carry an entry state.
    private static WireFault JudgeDetail(PeerOperation operation, in PeerItem item)
    {
        bool hasUpdate = item.Update is not null;
        if (hasUpdate != (operation is PeerOperation.Update)) return WireFault.BadUpdate;

        bool hasScan = item.Scan is not null;
        if (hasScan != (operation is PeerOperation.Scan)) return WireFault.BadScan;

        return operation is PeerOperation.Replicate && item.State is null ? WireFault.NoState : WireFault.None;
    }
}
