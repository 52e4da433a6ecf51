using Pinyon.Messages;
using Pinyon.Requests;
using Pinyon.Values;

namespace Pinyon.Loading;

/// <summary>Runs this node's loader for one caller and keys of any owner, and stores nothing.</summary>
internal sealed class UnsharedLoader(RequestRouter router, BackgroundTasks tasks)
{
    /// <summary>Whether the calling code is a part of a loader of the group.</summary>
    public bool IsInLoader => router.FindLender(PeerOperation.Load) is not null;

    private ReadThroughLoader Loader => router.LocalGroup.Loader!;

    /// <summary>Adds a callback to <see cref="ReadThroughLoader.OnOriginal"/>, if the group has a loader.</summary>
    public void ObserveOriginals(Action<CacheKey, LoadResult> observer) =>
        router.LocalGroup.Loader?.OnOriginal += observer;

    /// <summary>Loads a key, or confirms the caller's earlier result.</summary>
    /// <param name="key">The key.</param>
    /// <param name="validator">The <see cref="LoadResult.Validator"/> of the caller's earlier result, or null.</param>
    /// <param name="batch">Combines the load with those of other keys. Null for a single key.</param>
    /// <param name="cancellationToken">Cancels the wait. A call of the loader continues if it has started.</param>
    /// <exception cref="CacheException">The load has failed, has timed out, or has got no permit.</exception>
    public async ValueTask<LoadResult> LoadAsync(
        CacheKey key, string? validator, LoadBatchMember? batch, CancellationToken cancellationToken)
    {
        ushort depth = router.FindLender(PeerOperation.Load)?.Depth ?? 0;
        var flight = new Flight(key, version: 0) { Depth = depth, Validator = validator };
        LoadResult result = batch is null
            ? (await InvokeAsync([flight], cancellationToken))[0]
            : await batch.SubmitAsync(LoadBatchStepKind.Factory, LoadManyAsync, flight, cancellationToken);
        return result.IsFailure ? throw LeasedLoadRunner.ToOutcome(LoadOutcome.FromFailure(result)).Error! : result;
    }

    // Makes no more calls at a time than there are permits, so that the batch does not fill the queue.
    private async ValueTask<LoadResult[]> LoadManyAsync(Flight[] flights, CancellationToken cancellationToken)
    {
        LoadResult[] results = [.. flights.Select(static _ => LoadResult.TimedOut)];
        int[][] calls = Loader.Merger.Split(Enumerable.Range(0, flights.Length), index => flights[index].Key);
        int started = -1;
        await Task.WhenAll(calls.Take(router.LocalGroup.Options.MaxConcurrentLoads).Select(_ => CallNextAsync()));
        return results;

        // Stops after a call without an answer, and leaves the rest to those that still get answers.
        async Task CallNextAsync()
        {
            while (Interlocked.Increment(ref started) is var next && next < calls.Length)
            {
                LoadResult[] loaded = await InvokeAsync([.. calls[next].Select(i => flights[i])], cancellationToken);
                foreach ((int index, LoadResult result) in calls[next].Zip(loaded)) results[index] = result;
                if (loaded[0].Status is LoadStatus.TimedOut or LoadStatus.Busy) return;
            }
        }
    }

    private Task<LoadResult[]> InvokeAsync(Flight[] flights, CancellationToken cancellationToken)
    {
        PermitLender? lender = router.FindLender(PeerOperation.Load);
        LoadPurpose purpose = lender is null ? LoadPurpose.Read : LoadPurpose.NestedRead;
        Task<LoadResult[]> load =
            Loader.InvokeAsync(flights, router.CreateDeadline().Remaining, purpose, cancellationToken);
        if (lender is not null) tasks.Observe(lender.LendAsync(flights[0].BorrowPermit, until: load));
        return load;
    }
}
