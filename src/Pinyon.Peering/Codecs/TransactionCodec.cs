using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>
/// Wire format: procedure (string) | maximum copied bytes u32 | origin u64 | hold ID u64
/// | number of further keys u32 | for each further key: length u16 | key.
/// </summary>
/// <remarks>The transaction's first key is the key of the item, and <see cref="ItemCodec"/> fills it in.</remarks>
internal sealed class TransactionCodec : DetailCodec<PeerTransaction>
{
    public override PeerTransaction? Read(ref MessageReader message)
    {
        string procedure = message.ReadName();
        int maxCopiedBytes = message.ReadClampedInt32();
        ulong origin = message.ReadUInt64();
        long holdId = (long)message.ReadUInt64();
        ProtocolError error = message.ReadCount(PeerTransaction.MaxKeys - 1, sizeof(ushort), out int furtherKeys);
        if (error is not ProtocolError.None) return null;
        if (procedure.Length is 0 or > PeerTransaction.MaxProcedureLength) return null;

        var keys = new CacheKey[1 + furtherKeys];
        for (int i = 1; i < keys.Length; i++)
        {
            ReadOnlyMemory<byte> key = message.ReadBytes(message.ReadUInt16());
            keys[i] = key.IsEmpty ? default : new CacheKey(key);
        }

        return new PeerTransaction(procedure, keys)
        {
            MaxCopiedBytes = maxCopiedBytes,
            Origin = origin,
            HoldId = holdId,
        };
    }

    protected override void Write(PeerTransaction detail, ref MessageWriter message)
    {
        message.Write(detail.Procedure);
        message.Write((uint)detail.MaxCopiedBytes);
        message.Write(detail.Origin);
        message.Write((ulong)detail.HoldId);
        message.Write((uint)(detail.Keys.Length - 1));
        foreach (CacheKey key in detail.Keys.AsSpan(1))
        {
            message.Write((ushort)key.Bytes.Length);
            message.Write(key.Bytes.Span);
        }
    }
}
