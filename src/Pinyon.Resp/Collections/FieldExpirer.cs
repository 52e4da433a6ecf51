using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Procedures;
using Pinyon.Requests;
using Pinyon.Resp.Keyspaces;
using Pinyon.Transactions;
using Pinyon.Values;

namespace Pinyon.Resp.Collections;

/// <summary>Removes expired fields from this node's hashes in the background.</summary>
/// <param name="node">The node.</param>
/// <param name="budget">The node's memory for commands on collections.</param>
/// <param name="publisher">Receives all events other than <see cref="KeyspaceEvent.FieldsExpire"/>.</param>
internal sealed class FieldExpirer(PinyonNode node, MemoryBudget budget, IKeyspaceObserver publisher)
    : IKeyspaceObserver
{
    // Commands ignore an expired field by themselves. The removal frees its memory and an empty hash's key. It is an
    // ordinary write, so it also reaches replicas, WATCH and client-side caches.
    //
    // The schedule is not replicated. A node that gains slots scans its hashes instead.

    private const string ProcedureName = "expire-fields";
    private const int FieldsPerWrite = 64;
    private const int MaxCopiedBytes = 1 << 20;
    private const int KeysPerBatch = 256;
    private const int LockedDelayMilliseconds = 50;
    private const int RetryDelayMilliseconds = 1_000;

    private static readonly TimeSpan ScanPause = TimeSpan.FromMilliseconds(5);

    private readonly ExpirationSchedule _schedule = new(node.Api.MemoryPlan.QueueBytes);
    private readonly Func<bool> _detectGainedSlots = node.Api.WatchGainedSlots();
    private bool _hasGainedSlots;
    private Task _removal = Task.CompletedTask;
    private Task _scan = Task.CompletedTask;

    public static KeyspaceEvent ExpiredEvent { get; } = new("hexpired", 'h');

    private long Now => node.Api.UnixClock.EntryTime + node.Api.UnixClock.GetOffset(node.Api.UnixClock.EntryTime);

    /// <summary>Starts the background work, which ends with the node.</summary>
    public void Start()
    {
        node.Api.Procedures.Register(ProcedureName, RemoveFields);
        node.Api.OnTick += Tick;
        node.Api.Procedures.OnHashImported = (group, key) => _schedule.Add(group, key.Bytes.Span, Now);
    }

    public bool Wants(KeyspaceEvent keyspaceEvent) =>
        keyspaceEvent.FieldsExpireAt is not null || publisher.Wants(keyspaceEvent);

    public void OnEvent(string group, KeyspaceEvent keyspaceEvent, ReadOnlySpan<byte> key)
    {
        if (keyspaceEvent.FieldsExpireAt is { } time) _schedule.Add(group, key, time);
        else publisher.OnEvent(group, keyspaceEvent, key);
    }

    private void Tick()
    {
        if (_removal.IsCompleted && _schedule.IsDue(Now)) node.Api.Tasks.Observe(_removal = RemoveDueAsync());

        _hasGainedSlots |= _detectGainedSlots();
        if (!_scan.IsCompleted || !(_schedule.TakeScanRequest(Now) || _hasGainedSlots)) return;
        _hasGainedSlots = false;
        node.Api.Tasks.Observe(_scan = ScanAsync());
    }

    private async Task RemoveDueAsync()
    {
        while (_schedule.TakeDue(Now, KeysPerBatch) is { Count: > 0 } due)
        {
            await Task.Delay(TimeSpan.FromMilliseconds(1), node.Api.Time, node.Api.Tasks.Stopping);
            foreach (IGrouping<string, CacheKey> keys in due) await RemoveAsync(keys.Key, keys);
        }
    }

    private async Task RemoveAsync(string groupName, IEnumerable<CacheKey> due)
    {
        if (node.Api.Groups.Find(groupName) is not { } group) return;

        // Waiting for one locked hash would delay all others.
        ILookup<bool, CacheKey> byLock = due.ToLookup(group.Api.Local.IsLocked);
        foreach (CacheKey key in byLock[true]) _schedule.Add(groupName, key.Bytes.Span, Now + LockedDelayMilliseconds);
        CacheKey[] keys = [.. byLock[false]];
        ItemOutcome[] outcomes = await group.Api.CallAsync(Array.ConvertAll(
            keys, key => new ProcedureCall(ProcedureName, ProcedureKind.Update, [key], key.Bytes)
            {
                MaxCopiedBytes = 0,
            }));
        foreach ((CacheKey key, ItemOutcome outcome) in keys.Zip(outcomes))
        {
            if (outcome.IsExecuted || (outcome.CannotRunAtOwner && await TryRemoveFromCopyAsync(group, key))) continue;
            _schedule.Add(groupName, key.Bytes.Span, Now + RetryDelayMilliseconds);
        }
    }

    // An embedded owner has no code for hashes, so the node whose client has used the hash changes a copy of it.
    private async Task<bool> TryRemoveFromCopyAsync(CacheGroup group, CacheKey key)
    {
        TransactionCoordinator transaction = group.Api.CreateTransaction(TransactionMode.Locking);
        try
        {
            await transaction.RunAsync(async () =>
            {
                ItemOutcome read = await CallAsync(SnapshotProcedures.ReadValues, [new KeySnapshot(key)]);
                if (!SnapshotCodec.TryDecode(read.Value, node.Api.UnixClock, out KeySnapshot[]? copies)) return false;
                if (copies is not [var copy] || copy.Key != key) return false;

                RemoveFields(new SnapshotView(group, copies, node.Api.UnixClock.EntryTime, MaxCopiedBytes), key.Bytes);
                return (await CallAsync(SnapshotProcedures.WriteChanges, copies)).IsExecuted;
            });
            return true;
        }
        catch (CacheException)
        {
            return false;
        }

        async Task<ItemOutcome> CallAsync(string procedure, KeySnapshot[] copies)
        {
            ReadOnlyMemory<byte> input = SnapshotCodec.Encode(copies, node.Api.UnixClock, valuesOfChangesOnly: true);
            var call = new ProcedureCall(procedure, ProcedureKind.Update, [key], input);
            return (await group.Api.CallAsync(transaction, [call with { MaxCopiedBytes = MaxCopiedBytes }]))[0];
        }
    }

    private ReadOnlyMemory<byte> RemoveFields(IProcedureView view, ReadOnlyMemory<byte> key)
    {
        var keyspace = new Keyspace(view, node.Api.UnixClock, this, view.MaxResultLength, budget);
        if (!view.TryPeek(key.Span, out EntryMetadata entry) || entry.Attributes.Type is not EntryType.Hash)
        {
            return default;
        }

        using (var hash = HashCollection.Open(keyspace, key.Span, EntryType.Hash, OpenMode.Maintain))
        {
            if (hash.RemoveExpired(FieldsPerWrite))
            {
                if (hash.Commit() is { } error) throw new CacheException(CacheFailure.OutOfMemory, error);
                keyspace.Notify(ExpiredEvent, key.Span);
                if (!keyspace.Contains(key.Span)) keyspace.Notify(KeyspaceEvent.Del, key.Span);
            }
        }

        Schedule(view, key.Span);
        return default;
    }

    private async Task ScanAsync()
    {
        await IoThread.LeaveAsync();
        foreach (CacheGroup group in node.Api.Groups.Names.Select(node.Api.Groups.Find).OfType<CacheGroup>())
        {
            foreach (IReadOnlyList<ReadOnlyMemory<byte>> keys in group.Api.Local.ListKeys(EntryType.Hash, KeysPerBatch))
            {
                foreach (ReadOnlyMemory<byte> key in keys) Inspect(group, key.Span);
                await Task.Delay(ScanPause, node.Api.Time, node.Api.Tasks.Stopping);
            }
        }
    }

    private void Inspect(CacheGroup group, ReadOnlySpan<byte> key)
    {
        using ProcedureContext context = group.Api.CreateProcedureContext(ProcedureKind.ReadOnly);
        context.Declare(key);
        try
        {
            if (context.TryBegin()) Schedule(context, key);
            else _schedule.Add(group.Name, key, Now);
        }
        catch (WorkInterruptedException)
        {
            _schedule.Add(group.Name, key, Now);
        }
    }

    private void Schedule(IProcedureView view, ReadOnlySpan<byte> key)
    {
        try
        {
            var keyspace = new Keyspace(view, node.Api.UnixClock, this, view.MaxResultLength, budget);
            using var hash = HashCollection.Open(keyspace, key, EntryType.Hash, OpenMode.Maintain);
            hash.ScheduleExpiration();
        }
        catch (CacheException)
        {
            // The hash has just been evicted or replaced, or is malformed.
        }
    }
}
