namespace Pinyon.Messages;

/// <summary>The size of a transaction that exceeded one of the limits in its <see cref="PeerTransaction"/>.</summary>
/// <param name="Length">The number of bytes that the sender must allow for the transaction to succeed.</param>
internal sealed record TransactionSize(int Length) : PeerDetail;
