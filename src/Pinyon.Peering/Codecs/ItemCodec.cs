using Pinyon.Messages;
using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Peering.Codecs;

/// <summary>Encodes and decodes the individual items within a request.</summary>
internal static class ItemCodec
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
    //   content type      length u16 | ASCII
    //   data type         u8
    //   detail            see DetailCodecs
    //   for L1            no data
    //   repeated          no data
    //   wants load lease  no data

    /// <summary>
    /// The encoded size in bytes of an item with no key and no fields, such as the item of a clear request.
    /// </summary>
    public const int MinSize = sizeof(ushort) + sizeof(ushort);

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
        ContentType = 1 << 8,
        Type = 1 << 9,
        Detail = 1 << 10,
        ForL1 = 1 << 11,
        Repeated = 1 << 12,
        WantsLoadLease = 1 << 13,
        All = (WantsLoadLease << 1) - 1,
    }

    /// <summary>Returns the encoded size of an item in bytes, excluding its value.</summary>
    public static int SizeOf(in PeerItem item)
    {
        int size = MinSize + item.Key.Bytes.Length;
        Fields fields = FieldsOf(item);
        if (fields is Fields.None) return size;

        size += fields.HasFlag(Fields.Value) ? sizeof(uint) : 0;
        size += fields.HasFlag(Fields.Flags) ? sizeof(uint) : 0;
        size += fields.HasFlag(Fields.TimeToLive) ? sizeof(long) : 0;
        size += fields.HasFlag(Fields.When) ? 1 : 0;
        size += fields.HasFlag(Fields.Expected) ? sizeof(ulong) : 0;
        size += fields.HasFlag(Fields.TimeToIdle) ? sizeof(long) : 0;
        size += fields.HasFlag(Fields.Tags) ? TagsCodec.SizeOf(item.Tags) : 0;
        size += fields.HasFlag(Fields.ContentType) ? MessageWriter.SizeOf(item.ContentType!) : 0;
        size += fields.HasFlag(Fields.Type) ? 1 : 0;
        return size + DetailCodecs.SizeOf(item.Detail);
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
        if (fields.HasFlag(Fields.Expected)) message.Write(item.ExpectedVersion);
        if (fields.HasFlag(Fields.TimeToIdle)) message.Write(item.TimeToIdle);
        if (fields.HasFlag(Fields.Tags)) TagsCodec.Write(item.Tags, ref message);
        if (item.ContentType is { } contentType) message.Write(contentType);
        if (fields.HasFlag(Fields.Type)) message.Write((byte)item.Type);
        if (item.Detail is { } detail) DetailCodecs.Write(detail, ref message);
    }

    /// <summary>
    /// Decodes one item and validates it for <paramref name="operation"/>. Returns <see cref="ProtocolError.None"/> on
    /// success.
    /// </summary>
    public static ProtocolError Read(OperationDefinition operation, ref MessageReader message, out PeerItem item)
    {
        item = default;
        var fields = (Fields)message.ReadUInt16();
        ReadOnlyMemory<byte> key = message.ReadBytes(message.ReadUInt16());
        if (message.IsMalformed) return ProtocolError.Malformed;
        if (!Fields.All.HasFlag(fields)) return ProtocolError.Unsupported;

        ProtocolError error = ValidateKey(operation, key.Length);
        if (error is not ProtocolError.None) return error;

        CacheKey cacheKey = key.IsEmpty ? default : new CacheKey(key);
        if (fields is Fields.None)
        {
            item = new PeerItem(cacheKey);
            return ValidateDetail(operation, item);
        }

        // Do not reorder the arguments and initializers below. Each one reads the next field from the message, so their
        // order must match the wire format.
        ValueStream? stream = null;
        item = new PeerItem(
            cacheKey,
            fields.HasFlag(Fields.Value) ? message.ReadValue(out stream) : default,
            fields.HasFlag(Fields.Flags) ? message.ReadUInt32() : 0,
            fields.HasFlag(Fields.TimeToLive) ? message.ReadInt64() : 0,
            fields.HasFlag(Fields.When) ? (Condition)message.ReadByte() : Condition.Always,
            fields.HasFlag(Fields.Expected) ? message.ReadUInt64() : 0)
        {
            Stream = stream,
            TimeToIdle = fields.HasFlag(Fields.TimeToIdle) ? message.ReadInt64() : 0,
            Tags = fields.HasFlag(Fields.Tags) ? TagsCodec.Read(ref message, out error) : default,
            IsHot = fields.HasFlag(Fields.Hot),
            IsForL1 = fields.HasFlag(Fields.ForL1),
            IsRepeated = fields.HasFlag(Fields.Repeated),
            WantsLoadLease = fields.HasFlag(Fields.WantsLoadLease),
            ContentType = fields.HasFlag(Fields.ContentType) ? message.ReadContentType() : null,
            Type = fields.HasFlag(Fields.Type) ? (EntryType)message.ReadByte() : EntryType.String,
        };
        if (error is ProtocolError.None && fields.HasFlag(Fields.Detail))
        {
            error = DetailCodecs.Read(ref message, out PeerDetail? detail);
            if (detail is PeerProcedure procedure) procedure.Keys[0] = cacheKey;
            item = item with { Detail = detail };
        }

        if (message.IsMalformed) return ProtocolError.Malformed;
        if (error is not ProtocolError.None) return error;
        if (fields.HasFlag(Fields.Type) && !Enum.IsDefined(item.Type)) return ProtocolError.Unsupported;
        if ((item.TimeToLive | item.TimeToIdle) < 0) return ProtocolError.BadDuration;
        return item.When > Condition.IfVersion ? ProtocolError.UnknownCondition : ValidateDetail(operation, item);
    }

    private static Fields FieldsOf(in PeerItem item) =>
        (item.Length == 0 ? Fields.None : Fields.Value)
        | (item.Flags == 0 ? Fields.None : Fields.Flags)
        | (item.TimeToLive == 0 ? Fields.None : Fields.TimeToLive)
        | (item.When is Condition.Always ? Fields.None : Fields.When)
        | (item.ExpectedVersion == 0 ? Fields.None : Fields.Expected)
        | (item.TimeToIdle == 0 ? Fields.None : Fields.TimeToIdle)
        | (item.Tags.IsDefaultOrEmpty ? Fields.None : Fields.Tags)
        | (item.IsHot ? Fields.Hot : Fields.None)
        | (item.IsForL1 ? Fields.ForL1 : Fields.None)
        | (item.IsRepeated ? Fields.Repeated : Fields.None)
        | (item.WantsLoadLease ? Fields.WantsLoadLease : Fields.None)
        | (item.ContentType is null ? Fields.None : Fields.ContentType)
        | (item.Type is EntryType.String ? Fields.None : Fields.Type)
        | (item.Detail is null ? Fields.None : Fields.Detail);

    private static byte ToWire(Condition condition) => condition <= Condition.IfVersion
        ? (byte)condition
        : throw new ArgumentOutOfRangeException(nameof(condition), condition, "Peers do not accept this condition.");

    private static ProtocolError ValidateKey(OperationDefinition operation, int length)
    {
        if (length < operation.MinKeyLength) return ProtocolError.EmptyKey;
        if (length <= operation.MaxKeyLength) return ProtocolError.None;
        return operation.Operation is PeerOperation.RemoveTag ? ProtocolError.BadTag : ProtocolError.KeyTooLong;
    }

    private static ProtocolError ValidateDetail(OperationDefinition operation, in PeerItem item) =>
        operation.Allows(item.Detail) ? ProtocolError.None : ProtocolError.WrongDetail;
}
