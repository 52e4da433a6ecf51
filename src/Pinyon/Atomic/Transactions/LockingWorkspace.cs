using System.Diagnostics.CodeAnalysis;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Procedures;
using Pinyon.Values;
using Pinyon.Views;

namespace Pinyon.Transactions;

/// <summary>Locks the keys of a transaction, and buffers its writes until the commit.</summary>
[SuppressMessage("Design", "CA1001", Justification = "Release returns the memory that the buffer has reserved.")]
internal sealed class LockingWorkspace : TransactionWorkspace
{
    // A call takes steps 1 and 2 of a WriteSequence for its keys, and the commit takes steps 3 to 5. In between, the
    // keys can neither migrate nor enter a near cache, and the store has reserved their memory. The commit therefore
    // waits for no other key, and is refused only if the lease has expired.

    private readonly BufferedView _buffer;
    private readonly Dictionary<ulong, long> _lockTimes = [];
    private readonly List<WriteSequence> _sequences = [];
    private StoreReservation _reservation;

    /// <summary>Whether the writes may depend on stored entries, as opposed to plain sets and deletes.</summary>
    private bool _isUpdate;

    public LockingWorkspace(TransactionTicket ticket, ProcedureRunner runner, ViewPublisher views, NodeContext node)
        : base(ticket, runner, views, node)
    {
        _buffer = new BufferedView(runner.BufferBudget, TryReserveHeap);
        _reservation = new StoreReservation(runner.Store);
    }

    public override ValueTask<PeerResult[]> RunAsync(ParticipantCall call, CancellationToken abort)
    {
        call.IsSequenceRetained = call.NewKeys.Length > 0;
        if (call.IsSequenceRetained) _sequences.Add(call.Sequence);
        return base.RunAsync(call, abort);
    }

    public override async ValueTask<PeerStatus> CommitAsync()
    {
        // A reader's buffer only hides the entries that had expired when they were locked.
        if (_buffer.Writes.Count == 0 || Holder.IsShared) return PeerStatus.Executed;
        CacheKey[] keys = [.. _buffer.Writes.Select(static write => write.Key)];
        PeerResult result =
            await Runner.RunAtAsync(Holder, keys, _sequences[0], Apply, deadline: null, CancellationToken.None);

        // The next holder of the locks need not wait for the replicas.
        base.Release();
        await _sequences[0].ReplicateAsync();
        return result.Status;
    }

    public override void Release()
    {
        base.Release();
        _sequences.ForEach(static sequence => sequence.Dispose());
        _sequences.Clear();
        _reservation.Release();
    }

    // The sequences of earlier calls still cover the other keys.
    protected override bool TryAdmit(ParticipantCall call) =>
        call.Sequence.TryAdmit(call.NewKeys, out _);

    protected override async ValueTask<PeerResult> RunProcedureAsync(
        ParticipantCall call, PeerItem item, CancellationToken abort)
    {
        CacheKey[] keys = item.Procedure!.Keys;
        _isUpdate |= item.Procedure.Kind is ProcedureKind.Update;
        Func<ProcedureContext, PeerResult> step = store => Invoke(item, store);
        PeerResult result;
        do
        {
            result = await Runner.RunAtAsync(Holder, keys, sequence: null, step, call.Deadline, abort);
        }
        while (result.Status is PeerStatus.NotSent);

        Holder.BlocksReads |= _buffer.Writes.Count > 0;
        foreach (CacheKey key in keys)
        {
            if (_buffer.Find(key.Bytes.Span) is not { } write) continue;
            PeerStatus status = WriteRules.ToStatus(_reservation.Add(write));
            if (status is not PeerStatus.Stored) return new PeerResult(status);
        }

        return result;
    }

    // Returns NotSent if the procedure has not run, and needs a new step.
    private PeerResult Invoke(PeerItem item, ProcedureContext store)
    {
        CacheKey[] keys = item.Procedure!.Keys;
        _buffer.Attach(store);
        FreezeExpirations(store, keys);

        // After the removal of an expired entry, the step could no longer move a slow procedure to a worker.
        if (store.Meter.IsSealed) return new PeerResult(PeerStatus.NotSent);

        // Evictions, loads and removals by tag or prefix do not wait for locks.
        ulong[] versions = Array.ConvertAll(keys, key => store.TryPeek(key.Bytes.Span, out var it) ? it.Version : 0);
        if (!AreUnchanged(keys, versions)) return new PeerResult(PeerStatus.Conflict);
        PeerResult result = Runner.Invoke(item, store, _buffer);
        RecordStamps(keys, versions);
        return result;
    }

    // The transaction must not revive an entry, or a field of a hash, that a reader has seen expire.
    private void FreezeExpirations(ProcedureContext store, CacheKey[] keys)
    {
        foreach (CacheKey key in keys.Where(key => !HasStamp(key) && !_lockTimes.ContainsKey(key.Hash)))
        {
            store.TryPeek(key.Bytes.Span, out EntryMetadata entry);
            if (entry.Attributes is { ExpiresAt: 0, TimeToIdle: 0, Type: not EntryType.Hash }) continue;
            Holder.BlocksReads = true;
            long now = Node.EntryTime.Now;
            long expiresAt = entry.Attributes.ExpiresAt;
            if (expiresAt != 0 && expiresAt <= now) _buffer.Remove(key.Bytes.Span);
            _lockTimes[key.Hash] = now;
        }

        foreach (CacheKey key in keys)
        {
            if (_lockTimes.TryGetValue(key.Hash, out long time)) store.SetLockTime(key.Bytes.Span, time);
        }
    }

    private PeerResult Apply(ProcedureContext store)
    {
        // A large commit moves to a worker now, while it still has its reservation. Nothing interrupts it there, so it
        // never waits for the permit of a long command.
        if (store.Meter.IsInline) _buffer.AddCommitCost(store.Meter);
        store.Meter.Seal();

        // An eviction or a removal by tag since the call counts as a later delete, so that no old data returns.
        foreach (BufferedWrite write in _buffer.Writes)
        {
            bool mayHaveOldData = _isUpdate && write.Stored is not null;
            if (mayHaveOldData && !store.TryPeek(write.Key.Bytes.Span, out _)) write.Entry = null;
        }

        _reservation.Release();
        return new PeerResult(_buffer.TryCommit(store) ? PeerStatus.Executed : PeerStatus.OutOfMemory);
    }
}
