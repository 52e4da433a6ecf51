using System.Collections.Concurrent;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Values;
using Pinyon.Views;

namespace Pinyon.Loading;

/// <summary>
/// Ensures that only one caller in the cluster computes a missing value, when callers compute values in their own
/// processes. The key's owner grants that caller a load lease, and the other callers wait for its value.
/// </summary>
/// <param name="reader">Reads the group's entries.</param>
/// <param name="loadTimeout">The load timeout, after which a second caller may be granted a lease for the key.</param>
/// <param name="maxBytes">
/// The memory limit for all leases, in bytes. Above it, requests for new leases are rejected as busy.
/// </param>
/// <param name="views">The source of the current cluster view.</param>
/// <param name="node">The node's shared clocks.</param>
internal sealed class LoadLeaseTable(
    EntryReader reader, TimeSpan loadTimeout, long maxBytes, ViewPublisher views, NodeContext node)
{
    // The protocol, with two callers A and B:
    //
    //   A                               owner                          B
    //   acquire ──────────────────────► granted: lease token 7
    //   runs its factory                B waits ◄───────────────────── acquire
    //   renew 7, twice a second ──────►
    //   set with lease 7, the value ──► stored as version 7 ─────────► found: B reads the value
    //
    // A write revokes the key's lease, so a value that was loaded before the write is not stored. So does the removal
    // of a prefix. Clears and tag removals need not: they invalidate entries with earlier versions, and a loaded value
    // gets its lease token, which was issued before the load started, as its version.
    //
    // These are the leases of Nishtala et al., "Scaling Memcache at Facebook" (2013), except that waiters do not poll.

    /// <summary>The estimated memory used by one load lease, in bytes, not counting its key.</summary>
    private const int BytesPerLease = 512;

    /// <summary>
    /// The time in milliseconds for which a caller whose lease has expired can still store its value, unless another
    /// caller acquires the lease.
    /// </summary>
    private const long RetentionMilliseconds = 10_000;

    private readonly ConcurrentDictionary<CacheKey, LoadLease> _leases = new(KeySpanComparer.Instance);
    private readonly MemoryBudget _memory = new(maxBytes);

    /// <summary>
    /// The load timeout in milliseconds. After it, a second caller may be granted a lease for the same key.
    /// </summary>
    public long LoadTimeoutMilliseconds { get; } = TimeMath.ToMilliseconds(loadTimeout);

    /// <summary>Returns the load lease of a key whose lock the caller holds, or null if it has none.</summary>
    public LoadLease? FindLocked(in KeySpan key) =>
        _memory.UsedBytes > 0 && _leases.GetAlternateLookup<KeySpan>().TryGetValue(key, out var lease) ? lease : null;

    /// <summary>Returns whether a caller holds an unexpired load lease for <paramref name="key"/>.</summary>
    public bool IsHeld(in CacheKey key)
    {
        using (GetLock(key).Enter()) return FindLocked(key)?.ExpiresAt > node.Time.Now;
    }

    /// <summary>
    /// Handles a request to acquire, renew or release load leases. A request to acquire a single lease can wait, up to
    /// the time in its header, while another caller holds the lease. A request for several leases never waits, because
    /// it would hold some leases while it waits for others.
    /// </summary>
    public async ValueTask<PeerResult[]> HandleAsync(PeerRequest request, CancellationToken cancellationToken)
    {
        var results = new PeerResult[request.Items.Length];
        for (int i = 0; i < results.Length; i++)
        {
            results[i] = await HandleItemAsync(request, request.Items[i], cancellationToken);
        }

        return results;
    }

    /// <summary>Grants the lease of a key that a get has missed, or returns null if it is not available now.</summary>
    public LoadLeaseGrant? TryGrant(in CacheKey key, string? member) =>
        TryAcquire(key, new LoadLeaseRequest(), member, previous: null, out _, out _)?.Detail as LoadLeaseGrant;

    private async ValueTask<PeerResult> HandleItemAsync(
        PeerRequest request, PeerItem item, CancellationToken cancellationToken)
    {
        if (views.Current.ShouldRedirect(item.Key.Slot, request.Header, out PeerResult moved)) return moved;
        return item.Detail switch
        {
            LoadLeaseRenewal renewal => new PeerResult(Renew(item.Key, renewal.Token)),
            LoadLeaseRelease release => new PeerResult(Release(item, release)),
            _ => await AcquireAsync(request, item.Key, (LoadLeaseRequest)item.Detail!, cancellationToken),
        };
    }

    private async ValueTask<PeerResult> AcquireAsync(
        PeerRequest request, CacheKey key, LoadLeaseRequest wanted, CancellationToken cancellationToken)
    {
        bool mayWait = request.Items.Length == 1 && !wanted.DoesNotWait;
        long waitUntil = node.Time.Now + (mayWait ? request.Header.WaitMilliseconds : 0);
        LoadLeaseRelease? release = null;
        while (true)
        {
            PeerResult? result = TryAcquire(
                key, wanted, request.SendingMember, release, out Task<LoadLeaseRelease?> changed, out long availableAt);
            if (result is not null) return result.Value;
            if (release is { ReleasesAllWaiters: true }) return ToResult(LoadLeaseGrant.WithoutToken);

            long now = node.Time.Now;
            if (now >= waitUntil) return new PeerResult(PeerStatus.NotFound);
            var wait = TimeSpan.FromMilliseconds(Math.Max(0, Math.Min(waitUntil, availableAt) - now));
            bool hasChanged = await changed.CompletesWithinAsync(wait, node.TimeProvider, cancellationToken);
            release = hasChanged ? await changed : null;
            if (views.Current.ShouldRedirect(key.Slot, request.Header, out PeerResult moved)) return moved;
        }
    }

    /// <summary>Removes a load lease under its key's lock. Call <see cref="Wake"/> afterward.</summary>
    public void RevokeLocked(LoadLease lease)
    {
        if (_leases.TryRemove(new(lease.Key, lease))) _memory.Release(SizeOf(lease.Key));
    }

    /// <summary>
    /// Wakes the callers that wait for a revoked lease. They resume on this thread, unless it holds the key's lock, as
    /// it does in a procedure.
    /// </summary>
    public void Wake(LoadLease lease)
    {
        if (GetLock(lease.Key).IsHeldByCurrentThread) node.Tasks.Defer(() => lease.Changed.TrySetResult(null));
        else lease.Changed.TrySetResult(null);
    }

    /// <summary>
    /// Releases a caller's lease token without storing a value, and wakes the waiting callers so that one of them can
    /// acquire the lease.
    /// </summary>
    /// <returns>"Found" if no write or invalidation has superseded the caller's load; otherwise "not found".</returns>
    public PeerStatus Release(in PeerItem item, LoadLeaseRelease release)
    {
        TaskCompletionSource<LoadLeaseRelease?> changed;
        using (GetLock(item.Key).Enter())
        {
            if (FindLocked(item.Key) is not { } lease || !lease.HasToken(release.Token)) return PeerStatus.NotFound;
            lease.Release(release.Token);
            changed = lease.TakeChanged();
            if (lease.ExpiresAt == 0) RevokeLocked(lease);
        }

        changed.TrySetResult(release);
        byte[] tags = item.Tags.IsDefaultOrEmpty ? [] : TagList.Encode(item.Tags);
        bool isCurrent = !reader.IsSuperseded(release.Token, item.Key, tags);
        return isCurrent ? PeerStatus.Ok : PeerStatus.NotFound;
    }

    /// <summary>
    /// Revokes the load leases of all keys that match a predicate, such as keys that this node no longer owns.
    /// </summary>
    public void RevokeWhere(Predicate<CacheKey> predicate) => RevokeWhere((LoadLease lease) => predicate(lease.Key));

    /// <summary>Expires the renewed tokens of a member that has exited, so that a waiter loads the key.</summary>
    public void ExpireTokensOf(string member)
    {
        foreach ((CacheKey key, LoadLease lease) in _leases)
        {
            TaskCompletionSource<LoadLeaseRelease?>? changed;
            using (GetLock(key).Enter())
            {
                changed = lease.ExpireTokensOf(member, node.Time.Now) ? lease.TakeChanged() : null;
            }

            changed?.TrySetResult(null);
        }
    }

    /// <summary>Removes the load leases that expired more than ten seconds ago.</summary>
    public void Tick()
    {
        if (_memory.UsedBytes > 0)
        {
            RevokeWhere((LoadLease lease) => lease.ExpiresAt + RetentionMilliseconds < node.Time.Now);
        }
    }

    private static int SizeOf(in CacheKey key) => BytesPerLease + key.Bytes.Length;

    private static PeerResult ToResult(LoadLeaseGrant grant) => new(PeerStatus.LoadLeaseGranted) { Detail = grant };

    /// <summary>Makes one attempt to acquire the load lease for a key.</summary>
    /// <returns>
    /// The result for the caller, or null if the caller must wait until <paramref name="changed"/> completes or until
    /// the time <paramref name="availableAt"/>, and then try again.
    /// </returns>
    private PeerResult? TryAcquire(
        in CacheKey key,
        LoadLeaseRequest wanted,
        string? member,
        LoadLeaseRelease? previous,
        out Task<LoadLeaseRelease?> changed,
        out long availableAt)
    {
        changed = Task.FromResult<LoadLeaseRelease?>(null);
        availableAt = 0;
        using (GetLock(key).Enter())
        {
            if ((FindLocked(key) ?? AddLocked(key)) is not { } lease) return new PeerResult(PeerStatus.Busy);

            // Look up the key again, and grant no lease if a value was stored meanwhile. Storing takes the same lock,
            // so the previous lease holder either has stored its value or still holds the lease.
            EntryHeader entry = reader.Peek(key);
            if (wanted.IsReadThrough) reader.ApplyStaleIfError(key.Hash, ref entry);
            bool isCached = entry.VisibleVersion != 0 || (wanted.IsReadThrough && !entry.IsMissing);
            if (isCached && entry.Version != wanted.ReplacedVersion && !wanted.ReplacesAnyVersion)
            {
                if (lease.ExpiresAt == 0) RevokeLocked(lease);
                return new PeerResult(PeerStatus.Found);
            }

            long now = node.Time.Now;
            changed = lease.Changed.Task;
            availableAt = lease.GetNextGrantTime(now);
            if (availableAt > now) return null;
            if (wanted.OnlyWaits)
            {
                if (lease.ExpiresAt == 0) RevokeLocked(lease);
                return new PeerResult(PeerStatus.NotFound);
            }

            ulong leaseToken = node.Clock.Next(entry.Version);
            lease.Grant(leaseToken, wanted.FixedDuration, member, now);
            return ToResult(new LoadLeaseGrant(
                leaseToken,
                HasEntry: entry.VisibleVersion != 0,
                HasPreviousLoadFailed: previous is { HasFailed: true }));
        }
    }

    private OrderedLock GetLock(in CacheKey key) => reader.KeyLocks.GetLock(key.Hash);

    private LoadLease? AddLocked(in CacheKey key)
    {
        if (!_memory.TryReserve(SizeOf(key))) return null;

        // Copy the key, because it is a slice of a message that may be large.
        var lease = new LoadLease(key.Copy(), LoadTimeoutMilliseconds);
        return _leases[lease.Key] = lease;
    }

    private PeerStatus Renew(in CacheKey key, ulong token)
    {
        using (GetLock(key).Enter())
        {
            if (FindLocked(key) is not { } lease || !lease.HasToken(token)) return PeerStatus.NotFound;
            return lease.Renew(token, node.Time.Now) ? PeerStatus.LoadLeaseGranted : PeerStatus.LoadOverdue;
        }
    }

    private void RevokeWhere(Predicate<LoadLease> predicate)
    {
        foreach ((CacheKey key, LoadLease lease) in _leases)
        {
            using (GetLock(key).Enter())
            {
                if (!predicate(lease)) continue;
                RevokeLocked(lease);
            }

            Wake(lease);
        }
    }
}
