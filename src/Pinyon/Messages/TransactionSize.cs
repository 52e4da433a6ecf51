namespace Pinyon.Messages;

/// <summary>The size of a transaction that exceeded its <see cref="PeerTransaction.MaxCopiedBytes"/>.</summary>
/// <param name="Length">The number of bytes that the sender must allow for the transaction to succeed.</param>
internal sealed record TransactionSize(int Length) : PeerDetail;
