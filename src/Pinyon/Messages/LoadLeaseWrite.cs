namespace Pinyon.Messages;

/// <summary>The parameters of <see cref="PeerOperation.SetWithLoadLease"/> for one key.</summary>
/// <param name="Token">The lease's <see cref="LoadLeaseGrant.Token"/>.</param>
/// <param name="IsNegative">Whether to store a negative cache entry, which records that the key has no value.</param>
internal sealed record LoadLeaseWrite(ulong Token, bool IsNegative = false) : PeerDetail;
