using System.Runtime.CompilerServices;
using Pinyon.Messages;

namespace Pinyon.ReadLeases;

/// <summary>
/// The owner's record of the read lease that it grants to one other member, the lease holder. While the lease is valid,
/// the lease holder may serve the owner's entries from its near cache. This class is thread-safe.
/// </summary>
internal sealed class GrantedReadLease
{
    // As long as the lease number is unchanged, the holder has confirmed every invalidation of its copies. A lease that
    // has expired can therefore resume under the same number, and its copies become usable again. If the holder misses
    // an invalidation, the next grant has a new number, which ends all earlier copies. This is a volume lease (Yin,
    // Alvisi, Dahlin and Lin, IEEE TKDE 1999).

    private readonly OrderedLock _lock = new();

    /// <summary>The lease number, or 0 if the next grant must have a new one.</summary>
    private ulong _number;
    private long _expiresAt;
    private int _unconfirmedInvalidations;
    private long _invalidatedAt;
    private bool _isRetired;

    /// <summary>The end of the cooldown, which the leases of a client's successive connections share.</summary>
    private StrongBox<long> _refusedUntil = new();

    /// <summary>Creates the record for a member that has not been granted a read lease yet.</summary>
    /// <param name="holderName">The name of the member that holds the lease.</param>
    /// <param name="index">
    /// The lowest index that no other lease holder uses. Modulo 64, it selects the holder's bit in
    /// <see cref="HolderBit"/>.
    /// </param>
    public GrantedReadLease(string holderName, int index)
    {
        HolderName = holderName;
        Index = index;
        HolderBit = 1UL << (index % 64);
    }

    public string HolderName { get; }

    public int Index { get; }

    /// <summary>
    /// The single bit that identifies this lease holder in the near-cache tracking table. With more than 64 lease
    /// holders, some share a bit, and an invalidation is sent to all that share it. That is wasteful but safe.
    /// </summary>
    public ulong HolderBit { get; }

    /// <summary>
    /// The link over which invalidations are sent to the lease holder. It is null until the link is created, and may be
    /// closed.
    /// </summary>
    public IReadLeaseHolderLink? Link { get; set; }

    /// <summary>
    /// Starts or renews the read lease, so that it expires one lease duration after <paramref name="now"/>.
    /// </summary>
    /// <param name="now">
    /// The monotonic time of the reply, in milliseconds. The lease holder counts from when it sent the request, so the
    /// lease expires there first.
    /// </param>
    /// <param name="newNumber">The lease number to use if a new lease starts.</param>
    /// <returns>
    /// The grant. It is empty if the member has left, or if a write has recently had to wait for the lease to
    /// expire.
    /// </returns>
    public ReadLeaseGrant GrantOrRenew(long now, ulong newNumber)
    {
        using (_lock.Enter())
        {
            if (_isRetired) return default;
            if (IsInCooldown(now)) return default;

            // The caller may have read the time before an invalidation found the lease expired, and did not wait.
            bool mayHaveMissed = Math.Max(now, _invalidatedAt) >= _expiresAt && _unconfirmedInvalidations > 0;
            if (_number == 0 || mayHaveMissed) _number = newNumber;

            // Add 1 ms because `now` is rounded down. The lease must not expire here while the holder still relies on
            // it.
            _expiresAt = now + ReadLeaseTimes.Duration + 1;
            return new ReadLeaseGrant(_number, ReadLeaseTimes.Duration);
        }
    }

    /// <summary>
    /// Returns the lease number if the lease holder may add entries to its near cache at time <paramref name="now"/>.
    /// Returns 0 if the lease has expired or will not be renewed.
    /// </summary>
    public ulong GetGrantableNumber(long now)
    {
        using (_lock.Enter()) return now < _expiresAt && !_isRetired ? _number : 0;
    }

    /// <summary>
    /// Returns true if the read lease has not expired, so the lease holder may still be serving near-cache entries.
    /// </summary>
    public bool IsActive(long now)
    {
        using (_lock.Enter()) return now < _expiresAt;
    }

    /// <summary>Returns true if the holder gets no lease, because a write has recently had to wait for it.</summary>
    public bool IsInCooldown(long now) => now < Volatile.Read(ref _refusedUntil.Value);

    /// <summary>Keeps a holder from escaping its cooldown by reconnecting. Call this before the first grant.</summary>
    public void ShareCooldownWith(GrantedReadLease previous) => _refusedUntil = previous._refusedUntil;

    /// <summary>
    /// Returns true if the holder may have usable copies, now or when its lease resumes. In that case, send it the
    /// invalidation, and then call <see cref="EndInvalidation"/>. Until then, an expired lease cannot resume.
    /// </summary>
    public bool TryBeginInvalidation(long now)
    {
        using (_lock.Enter())
        {
            if (now >= _expiresAt && _number == 0) return false;
            _unconfirmedInvalidations++;
            _invalidatedAt = Math.Max(_invalidatedAt, now);
            return true;
        }
    }

    /// <summary>Records the outcome of an invalidation. After a failure, the next grant ends all copies.</summary>
    public void EndInvalidation(bool isConfirmed)
    {
        using (_lock.Enter())
        {
            _unconfirmedInvalidations--;
            if (!isConfirmed) _number = 0;
        }
    }

    /// <summary>
    /// Stops granting and renewing this read lease, because the member has left. The current lease stays valid until it
    /// expires.
    /// </summary>
    public void Retire()
    {
        using (_lock.Enter()) _isRetired = true;
    }

    /// <summary>Ends the read lease for good, because its holder has stopped using it.</summary>
    public void Release()
    {
        using (_lock.Enter())
        {
            _isRetired = true;
            _expiresAt = 0;
        }
    }

    /// <summary>
    /// Stops renewing the read lease, because an invalidation could not be delivered to the lease holder.
    /// </summary>
    /// <returns>The monotonic time at which the lease expires, in milliseconds.</returns>
    public long StopRenewing()
    {
        using (_lock.Enter())
        {
            _number = 0;
            Atomic.Raise(ref _refusedUntil.Value, _expiresAt + ReadLeaseTimes.Cooldown);
            return _expiresAt;
        }
    }
}

/// <summary>The connection over which an owner sends near-cache invalidations to the holder of a read lease.</summary>
internal interface IReadLeaseHolderLink
{
    /// <summary>
    /// Whether the link to the lease holder is closed. If so, invalidations cannot be sent, and a write must wait for
    /// the read lease to expire.
    /// </summary>
    bool IsClosed { get; }

    /// <summary>Returns whether the lease holder may serve copies without knowing of an announced removal.</summary>
    bool MayMiss(RemovalAnnouncement announcement);

    /// <inheritdoc cref="IPeer.SendAsync"/>
    ValueTask<PeerReply> SendAsync(PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken);
}
