namespace Pinyon.Messages;

/// <summary>The detail of <see cref="PeerOperation.ControlTransaction"/>.</summary>
/// <param name="Id">The transaction's <see cref="TransactionTicket.Id"/>.</param>
/// <param name="Action">What to do.</param>
/// <param name="CallCount">
/// The number of calls that the receiver has answered with <see cref="PeerStatus.Executed"/>. A receiver that knows of
/// fewer has lost the transaction's earlier locks.
/// </param>
internal sealed record TransactionControl(ulong Id, TransactionAction Action, int CallCount) : PeerDetail;

/// <summary>What an owner does with its part of a distributed transaction. The numbers are sent to members.</summary>
internal enum TransactionAction : byte
{
    /// <summary>Extends the lease of the locks.</summary>
    Renew,

    /// <summary>Applies the buffered writes, and releases the locks.</summary>
    Commit,

    /// <summary>Discards the buffered writes, and releases the locks.</summary>
    Abort,
}

/// <summary>Makes a <see cref="PeerProcedure"/> a call within a distributed transaction.</summary>
/// <param name="Id">Identifies one attempt of the transaction in the cluster.</param>
/// <param name="Timestamp">The start of the first attempt. In a conflict, the lower timestamp wins.</param>
/// <param name="Mode">How the transaction is isolated.</param>
/// <param name="MayWaitForOlder">
/// Whether waiting for an older transaction cannot deadlock, because this one holds no locks yet.
/// </param>
internal sealed record TransactionTicket(ulong Id, ulong Timestamp, TransactionMode Mode, bool MayWaitForOlder);

/// <summary>How a distributed transaction is isolated. The numbers are sent between members.</summary>
internal enum TransactionMode : byte
{
    /// <summary>The owners lock the keys and buffer the writes until the commit. The transaction can restart.</summary>
    Locking,

    /// <summary>
    /// The transaction only reads and takes no locks, so it delays nobody. It restarts if a key changes before its end.
    /// </summary>
    Optimistic,

    /// <summary>The transaction only reads, and shares its locks with other such transactions.</summary>
    Shared,
}
