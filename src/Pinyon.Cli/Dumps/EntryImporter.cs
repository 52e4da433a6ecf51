using System.Runtime.CompilerServices;
using System.Text.Json;
using Pinyon.Cli.Client;
using Pinyon.Primitives;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Dumps;

/// <summary>Stores the entries of a dump through the REST API, unless they have expired or their keys exist.</summary>
/// <remarks>
/// Small entries are sent in several concurrent batches, and large values one at a time. Every write has the condition
/// that the key is absent, so repeating a write is harmless.
/// </remarks>
internal sealed class EntryImporter(NodeClient client, TimeProvider time, DumpHeader header, LoadVerifier verifier)
{
    private const int MaxConcurrentBatches = 4;

    /// <summary>Keeps the node's arrays for a batch off the large object heap, which is costly to collect.</summary>
    private const int MaxBatchEntries = 250;

    /// <summary>The size of the keys and values at which a batch is sent. Its JSON is larger.</summary>
    private const int MaxBatchBytes = 256 << 10;

    /// <summary>The error code of a write that may have been applied, for example by an owner that failed.</summary>
    private const string OutcomeUnknown = "outcome_unknown";

    private long _loaded;
    private long _expired;
    private long _existing;
    private long _failed;
    private string? _firstFailure;

    /// <summary>The counts so far.</summary>
    public LoadSummary Summary => new(_loaded, _expired, _existing, _failed);

    /// <summary>The key and the error of the first entry that the cluster refused, or null.</summary>
    public string? FirstFailure => _firstFailure;

    /// <summary>Stores the remaining entries of <paramref name="reader"/>.</summary>
    /// <param name="reader">The dump.</param>
    /// <param name="group">The only group to load, or null for all groups.</param>
    /// <param name="cancellationToken">Stops the import.</param>
    public async Task<LoadSummary> ImportAsync(DumpReader reader, string? group, CancellationToken cancellationToken)
    {
        var options = new ParallelOptions
        {
            MaxDegreeOfParallelism = MaxConcurrentBatches,
            CancellationToken = cancellationToken,
        };
        await Parallel.ForEachAsync(ReadBatchesAsync(reader, group, cancellationToken), options, StoreBatchAsync);
        return Summary;
    }

    /// <summary>Returns whether the node refused a request because of an entry, or because of the size.</summary>
    private static bool IsContentRefused(NodeException exception) => exception.Status is 400 or 413 or 414 or 431;

    private static BatchSetEntry ToBatchEntry(DumpEntry entry, long now)
    {
        (string? key, byte[]? keyBase64) = KeyedItem.Encode(entry.Key);
        return new BatchSetEntry
        {
            Key = key,
            KeyBase64 = keyBase64,
            Value = entry.Value,
            ContentType = entry.ContentType,
            TtlMs = GetTimeToLive(entry, now),
            IdleMs = entry.IdleMs,
            Tags = entry.Tags,
            Flags = entry.Flags,
            Type = entry.Type,
            IfAbsent = true,
        };
    }

    // An entry can expire while its request waits for a retry, but the API accepts only positive times.
    private static long? GetTimeToLive(DumpEntry entry, long now) =>
        entry.ExpiresAt is { } expiresAt ? Math.Max(expiresAt - now, 1) : null;

    /// <summary>
    /// Returns the Unix time in milliseconds. It is never before the dump, so that a clock that is behind cannot give
    /// an entry more time to live than it had in the dump.
    /// </summary>
    private long GetNow() => Math.Max(time.GetUtcNow().ToUnixTimeMilliseconds(), header.CreatedAt);

    /// <summary>
    /// Returns batches of small entries, each of one group. Stores a large value itself before it reads on, because the
    /// reader reuses the value's memory.
    /// </summary>
    private async IAsyncEnumerable<DumpEntry[]> ReadBatchesAsync(
        DumpReader reader, string? group, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        List<DumpEntry> batch = [];
        int batchBytes = 0;
        while (reader.ReadEntry() is { } entry)
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (group is not null && header.Groups[entry.GroupIndex] != group) continue;
            if (entry.ExpiresAt is { } expiresAt && expiresAt <= GetNow())
            {
                _expired++;
                continue;
            }

            if (entry.LargeValue is not null)
            {
                await StoreLargeValueAsync(entry, cancellationToken);
                continue;
            }

            bool isFull = batch.Count == MaxBatchEntries || batchBytes >= MaxBatchBytes;
            if (isFull || (batch is [var first, ..] && first.GroupIndex != entry.GroupIndex))
            {
                yield return [.. batch];
                batch.Clear();
                batchBytes = 0;
            }

            batch.Add(entry);
            batchBytes += entry.Key.Length + entry.Value.Length;
        }

        if (batch.Count > 0) yield return [.. batch];
    }

    /// <summary>Stores a batch, and retries its entries with transient errors until the timeout.</summary>
    private async ValueTask StoreBatchAsync(DumpEntry[] batch, CancellationToken cancellationToken)
    {
        long start = time.GetTimestamp();
        while (true)
        {
            IReadOnlyList<BatchSetOutcome> outcomes;
            try
            {
                outcomes = await SendBatchAsync(batch, cancellationToken);
            }
            catch (NodeException exception) when (IsContentRefused(exception))
            {
                await SplitBatchAsync(batch, exception, cancellationToken);
                return;
            }

            batch = CountOutcomes(batch, outcomes, out ItemError? transientError);
            if (transientError is null) return;
            await WaitForRetryAsync(start, transientError.Detail, cancellationToken);
        }
    }

    /// <summary>Pauses before a retry, or throws <paramref name="error"/> if the timeout would be exceeded.</summary>
    private Task WaitForRetryAsync(long startTimestamp, string error, CancellationToken cancellationToken) =>
        time.GetElapsedTime(startTimestamp) + NodeClient.RetryDelay < client.Timeout
            ? Task.Delay(NodeClient.RetryDelay, time, cancellationToken)
            : throw new CommandException(ExitCode.Unavailable, error, "'pinyon doctor' checks the cluster.");

    /// <summary>Stores the halves of a refused batch separately, so that only the offending entries fail.</summary>
    private async Task SplitBatchAsync(DumpEntry[] batch, NodeException refusal, CancellationToken cancellationToken)
    {
        if (batch is [var entry])
        {
            CountFailure(entry, refusal.Message);
            return;
        }

        int half = batch.Length / 2;
        await StoreBatchAsync(batch[..half], cancellationToken);
        await StoreBatchAsync(batch[half..], cancellationToken);
    }

    private async Task<IReadOnlyList<BatchSetOutcome>> SendBatchAsync(
        DumpEntry[] batch, CancellationToken cancellationToken)
    {
        string path = $"{ApiPath.Group(header.Groups[batch[0].GroupIndex])}/batch/set";
        using NodeResponse response = await client.SendAsync(CreateRequest, cancellationToken);
        BatchSetResponse body = await response.ReadJsonAsync(RestJsonContext.Default.BatchSetResponse);
        return body.Results.Count == batch.Length
            ? body.Results
            : throw NodeException.FromInvalidResponse(client.Address);

        NodeRequest CreateRequest()
        {
            long now = GetNow();
            var request = new BatchSetRequest { Entries = Array.ConvertAll(batch, entry => ToBatchEntry(entry, now)) };
            byte[] json = JsonSerializer.SerializeToUtf8Bytes(request, RestJsonContext.Default.BatchSetRequest);
            return new NodeRequest(HttpMethod.Post, path) { Body = new(json), ContentType = "application/json" };
        }
    }

    /// <summary>Counts the final outcomes of a batch, and returns the entries that should be sent again.</summary>
    private DumpEntry[] CountOutcomes(
        DumpEntry[] batch, IReadOnlyList<BatchSetOutcome> outcomes, out ItemError? transientError)
    {
        transientError = null;
        List<DumpEntry> retries = [];
        foreach ((DumpEntry entry, BatchSetOutcome outcome) in batch.Zip(outcomes))
        {
            switch (outcome.Error)
            {
                case null:
                    CountAccepted(entry, hasExisted: !outcome.Stored);
                    break;
                case { Retryable: true } or { Code: OutcomeUnknown }:
                    transientError = outcome.Error;
                    retries.Add(entry);
                    break;
                default:
                    CountFailure(entry, outcome.Error.Detail);
                    break;
            }
        }

        return [.. retries];
    }

    /// <summary>Stores a large value, and repeats a write whose outcome is unknown until the timeout.</summary>
    private async Task StoreLargeValueAsync(DumpEntry entry, CancellationToken cancellationToken)
    {
        long start = time.GetTimestamp();
        while (true)
        {
            try
            {
                await SendLargeValueAsync(entry, cancellationToken);
                return;
            }
            catch (NodeException exception) when (exception.Code is OutcomeUnknown)
            {
                await WaitForRetryAsync(start, exception.Message, cancellationToken);
            }
        }
    }

    private async Task SendLargeValueAsync(DumpEntry entry, CancellationToken cancellationToken)
    {
        string path = ApiPath.Key(header.Groups[entry.GroupIndex], entry.Key)
            .With("idle", ToDuration(entry.IdleMs))
            .With("flags", entry.Flags?.ToString())
            .With("type", entry.Type)
            .WithEach("tag", entry.Tags);
        try
        {
            using NodeResponse response = await client.SendAsync(CreateRequest, cancellationToken);
            CountAccepted(entry, hasExisted: false);
        }
        catch (NodeException exception) when (exception.ExitCode == ExitCode.ConditionFailed)
        {
            CountAccepted(entry, hasExisted: true);
        }
        catch (NodeException exception) when (IsContentRefused(exception))
        {
            CountFailure(entry, exception.Message);
        }

        NodeRequest CreateRequest() => new(HttpMethod.Put, path.With("ttl", ToDuration(GetTimeToLive(entry, GetNow()))))
        {
            Body = entry.LargeValue,
            ContentType = entry.ContentType,
            IfAbsent = true,
        };

        static string? ToDuration(long? milliseconds) => milliseconds is null ? null : $"{milliseconds}ms";
    }

    private void CountAccepted(DumpEntry entry, bool hasExisted)
    {
        Interlocked.Increment(ref hasExisted ? ref _existing : ref _loaded);
        long lifetime = Math.Min(GetTimeToLive(entry, GetNow()) ?? long.MaxValue, entry.IdleMs ?? long.MaxValue);
        verifier.Record(entry, lifetime, hasExisted);
    }

    private void CountFailure(DumpEntry entry, string reason)
    {
        Interlocked.Increment(ref _failed);
        Interlocked.CompareExchange(ref _firstFailure, $"'{SafeText.EscapeKey(entry.Key)}': {reason}", null);
    }
}

/// <summary>The result of <c>pinyon load</c>.</summary>
/// <param name="Loaded">The number of entries that were stored, and were not dropped.</param>
/// <param name="Expired">The number of entries that were skipped because they had expired.</param>
/// <param name="Existing">The number of entries that were skipped because their keys had an entry.</param>
/// <param name="Failed">The number of entries that the cluster refused.</param>
/// <param name="Dropped">The number of entries that the cluster accepted, but no longer has at the end.</param>
internal sealed record LoadSummary(long Loaded, long Expired, long Existing, long Failed, long Dropped = 0);
