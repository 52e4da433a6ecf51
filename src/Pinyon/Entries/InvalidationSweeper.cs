using Pinyon.Store;
using Pinyon.Timing;

namespace Pinyon.Entries;

/// <summary>
/// Frees the memory of invalidated entries. A clear, or a removal by tag or prefix, only records a watermark: the
/// version up to which entries are invalid. This class scans the store incrementally, removes those entries, and drops
/// the watermarks that are no longer needed.
/// </summary>
internal sealed class InvalidationSweeper(
    EntryStore store, EntryReader reader, InvalidationWatermarks watermarks, HybridClock clock, MonotonicTime time)
{
    // The sweep avoids normal lookups, because every tag removal makes the sweep visit all older entries. It uses only
    // the data that the store's scan provides, and does a lookup only for entries above 64 KiB that have an
    // EntryPrefix.

    private static readonly TimeSpan TombstoneLifetime = TimeSpan.FromMilliseconds(ExpirationPolicy.TombstoneLifetime);

    /// <summary>
    /// The interval between checks for records of tag removals (watermarks) that are no longer needed, in milliseconds.
    /// </summary>
    private const long DropInterval = 10_000;

    private readonly Lock _lock = new();
    private ulong _cursor;
    private ulong _targetVersion;
    private ulong _sweptVersion;
    private long _lastDropAt;
    private long _removedEntries;

    /// <summary>
    /// Whether to keep the records (watermarks) of old tag removals, because a member is down and must learn of those
    /// removals when it returns.
    /// </summary>
    public bool RetainWatermarks { get; set; }

    /// <summary>Advances the sweep by about <paramref name="count"/> entries.</summary>
    /// <returns>Whether any entry was removed.</returns>
    public bool Step(int count)
    {
        lock (_lock)
        {
            long removedBefore = _removedEntries;
            StepLocked(count);
            return _removedEntries > removedBefore;
        }
    }

    private void StepLocked(int count)
    {
        if (_cursor == 0)
        {
            DropOldWatermarks();
            // Call BeginSweep before reading the version up to which this sweep removes entries. A slot watermark that
            // is raised after that read is then kept for the next sweep, instead of being dropped by EndSweep.
            bool hasUnswept = watermarks.BeginSweep();
            _targetVersion = watermarks.Highest;
            if (_targetVersion == _sweptVersion && !hasUnswept && !watermarks.HasSlotWatermarks) return;
        }

        // Also remove the entries that were invalidated after this sweep began, because a write may need their space.
        var visitor = new SweepVisitor(this, watermarks.Highest);
        _cursor = store.Scan(_cursor, count, time.Now, ref visitor, ref visitor);
        if (_cursor != 0) return;
        _sweptVersion = _targetVersion;
        watermarks.EndSweep();
    }

    private void DropOldWatermarks()
    {
        long now = time.Now;
        if (_sweptVersion == 0 || RetainWatermarks || now - _lastDropAt < DropInterval) return;
        _lastDropAt = now;
        watermarks.DropWatermarks(_sweptVersion, HybridClock.Subtract(clock.Now, TombstoneLifetime));
    }

    private void Visit(scoped in ScannedEntry entry)
    {
        if (!reader.IsInvalidated(entry, reader.GetSlot(entry.Key), out ulong version)) return;
        var options = new WriteOptions(version, When: Condition.IfVersion, ExpectedVersion: version);
        if (store.Remove(new EntryKey(entry.Key), options, time.Now).Status is WriteStatus.Removed) _removedEntries++;
    }

    private readonly struct SweepVisitor(InvalidationSweeper sweeper, ulong watermark) : IEntryFilter, IScanSink
    {
        public uint GetConsumerMask(scoped ReadOnlySpan<byte> key, scoped in EntryInfo info) =>
            info.Version <= watermark && !info.IsTombstone ? 1u : 0;

        public void Visit(scoped in ScannedEntry entry) => sweeper.Visit(entry);
    }
}
