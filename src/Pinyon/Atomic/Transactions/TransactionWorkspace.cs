using Pinyon.Messages;
using Pinyon.Procedures;
using Pinyon.Views;

namespace Pinyon.Transactions;

/// <summary>
/// The keys, locks and memory of a distributed transaction at one owner. A subclass decides how they are
/// isolated. Only <see cref="HasLostSlot"/> may be called while another method is in progress.
/// </summary>
internal abstract class TransactionWorkspace(
    TransactionTicket ticket, ProcedureRunner runner, ViewPublisher views, NodeContext node)
{
    /// <summary>The memory of a locked key's objects, apart from the key's bytes.</summary>
    private const int BytesPerKey = 384;

    /// <summary>How long one call waits for locks. The coordinator repeats it, which shows that it is alive.</summary>
    private static readonly TimeSpan LockTimeout = TimeSpan.FromMilliseconds(500);

    /// <summary>Protects <see cref="HasLostSlot"/> from changes of <see cref="_stamps"/>.</summary>
    private readonly OrderedLock _keysLock = new();

    /// <summary>The keys in use, each with the change stamp that the first procedure on it has seen.</summary>
    private readonly Dictionary<CacheKey, ulong?> _stamps = [];

    /// <summary>The latest view in which this node was found to serve all keys.</summary>
    private ClusterView? _checkedView;
    private long _heapBytes;

    /// <summary>The answer when the heap budget refuses: a restart helps if other transactions use it.</summary>
    private PeerStatus _heapRefusal = PeerStatus.TooLarge;

    protected LockHolder Holder { get; } =
        new(ticket.Timestamp, ticket.Id) { IsShared = ticket.Mode is TransactionMode.Shared };

    protected ProcedureRunner Runner => runner;

    protected ViewPublisher Views => views;

    protected NodeContext Node => node;

    protected IReadOnlyCollection<CacheKey> Keys => _stamps.Keys;

    public Deadline CreateDeadline(PeerRequest request) => runner.TransactionLocks.CreateDeadline(request.Header);

    public ParticipantCall CreateCall(
        PeerRequest request, TransactionTicket callTicket, Deadline deadline, long maxReplyBytes)
    {
        CacheKey[] keys = [.. request.Items.SelectMany(static item => item.Procedure!.Keys).Distinct()];
        CacheKey[] newKeys = [.. keys.Where(key => !_stamps.ContainsKey(key)).Select(static key => key.Copy())];
        return new ParticipantCall(request, callTicket, keys, newKeys, runner.BeginWrite(), deadline, maxReplyBytes);
    }

    /// <summary>Locks a call's keys, keeps them from migrating, and removes them from near caches.</summary>
    /// <returns>Null if the call can run, and otherwise its results.</returns>
    public virtual async ValueTask<PeerResult[]?> PrepareAsync(ParticipantCall call, CancellationToken abort)
    {
        var locking = new LockRequest(Holder, call.Keys.Select(static key => key.Hash), call.Ticket.MayWaitForOlder);
        TimeSpan remaining = LockTimeout - call.Deadline.Elapsed;
        ValueTask<LockState> decision =
            runner.TransactionLocks.AcquireAsync(locking, remaining > TimeSpan.Zero ? remaining : TimeSpan.Zero);

        // No procedure is running, so an abort can release the locks at once, which also ends the wait for them.
        using CancellationTokenRegistration release = abort.Register(() => runner.TransactionLocks.Release(Holder));
        if (await decision is not LockState.Granted) return DescribeFailure(call.Request, locking);
        if (!TryAdmit(call))
        {
            // A slot has migrated during the wait. The coordinator repeats the call, and is then redirected.
            Unlock(call.NewKeys);
            return ParticipantCall.AnswerAll(call.Request, PeerStatus.SlotMigrating);
        }

        if (!Holder.IsShared) await call.Sequence.InvalidateAsync(call.Request);
        return null;
    }

    /// <summary>Runs the procedures of a prepared call. A failure that ends the transaction answers them all.</summary>
    public virtual async ValueTask<PeerResult[]> RunAsync(ParticipantCall call, CancellationToken abort)
    {
        Holder.EntryTime = Math.Min(Holder.EntryTime, node.EntryTime.Now);
        var results = new PeerResult[call.Request.Items.Length];
        long replyBytes = 0;
        var slice = new RequestTimeSlice(call.Request, node.TimeProvider);
        try
        {
            AddKeys(call.NewKeys);
            for (int i = 0; i < results.Length; i++)
            {
                abort.ThrowIfCancellationRequested();
                results[i] = replyBytes < call.MaxReplyBytes
                    ? await RunProcedureAsync(call, call.Request.Items[i], abort)
                    : new PeerResult(PeerStatus.NotSent);
                replyBytes += results[i].Value.Length;
                PeerStatus status = results[i].Status;
                if (ParticipantCall.EndsTransaction(status)) return ParticipantCall.AnswerAll(call.Request, status);
                if (slice.IsDueAfter(i)) await RequestTimeSlice.YieldAsync(abort);
            }

            return results;
        }
        catch (WriteBufferFullException)
        {
            return ParticipantCall.AnswerAll(call.Request, _heapRefusal);
        }
    }

    /// <summary>Makes the transaction's effects final, and returns <see cref="PeerStatus.Executed"/> if so.</summary>
    public abstract ValueTask<PeerStatus> CommitAsync();

    /// <summary>Returns whether this node has stopped serving one of the transaction's keys.</summary>
    public bool HasLostSlot()
    {
        using (_keysLock.Enter())
        {
            ClusterView view = views.Current;
            if (view != _checkedView && !Keys.All(key => view.IsServing(key.Slot))) return true;
            _checkedView = view;
            return false;
        }
    }

    /// <summary>Releases the locks and the memory. It may be called repeatedly.</summary>
    public virtual void Release()
    {
        runner.TransactionLocks.Release(Holder);
        runner.BufferBudget.Release(_heapBytes);
        _heapBytes = 0;
    }

    protected abstract ValueTask<PeerResult> RunProcedureAsync(
        ParticipantCall call, PeerItem item, CancellationToken abort);

    /// <summary>Keeps a call's keys from migrating, or returns false if this node no longer serves them.</summary>
    protected virtual bool TryAdmit(ParticipantCall call) =>
        call.Sequence.TryAdmit(call.Keys, out _);

    protected bool HasStamp(CacheKey key) => _stamps[key] is not null;

    /// <summary>Returns whether keys still have the stamps that <see cref="RecordStamps"/> has recorded.</summary>
    protected bool AreUnchanged(CacheKey[] keys, ulong[] stamps) =>
        keys.Zip(stamps).All(each => (_stamps[each.First] ?? each.Second) == each.Second);

    protected void RecordStamps(CacheKey[] keys, ulong[] stamps)
    {
        using (_keysLock.Enter())
        {
            foreach ((CacheKey key, ulong stamp) in keys.Zip(stamps)) _stamps[key] = stamp;
        }
    }

    protected bool TryReserveHeap(long bytes)
    {
        MemoryBudget budget = runner.BufferBudget;
        bool isReserved = budget.TryReserve(bytes) || budget.TryReserveAlone(bytes, _heapBytes);
        if (isReserved) _heapBytes += bytes;
        else if (_heapBytes + bytes <= budget.MaxBytes) _heapRefusal = PeerStatus.Conflict;
        return isReserved;
    }

    private static long GetHeapBytes(CacheKey[] keys) => keys.Sum(static key => (long)BytesPerKey + key.Bytes.Length);

    // Marks the procedure with the conflicting key, for which the coordinator's next attempt waits first.
    private static PeerResult[] DescribeFailure(PeerRequest request, LockRequest locking) =>
        Array.ConvertAll(request.Items, item =>
        {
            bool hasConflict = locking.State is LockState.Refused
                && item.Procedure!.Keys.Any(key => key.Hash == locking.ConflictingKey);
            return new PeerResult(hasConflict ? PeerStatus.Conflict : PeerStatus.Locked);
        });

    private void AddKeys(CacheKey[] keys)
    {
        if (!TryReserveHeap(GetHeapBytes(keys))) throw new WriteBufferFullException();
        using (_keysLock.Enter())
        {
            foreach (CacheKey key in keys) _stamps.Add(key, null);
            if (_checkedView?.IsServingAll(keys) is false) _checkedView = null;
        }
    }

    private void Unlock(CacheKey[] keys) =>
        runner.TransactionLocks.Release(Holder, [.. keys.Select(static key => key.Hash)]);
}
