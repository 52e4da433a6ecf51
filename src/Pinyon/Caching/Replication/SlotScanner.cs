using Pinyon.Analysis;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Placement;
using Pinyon.Store;

namespace Pinyon.Replication;

/// <summary>
/// Sends all of one group's entries in a set of slots to another member, in a single scan of the group's store. Slot
/// migration, replica resync and the merge after a network partition all use it.
/// </summary>
/// <param name="store">The group's store.</param>
/// <param name="reader">Assigns the scanned keys to their slots.</param>
/// <param name="sender">Sends the batches of entries.</param>
/// <param name="context">The history of outages, and the activity of all scans.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class SlotScanner(
    EntryStore store, EntryReader reader, ReplicationSender sender, ReplicationContext context, NodeContext node)
{
    // The scan collects keys, and a SendWindow sends them in batches. Each entry is read when its batch is sent, so the
    // member receives the latest state.
    //
    // The most frequently read keys are sent first, so that they survive even if the migration times out. Each
    // entry carries its access frequency, so that a full member evicts the entries that were never read.

    private const int MaxHotKeys = 4_096;

    private readonly SharedScan _sharedScan = new(store, reader, node.EntryTime);

    /// <inheritdoc cref="ReplicationSender.Counts"/>
    public ReplicaCounts Counts => sender.Counts;

    /// <inheritdoc cref="EntryStore.UnevictableUsage"/>
    public double UnevictableUsage => store.UnevictableUsage;

    /// <summary>The number of entries and tombstones in all slots.</summary>
    public long KeyCount => store.Statistics.Entries + store.Statistics.Tombstones;

    private bool HasReplicas => Counts.Lowest > 0;

    /// <summary>Returns the number of entries in some slots whose versions are at most the given one.</summary>
    /// <param name="slots">The slots.</param>
    /// <param name="maxVersion">The highest version that counts.</param>
    /// <param name="drops">Records each counted key as dropped, or is null.</param>
    public long CountEntries(SlotSet slots, ulong maxVersion = ulong.MaxValue, GroupAnalyzer? drops = null)
    {
        var counter = new EntryCounter(slots, maxVersion, reader, drops);
        ulong position = 0;
        do position = store.Scan(position, SharedScan.KeysPerStep, node.EntryTime.Now, ref counter, ref counter);
        while (position != 0);
        return counter.Entries;
    }

    /// <summary>Records that the store has forgotten changes of some slots, up to the given version.</summary>
    public void RaiseTombstoneWatermarks(SlotSet slots, ulong version)
    {
        foreach (int slot in slots) store.RaiseWatermark(slot % store.WatermarkCount, version);
    }

    /// <summary>Sends the group's entries, and retries until the member has accepted them all.</summary>
    /// <exception cref="OperationCanceledException">The scan was stopped.</exception>
    public async Task SendAsync(SlotScan scan)
    {
        SlotSet slots = scan.Slots & sender.GetSlotsReplicatedTo(scan.Member);
        if (slots.IsEmpty) return;

        SlotSet covered = HasReplicas ? scan.OutdatedHere : SlotSet.Empty;
        var selection = new Selection(slots, covered, context.Outages.GetUnsentSince(scan.Member));

        // The store can forget a tombstone at any time. Sending the tombstones before reading the watermarks ensures
        // that each removal is in one of the two.
        if (context.Outages.GetMissedSince(scan.Member) is not 0 and var missedSince)
        {
            await ScanAsync(scan, selection, includesEntries: false);
            await ReportForgottenRemovalsAsync(scan, FindForgottenRemovals(scan, selection, missedSince));
        }

        await ScanAsync(scan, selection, includesEntries: true);
    }

    // Sends the selected tombstones, with or without the selected entries.
    private async Task ScanAsync(SlotScan scan, Selection selection, bool includesEntries)
    {
        if (sender.IsDisposed) return;
        var window = new SendWindow(sender, scan, context, node);
        ReplicaWrite[] hotKeys = includesEntries ? [.. FindHotKeys(selection.Slots - selection.Covered)] : [];
        HashSet<(CacheKey, ulong)> hotEntries = [.. hotKeys.Select(hot => (hot.Key, hot.Version))];
        SharedScan.Consumer consumer = _sharedScan.Add(
            (slot, in info) => (includesEntries || info.IsTombstone) && selection.Contains(slot, info.Version));
        try
        {
            for (List<ReplicaWrite>? found = [.. hotKeys]; found is not null;)
            {
                for (int i = 0; i < found.Count; i++)
                {
                    while (!window.TryAdd(found[i])) await window.StartBatchAsync();
                }

                // Do not scan on a peer connection's thread, where that would delay replies to clients.
                await IoThread.LeaveAsync();
                scan.CancellationToken.ThrowIfCancellationRequested();
                if (sender.IsDisposed) return;
                found = _sharedScan.TakeNext(consumer);

                // If hot keys were sent again, a full member would count them as lost twice.
                found?.RemoveAll(write => write.IsCounted && hotEntries.Contains((write.Key, write.Version)));
            }
            await window.StartBatchAsync();
        }
        finally
        {
            _sharedScan.Remove(consumer);
            await window.WhenSentAsync();
        }
    }

    private ForgottenRemovals FindForgottenRemovals(SlotScan scan, Selection selection, ulong missedSince)
    {
        // A member's complete copy is current unless this node has deleted keys during the outage. The watermarks alone
        // do not show that, because they also rise with the tombstones that other members send.
        bool hasDeleted = sender.LastDeleteVersion >= context.Outages.GetDivergedSince(scan.Member);
        SlotSet affected = (hasDeleted ? selection.Slots : selection.Slots - selection.Covered)
            .Where(slot => GetWatermark(slot) >= missedSince && selection.Contains(slot, GetWatermark(slot)));
        return new ForgottenRemovals(affected, affected.Slots().Select(GetWatermark).DefaultIfEmpty().Max())
        {
            Replaced = HasReplicas ? scan.OutdatedAtMember & selection.Slots : SlotSet.Empty,
            ReplacedAt = node.Clock.Next(),
        };

        ulong GetWatermark(int slot) => store.GetWatermark(slot % store.WatermarkCount);
    }

    // Makes the member drop the entries that may have been removed during its outage (see OutageHistory).
    private async Task ReportForgottenRemovalsAsync(SlotScan scan, ForgottenRemovals removals)
    {
        if (removals.Slots.IsEmpty && removals.Replaced.IsEmpty) return;
        for (int refusals = 1; !sender.IsDisposed && !await sender.TrySendAsync(scan.Member, removals); refusals++)
        {
            await Task.Delay(ReplicationStream.GetRetryDelay(refusals), node.TimeProvider, scan.CancellationToken);
        }
    }

    private IEnumerable<ReplicaWrite> FindHotKeys(SlotSet slots)
    {
        foreach (HotKey hot in store.GetHotKeys(MaxHotKeys, node.EntryTime.Now))
        {
            CacheKey key = reader.CreateKey(hot.Key.Span);
            EntryHeader entry = reader.Peek(key);
            if (entry.Version == 0 || !slots.Contains(key.Slot)) continue;
            yield return new ReplicaWrite(key, entry.Version)
            {
                IsCopy = true,
                IsCounted = true,
                Bytes = key.Bytes.Length + entry.Length,
            };
        }
    }

    /// <summary>The entries and tombstones that a scan sends.</summary>
    /// <param name="Slots">The slots of the scan.</param>
    /// <param name="Covered">The slots in which the member needs only this node's unsent changes.</param>
    /// <param name="UnsentSince">The lowest version of those changes.</param>
    private sealed record Selection(SlotSet Slots, SlotSet Covered, ulong UnsentSince)
    {
        public bool Contains(int slot, ulong version) =>
            Slots.Contains(slot) && (version >= UnsentSince || !Covered.Contains(slot));
    }

    /// <summary>A scan filter that counts the entries in some slots without reading them.</summary>
    private sealed class EntryCounter(SlotSet slots, ulong maxVersion, EntryReader reader, GroupAnalyzer? drops)
        : IEntryFilter, IScanSink
    {
        public long Entries { get; private set; }

        public uint GetConsumerMask(scoped ReadOnlySpan<byte> key, scoped in EntryInfo info)
        {
            if (info.IsTombstone || info.Version > maxVersion || !slots.Contains(reader.GetSlot(key))) return 0;
            Entries++;
            drops?.RecordRemoval(new EntryKey(key).Hash, MissCause.Dropped);
            return 0;
        }

        public void Visit(scoped in VisitedEntry entry)
        {
        }
    }
}
