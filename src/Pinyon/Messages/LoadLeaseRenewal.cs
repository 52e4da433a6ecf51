namespace Pinyon.Messages;

/// <summary>Names the load lease that <see cref="PeerOperation.RenewLoadLease"/> extends.</summary>
/// <param name="Token">The lease's <see cref="LoadLeaseGrant.Token"/>.</param>
internal sealed record LoadLeaseRenewal(ulong Token) : PeerDetail;
