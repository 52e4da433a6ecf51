using System.Runtime.CompilerServices;
using Pinyon.Messages;
using Pinyon.NearCaching;
using Pinyon.Operations;
using Pinyon.Views;

namespace Pinyon.Requests;

/// <summary>
/// The first attempt of a caller's small items, which travel in shared frames. Start the call, await it, and unless it
/// <see cref="IsAnswered"/>, hand it over to the <see cref="RequestRouter"/>.
/// </summary>
/// <param name="router">The router of the items' group.</param>
/// <param name="operation">The operation of all items.</param>
/// <param name="items">The caller's items, which receive their results.</param>
/// <param name="indexes">The indexes of the items to send.</param>
internal sealed class FramedCall(RequestRouter router, PeerOperation operation, BatchItem[] items, List<int> indexes)
    : ICriticalNotifyCompletion, IThreadPoolWorkItem
{
    private readonly List<FramedBatch> _batches = [];
    private CancellationTokenRegistration _registration;
    private Action? _continuation;
    private SynchronizationContext? _context;

    /// <summary>The number of unanswered batches, plus one until the caller has begun to wait.</summary>
    private int _pending = 1;

    public RequestRouter Router => router;

    public PeerOperation Operation => operation;

    public ClusterView View { get; } = router.View;

    public required Deadline Deadline { get; init; }

    /// <summary>Cancels the wait for the results.</summary>
    public required CancellationToken Token { get; init; }

    /// <summary>Whether a repeated read asks for a copy. A caller that never reads the near cache does not.</summary>
    public bool AsksForCopies { get; init; } = true;

    public string? ProcedureName => (this[0].Detail as PeerProcedure)?.Name;

    /// <summary>Whether each item has its final outcome, once the call has been awaited.</summary>
    public bool IsAnswered { get; private set; } = true;

    public bool IsCompleted => Volatile.Read(ref _pending) == 1;

    /// <summary>The group's near cache if the call reads values, and otherwise null.</summary>
    public NearCacheCoordinator? NearCache { get; } = operation.IsNearCacheable() ? router.LocalGroup.NearCache : null;

    public ref BatchItem this[int position] => ref items[indexes[position]];

    /// <summary>Appends each item to the open frame of its owner, or returns false if they do not all fit.</summary>
    /// <param name="readsNearCache">Whether the items that are in the near cache are served from there.</param>
    public bool TryStart(bool readsNearCache)
    {
        if (Token.IsCancellationRequested || !FitsFrames()) return false;

        // Writes share a frame only if they wait for the same replicas, so that a slow replica delays no other write.
        int replicaCount = operation.IsWrite() && OpenFrameTable.IsInTurn ? router.LocalGroup.Replicas.AwaitedCount : 0;
        for (int i = 0; i < indexes.Count; i++)
        {
            ref BatchItem item = ref this[i];
            int rank = View.ChooseTarget(item.Key.Slot, out MemberLink? link);
            if (readsNearCache && rank == 0 && link is not null && TryReadNearCache(link, ref item)) continue;

            long replicas = 0;
            for (int r = 1; r <= replicaCount; r++) replicas = (replicas << 16) + View.Slots.MemberAt(item.Key.Slot, r);
            GetBatch(link, replicas).Add(i);
        }

        _pending += _batches.Count;
        foreach (FramedBatch batch in _batches) Append(batch);
        _registration = Token.UnsafeRegister(static call => ((FramedCall)call!).OnCancelled(), this);
        return true;
    }

    /// <summary>Records that a batch waits no longer, and resumes the caller after the last one.</summary>
    /// <param name="results">The results that the batch's frame has returned.</param>
    /// <param name="isWhole">Whether each item of the batch has one.</param>
    public void OnBatchEnded(ReadOnlySpan<FrameResult> results, bool isWhole)
    {
        if (!isWhole) IsAnswered = false;
        foreach (ref readonly FrameResult result in results)
        {
            bool needsLoad = result.IsNotLoaded && router.LocalGroup.HasLoader;
            if (needsLoad || !IsSuccess(result.Status)) IsAnswered = false;
        }

        CountDown();
    }

    /// <summary>Lets a request with the same items continue from the results and replies of this call.</summary>
    public void HandOver(RoutedRequest request)
    {
        request.View = View;
        request.Deadline = Deadline;
        request.ReadsNearCache &= AsksForCopies;
        request.FirstBatches =
            [.. _batches.Where(each => each.FramedCount < each.Count).Select(each => each.GetRest())];
        for (int i = 0; i < indexes.Count; i++)
        {
            request.Outcomes[i] = this[i].FrameStatus is null
                ? this[i].Outcome
                : FailureMapper.ToOutcome(this[i].Outcome.Result, operation, request.Items[i]);
        }
    }

    public FramedCall GetAwaiter() => this;

    public void GetResult()
    {
        Invariant.Assert(_pending == (_continuation is null ? 1 : 0), "A caller resumes after all of its batches.");
        _registration.Unregister();
    }

    public void OnCompleted(Action continuation) => UnsafeOnCompleted(continuation);

    public void UnsafeOnCompleted(Action continuation)
    {
        Invariant.Assert(_continuation is null, "One caller awaits a framed call.");
        _continuation = continuation;
        _context = SynchronizationContext.Current;
        CountDown();
    }

    void IThreadPoolWorkItem.Execute() => _continuation!();

    // The caller gets an exception only after its other batches have ended, because they write to its items.
    private static void Append(FramedBatch batch)
    {
        try
        {
            OpenFrameTable.Append(batch);
        }
        catch (Exception error)
        {
            batch.Fail(error, frame: default);
        }
    }

    private void CountDown()
    {
        int pending = Interlocked.Decrement(ref _pending);
        Invariant.Assert(pending >= 0, "Each batch ends once.");
        if (pending == 0) IoThread.Resume(this, _context);
    }

    // The router takes over only after all frames, which must not delay a fallback node or a load on this node.
    private bool NeedsRouter(in CacheKey key)
    {
        if (View.GetOwnerLink(key.Slot) is { } owner)
        {
            return owner.State is LinkState.Down || (AsksForCopies && NearCache?.WantsCopy(owner, key.Hash) is true);
        }

        LocalGroup group = router.LocalGroup;
        return operation is PeerOperation.Load && group.HasLoader && !group.KeyReader.Contains(key);
    }

    private bool FitsFrames()
    {
        if (indexes.Count > SharedFrame.MaxBatchItems) return false;
        string? procedureName = ProcedureName;
        long bytes = 0;
        foreach (int index in indexes)
        {
            ref BatchItem item = ref items[index];
            if (!item.FitsFrame || NeedsRouter(item.Key)) return false;
            if (item.Detail is PeerProcedure call && call.Name != procedureName) return false;
            bytes += FrameItem.Size + item.Key.Bytes.Length + item.Value.Length;
        }

        return bytes <= SharedFrame.MaxBatchBytes;
    }

    private bool IsSuccess(PeerStatus status) => operation switch
    {
        PeerOperation.Get or PeerOperation.Load => status is PeerStatus.Found or PeerStatus.NotFound,
        PeerOperation.Set => status is PeerStatus.Stored,
        PeerOperation.Delete => status is PeerStatus.Removed or PeerStatus.NotFound,
        _ => status is PeerStatus.Executed,
    };

    private bool TryReadNearCache(MemberLink owner, ref BatchItem item)
    {
        var options = item.Detail as PeerReadOptions;
        bool isFound = NearCache!.TryRead(owner, item.Key, options, streams: false, out var cached);
        if (isFound) item.SetOutcome([new ItemOutcome(cached)], index: 0);
        return isFound;
    }

    private FramedBatch GetBatch(MemberLink? link, long replicas)
    {
        foreach (FramedBatch batch in _batches)
        {
            if (batch.Owner == link && batch.Replicas == replicas) return batch;
        }

        _batches.Add(new FramedBatch(this, link, replicas));
        return _batches[^1];
    }

    private void OnCancelled() => _batches.ForEach(batch => batch.Fail(new OperationCanceledException(Token), default));
}
