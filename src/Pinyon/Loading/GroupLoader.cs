namespace Pinyon.Loading;

/// <summary>
/// Invokes a group's user-supplied loader on the loader threads, and converts exceptions and invalid results into
/// failed <see cref="LoadResult"/> values.
/// </summary>
internal sealed class GroupLoader(GroupOptions options)
{
    private readonly LoadContext _first = new(options.Name, isRefresh: false);
    private readonly LoadContext _refresh = new(options.Name, isRefresh: true);

    /// <summary>The scheduler on which the loader, its continuations and its cancellation callbacks run.</summary>
    public TaskScheduler Threads { get; } = options.LoadScheduler ?? new LoadThreads(options.MaxConcurrentLoads);

    /// <summary>Whether the group has a batch loader, which can load several keys in one call.</summary>
    public bool TakesMany => options.BatchLoader is not null;

    public TimeSpan Timeout => options.LoadTimeout;

    /// <summary>Starts the loader for the given flights on a loader thread. Never throws.</summary>
    /// <returns>
    /// An outer task that completes when the loader has released its thread. The inner task provides one result per
    /// flight, in the same order.
    /// </returns>
    public Task<Task<LoadResult[]>> BeginAsync(
        IReadOnlyList<Flight> flights, bool isRefresh, CancellationToken cancellationToken)
    {
        LoadContext context = isRefresh ? _refresh : _first;
        try
        {
            return Task.Factory.StartNew(
                () => CallAsync(flights, context, cancellationToken),
                CancellationToken.None,
                TaskCreationOptions.DenyChildAttach | TaskCreationOptions.LongRunning,
                Threads);
        }
        catch (TaskSchedulerException fault)
        {
            return Task.FromResult(Task.FromResult(Fail(flights, FaultText.Of(fault))));
        }
    }

    /// <summary>
    /// Cancels a loader invocation on a loader thread without waiting, because the user's cancellation callbacks can
    /// throw or block.
    /// </summary>
    public void Cancel(CancellationTokenSource call) => _ = Task.Factory.StartNew(
        () =>
        {
            try
            {
                call.Cancel();
            }
            catch (Exception)
            {
                // Ignore exceptions from the loader's cancellation callbacks, because no caller is waiting for this
                // load any more.
            }
        },
        CancellationToken.None,
        TaskCreationOptions.DenyChildAttach,
        Threads);

    private async Task<LoadResult[]> CallAsync(
        IReadOnlyList<Flight> flights, LoadContext context, CancellationToken cancellationToken)
    {
        try
        {
            // The load may have been cancelled while it was waiting for a thread.
            cancellationToken.ThrowIfCancellationRequested();
            if (options.Loader is { } loader && (flights.Count == 1 || !TakesMany))
            {
                return [Checked(await loader(flights[0].Key, context, cancellationToken))];
            }

            // Call the batch loader, and enumerate its result list only once. The list is user code, so its Count can
            // differ from the number of items that it yields.
            CacheKey[] keys = [.. flights.Select(flight => flight.Key)];
            IReadOnlyList<LoadResult>? brought = await options.BatchLoader!(keys, context, cancellationToken);
            LoadResult[] results = [.. (brought ?? []).Take(keys.Length + 1).Select(Checked)];
            return results.Length == keys.Length && brought!.Count == keys.Length
                ? results
                : Fail(flights, $"The loader returned {brought?.Count ?? 0} results for {keys.Length} keys.");
        }
        catch (Exception fault)
        {
            return Fail(flights, FaultText.Of(fault));
        }
    }

    // Validates a loader's result and returns a failure if it is invalid. The tag list is copied first, so that the
    // user cannot modify it after validation.
    private static LoadResult Checked(LoadResult? result)
    {
        if (result is null) return LoadResult.Failed("The loader returned null.");
        if (result.Tags is { } tags) result = result with { Tags = [.. tags] };
        return LoadResultRules.FaultOf(result) is { } error ? LoadResult.Failed(error) : result;
    }

    /// <summary>Returns one failed result with <paramref name="message"/> for each flight.</summary>
    public static LoadResult[] Fail(IReadOnlyList<Flight> flights, string message)
    {
        var failed = LoadResult.Failed(message);
        return [.. flights.Select(_ => failed)];
    }
}
