using Pinyon.Messages;

namespace Pinyon.Transactions;

/// <summary>Maps each <see cref="TransactionKind"/> to the peer operation that has its retry rules.</summary>
internal static class TransactionKinds
{
    public static PeerOperation ToOperation(this TransactionKind kind) => kind switch
    {
        TransactionKind.ReadOnly => PeerOperation.ReadTransaction,
        TransactionKind.PlainWrite => PeerOperation.WriteTransaction,
        _ => PeerOperation.UpdateTransaction,
    };
}
