using System.Buffers;
using Pinyon.Messages;
using Pinyon.Values;

namespace Pinyon.Peering.Codecs;

/// <summary>Encodes and decodes the individual results within a reply.</summary>
internal static class ResultCodec
{
    // Wire format of a result: status u8 | field mask u16 | the fields whose bits are set, in this order:
    //
    //   value           length u32; the bytes are in the payload
    //   flags           u32
    //   version         u64
    //   time to live    ms i64
    //   owner           name | address | weight u8 | run ID u64   a string is: length u16 | UTF-8
    //   near-cache time ms i64
    //   expired         no data
    //   not loaded      no data
    //   content type    length u16 | ASCII
    //   data type       u8
    //   cache status    kind u8 | seconds since the value expired u32
    //   ETag version    u64
    //   detail          see DetailCodecs

    /// <summary>The encoded size in bytes of a result that has only a status.</summary>
    public const int MinSize = 1 + sizeof(ushort);

    /// <summary>The valid statuses. A lookup is faster than <c>Enum.IsDefined</c> in a native executable.</summary>
    private static readonly SearchValues<byte> Statuses =
        SearchValues.Create([.. Enum.GetValues<PeerStatus>().Select(static status => (byte)status)]);

    [Flags]
    private enum Fields : ushort
    {
        None = 0,
        Value = 1 << 0,
        Flags = 1 << 1,
        Version = 1 << 2,
        TimeToLive = 1 << 3,
        Owner = 1 << 4,
        NearCacheTime = 1 << 5,
        Expired = 1 << 6,
        NotLoaded = 1 << 7,
        ContentType = 1 << 8,
        Type = 1 << 9,
        Detail = 1 << 10,
        CacheStatus = 1 << 11,
        ETagVersion = 1 << 12,

        /// <summary>The fields before <see cref="ETagVersion"/>.</summary>
        All = (CacheStatus << 1) - 1,
    }

    /// <summary>Returns the encoded size of a result in bytes, excluding its value.</summary>
    public static int SizeOf(in PeerResult result)
    {
        Fields fields = FieldsOf(result);
        int size = MinSize
            + (fields.HasFlag(Fields.Value) ? sizeof(uint) : 0)
            + (fields.HasFlag(Fields.Flags) ? sizeof(uint) : 0)
            + (fields.HasFlag(Fields.Version) ? sizeof(ulong) : 0)
            + (fields.HasFlag(Fields.TimeToLive) ? sizeof(long) : 0)
            + (fields.HasFlag(Fields.NearCacheTime) ? sizeof(long) : 0)
            + (fields.HasFlag(Fields.ContentType) ? MessageWriter.SizeOf(result.ContentType!) : 0)
            + (fields.HasFlag(Fields.Type) ? 1 : 0)
            + (fields.HasFlag(Fields.ETagVersion) ? sizeof(ulong) : 0)
            + (fields.HasFlag(Fields.CacheStatus) ? sizeof(byte) + sizeof(uint) : 0);
        if (result.Owner is { } owner)
        {
            size += MessageWriter.SizeOf(owner.Name) + MessageWriter.SizeOf(owner.Address.ToString());
            size += sizeof(byte) + sizeof(ulong);
        }

        return size + DetailCodecs.SizeOf(result.Detail);
    }

    public static void Write(in PeerResult result, ref MessageWriter message)
    {
        Fields fields = FieldsOf(result);
        message.Write((byte)result.Status);
        message.Write((ushort)fields);
        if (fields.HasFlag(Fields.Value)) message.Write((uint)result.Length);
        if (fields.HasFlag(Fields.Flags)) message.Write(result.Flags);
        if (fields.HasFlag(Fields.Version)) message.Write(result.Version);
        if (fields.HasFlag(Fields.TimeToLive)) message.Write(result.TimeToLive);
        if (result.Owner is { } owner)
        {
            message.Write(owner.Name);
            message.Write(owner.Address.ToString());
            message.Write((byte)owner.Weight);
            message.Write(owner.RunId);
        }

        if (fields.HasFlag(Fields.NearCacheTime)) message.Write(result.NearCacheMilliseconds);
        if (result.ContentType is { } contentType) message.Write(contentType);
        if (fields.HasFlag(Fields.Type)) message.Write((byte)result.Type);
        if (fields.HasFlag(Fields.CacheStatus))
        {
            message.Write((byte)result.CacheStatus.Kind);
            message.Write(result.CacheStatus.StaleSeconds);
        }

        if (fields.HasFlag(Fields.ETagVersion)) message.Write(result.ETagVersion);
        if (result.Detail is { } detail) DetailCodecs.Write(detail, ref message);
    }

    /// <summary>Decodes and validates one result. Returns <see cref="ProtocolError.None"/> on success.</summary>
    public static ProtocolError Read(ref MessageReader message, out PeerResult result)
    {
        result = default;
        var status = (PeerStatus)message.ReadByte();
        var fields = (Fields)message.ReadUInt16();
        if (message.IsMalformed) return ProtocolError.Malformed;
        if (!Statuses.Contains((byte)status)) return ProtocolError.UnknownStatus;
        if (fields > (Fields.All | Fields.ETagVersion)) return ProtocolError.Unsupported;

        // Do not reorder the arguments and initializers below. Each one reads the next field from the message, so their
        // order must match the wire format.
        ValueStream? stream = null;
        result = new PeerResult(
            status,
            fields.HasFlag(Fields.Value) ? message.ReadValue(out stream) : default,
            fields.HasFlag(Fields.Flags) ? message.ReadUInt32() : 0,
            fields.HasFlag(Fields.Version) ? message.ReadUInt64() : 0,
            fields.HasFlag(Fields.TimeToLive) ? message.ReadInt64() : 0,
            fields.HasFlag(Fields.Owner) ? ReadOwner(ref message) : null)
        {
            Stream = stream,
            IsExpired = fields.HasFlag(Fields.Expired),
            IsNotLoaded = fields.HasFlag(Fields.NotLoaded),
            NearCacheMilliseconds = fields.HasFlag(Fields.NearCacheTime) ? message.ReadInt64() : 0,
            ContentType = fields.HasFlag(Fields.ContentType) ? message.ReadContentType() : null,
            Type = fields.HasFlag(Fields.Type) ? (EntryType)message.ReadByte() : EntryType.String,
            CacheStatus = fields.HasFlag(Fields.CacheStatus)
                ? new CacheStatus((CacheStatusKind)message.ReadByte(), message.ReadUInt32())
                : default,
            ETagVersion = fields.HasFlag(Fields.ETagVersion) ? message.ReadUInt64() : 0,
        };

        ProtocolError error = ProtocolError.None;
        if (fields.HasFlag(Fields.Detail))
        {
            error = DetailCodecs.Read(ref message, out PeerDetail? detail);
            result = result with { Detail = detail };
        }

        if (message.IsMalformed) return ProtocolError.Malformed;
        if (error is not ProtocolError.None) return error;
        if (fields.HasFlag(Fields.Type) && !Enum.IsDefined(result.Type)) return ProtocolError.Unsupported;
        if (result.CacheStatus.Kind > CacheStatusKind.StaleWhileRevalidate) return ProtocolError.Unsupported;
        if ((result.TimeToLive | result.NearCacheMilliseconds) < 0) return ProtocolError.BadDuration;

        bool hasOwner = result.Owner is not null;
        bool isRedirect = status is PeerStatus.Moved or PeerStatus.TryAgain or PeerStatus.UpdatePostponed;
        return hasOwner == isRedirect && hasOwner == fields.HasFlag(Fields.Owner)
            ? ProtocolError.None
            : ProtocolError.BadOwner;
    }

    private static Fields FieldsOf(in PeerResult result) =>
        (result.Length == 0 ? Fields.None : Fields.Value)
        | (result.Flags == 0 ? Fields.None : Fields.Flags)
        | (result.Version == 0 ? Fields.None : Fields.Version)
        | (result.TimeToLive == 0 ? Fields.None : Fields.TimeToLive)
        | (result.Owner is null ? Fields.None : Fields.Owner)
        | (result.IsExpired ? Fields.Expired : Fields.None)
        | (result.IsNotLoaded ? Fields.NotLoaded : Fields.None)
        | (result.NearCacheMilliseconds == 0 ? Fields.None : Fields.NearCacheTime)
        | (result.ContentType is null ? Fields.None : Fields.ContentType)
        | (result.Type is EntryType.String ? Fields.None : Fields.Type)
        | (result.CacheStatus == default ? Fields.None : Fields.CacheStatus)
        | (result.ETagVersion == 0 ? Fields.None : Fields.ETagVersion)
        | (result.Detail is null ? Fields.None : Fields.Detail);

    private static Member? ReadOwner(ref MessageReader message)
    {
        string name = message.ReadName();
        string address = message.ReadName();
        int weight = message.ReadByte();
        ulong runId = message.ReadUInt64();
        bool isValid = weight is >= 1 and <= Member.MaxWeight
            && Member.IsValidName(name)
            && HostPort.TryParse(address, out _);
        return isValid ? new Member(name, address, weight) { RunId = runId } : null;
    }
}
