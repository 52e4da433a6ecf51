using System.Collections.Concurrent;
using Pinyon.Cluster;
using Pinyon.Entries;
using Pinyon.Loading;
using Pinyon.Peers;
using Pinyon.Versions;

namespace Pinyon.Groups.Owned;

/// <summary>Single flight for loads that run at their callers: the owner grants each load to one of them (P2).
/// </summary>
/// <param name="reader">The group's entries.</param>
/// <param name="loadTime">After this a caller has overstayed.</param>
/// <param name="bytes">What all rights may take; then claims are busy.</param>
/// <param name="views">The cluster.</param>
/// <param name="node">This node.</param>
internal sealed class LoadRights(
    EntryReader reader, TimeSpan loadTime, long bytes, ViewPublisher views, NodeContext node)
{
    //   A                            owner                          B
    //   claim ─────────────────────► granted: ticket 7
    //   runs its factory             waits ◄─────────────────────── claim
    //   extend 7, twice a second ──►
    //   deliver 7, the value ──────► kept as version 7 ───────────► found: B reads it
    //
    // A write ends the key's right, so what was loaded before it is not kept (R3). A clear and the removal of a tag end
    // no right: their floors are above the ticket, and hide exactly the deliveries that they mean.
    //
    // These are the leases of Nishtala et al., "Scaling Memcache at Facebook" (2013), but waiters do not poll.

    /// <summary>A claim with this version loads even if an entry exists.</summary>
    public const ulong AnyVersion = ulong.MaxValue;

    /// <summary>What a right takes besides its key.</summary>
    private const int BytesPerRight = 512;

    /// <summary>Milliseconds that a silent caller may still deliver, if no other one has claimed.</summary>
    private const long Linger = 10_000;

    private readonly ConcurrentDictionary<CacheKey, LoadRight> _rights = new();
    private long _bytes;

    /// <summary>Milliseconds after which a caller has overstayed.</summary>
    public long LoadTime { get; } = EntryTimes.InMilliseconds(loadTime);

    /// <summary>The right to load a key; null if none is granted.</summary>
    public LoadRight? Find(in CacheKey key) => Volatile.Read(ref _bytes) == 0 ? null : _rights.GetValueOrDefault(key);

    /// <summary>Answers a claim, an extend or a release.</summary>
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

    /// <summary>Ends a right, under its lock.</summary>
    /// <returns>To be completed outside the lock.</returns>
    public TaskCompletionSource<RightMarks> EndLocked(in CacheKey key, LoadRight right)
    {
        right.IsEnded = true;
        if (_rights.TryRemove(new(key, right))) Interlocked.Add(ref _bytes, -SizeOf(key));
        return right.Changed;
    }

    /// <summary>Gives a ticket back, so that the next claim gets one.</summary>
    /// <returns>Found, if nothing has overtaken the load.</returns>
    public PeerStatus Release(in PeerItem item)
    {
        if (Find(item.Key) is not { } right) return PeerStatus.NotFound;
        TaskCompletionSource<RightMarks> changed;
        lock (right.Gate)
        {
            if (!right.Has(item.Expected)) return PeerStatus.NotFound;
            right.Release(item.Expected);
            (changed, right.Changed) = (right.Changed, new TaskCompletionSource<RightMarks>());
            if (right.SilentAt == 0) EndLocked(item.Key, right);
        }

        changed.TrySetResult((RightMarks)item.Flags);
        bool isCurrent = !reader.IsOvertaken(item.Expected, GroupEntries.PrefixOf(item).Tags);
        return isCurrent ? PeerStatus.Found : PeerStatus.NotFound;
    }

    /// <summary>Ends the right of a key that was written, if it has one.</summary>
    public void End(in CacheKey key)
    {
        if (Find(key) is { } right) EndIf(key, right, static (_, _) => true);
    }

    /// <summary>Ends the rights of keys that are not this node's any more.</summary>
    public void EndWhere(Predicate<CacheKey> isMeant) => EndWhere((key, _) => isMeant(key));

    /// <summary>Forgets the rights of callers that are gone.</summary>
    public void Tick()
    {
        if (Volatile.Read(ref _bytes) > 0) EndWhere((_, right) => right.SilentAt + Linger < node.Time.Now);
    }

    private static int SizeOf(in CacheKey key) => BytesPerRight + key.Bytes.Length;

    /// <returns>Null: wait until something has changed, or until that time.</returns>
    private PeerResult? Claim(in PeerItem item, RightMarks marks, out Task<RightMarks> changed, out long freeAt)
    {
        (changed, freeAt) = (Task.FromResult(RightMarks.None), 0);
        if ((Find(item.Key) ?? Add(item.Key)) is not { } right) return new PeerResult(PeerStatus.Busy);
        lock (right.Gate)
        {
            if (right.IsEnded) return null;

            // The second look of single flight: under the lock, a delivery is either here or has its ticket.
            EntryLook look = reader.Peek(item.Key, out _);
            if (look.VisibleVersion != 0 && look.Version != item.Expected && item.Expected != AnyVersion)
            {
                if (right.SilentAt == 0) EndLocked(item.Key, right);
                return new PeerResult(PeerStatus.Found);
            }

            long now = node.Time.Now;
            (changed, freeAt) = (right.Changed.Task, right.FreeAt(now));
            if (freeAt > now) return null;
            ulong ticket = node.Clock.Next(look.Version);
            right.Grant(ticket, now);
            if (look.VisibleVersion != 0) marks |= RightMarks.HasEntry;
            return new PeerResult(PeerStatus.Granted, Flags: (uint)marks, Version: ticket);
        }
    }

    private LoadRight? Add(in CacheKey key)
    {
        // The key is copied: it is a slice of a message of any length.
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
