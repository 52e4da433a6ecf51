using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Encodes and decodes the transaction field of a request's item.</summary>
internal static class TransactionCodec
{
    // Wire format: procedure (length u16 | UTF-8) | maximum result length u32 | maximum copied bytes u32
    //              | number of further keys u32 | for each further key: length u16 | key
    //
    // The transaction's first key is the key of the item.

    public static int SizeOf(PeerTransaction transaction) =>
        MessageWriter.SizeOf(transaction.Procedure) + (3 * sizeof(uint)) + (int)transaction.FurtherKeyBytes;

    public static void Write(PeerTransaction transaction, ref MessageWriter message)
    {
        message.Write(transaction.Procedure);
        message.Write((uint)transaction.MaxResultLength);
        message.Write((uint)transaction.MaxCopiedBytes);
        message.Write((uint)(transaction.Keys.Length - 1));
        foreach (CacheKey key in transaction.Keys.AsSpan(1))
        {
            message.Write((ushort)key.Bytes.Length);
            message.Write(key.Bytes.Span);
        }
    }

    /// <summary>Decodes and validates a transaction, and adds it to <paramref name="item"/>.</summary>
    public static ProtocolError Read(ref MessageReader message, ref PeerItem item)
    {
        string procedure = message.ReadName();
        int maxResultLength = (int)Math.Min(message.ReadUInt32(), int.MaxValue);
        int maxCopiedBytes = (int)Math.Min(message.ReadUInt32(), int.MaxValue);
        ProtocolError error = message.ReadCount(PeerTransaction.MaxKeys - 1, sizeof(ushort), out int furtherKeys);
        if (error is not ProtocolError.None) return error;
        if (procedure.Length is 0 or > PeerTransaction.MaxProcedureLength) return ProtocolError.BadTransaction;

        var keys = new CacheKey[1 + furtherKeys];
        keys[0] = item.Key;
        for (int i = 1; i < keys.Length; i++)
        {
            ReadOnlyMemory<byte> key = message.ReadBytes(message.ReadUInt16());
            keys[i] = key.IsEmpty ? default : new CacheKey(key);
        }

        var transaction = new PeerTransaction(procedure, keys)
        {
            MaxResultLength = maxResultLength,
            MaxCopiedBytes = maxCopiedBytes,
        };
        item = item with { Transaction = transaction };
        return ProtocolError.None;
    }
}
