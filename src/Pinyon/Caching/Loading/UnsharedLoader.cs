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
    /// <param name="load">The key, and how to load it.</param>
    /// <param name="cancellationToken">Cancels the wait. A call of the loader continues if it has started.</param>
    /// <exception cref="CacheException">The load has failed, has timed out, or has got no permit.</exception>
    public async ValueTask<LoadResult> LoadAsync(LocalLoad load, CancellationToken cancellationToken)
    {
        LoadResult result = load.Batch is { } batch
            ? await batch.SubmitAsync(LoadBatchStepKind.Factory, LoadManyAsync, load, cancellationToken)
            : (await InvokeAsync([load], cancellationToken))[0];
        return result.IsFailure ? throw LeasedLoadRunner.ToOutcome(LoadOutcome.FromFailure(result)).Error! : result;
    }

    // Makes no more calls at a time than there are permits, so that the batch does not fill the queue.
    private async ValueTask<LoadResult[]> LoadManyAsync(LocalLoad[] loads, CancellationToken cancellationToken)
    {
        LoadResult[] results = [.. loads.Select(static _ => LoadResult.TimedOut)];
        int[][] calls = Loader.Merger.Split(Enumerable.Range(0, loads.Length), index => loads[index].Key);
        int started = -1;
        await Task.WhenAll(calls.Take(router.LocalGroup.Options.MaxConcurrentLoads).Select(_ => CallNextAsync()));
        return results;

        // Stops after a call without an answer, and leaves the rest to those that still get answers.
        async Task CallNextAsync()
        {
            while (Interlocked.Increment(ref started) is var next && next < calls.Length)
            {
                LoadResult[] loaded = await InvokeAsync([.. calls[next].Select(i => loads[i])], cancellationToken);
                foreach ((int index, LoadResult result) in calls[next].Zip(loaded)) results[index] = result;
                if (loaded[0].Status is LoadStatus.TimedOut or LoadStatus.Busy) return;
            }
        }
    }

    private Task<LoadResult[]> InvokeAsync(LocalLoad[] loads, CancellationToken cancellationToken)
    {
        PermitLender? lender = router.FindLender(PeerOperation.Load);
        Flight[] flights = Array.ConvertAll(
            loads, each => new Flight(each.Key, version: 0) { Depth = lender?.Depth ?? 0, Validator = each.Validator });
        bool mayMerge = Array.TrueForAll(loads, static each => each.MayMerge);
        LoadPurpose purpose = mayMerge ? LoadPurpose.Read : LoadPurpose.PrivateRead;
        if (lender is not null) purpose = LoadPurpose.NestedRead;
        Task<LoadResult[]> load =
            Loader.InvokeAsync(flights, router.CreateDeadline().Remaining, purpose, cancellationToken);
        if (lender is not null) tasks.Observe(lender.LendAsync(flights[0].BorrowPermit, until: load));
        return load;
    }
}

/// <summary>The arguments of <see cref="UnsharedLoader.LoadAsync"/>.</summary>
/// <param name="Key">The key to load.</param>
internal readonly record struct LocalLoad(CacheKey Key)
{
    /// <summary>The <see cref="LoadResult.Validator"/> of the caller's earlier result, or null.</summary>
    public string? Validator { get; init; }

    /// <summary>Whether the key may share a call of the loader with the keys of other callers.</summary>
    public bool MayMerge { get; init; }

    /// <summary>Combines the load with the caller's other loads. Null for a single key.</summary>
    public LoadBatchMember? Batch { get; init; }
}
