using Pinyon.Messages;

namespace Pinyon.Transactions;

/// <summary>Says whether a transaction writes, and whether it may be repeated after a failure.</summary>
internal enum TransactionKind : byte
{
    /// <summary>The transaction only reads. It can be retried anywhere.</summary>
    ReadOnly,

    /// <summary>
    /// The transaction's writes do not depend on the existing entries, so it is retried like an unconditional set.
    /// </summary>
    PlainWrite,

    /// <summary>
    /// The transaction's writes depend on the existing entries. It is never resent if its reply is lost.
    /// </summary>
    Update,
}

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
