using Pinyon.Cli.Client;
using Pinyon.Primitives;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Warm;

/// <summary>Reads keys so that the cluster loads them, and counts the outcomes.</summary>
internal sealed class KeyWarmer(NodeClient client, string group, WarmPacer pacer, TimeProvider time)
{
    private const int RangeNotSatisfiable = 416;

    private readonly Lock _lock = new();
    private readonly List<byte[]> _cachedKeys = [];

    /// <summary>Reads a key. Returns the failure, or null after it has counted another outcome.</summary>
    private delegate Task<Failure?> Attempt(byte[] key, CancellationToken cancellationToken);

    public WarmSummary Summary { get; private set; } = new();

    /// <summary>Reads one key, and repeats the read while the origin is overloaded, up to the timeout.</summary>
    /// <exception cref="CommandException">The node cannot be used, or all reads keep failing.</exception>
    public async ValueTask WarmAsync(byte[] key, CancellationToken cancellationToken)
    {
        await pacer.WaitAsync(cancellationToken);
        await RepeatAsync(key, TryLoadAsync, cancellationToken);
    }

    /// <summary>Counts the cached keys that have been evicted or have expired since. Loads none of them.</summary>
    public Task VerifyAsync(ParallelOptions options) => Parallel.ForEachAsync(_cachedKeys, options, (key, token) =>
    {
        Count(sum => sum with { Cached = sum.Cached - 1 });
        return RepeatAsync(key, TryVerifyAsync, token);
    });

    private async ValueTask RepeatAsync(byte[] key, Attempt attempt, CancellationToken cancellationToken)
    {
        long start = time.GetTimestamp();
        while (await TryAsync(attempt, key, cancellationToken) is { } failure)
        {
            pacer.RecordFailure(failure.IsOverload);
            TimeSpan remaining = client.Timeout - time.GetElapsedTime(start);
            if (failure.IsOverload && remaining > TimeSpan.Zero)
            {
                await Task.Delay(NodeClient.RetryDelay, time, cancellationToken);
                await pacer.WaitAsync(cancellationToken);
                continue;
            }

            string description = $"'{SafeText.EscapeQuotedKey(key)}': {failure.Message}";
            Count(sum => sum with { Failed = sum.Failed + 1, FirstFailure = sum.FirstFailure ?? description });
            if (pacer.FailingFor < client.Timeout) return;
            throw new CommandException(
                ExitCode.Unavailable,
                $"Stopped, because every key has failed for {Quantity.FormatDuration(client.Timeout)}.",
                $"The latest is {description}");
        }

        pacer.RecordSuccess();
    }

    private static async Task<Failure?> TryAsync(Attempt attempt, byte[] key, CancellationToken cancellationToken)
    {
        try
        {
            return await attempt(key, cancellationToken);
        }
        catch (NodeException exception) when (exception.Code is not null && exception.Status is 409 or 413 or >= 500)
        {
            // The client has already repeated a request that the cluster was too busy for.
            bool isOverload = exception.Status is 503 or 504 || OriginErrors.IsOverload(exception.Message);
            return new Failure(exception.Message, isOverload);
        }
    }

    private async Task<Failure?> TryVerifyAsync(byte[] key, CancellationToken cancellationToken)
    {
        bool isCached = await IsServedWithoutLoadAsync(CreateRead(key), isWhole: true, cancellationToken);
        Count(sum => isCached ? sum with { Cached = sum.Cached + 1 } : sum with { Dropped = sum.Dropped + 1 });
        return null;
    }

    // A HEAD request would load the key too, but its error would have no body that names the cause.
    private NodeRequest CreateRead(byte[] key) => new(HttpMethod.Get, ApiPath.Key(group, key)) { Range = "bytes=0-0" };

    private async Task<Failure?> TryLoadAsync(byte[] key, CancellationToken cancellationToken)
    {
        NodeRequest request = CreateRead(key);
        try
        {
            using NodeResponse response = await client.SendAsync(request, cancellationToken);
            await response.CopyToAsync(static _ => { });
            if (response.IsStale) return new Failure("The origin fails, so the cached value stays expired.", false);

            if (response.MayBeUncached && !await IsServedWithoutLoadAsync(request, isWhole: false, cancellationToken))
            {
                Count(sum => sum with { Uncacheable = sum.Uncacheable + 1 });
                return null;
            }

            if (response.IsFile && await TryDownloadAsync(request, cancellationToken) is { } failure) return failure;
            CountCached(key);
        }
        catch (NodeException exception) when (exception.Status is RangeNotSatisfiable)
        {
            // The value is empty.
            CountCached(key);
        }
        catch (NodeException exception) when (exception.Code is "key_not_found")
        {
            string name = SafeText.EscapeQuotedKey(key);
            Count(sum => sum with { NotFound = sum.NotFound + 1, FirstNotFound = sum.FirstNotFound ?? name });
        }

        return null;
    }

    // With stale-while-revalidate, even a value that has expired on arrival spares the clients the wait.
    private async Task<bool> IsServedWithoutLoadAsync(
        NodeRequest read, bool isWhole, CancellationToken cancellationToken)
    {
        NodeRequest request = read with { Path = read.Path.With("load", "false") };
        try
        {
            using NodeResponse response = await client.SendAsync(request, cancellationToken);
            await response.CopyToAsync(static _ => { });

            // A file's first byte proves nothing about its slices. A missing one is a 404, or aborts the download.
            return !(isWhole && response.IsFile) || await TryDownloadAsync(request, cancellationToken) is null;
        }
        catch (NodeException exception) when (exception is { Code: "key_not_found" } or { Status: RangeNotSatisfiable })
        {
            return exception.Status is RangeNotSatisfiable;
        }
    }

    /// <summary>Repeats the read of a file's first byte for all its bytes, and discards them.</summary>
    /// <returns>The failure if the download breaks off, or else null.</returns>
    private async Task<Failure?> TryDownloadAsync(NodeRequest read, CancellationToken cancellationToken)
    {
        try
        {
            using NodeResponse response = await client.SendAsync(read with { Range = null }, cancellationToken);
            await response.CopyToAsync(static _ => { });
            return null;
        }
        catch (NodeException exception) when (exception.Status is null)
        {
            // The node has just answered for this key. If it has failed since, the next key ends the command.
            return new Failure(exception.Message, IsOverload: false);
        }
    }

    private void CountCached(byte[] key)
    {
        lock (_lock) _cachedKeys.Add(key);
        Count(sum => sum with { Cached = sum.Cached + 1 });
    }

    private void Count(Func<WarmSummary, WarmSummary> update)
    {
        lock (_lock) Summary = update(Summary);
    }

    private sealed record Failure(string Message, bool IsOverload);
}
