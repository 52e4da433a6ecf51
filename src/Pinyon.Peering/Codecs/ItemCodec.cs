using Pinyon.Messages;
using Pinyon.Store;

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
    //   entry state       version u64 | flags u8 | refresh ms i64 | stale-if-error ms i64 | idle ms i64
    //                     (bits 3 and 4 of the flags are the access frequency)
    //   update            kind u8 | amount i64
    //   scan              cursor u64 | count u32 | mode u8 | pattern length u16 | pattern
    //   read options      start u32 (the highest bit means "from the end") | maximum length u32
    //   transaction       see TransactionCodec
    //   content type      length u16 | ASCII
    //   data type         u8; in a scan, the type that entries must have

    /// <summary>
    /// The encoded size in bytes of an item with no key and no fields, such as the item of a clear request.
    /// </summary>
    public const int MinSize = sizeof(ushort) + sizeof(ushort);

    private const int StateSize = 4 * sizeof(ulong) + 1;
    private const int FrequencyShift = 3;
    private const int FrequencyMask = 3;
    private const int UpdateSize = 1 + sizeof(long);
    private const int ScanSize = sizeof(ulong) + sizeof(uint) + 1 + sizeof(ushort);
    private const int ReadOptionsSize = 2 * sizeof(uint);
    private const uint FromEndBit = 1u << 31;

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
        ReadOptions = 1 << 11,
        ContentType = 1 << 12,
        Type = 1 << 13,
        Transaction = 1 << 14,
        Details = State | Update | Scan | ReadOptions | Transaction,
        All = (Transaction << 1) - 1,
    }

    private enum ScanMode : byte
    {
        Keys,
        Count,
        Entries,
    }

    [Flags]
    private enum StateFlags : byte
    {
        None = 0,
        Removed = 1,
        Negative = 2,
        Provisional = 4,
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
        size += fields.HasFlag(Fields.State) ? StateSize : 0;
        size += fields.HasFlag(Fields.Update) ? UpdateSize : 0;
        size += fields.HasFlag(Fields.Scan) ? ScanSize + item.Scan!.Pattern.Length : 0;
        size += fields.HasFlag(Fields.Tags) ? TagsCodec.SizeOf(item.Tags) : 0;
        size += fields.HasFlag(Fields.ReadOptions) ? ReadOptionsSize : 0;
        size += fields.HasFlag(Fields.Transaction) ? TransactionCodec.SizeOf(item.Transaction!) : 0;
        size += fields.HasFlag(Fields.ContentType) ? MessageWriter.SizeOf(item.ContentType!) : 0;
        size += fields.HasFlag(Fields.Type) ? 1 : 0;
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
        if (fields.HasFlag(Fields.Expected)) message.Write(item.ExpectedVersion);
        if (fields.HasFlag(Fields.TimeToIdle)) message.Write(item.TimeToIdle);
        if (fields.HasFlag(Fields.Tags)) TagsCodec.Write(item.Tags, ref message);
        if (item.State is { } state) Write(state, ref message);
        if (item.Update is { } update)
        {
            message.Write((byte)update.Kind);
            message.Write(update.Amount);
        }

        if (item.Scan is { } scan) Write(scan, ref message);
        if (item.ReadOptions is { } options) Write(options, ref message);
        if (item.Transaction is { } transaction) TransactionCodec.Write(transaction, ref message);
        if (item.ContentType is { } contentType) message.Write(contentType);
        if (fields.HasFlag(Fields.Type)) message.Write((byte)(item.Scan?.Type ?? item.Type));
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
        };
        error = error is ProtocolError.None ? ReadDetail(fields, ref message, ref item) : error;
        if (error is ProtocolError.None && fields.HasFlag(Fields.ContentType))
        {
            item = item with { ContentType = message.ReadContentType() };
        }

        if (error is ProtocolError.None && fields.HasFlag(Fields.Type)) error = ReadType(ref message, ref item);
        if (message.IsMalformed) return ProtocolError.Malformed;
        if (error is not ProtocolError.None) return error;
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
        | (item.State is null ? Fields.None : Fields.State)
        | (item.Update is null ? Fields.None : Fields.Update)
        | (item.Scan is null ? Fields.None : Fields.Scan)
        | (item.ReadOptions is null ? Fields.None : Fields.ReadOptions)
        | (item.Transaction is null ? Fields.None : Fields.Transaction)
        | (item.ContentType is null ? Fields.None : Fields.ContentType)
        | (item.Type is EntryType.String && item.Scan?.Type is null ? Fields.None : Fields.Type);

    private static byte ToWire(Condition condition) => condition <= Condition.IfVersion
        ? (byte)condition
        : throw new ArgumentOutOfRangeException(nameof(condition), condition, "Peers do not accept this condition.");

    private static void Write(PeerEntryState state, ref MessageWriter message)
    {
        StateFlags flags = (state.IsRemoved ? StateFlags.Removed : StateFlags.None)
            | (state.IsNegative ? StateFlags.Negative : StateFlags.None)
            | (state.IsProvisional ? StateFlags.Provisional : StateFlags.None);
        message.Write(state.Version);
        message.Write((byte)((int)flags | ((int)state.Frequency << FrequencyShift)));
        message.Write(state.RefreshIn);
        message.Write(state.StaleIfError);
        message.Write(state.IdleRemaining);
    }

    private static void Write(PeerScan scan, ref MessageWriter message)
    {
        ScanMode mode = scan switch
        {
            { CountOnly: true } => ScanMode.Count,
            { ReturnsEntries: true } => ScanMode.Entries,
            _ => ScanMode.Keys,
        };
        message.Write(scan.Cursor);
        message.Write((uint)scan.Count);
        message.Write((byte)mode);
        message.Write((ushort)scan.Pattern.Length);
        message.Write(scan.Pattern.Span);
    }

    private static void Write(PeerReadOptions options, ref MessageWriter message)
    {
        message.Write((uint)options.Start.Value | (options.Start.IsFromEnd ? FromEndBit : 0));
        message.Write((uint)options.MaxLength);
    }

    private static ProtocolError ReadDetail(Fields fields, ref MessageReader message, ref PeerItem item)
    {
        switch (fields & Fields.Details)
        {
            case Fields.None:
                return ProtocolError.None;
            case Fields.State:
                PeerEntryState state = ReadState(ref message);
                item = item with { State = state };
                if (state.Version == 0) return ProtocolError.NoState;
                bool hasNegativeDuration = (state.RefreshIn | state.StaleIfError | state.IdleRemaining) < 0;
                return hasNegativeDuration ? ProtocolError.BadDuration : ProtocolError.None;
            case Fields.Update:
                var update = new PeerUpdate((PeerUpdateKind)message.ReadByte(), message.ReadInt64());
                item = item with { Update = update };
                return update.IsValid ? ProtocolError.None : ProtocolError.BadUpdate;
            case Fields.Scan:
                PeerScan scan = ReadScan(ref message, out ScanMode mode);
                item = item with { Scan = scan };
                if (mode > ScanMode.Entries) return ProtocolError.Unsupported;
                return scan.Count == 0 || scan.Pattern.Length > KeyPattern.MaxLength
                    ? ProtocolError.BadScan
                    : ProtocolError.None;
            case Fields.ReadOptions:
                uint start = message.ReadUInt32();
                var index = new Index((int)(start & ~FromEndBit), fromEnd: (start & FromEndBit) != 0);
                int maxLength = (int)Math.Min(message.ReadUInt32(), int.MaxValue);
                item = item with { ReadOptions = new PeerReadOptions(index, maxLength) };
                return ProtocolError.None;
            case Fields.Transaction:
                return TransactionCodec.Read(ref message, ref item);
            default:
                return ProtocolError.Malformed;
        }
    }

    private static ProtocolError ReadType(ref MessageReader message, ref PeerItem item)
    {
        var type = (EntryType)message.ReadByte();
        item = item.Scan is { } scan ? item with { Scan = scan with { Type = type } } : item with { Type = type };
        return Enum.IsDefined(type) ? ProtocolError.None : ProtocolError.Unsupported;
    }

    private static PeerEntryState ReadState(ref MessageReader message)
    {
        ulong version = message.ReadUInt64();
        var flags = (StateFlags)message.ReadByte();
        return new PeerEntryState(version)
        {
            IsRemoved = flags.HasFlag(StateFlags.Removed),
            IsNegative = flags.HasFlag(StateFlags.Negative),
            IsProvisional = flags.HasFlag(StateFlags.Provisional),
            RefreshIn = message.ReadInt64(),
            StaleIfError = message.ReadInt64(),
            IdleRemaining = message.ReadInt64(),
            Frequency = (AccessFrequency)(((int)flags >> FrequencyShift) & FrequencyMask),
        };
    }

    private static PeerScan ReadScan(ref MessageReader message, out ScanMode mode)
    {
        ulong cursor = message.ReadUInt64();
        int count = (int)Math.Min(message.ReadUInt32(), int.MaxValue);
        mode = (ScanMode)message.ReadByte();
        return new PeerScan(cursor, count, message.ReadBytes(message.ReadUInt16()), CountOnly: mode is ScanMode.Count)
        {
            ReturnsEntries = mode is ScanMode.Entries,
        };
    }

    private static ProtocolError ValidateKey(OperationDefinition operation, int length)
    {
        if (length < operation.MinKeyLength) return ProtocolError.EmptyKey;
        if (length <= operation.MaxKeyLength) return ProtocolError.None;
        return operation.Operation is PeerOperation.RemoveTag ? ProtocolError.BadTag : ProtocolError.KeyTooLong;
    }

    // Validates the operation-specific data of an item, which must have the type that the operation requires. An
    // operation that requires none still accepts an entry state or read options.
    private static ProtocolError ValidateDetail(OperationDefinition operation, in PeerItem item)
    {
        Type? actual = item.Detail?.GetType();
        bool isOptional = operation.Detail is null && item.Detail is PeerEntryState or PeerReadOptions;
        if (actual == operation.Detail || isOptional) return ProtocolError.None;

        Type? invalid = operation.Detail ?? actual;
        if (invalid == typeof(PeerUpdate)) return ProtocolError.BadUpdate;
        if (invalid == typeof(PeerScan)) return ProtocolError.BadScan;
        return invalid == typeof(PeerTransaction) ? ProtocolError.BadTransaction : ProtocolError.NoState;
    }
}
