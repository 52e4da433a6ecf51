using Pinyon.Entries.LargeValues;
using Pinyon.Invalidation;
using Pinyon.NearCaching;
using Pinyon.Store;
using Pinyon.Views;

namespace Pinyon.Operations;

/// <summary>Runs the periodic work of a group's components, and frees invalidated entries on demand.</summary>
internal sealed class GroupMaintenance(
    LocalGroup group,
    BudgetShare share,
    EntryStore store,
    InvalidationSweeper sweeper,
    LargeValueReader largeValues,
    ViewPublisher views,
    NodeContext node)
{
    /// <summary>
    /// The least number of entries that a write sweeps after it has caused an eviction. A sweep then ends before writes
    /// have evicted 1% of the entries.
    /// </summary>
    private const int MinSweptEntriesPerEviction = 128;

    /// <summary>The number of seconds after which an empty database gives up its guaranteed share of memory.</summary>
    private const int MaxEmptySeconds = 10;

    private int _emptySeconds;
    private bool _isTicking;

    public required WatermarkPruner Pruner { private get; init; }

    public required MemoryPlan MemoryPlan { private get; init; }

    public required NearCacheHitReporter? HitReporter { private get; init; }

    /// <summary>
    /// Runs periodic maintenance: frees the memory of expired and invalidated entries, reports reads to other members,
    /// and drops expired leases.
    /// </summary>
    public void Tick(int maxWork)
    {
        if (Interlocked.Exchange(ref _isTicking, true)) return; // The previous tick is still running.
        try
        {
            // The group's guarantee changes when the node adds or removes another group.
            group.Watermarks.SetBudget(GroupStoreFactory.GetWatermarkBytes(share.NominalBytes, MemoryPlan));
            store.RemoveExpired(node.EntryTime.Now, maxWork);
            // A slot cannot migrate back to this node until its invalidated entries are gone.
            sweeper.Tick(isUrgent: group.Watermarks.HasSlotWatermarks || Pruner.NeedsSweep);
            Pruner.Tick();
            largeValues.UnpinOverdue();
            group.NearCache?.Tick(node.Time.Now, maxWork);
            HitReporter?.Tick(group.ReadReporter.HasReplicas);
            group.ReadReporter.Tick();
            group.LoadLeases.Tick();
            group.Atomic.Tick();
            group.Origin.Tick();
            group.OversizedSlots.Tick(views.Current);
            group.FullGroupMonitor.Tick();
            group.UnstoredCopies.Tick();
            group.SlotDropper.Tick();
            group.Analyzer.Tick();
        }
        finally
        {
            Volatile.Write(ref _isTicking, false);
        }
    }

    /// <summary>
    /// Frees the memory of some unevictable entries that have expired or that a bulk removal has invalidated, without
    /// waiting for the periodic maintenance. Returns whether any entry was removed.
    /// </summary>
    public bool RemoveInvalidatedEntries()
    {
        if (group.Options.EvictionScope is EvictionScope.All) return false;
        if (store.RemoveExpired(node.EntryTime.Now, InvalidationSweeper.EntriesPerStep) > 0) return true;

        // Try twice, because the first step may only complete a sweep that began before the latest invalidation.
        return sweeper.Step(InvalidationSweeper.EntriesPerStep) || sweeper.Step(InvalidationSweeper.EntriesPerStep);
    }

    /// <summary>Frees some invalidated entries, after a write of the given size to any group has evicted.</summary>
    public void SweepAfterEviction(long writtenBytes) => sweeper.StepIfWorthwhile(
        (int)Math.Clamp(writtenBytes, MinSweptEntriesPerEviction, InvalidationSweeper.EntriesPerStep));

    /// <summary>
    /// Gives up the group's guaranteed share of memory if the group has been empty on this node for ten seconds. The
    /// next write takes the share back. Call this method once per second, and not concurrently.
    /// </summary>
    public void ReleaseShareIfEmpty()
    {
        GroupStatistics statistics = group.Statistics;
        long records = statistics.Entries + statistics.NearCache.Entries + statistics.TagWatermarks;
        bool isEmpty = records == 0 && statistics.Store.HeldBytes == 0;
        _emptySeconds = isEmpty && share.IsActive ? _emptySeconds + 1 : 0;
        if (!isEmpty) share.Activate();
        else if (_emptySeconds >= MaxEmptySeconds) share.Deactivate();
    }
}
