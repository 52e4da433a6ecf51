using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Pinyon.Analysis;
using Pinyon.FrontEnds;
using Pinyon.Invalidation;
using Pinyon.NearCaching;

namespace Pinyon.AspNetCore.L1;

/// <summary>
/// The in-process (L1) cache of one group's objects, for a <c>HybridCache</c>, a typed group or the output cache. It
/// decides what is a hit, takes the owners' replies, and regularly frees obsolete entries. Reads are lock-free
/// unless they meet a writer.
/// </summary>
/// <typeparam name="TKey">A string, or another type that <see cref="L1Key"/> allows.</typeparam>
internal sealed class L1Cache<TKey> : L1Budget.IEvictable, IDisposable
{
    // The only rule for a hit is L1Entry.IsHit, the full check. It reads the entry and its token, which costs several
    // cache misses, so the entry's slot keeps its result as a verdict. The verdict holds while
    //
    //   * none of the entry's deadlines has passed,
    //   * the group's change stamp equals the one from before the check (see GroupChanges),
    //   * the read lease is held, or the owner has not been paused, and
    //   * the entry has not changed. A change clears the verdict, which also makes a concurrent check store none.
    //
    // An application can have its own clock for entries, so there are two times. Both only rise, so while their sum has
    // risen by less than the shortest remaining time, no deadline has passed. The slot therefore needs only one.

    private static readonly TimeSpan SweepInterval = TimeSpan.FromSeconds(10);

    private readonly L1Table<TKey> _table;
    private readonly L1Budget _budget;
    private readonly L2Cache _l2;
    private readonly RemovalReplayer _removals;
    private readonly CoarseClock _clock;
    private readonly StripedCounter _hits;
    private readonly GroupAnalyzer _analyzer;
    private readonly ITimer _sweeper;
    private readonly uint _salt;

    /// <summary>The clock by which entries expire, or null if that is the node's clock.</summary>
    private readonly MonotonicTime? _entryTime;

    /// <summary>The counters that all tokens of the group share. Null until there is a verdict.</summary>
    private GroupChanges? _changes;
    private volatile bool _isOpen;

    /// <summary>Creates an empty cache, which stores nothing if the node allows no local copies.</summary>
    public L1Cache(GroupApi group, L1Budget budget)
    {
        L2Cache l2 = _l2 = group.L2;
        _removals = group.Removals;
        _budget = budget;
        _table = new L1Table<TKey>(budget.Lock);
        _clock = new CoarseClock(l2.Time, l2.TimeProvider);
        _entryTime = l2.EntryTime == l2.Time ? null : l2.EntryTime;
        _hits = l2.Counters.L1Hits;
        _analyzer = l2.Analyzer;
        _isOpen = l2.AllowsL1;
        _salt = budget.Add(this);
        l2.Watermarks.Forgetting += OnForgettingWatermarks;
        using AsyncFlowControl suppressedFlow = ExecutionContext.SuppressFlow();
        _sweeper = l2.TimeProvider.CreateTimer(OnTick, state: null, SweepInterval, SweepInterval);
    }

    public int Count => _table.Count;

    /// <summary>Receives the evicted keys, which the caller can report outside of any lock, or is null.</summary>
    public ConcurrentQueue<TKey>? EvictedKeys { get; init; }

    /// <summary>Whether the group's analysis counts the reads that a larger budget would have served.</summary>
    public bool ReportsShortage { private get; init; }

    /// <summary>Returns the entry of a key, even if it is no hit, or null.</summary>
    public L1Entry? Find(TKey key)
    {
        _table.Find(L1Key.Of(in key), out L1Entry? entry, out _);
        return entry;
    }

    /// <summary>Returns the entry of a key if it is a hit, or else null. A found entry counts as used.</summary>
    /// <param name="key">The key.</param>
    /// <param name="shared">The entry's <see cref="L1Entry.Shared"/> object, or null.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public L1Entry? FindHit(scoped L1Key key, out object? shared)
    {
        // 1. Copy the slot.
        long nodeTime = _clock.UpperBound;
        long now = _entryTime?.Now ?? nodeTime;
        ref L1Slot<TKey> slot = ref _table.Probe(key, out int sequence);
        L1Entry? entry = slot.Entry;
        bool isInTime = nodeTime + now < slot.Until;
        long stamp = slot.Stamp;
        ushort counter = slot.Counter;
        ReadLeaseHandle lease = slot.Lease;
        shared = slot.Shared;

        // 2. Use its verdict, if it has one that still holds.
        if (slot.IsUnchanged(sequence) && isInTime && _changes!.IsUnchanged(stamp, counter, lease, nodeTime))
        {
            slot.CountUse();
            return entry;
        }

        // 3. Otherwise, run the full check.
        shared = null;
        return Check(key, nodeTime, now);
    }

    /// <summary>Reads an entry that <see cref="Fill"/> has stored, and counts the hit.</summary>
    /// <returns>The entry, or null if there is no hit.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public L1Entry? Read<T>(TKey key, out T? value)
    {
        value = default;
        if (FindHit(L1Key.Of(in key), out object? shared) is not { } entry) return null;
        if (_analyzer.SelectsHit(_hits.Increment())) _analyzer.SampleL1Hit(entry.ChangeToken!.Key);

        // A checked cast would read the object's memory, and all entries of such a cache have the same type.
        if (shared is null) return Unsafe.As<L1Entry<T>>(entry).TryRead(out value) ? entry : null;
        value = Unsafe.As<object, T>(ref shared);
        return entry;
    }

    /// <summary>Returns whether the cache is enabled, and would store an entry of a size.</summary>
    public bool CanStore(long size) => _isOpen && _budget.Fits(size);

    /// <summary>Decides whether the read of a key that was no hit asks its owner for a copy.</summary>
    /// <param name="key">The key.</param>
    /// <param name="storedKey">The key under which the owner stores the entry.</param>
    /// <param name="needsToken">Whether the caller needs the token, even if the key is read only once.</param>
    public bool Admits(TKey key, in CacheKey storedKey, bool needsToken = false)
    {
        if (!CanStore(size: 0)) return false;
        if (!_budget.IsFull || needsToken || Find(key) is not null) return true;

        // Only a token has the tags, without which a removal that awaits its replay may concern any entry.
        if (_removals.HasPending) return true;
        if (!_budget.RecordMiss((uint)storedKey.Hash ^ _salt)) return false;

        if (ReportsShortage) _analyzer.RecordShortage(storedKey.Bytes.Span, Tally.L1Shortages);
        return true;
    }

    /// <summary>Stores the value of an owner's reply, and returns true, if the reply's token is valid.</summary>
    /// <param name="key">The key.</param>
    /// <param name="token">The reply's token.</param>
    /// <param name="held">The reply's value.</param>
    /// <param name="expiresAt">The end of the owner's entry, counted from before the request.</param>
    public bool Fill<T>(TKey key, EntryChangeToken token, in L1Value<T> held, long expiresAt)
    {
        long nodeTime = _l2.Time.Now;
        if (!token.IsValid(nodeTime, _l2.GetEntryTime(nodeTime))) return false;
        long keyBytes = key switch
        {
            string text => sizeof(char) * text.Length,
            ITuple when RuntimeHelpers.IsReferenceOrContainsReferences<TKey>() => sizeof(char) * token.Key.Length,
            _ => 0,
        };
        Put(key, new L1Entry<T>(token, held with { Size = held.Size + keyBytes }, expiresAt));
        return true;
    }

    /// <summary>
    /// Adds an entry or replaces the entry with the same key, evicting other entries as needed. If the new entry is too
    /// large, only removes the old one.
    /// </summary>
    public void Put(TKey key, L1Entry entry)
    {
        using (_budget.Lock.Enter())
        {
            if (!CanStore(entry.Size))
            {
                Remove(key);
                return;
            }

            if (_table.PutLocked(key, entry) is { } old) _budget.ReleaseLocked(old);
            _budget.ChargeLocked(entry);
        }
    }

    /// <summary>Removes the entry of a key.</summary>
    public void Remove(TKey key) => Remove(key, Find(key));

    /// <summary>Removes an entry, unless another entry has since replaced it under the same key.</summary>
    public void Remove(TKey key, L1Entry? entry)
    {
        if (entry is not null) RemoveByHash(L1Key.Of(in key).Hash, entry);
    }

    /// <summary>Makes the next read of a key run the full check. Call it after changing the key's entry.</summary>
    public void ClearVerdict(TKey key)
    {
        using (_budget.Lock.Enter())
        {
            ref L1Slot<TKey> slot = ref _table.Probe(L1Key.Of(in key), out _);
            slot.Assign(slot);
        }
    }

    /// <inheritdoc/>
    public bool TryEvictLocked(L1Entry spared, bool isForced)
    {
        ref L1Slot<TKey> slot = ref _table.AdvanceHandLocked();
        if (slot.Entry == spared) return false;
        if (slot.Uses > 0 && !isForced)
        {
            slot.Uses--;
            return false;
        }

        EvictedKeys?.Enqueue(slot.Key!);
        RemoveByHash(slot.Hash, slot.Entry!);
        return true;
    }

    /// <summary>Removes all entries, and disables the cache so that it stores no new ones.</summary>
    public void Dispose()
    {
        _sweeper.Dispose();
        _l2.Watermarks.Forgetting -= OnForgettingWatermarks;
        using (_budget.Lock.Enter()) _isOpen = false;
        Sweep(long.MaxValue);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private L1Entry? Check(scoped L1Key key, long nodeTime, long now)
    {
        ref L1Slot<TKey> slot = ref _table.Find(key, out L1Entry? entry, out int sequence);
        if (entry is null) return null;
        slot.CountUse();

        // No counter covers an entry that exists only on this instance, so it gets no verdict.
        if (entry.ChangeToken is not { } token) return entry.IsHit(nodeTime, now) ? entry : null;

        // The coarse clock can step back, so a verdict counts from the precise time.
        nodeTime = _l2.Time.Now;
        now = _entryTime is null ? nodeTime : now;
        long stamp = token.Changes.GetStamp(token.Counter);
        if (!entry.IsHit(nodeTime, now)) return null;

        _changes ??= token.Changes;
        long remaining = Math.Min(entry.HitUntil - now, token.GetRemainingTime(nodeTime, now));
        object? shared = entry.Shared;
        if (entry.ChangeToken != token || !slot.TryBeginWrite(sequence)) return entry;

        slot.Until = nodeTime + now + remaining;
        slot.Stamp = stamp;
        slot.Counter = token.Counter;
        slot.Lease = token.Lease;
        slot.Shared = shared;
        slot.EndWrite();
        return entry;
    }

    private void RemoveByHash(uint hash, L1Entry entry)
    {
        using (_budget.Lock.Enter())
        {
            if (_table.RemoveLocked(hash, entry)) _budget.ReleaseLocked(entry);
        }
    }

    private void Sweep(long now)
    {
        foreach ((uint hash, L1Entry entry) in _table.GetEntries())
        {
            if (entry.IsObsolete(now)) RemoveByHash(hash, entry);
        }
    }

    private void OnTick(object? state)
    {
        _clock.Recalibrate();
        Sweep(_l2.EntryTime.Now);
    }

    private void OnForgettingWatermarks(object? sender, EventArgs e) => Sweep(_l2.EntryTime.Now);
}
