using Pinyon.Messages;

namespace Pinyon.ReadLeases;

/// <summary>
/// Tracks the read leases that this node has granted to other members. Each member has one lease, which covers all of
/// this node's entries in that member's near cache.
/// </summary>
internal sealed class ReadLeaseGrantor(HybridClock clock, MonotonicTime time)
{
    // The read lease of a member that has left is removed only when its link is closed and the lease has expired. Until
    // then the member may still serve its near-cache entries, so writes must wait for it. After the removal, the bit
    // that identified the member in TrackingTable can be given to another member. If that bit is still set for some
    // keys, the new member receives unnecessary invalidations, which is harmless.

    private readonly OrderedLock _lock = new(LockRank.Service);
    private GrantedReadLease[] _leases = [];

    /// <summary>
    /// The number of tracked read leases, including those of departed members that have not been removed yet.
    /// </summary>
    public int Count => Volatile.Read(ref _leases).Length;

    /// <summary>
    /// Creates the read lease record for a newly linked member, with the lowest free index. Also removes the expired
    /// leases of members whose links are closed.
    /// </summary>
    public GrantedReadLease Add(string holderName, bool isClient = false)
    {
        using (_lock.Enter())
        {
            long now = time.Now;
            GrantedReadLease[] retained = Array.FindAll(_leases, lease => lease.Link is not { IsClosed: true }
                || lease.IsActive(now)
                || (lease.IsInCooldown(now) && lease.HolderName != holderName));
            int index = Enumerable.Range(0, retained.Length + 1).Except(retained.Select(each => each.Index)).First();
            var lease = new GrantedReadLease(holderName, index);
            GrantedReadLease? previous = Array.FindLast(_leases, each => each.HolderName == holderName);
            if (isClient && previous is not null) lease.ShareCooldownWith(previous);
            Volatile.Write(ref _leases, [.. retained, lease]);
            return lease;
        }
    }

    /// <summary>Returns the read leases, expired or not, whose bits are set in <paramref name="holderMask"/>.</summary>
    public GrantedReadLease[] GetLeases(ulong holderMask) =>
        Array.FindAll(Volatile.Read(ref _leases), lease => (lease.HolderBit & holderMask) != 0);

    /// <summary>Returns the leases whose holders may serve copies without knowing of an announced removal.</summary>
    public GrantedReadLease[] GetUninformedHolders(RemovalAnnouncement announcement) =>
        Array.FindAll(Volatile.Read(ref _leases), lease => lease.Link?.MayMiss(announcement) is true);

    /// <summary>
    /// Starts or renews <paramref name="lease"/> if <paramref name="request"/> asks for a read lease.
    /// </summary>
    /// <param name="lease">The sender's read lease, or null if the sender may not cache the results.</param>
    /// <param name="request">A request from another member.</param>
    /// <returns>The number of the lease under which the request begins, or 0 if there is none.</returns>
    public ulong BeginRequest(GrantedReadLease? lease, PeerRequest request)
    {
        if (request.Header.RequestsLease) lease?.GrantOrRenew(time.Now, clock.Next());
        return lease?.GetGrantableNumber(time.Now) ?? 0;
    }

    /// <summary>
    /// Returns the read lease grant to include in the reply to <paramref name="request"/>. If the request asked for a
    /// lease, the lease is renewed again so that it runs from the time of the reply.
    /// </summary>
    public ReadLeaseGrant EndRequest(GrantedReadLease? lease, PeerRequest request, ulong initialNumber)
    {
        if (lease is null) return default;
        long now = time.Now;
        ReadLeaseGrant grant = request.Header.RequestsLease
            ? lease.GrantOrRenew(now, clock.Next())
            : new ReadLeaseGrant(lease.GetGrantableNumber(now), 0);

        // A new number follows a missed invalidation, so it must not cover what was read before.
        return grant.Number == initialNumber ? grant : default;
    }
}
