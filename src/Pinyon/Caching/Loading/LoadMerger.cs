using Pinyon.Values;

namespace Pinyon.Loading;

/// <summary>
/// Decides which keys share a call of a group's batch loader. It splits one caller's keys by partition and number, and
/// merges the keys of different callers that wait for a permit.
/// </summary>
/// <remarks>
/// A call accepts further keys until it has a permit and a thread, so a miss waits for no timer, and the calls grow
/// with the load. The model is the group commit of databases. A flight gets its version before it joins a call, and so
/// before the loader reads the origin.
/// </remarks>
internal sealed class LoadMerger(
    GroupOptions options, LoaderRunner runner, LoadFailureLog failures, MonotonicTime clock)
{
    /// <summary>The most keys of one caller in a call.</summary>
    public const int MaxKeysPerCall = 256;

    /// <summary>The most keys of a merged call. They are few, because each result gets the tags of all.</summary>
    public const int MaxMergedKeys = 64;

    private readonly OrderedLock _lock = new();

    // The calls that accept further keys.
    private readonly Dictionary<(string Partition, LoadPurpose Purpose), LoaderInvocation> _open = [];

    /// <summary>Divides one caller's items into those that may share a call.</summary>
    public T[][] Split<T>(IEnumerable<T> items, Func<T, CacheKey> getKey) => options.BatchLoader is null
        ? [.. items.Chunk(1)]
        : [.. items.GroupBy(item => GetPartition(getKey(item))).SelectMany(static part => part.Chunk(MaxKeysPerCall))];

    /// <summary>Starts or queues a request whose keys are one part of a <see cref="Split"/>.</summary>
    public void Start(LoadRequest request)
    {
        if (!MayMerge(request) || GetPartition(request.Flights[0].Key) is not { } partition)
        {
            runner.Start(runner.Create(request, Complete));
            return;
        }

        (string, LoadPurpose) id = (partition, request.Purpose);
        LoaderInvocation? call;
        bool isMerged;
        using (_lock.Enter())
        {
            isMerged = _open.TryGetValue(id, out call) && HasRoom(call, request) && call.TryAdd(request);
            if (!isMerged) _open[id] = call = runner.Create(request, Complete, onClosing: each => Close(id, each));
        }

        if (!isMerged) runner.Start(call!);
        else call!.OnAdded(request);
    }

    // A loader may fail for a repeated key, and a private result is for one caller.
    private static bool HasRoom(LoaderInvocation call, LoadRequest request) =>
        call.Flights.Count + request.Flights.Count <= MaxMergedKeys
        && !request.Flights.Any(added => call.Flights.Any(flight => flight.Key == added.Key));

    // A loader's read is not merged, because the other keys of its call could wait for that loader.
    private bool MayMerge(LoadRequest request) => options.MergesLoads
        && request is { Purpose: LoadPurpose.Read or LoadPurpose.Refresh, Flights: [{ Depth: 0 }, ..] };

    private string? GetPartition(CacheKey key)
    {
        try
        {
            return options.MergeLoadsBy?.Invoke(key);
        }
        catch (Exception exception)
        {
            // The key may come from any client. It gets a partition of its own.
            failures.Record($"MergeLoadsBy has thrown: {ExceptionText.GetMessage(exception)}", exception);
            return $"\0{key}";
        }
    }

    private void Close((string, LoadPurpose) id, LoaderInvocation call)
    {
        using (_lock.Enter())
        {
            if (_open.GetValueOrDefault(id) == call) _open.Remove(id);
        }
    }

    // Gives each request its results. Another request's key may have caused a failure, so the request is repeated.
    private void Complete(LoaderInvocation call, LoadResult[] results)
    {
        int offset = 0;
        foreach (LoadRequest request in call.Requests)
        {
            LoadResult[] own = results[offset..(offset += request.Flights.Count)];
            bool hasFailed = Array.Exists(own, static each => each.Status is LoadStatus.Failed or LoadStatus.TimedOut);
            bool isAwaited = request.Flights.Any(static flight => flight.WaiterCount > 0) && !runner.IsStopped;
            if (hasFailed && call.Requests.Count > 1 && isAwaited)
            {
                TimeSpan? deadline = call.Deadline + (clock.PreciseNow - request.CreatedAt);
                runner.Start(runner.Create(request with { Deadline = deadline }, Complete));
            }
            else
            {
                request.OnCompleted(request.Flights, own);
            }
        }
    }
}
