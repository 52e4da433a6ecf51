using System.Collections.Concurrent;
using Pinyon.Cluster;
using Pinyon.Entries;
using Pinyon.Loading;
using Pinyon.Peers;
using Pinyon.Versions;

namespace Pinyon.Groups.Owned;

/// <summary>
/// Provides cluster-wide single flight for factories that run in the caller's process. The key's owner grants a load
/// lease to one caller, and the other callers wait for that caller's value.
/// </summary>
/// <param name="reader">Reads the group's entries.</param>
/// <param name="loadTime">The load timeout, after which a second caller may be granted a lease for the key.</param>
/// <param name="bytes">
/// The memory limit for all leases, in bytes. Above it, requests for new leases are rejected as busy.
/// </param>
/// <param name="views">The source of the current cluster view.</param>
/// <param name="node">The node's shared clocks.</param>
internal sealed class LoadRights(
    EntryReader reader, TimeSpan loadTime, long bytes, ViewPublisher views, NodeContext node)
{
    // The protocol, with two callers A and B:
    //
    //   A                               owner                          B
    //   acquire ──────────────────────► granted: lease token 7
    //   runs its factory                B waits ◄───────────────────── acquire
    //   renew 7, twice a second ──────►
    //   set with lease 7, the value ──► stored as version 7 ─────────► found: B reads the value
    //
    // A write revokes the key's lease, so a value that was loaded before the write is not stored. Clears and tag
    // removals revoke no leases: their watermarks are above the lease token, and so invalidate exactly the affected
    // values.
    //
    // These are the leases of Nishtala et al., "Scaling Memcache at Facebook" (2013), except that waiters do not poll.

    /// <summary>
    /// A special expected version with which a caller acquires a load lease even if the key already has an entry.
    /// </summary>
    public const ulong AnyVersion = ulong.MaxValue;

    /// <summary>The estimated memory used by one load lease, in bytes, not counting its key.</summary>
    private const int BytesPerRight = 512;

    /// <summary>
    /// The time in milliseconds for which a caller that has stopped renewing its lease can still store its value,
    /// unless another caller acquires the lease.
    /// </summary>
    private const long Linger = 10_000;

    private readonly ConcurrentDictionary<CacheKey, LoadRight> _rights = new();
    private long _bytes;

    /// <summary>
    /// The load timeout in milliseconds. After it, a second caller may be granted a lease for the same key.
    /// </summary>
    public long LoadTime { get; } = EntryTimes.InMilliseconds(loadTime);

    /// <summary>Returns the load lease for <paramref name="key"/>, or null if the key has none.</summary>
    public LoadRight? Find(in CacheKey key) => Volatile.Read(ref _bytes) == 0 ? null : _rights.GetValueOrDefault(key);

    /// <summary>
    /// Handles a request to acquire, renew or release a load lease. An acquire request waits, up to the time in its
    /// header, while another caller holds the lease.
    /// </summary>
    public async ValueTask<PeerResult> AnswerAsync(PeerRequest request, CancellationToken cancellationToken)
    {
        PeerItem item = request.Items[0];
        long until = node.Time.Now + request.Header.Wait;
        for (RightMarks release = RightMarks.None; ;)
        {
            if (views.Current.IsMoved(item.Key.Slot, request.Header, out PeerResult moved)) return moved;
            if (request.Operation is PeerOperation.Extend) return new PeerResult(Extend(item));
            if (request.Operation is PeerOperation.Release) return new PeerResult(Release(item));
            RightMarks marks = release & RightMarks.Failed;
            if (Claim(item, marks, out Task<RightMarks> changed, out long freeAt) is { } answer) return answer;
            if (release.HasFlag(RightMarks.FreesAll)) return new PeerResult(PeerStatus.Granted);

            long now = node.Time.Now;
            if (now >= until) return new PeerResult(PeerStatus.NotFound);
            var wait = TimeSpan.FromMilliseconds(Math.Max(0, Math.Min(until, freeAt) - now));
            bool hasChanged = await changed.EndsWithinAsync(wait, node.TimeProvider, cancellationToken);
            release = hasChanged ? await changed : RightMarks.None;
        }
    }

    /// <summary>Revokes a load lease and removes it from the table. The caller must hold the lease's lock.</summary>
    /// <returns>The signal that wakes the waiting callers. Complete it after releasing the lock.</returns>
    public TaskCompletionSource<RightMarks> EndLocked(in CacheKey key, LoadRight right)
    {
        right.IsEnded = true;
        if (_rights.TryRemove(new(key, right))) Interlocked.Add(ref _bytes, -SizeOf(key));
        return right.Changed;
    }

    /// <summary>
    /// Releases a caller's lease token without storing a value, and wakes the waiting callers so that one of them can
    /// acquire the lease.
    /// </summary>
    /// <returns>"Found" if no write or invalidation has superseded the caller's load; otherwise "not found".</returns>
    public PeerStatus Release(in PeerItem item)
    {
        if (Find(item.Key) is not { } right) return PeerStatus.NotFound;
        TaskCompletionSource<RightMarks> changed;
        lock (right.Gate)
        {
            if (!right.Has(item.Expected)) return PeerStatus.NotFound;
            right.Release(item.Expected);
            changed = right.Changed;
            right.Changed = new TaskCompletionSource<RightMarks>();
            if (right.SilentAt == 0) EndLocked(item.Key, right);
        }

        changed.TrySetResult((RightMarks)item.Flags);
        bool isCurrent = !reader.IsOvertaken(item.Expected, GroupEntries.PrefixOf(item).Tags);
        return isCurrent ? PeerStatus.Found : PeerStatus.NotFound;
    }

    /// <summary>Revokes the load lease of a key that was just written, if the key has a lease.</summary>
    public void End(in CacheKey key)
    {
        if (Find(key) is { } right) EndIf(key, right, static (_, _) => true);
    }

    /// <summary>
    /// Revokes the load leases of all keys that match a predicate, such as keys that this node no longer owns.
    /// </summary>
    public void EndWhere(Predicate<CacheKey> isMeant) => EndWhere((key, _) => isMeant(key));

    /// <summary>Removes the load leases whose holders stopped renewing them more than ten seconds ago.</summary>
    public void Tick()
    {
        if (Volatile.Read(ref _bytes) > 0) EndWhere((_, right) => right.SilentAt + Linger < node.Time.Now);
    }

    private static int SizeOf(in CacheKey key) => BytesPerRight + key.Bytes.Length;

    /// <summary>Makes one attempt to acquire the load lease for a key.</summary>
    /// <returns>
    /// The result for the caller, or null if the caller must wait until <paramref name="changed"/> completes or until
    /// the time <paramref name="freeAt"/>, and then try again.
    /// </returns>
    private PeerResult? Claim(in PeerItem item, RightMarks marks, out Task<RightMarks> changed, out long freeAt)
    {
        changed = Task.FromResult(RightMarks.None);
        freeAt = 0;
        if ((Find(item.Key) ?? Add(item.Key)) is not { } right) return new PeerResult(PeerStatus.Busy);
        lock (right.Gate)
        {
            if (right.IsEnded) return null;

            // Check the store again under the lease's lock: another caller's load has either stored its value by now,
            // or still holds its lease token.
            EntryLook look = reader.Peek(item.Key, out _);
            if (look.VisibleVersion != 0 && look.Version != item.Expected && item.Expected != AnyVersion)
            {
                if (right.SilentAt == 0) EndLocked(item.Key, right);
                return new PeerResult(PeerStatus.Found);
            }

            long now = node.Time.Now;
            changed = right.Changed.Task;
            freeAt = right.FreeAt(now);
            if (freeAt > now) return null;
            ulong ticket = node.Clock.Next(look.Version);
            right.Grant(ticket, now);
            if (look.VisibleVersion != 0) marks |= RightMarks.HasEntry;
            return new PeerResult(PeerStatus.Granted, Flags: (uint)marks, Version: ticket);
        }
    }

    private LoadRight? Add(in CacheKey key)
    {
        // Create the lease with its own copy of the key, because the key is a slice of a message that may be large.
        var made = new LoadRight(LoadTime);
        bool fits = Interlocked.Add(ref _bytes, SizeOf(key)) <= bytes;
        LoadRight? right = fits ? _rights.GetOrAdd(new CacheKey(key.Bytes.ToArray()), made) : null;
        if (right != made) Interlocked.Add(ref _bytes, -SizeOf(key));
        return right;
    }

    private PeerStatus Extend(in PeerItem item)
    {
        if (Find(item.Key) is not { } right) return PeerStatus.NotFound;
        lock (right.Gate)
        {
            if (!right.Has(item.Expected)) return PeerStatus.NotFound;
            return right.Extend(item.Expected, node.Time.Now) ? PeerStatus.Granted : PeerStatus.Found;
        }
    }

    private void EndWhere(Func<CacheKey, LoadRight, bool> isMeant)
    {
        foreach ((CacheKey key, LoadRight right) in _rights) EndIf(key, right, isMeant);
    }

    private void EndIf(CacheKey key, LoadRight right, Func<CacheKey, LoadRight, bool> isMeant)
    {
        TaskCompletionSource<RightMarks>? changed;
        lock (right.Gate) changed = isMeant(key, right) ? EndLocked(key, right) : null;
        changed?.TrySetResult(RightMarks.None);
    }
}
