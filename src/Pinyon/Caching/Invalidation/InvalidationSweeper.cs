using Pinyon.Analysis;
using Pinyon.Entries;
using Pinyon.Store;

namespace Pinyon.Invalidation;

/// <summary>
/// Frees the memory of invalidated entries. A clear, or a removal by tag or prefix, only records a watermark: the
/// version up to which entries are invalid. This class scans the store incrementally and removes those entries.
/// </summary>
internal sealed class InvalidationSweeper(
    EntryStore store, EntryReader reader, InvalidationWatermarks watermarks, MonotonicTime time)
{
    // Invalidated entries must make room before live ones are evicted, so a sweep should be fast. But under steady
    // removals a sweep is always due, and most sweeps find little. A token bucket settles the conflict: examining an
    // entry costs one token, time adds tokens slowly, and removing an entry adds many. The sweep therefore runs at full
    // speed after a quiet period and for as long as it frees memory, and slowly otherwise.
    //
    // A sweep examines every entry, however few were removed, so steady removals should share one. A second bucket
    // therefore limits how often the maintenance begins a sweep. Memory that is needed does not wait for it: a write
    // that evicts advances the sweep itself.

    /// <summary>The number of entries that a sweep examines while it holds the lock.</summary>
    public const int EntriesPerStep = 2_000;

    private const int MaxStepsPerTick = 50;
    private const int TokensPerTick = 2_000;
    private const int MaxTokens = 2_000_000;

    /// <summary>The tokens for removing an entry, to which each eight bytes of its value add one.</summary>
    private const int TokensPerRemoval = 32;

    /// <summary>The maintenance ticks (5 s) between the beginnings of two sweeps, under steady removals.</summary>
    private const int TicksPerSweep = 50;

    /// <summary>After a quiet period, five sweeps may begin without a delay.</summary>
    private const int MaxSavedTicks = 5 * TicksPerSweep;

    private readonly OrderedLock _lock = new(LockRank.StoreReader);
    private ulong _cursor;
    private long _sweepingRaiseCount;
    private long _sweptRaiseCount;
    private long _tokens = MaxTokens;
    private long _removedEntries;
    private long _sweepingClearCount;
    private int _savedTicks = MaxSavedTicks;

    /// <summary>
    /// The <see cref="InvalidationWatermarks.RaiseCount"/> up to which all invalidated entries have been removed.
    /// </summary>
    public long SweptRaiseCount => Volatile.Read(ref _sweptRaiseCount);

    /// <summary>Remembers the keys that are removed.</summary>
    public GroupAnalyzer? Analyzer { get; init; }

    private bool IsDue => SweptRaiseCount != watermarks.RaiseCount;

    /// <summary>Advances the sweep as part of the periodic maintenance. Calls must not run concurrently.</summary>
    /// <param name="isUrgent">Whether to run at full speed, even if that frees little memory.</param>
    public void Tick(bool isUrgent)
    {
        using (_lock.Enter()) _tokens = Math.Min(_tokens + TokensPerTick, MaxTokens);
        _savedTicks = Math.Min(_savedTicks + 1, MaxSavedTicks);
        for (int step = 0; step < MaxStepsPerTick && IsDue; step++)
        {
            if (!isUrgent && !TryTakeTurn()) return;
            Step(EntriesPerStep);
        }
    }

    /// <summary>Advances the sweep like <see cref="Step"/>, unless recent steps have freed too little memory.</summary>
    public void StepIfWorthwhile(int count)
    {
        if (IsDue && Volatile.Read(ref _tokens) > 0) Step(count);
    }

    /// <summary>Advances the sweep by about <paramref name="count"/> entries.</summary>
    /// <returns>Whether any entry was removed.</returns>
    public bool Step(int count)
    {
        using (_lock.Enter())
        {
            if (!IsDue) return false;
            if (_cursor == 0)
            {
                _sweepingClearCount = watermarks.ClearCount;
                _sweepingRaiseCount = watermarks.BeginSweep();
            }

            long removedBefore = _removedEntries;
            _tokens = Math.Max(0, _tokens - count);

            // Also remove the entries that were invalidated after this sweep began. A write may need their space.
            var visitor = new SweepVisitor(this, watermarks.Highest);
            _cursor = store.Scan(_cursor, count, time.Now, ref visitor, ref visitor);
            if (_cursor == 0)
            {
                watermarks.EndSweep();
                Volatile.Write(ref _sweptRaiseCount, _sweepingRaiseCount);
            }

            return _removedEntries > removedBefore;
        }
    }

    // Returns whether the maintenance may take a step. The sweep after a clear frees every entry that it examines.
    private bool TryTakeTurn()
    {
        using (_lock.Enter())
        {
            if (_tokens <= 0) return false;
            if (_cursor != 0 || _sweepingClearCount != watermarks.ClearCount) return true;
            if (_savedTicks < TicksPerSweep) return false;

            _savedTicks -= TicksPerSweep;
            return true;
        }
    }

    private void Visit(scoped in VisitedEntry entry)
    {
        int slot = reader.GetSlot(entry.Key);
        if (!reader.IsInvalidated(entry, slot, out ulong version)) return;
        var options = new WriteOptions(version, When: Condition.IfVersion, ExpectedVersion: version);
        var key = new EntryKey(entry.Key);
        if (store.Remove(key, options, time.Now).Status is not WriteStatus.Removed) return;
        // The entries of a slot that has moved to another member were not invalidated by any caller.
        if (!watermarks.HasSlotWatermark(slot)) Analyzer?.RecordRemoval(key.Hash, MissCause.Invalidated);
        _removedEntries++;
        _tokens += TokensPerRemoval + (entry.Info.Length / 8);
    }

    private readonly struct SweepVisitor(InvalidationSweeper sweeper, ulong watermark) : IEntryFilter, IScanSink
    {
        public uint GetConsumerMask(scoped ReadOnlySpan<byte> key, scoped in EntryInfo info) =>
            info.Version <= watermark && !info.IsTombstone ? 1u : 0;

        public void Visit(scoped in VisitedEntry entry) => sweeper.Visit(entry);
    }
}
