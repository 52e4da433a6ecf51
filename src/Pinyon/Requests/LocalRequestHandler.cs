using Pinyon.Cluster;
using Pinyon.Entries;
using Pinyon.Loading;
using Pinyon.Messages;
using Pinyon.Operations;

namespace Pinyon.Requests;

/// <summary>
/// Executes the parts of a request from a caller on this node whose keys this node serves itself. They are handled in
/// the same way as a request from another member.
/// </summary>
internal sealed class LocalRequestHandler(LocalGroup localGroup, ViewPublisher views, NodeContext node)
{
    public async ValueTask HandleAsync(
        RoutedRequest call, Batch<RequestTarget> batch, CancellationToken cancellationToken)
    {
        PeerItem[] items = call.GetItems(batch.Indexes);
        var header = new PeerHeader(
            call.View.RingChecksum, node.Clock.Now, batch.Target.IsRedirected, NotAfter: ulong.MaxValue)
        {
            FallbackRank = batch.Target.Rank,
            WaitMilliseconds = call.Operation is PeerOperation.AcquireLoadLease
                ? (long)call.Deadline.WaitTimeout.TotalMilliseconds
                : 0,
        };
        if (!call.Operation.IsWrite() && RedirectForeignItems(call, batch, header) is { Count: > 0 } moved)
        {
            List<int> localIndexes = [.. batch.Indexes.Except(moved)];
            if (localIndexes.Count > 0) await HandleAsync(call, new(batch.Target, localIndexes), cancellationToken);
            return;
        }

        if (header.FallbackRank > 0) localGroup.PrepareFallback(items);
        var request = new PeerRequest(call.Operation, localGroup.Name, header, items);
        PeerResult[] results = call.Operation switch
        {
            PeerOperation.Load or PeerOperation.Get => await ReadAsync(call, items, cancellationToken),
            PeerOperation.Touch => [.. items.Select(item => localGroup.Touch(item.Key))],
            PeerOperation.Explain => [.. items.Select(item => localGroup.Explain(item.Key))],
            PeerOperation.Scan => [await ScanAsync(request)],
            _ when call.Operation.IsTransaction() => await localGroup.Transactions.RunAsync(request),
            _ when call.Operation.IsLoadLeaseOperation() =>
                await localGroup.LoadLeases.HandleAsync(request, cancellationToken),
            _ => await localGroup.Writes.WriteAsync(request, cancellationToken),
        };
        if (!call.StreamsLargeValue && results[0].Stream is not null)
        {
            // Read the stream into memory, because the caller expects bytes. An atomic update returns the previous
            // value as a stream if that value is large.
            results[0] = await results[0].ReadToEndAsync(cancellationToken);
        }

        for (int i = 0; i < results.Length; i++)
        {
            call.Outcomes[batch.Indexes[i]] = new ItemOutcome(results[i]) { Rank = batch.Target.OutcomeRank };
        }
    }

    /// <summary>
    /// Records a redirect for each item whose slot is currently served by another member, and returns the indexes of
    /// those items. Not used for writes, because <see cref="WritePipeline"/> checks their ownership itself.
    /// </summary>
    private List<int> RedirectForeignItems(RoutedRequest call, Batch<RequestTarget> batch, in PeerHeader header)
    {
        ClusterView view = views.Current;
        List<int> moved = [];
        foreach (int index in batch.Indexes)
        {
            if (!view.ShouldRedirect(call.Items[index].Key.Slot, header, out PeerResult result)) continue;
            call.Outcomes[index] = new ItemOutcome(result) { Rank = batch.Target.OutcomeRank };
            moved.Add(index);
        }

        return moved;
    }

    private async ValueTask<PeerResult> ScanAsync(PeerRequest request)
    {
        // Yield before each page, so that a long scan of local keys does not monopolize the thread.
        await Task.Yield();
        return await localGroup.Scans.HandleAsync(request);
    }

    private async ValueTask<PeerResult[]> ReadAsync(
        RoutedRequest call, PeerItem[] items, CancellationToken cancellationToken)
    {
        if (call.StreamsLargeValue
            && localGroup.Lookup(items[0].Key, PeerResult.MaxInlineValueLength).State is EntryState.TooLarge)
        {
            EntryLookupResult lookup = localGroup.Open(items[0]);
            if (!lookup.IsMissing) return [PeerResultMapper.ToResult(lookup)];
        }

        if (call.Operation is PeerOperation.Get || !localGroup.HasLoader)
        {
            return [.. items.Select(item =>
                localGroup.CheckUnchanged(item) ?? PeerResultMapper.ToResult(localGroup.LookupWithinLimit(item)))];
        }

        if (items[0].ReadOptions is not { HasMaxLength: true }) return await LoadAsync(call, items, cancellationToken);

        // Load only the missing keys, because a load copies the whole value of a key that is already cached.
        var results = new PeerResult[items.Length];
        List<int> missing = [];
        for (int i = 0; i < items.Length; i++)
        {
            EntryLookupResult lookup = localGroup.LookupWithinLimit(items[i]);
            if (lookup.IsMissing) missing.Add(i);
            else results[i] = PeerResultMapper.ToResult(lookup);
        }

        if (missing.Count == 0) return results;
        PeerResult[] loaded = await LoadAsync(call, [.. missing.Select(index => items[index])], cancellationToken);
        for (int i = 0; i < loaded.Length; i++) results[missing[i]] = loaded[i];
        return results;
    }

    private async ValueTask<PeerResult[]> LoadAsync(
        RoutedRequest call, PeerItem[] items, CancellationToken cancellationToken)
    {
        ValueTask<LoadOutcome[]> load = localGroup.LoadAsync(items, call.Deadline.Remaining, cancellationToken);
        bool isAsynchronous = !load.IsCompleted;
        try
        {
            LoadOutcome[] outcomes = await load;
            return [.. outcomes.Select((outcome, i) => PeerResultMapper.ToResult(outcome).Trim(items[i].ReadOptions))];
        }
        finally
        {
            // If the load completed asynchronously, this code runs on the loader's thread. Switch to another thread, so
            // that a caller that blocks after its await does not block a loader thread.
            if (isAsynchronous) await Task.Yield();
        }
    }
}
