using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>
/// Wire format: procedure (string) | maximum copied bytes u32 | origin u64 | has ticket u8 | ticket, if any
/// | kind u8 | is follower u8, and if so: maximum earlier bytes u32 | number of further keys u32 | for each further
/// key: length u16 | key. A ticket is: ID u64 | timestamp u64 | mode u8 | may wait for older u8.
/// </summary>
/// <remarks>The procedure's first key is the key of the item, and <see cref="ItemCodec"/> fills it in.</remarks>
internal sealed class ProcedureCodec : DetailCodec<PeerProcedure>
{
    public override PeerProcedure? Read(ref MessageReader message)
    {
        string procedure = message.ReadName();
        int maxCopiedBytes = message.ReadClampedInt32();
        ulong origin = message.ReadUInt64();
        TransactionTicket? ticket = message.ReadByte() == 0 ? null : ReadTicket(ref message);
        var kind = (ProcedureKind)message.ReadByte();
        int? maxEarlierBytes = message.ReadBoolean() ? message.ReadClampedInt32() : null;
        if (ticket is { Mode: > TransactionMode.Shared } || kind > ProcedureKind.Update) return null;
        ProtocolError error = message.ReadCount(PeerProcedure.MaxKeys - 1, sizeof(ushort), out int furtherKeys);
        if (error is not ProtocolError.None) return null;
        if (procedure.Length is 0 or > PeerProcedure.MaxProcedureLength) return null;

        var keys = new CacheKey[1 + furtherKeys];
        for (int i = 1; i < keys.Length; i++)
        {
            ReadOnlyMemory<byte> key = message.ReadBytes(message.ReadUInt16());
            keys[i] = key.IsEmpty ? default : new CacheKey(key);
        }

        return new PeerProcedure(procedure, keys)
        {
            MaxCopiedBytes = maxCopiedBytes,
            Origin = origin,
            Ticket = ticket,
            Kind = kind,
            MaxEarlierBytes = maxEarlierBytes,
        };
    }

    protected override void Write(PeerProcedure detail, ref MessageWriter message)
    {
        message.Write(detail.Name);
        message.Write((uint)detail.MaxCopiedBytes);
        message.Write(detail.Origin);
        message.Write(Convert.ToByte(detail.Ticket is not null));
        if (detail.Ticket is { } ticket) WriteTicket(ticket, ref message);
        message.Write((byte)detail.Kind);
        message.Write(detail.MaxEarlierBytes is not null);
        if (detail.MaxEarlierBytes is { } maxEarlierBytes) message.Write((uint)maxEarlierBytes);
        message.Write((uint)(detail.Keys.Length - 1));
        foreach (CacheKey key in detail.Keys.AsSpan(1))
        {
            message.Write((ushort)key.Bytes.Length);
            message.Write(key.Bytes.Span);
        }
    }

    private static TransactionTicket ReadTicket(ref MessageReader message) => new(
        Id: message.ReadUInt64(),
        Timestamp: message.ReadUInt64(),
        Mode: (TransactionMode)message.ReadByte(),
        MayWaitForOlder: message.ReadByte() != 0);

    private static void WriteTicket(TransactionTicket ticket, ref MessageWriter message)
    {
        message.Write(ticket.Id);
        message.Write(ticket.Timestamp);
        message.Write((byte)ticket.Mode);
        message.Write(Convert.ToByte(ticket.MayWaitForOlder));
    }
}

/// <summary>Wire format: length u32.</summary>
internal sealed class ProcedureSizeCodec : DetailCodec<ProcedureSize>
{
    public override ProcedureSize? Read(ref MessageReader message) => new(message.ReadClampedInt32());

    protected override void Write(ProcedureSize detail, ref MessageWriter message) =>
        message.Write((uint)detail.Length);
}
