using Pinyon.Cluster;
using Pinyon.Entries;
using Pinyon.Migration.Transfer;
using Pinyon.Routing;
using Pinyon.Store;

namespace Pinyon.Replication;

/// <summary>
/// Streams all of one group's entries in a set of slots to other members, in a single scan of the group's store. Used
/// for slot migration and replica resync.
/// </summary>
/// <param name="store">The group's store.</param>
/// <param name="watermarks">The group's invalidation watermarks.</param>
/// <param name="sender">Sends the batches of entries.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class SlotStreamer(
    EntryStore store, InvalidationWatermarks watermarks, ReplicationSender sender, NodeContext node) : IMigrationSource
{
    // The scan collects keys for each target member, and a SendWindow sends them in batches. Each entry is read when
    // its batch is sent, so the target receives the latest state.
    //
    // The most frequently read keys are sent first, so that they survive even if the migration times out. Each
    // entry carries its access frequency, so that a full target evicts the entries that were never read.

    private const int KeysPerStep = 512;
    private const int MaxHotKeys = 4_096;

    /// <summary>
    /// The maximum number of attempts to send a batch to a member that has no space or has not received the view change
    /// yet.
    /// </summary>
    private const int MaxAttempts = 50;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(100);

    public string Name => sender.Group;

    /// <inheritdoc cref="GroupOptions.UseHashTags"/>
    public required bool UsesHashTags { get; init; }

    public int ReplicaCount => sender.ReplicaCount;

    public int GetReplicaCount(MemberLink member) => sender.Counts.GetCount(member);

    public bool IsEmpty => store.Statistics is { Entries: 0, Tombstones: 0 } && watermarks is { Group: 0, TagCount: 0 };

    public void DropUpTo(SlotSet slots, ulong version) => watermarks.RaiseSlots(slots, version);

    public SlotSet GetSlotsWithDroppedTombstones(SlotSet slots, ulong version) =>
        slots.Where(slot => store.GetWatermark(slot % store.WatermarkCount) >= version);

    public void ScheduleResync(MemberLink owner, SlotSet slots) =>
        owner.Hints.ScheduleResync(sender, slots, minVersion: 1);

    public long CountEntries(SlotSet slots)
    {
        var counter = new EntryCounter(slots, UsesHashTags);
        ulong position = 0;
        do position = store.Scan(position, KeysPerStep, node.EntryTime.Now, ref counter, ref counter);
        while (position != 0);
        return counter.Entries;
    }

    public async Task SendSlotsAsync(MigrationPlan plan)
    {
        var windows = plan.Migrations.ToDictionary(
            migration => migration.Target,
            migration => new SendWindow(writes => SendSlotsAsync(migration, writes, plan), plan.Throttle, node));
        var collector = new KeyCollector(plan, windows, sender, UsesHashTags);
        CollectHotKeys(collector);
        ulong position = 0;
        do
        {
            await Task.Yield(); // Do not scan on a peer connection's thread, where that would delay replies to clients.
            position = store.Scan(position, KeysPerStep, node.EntryTime.Now, ref collector, ref collector);
            await Task.WhenAll(windows.Values.Select(static window => window.SendFullBatchesAsync()));
        }
        while (position != 0 && !sender.IsDisposed && plan.Migrations.Any(migration => migration.IsIntact));

        // Mark an incomplete scan as aborted, because the target may become reachable again before the other groups
        // finish.
        foreach (SlotMigration migration in plan.Migrations.Where(_ => position != 0)) migration.IsAborted = true;
        await Task.WhenAll(windows.Values.Select(static window => window.FlushAsync()));
    }

    private void CollectHotKeys(KeyCollector collector)
    {
        foreach (HotKey hot in store.GetHotKeys(MaxHotKeys, node.EntryTime.Now))
        {
            CacheKey key = new CacheKey(hot.Key).WithHashTags(UsesHashTags);
            if (!store.TryPin(key.StoreKey, node.EntryTime.Now, out EntryPin? pin, isAccess: false)) continue;
            using (pin) collector.Add(new ReplicaWrite(key, pin.Info.Version), hasPrefix: pin.Info.IsMarked);
        }
    }

    private async Task SendSlotsAsync(SlotMigration migration, ReplicaWrite[] batch, MigrationPlan plan)
    {
        await Task.Yield(); // Yield so that this batch is read and sent while the scan collects the next keys.
        IReadOnlyList<ReplicaWrite> writes = migration.IsReturnToOwner
            ? SelectWritesForOwner(migration.Target, batch)
            : batch;
        for (int i = 0; i < MaxAttempts && migration.Target.CanAcceptSlots; i++)
        {
            writes = await sender.SendMigrationBatchAsync(migration.Target, writes);
            if (writes.Count == 0)
            {
                plan.RecordSent(batch);
                return;
            }

            // Do not retry, because an earlier batch to this member has already failed all of its attempts.
            if (migration.HasQueuedHints) break;
            await Task.Delay(RetryDelay, node.TimeProvider);
        }

        migration.HasQueuedHints = true;
        migration.Target.Hints.Add(sender, writes);
    }

    // Selects the writes that must be returned to the owner. Entries below the resync's minimum version are only
    // replicas, and the owner may have removed them since.
    private ReplicaWrite[] SelectWritesForOwner(MemberLink owner, ReplicaWrite[] batch)
    {
        ulong minVersion = owner.Hints.GetResyncMinVersion(sender);
        SlotSet slotsForOwner = owner.Hints.PendingForOwner.Slots;
        return [.. batch
            .Where(write => write.Version >= minVersion)
            .Select(write =>
                write with { IsFallbackWrite = true, IsForCurrentOwner = slotsForOwner.Contains(write.Key.Slot) })];
    }

    /// <summary>A scan filter that counts the entries in some slots without reading them.</summary>
    private sealed class EntryCounter(SlotSet slots, bool usesHashTags) : IEntryFilter, IScanSink
    {
        public long Entries { get; private set; }

        public uint GetConsumerMask(scoped ReadOnlySpan<byte> key, scoped in EntryInfo info)
        {
            if (!info.IsTombstone && slots.Contains(KeySlot.Of(key, usesHashTags))) Entries++;
            return 0;
        }

        public void Visit(scoped in ScannedEntry entry)
        {
        }
    }

    /// <summary>
    /// A scan filter and sink that adds each key of a migrating slot to the send window of the slot's target.
    /// </summary>
    private sealed class KeyCollector(
        MigrationPlan plan, Dictionary<MemberLink, SendWindow> windows, ReplicationSender sender, bool usesHashTags)
        : IEntryFilter, IScanSink
    {
        private readonly bool _isReturnToOwner = plan.Migrations is [{ IsReturnToOwner: true }];

        public uint GetConsumerMask(scoped ReadOnlySpan<byte> key, scoped in EntryInfo info) =>
            plan.FindTarget(KeySlot.Of(key, usesHashTags)) is null ? 0u : 1u;

        public void Visit(scoped in ScannedEntry entry)
        {
            CacheKey key = new CacheKey(entry.Key.ToArray()).WithHashTags(usesHashTags);
            var write = new ReplicaWrite(key, entry.Info.Version, entry.Info.IsTombstone)
            {
                Bytes = entry.Info.IsTombstone ? 0 : entry.Key.Length + (int)entry.Info.Length,
            };
            Add(write, hasPrefix: entry.Info is { IsMarked: true, IsTombstone: false });
        }

        public void Add(in ReplicaWrite write, bool hasPrefix)
        {
            // Skip entries that this node loaded as a fallback; only writes go back to the owner as hints. A loaded
            // entry could expire before it is sent, and the owner would then receive a delete for the key.
            if (_isReturnToOwner && hasPrefix && sender.MayBeProvisional(write)) return;
            if (plan.FindTarget(write.Key.Slot) is not { } target) return;
            windows[target].Add(write with { CarriesFrequency = true });
        }
    }
}
