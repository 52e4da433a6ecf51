using Pinyon.Messages;
using Pinyon.Requests;

namespace Pinyon.AspNetCore.Hybrid.Batching;

/// <summary>Sends the cluster requests of the keys of one batch call, with one request per owner and step.</summary>
internal sealed class BatchRequestSender
{
    /// <summary>
    /// How long a lease renewal waits for the renewals of the other keys, whose timers fire at nearly the same time.
    /// </summary>
    private static readonly TimeSpan RenewalDelay = TimeSpan.FromMilliseconds(10);

    private readonly L2Cache _l2;
    private readonly Lock _renewalLock = new();
    private List<PeerItem>? _renewals;
    private Task<L2Result[]>? _renewalResults;

    public BatchRequestSender(L2Cache l2, BatchScheduler scheduler)
    {
        _l2 = l2;
        Read = scheduler.AddStep<PeerItem, L2Result>(BatchStepKind.Preparation, l2.ReadManyAsync);
        TryAcquire = scheduler.AddStep<PeerItem, L2Result>(BatchStepKind.Preparation, TryAcquireAsync);
        WaitAndAcquire = scheduler.AddStep<PeerItem, L2Result>(BatchStepKind.Independent, WaitAndAcquireAsync);
        Store = AddStep(PeerOperation.SetWithLoadLease);
        Release = AddStep(PeerOperation.ReleaseLoadLease);

        BatchStep<PeerItem, L2Result> AddStep(PeerOperation operation) => scheduler.AddStep<PeerItem, L2Result>(
            BatchStepKind.Independent, (items, token) => l2.ExecuteManyAsync(operation, items, token));
    }

    public BatchStep<PeerItem, L2Result> Read { get; }

    /// <summary>Acquires the load leases that no other caller holds.</summary>
    public BatchStep<PeerItem, L2Result> TryAcquire { get; }

    /// <summary>Waits for load leases that other callers held at the previous attempt.</summary>
    public BatchStep<PeerItem, L2Result> WaitAndAcquire { get; }

    public BatchStep<PeerItem, L2Result> Store { get; }

    public BatchStep<PeerItem, L2Result> Release { get; }

    /// <summary>
    /// Renews a load lease. Renewals bypass the <see cref="BatchScheduler"/>, because their keys are waiting for the
    /// factory at the same time.
    /// </summary>
    public async Task<L2Result> RenewAsync(PeerItem item, CancellationToken cancellationToken)
    {
        int index;
        Task<L2Result[]> results;
        lock (_renewalLock)
        {
            List<PeerItem> items = _renewals ??= [];
            index = items.Count;
            items.Add(item);
            if (index == 0) _renewalResults = SendRenewalsAsync(items, cancellationToken);
            results = _renewalResults!;
        }

        return (await results)[index];
    }

    private async Task<L2Result[]> SendRenewalsAsync(List<PeerItem> items, CancellationToken cancellationToken)
    {
        await Task.Delay(RenewalDelay, _l2.Node.TimeProvider, CancellationToken.None);
        lock (_renewalLock) _renewals = null;
        return await _l2.ExecuteManyAsync(PeerOperation.RenewLoadLease, [.. items], cancellationToken);
    }

    private Task<L2Result[]> TryAcquireAsync(PeerItem[] items, CancellationToken cancellationToken) =>
        _l2.ExecuteManyAsync(PeerOperation.AcquireLoadLease, Array.ConvertAll(items, WithoutWait), cancellationToken);

    private static PeerItem WithoutWait(PeerItem item) =>
        item with { Detail = (LoadLeaseRequest)item.Detail! with { DoesNotWait = true } };

    // Waits for only the first key's lease, so that no lease is held during the wait, and then tries the other keys.
    private async Task<L2Result[]> WaitAndAcquireAsync(PeerItem[] items, CancellationToken cancellationToken)
    {
        L2Result[] first = await _l2.ExecuteManyAsync(PeerOperation.AcquireLoadLease, items[..1], cancellationToken);
        return items.Length == 1 ? first : [.. first, .. await TryAcquireAsync(items[1..], cancellationToken)];
    }
}
