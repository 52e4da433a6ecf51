namespace Pinyon.Messages;

/// <summary>The load lease that an owner grants in reply to <see cref="PeerOperation.AcquireLoadLease"/>.</summary>
/// <param name="Token">The number that identifies the lease. The loaded entry gets it as its version.</param>
/// <param name="HasEntry">Whether the owner still has an entry for the key.</param>
/// <param name="HasPreviousLoadFailed">Whether the load of the previous lease holder failed.</param>
internal sealed record LoadLeaseGrant(ulong Token, bool HasEntry = false, bool HasPreviousLoadFailed = false)
    : PeerDetail
{
    /// <summary>The permission to load a key without a lease. The owner will not store the loaded value.</summary>
    public static LoadLeaseGrant WithoutToken { get; } = new(Token: 0);
}
