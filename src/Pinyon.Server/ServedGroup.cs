using Pinyon.FrontEnds;
using Pinyon.Scans;
using Pinyon.Server.Api;
using Pinyon.Server.Files;
using Pinyon.Server.Http;
using Pinyon.Server.Http.Limits;
using Pinyon.Values;

namespace Pinyon.Server;

/// <summary>
/// The cache operations that the server's front ends (REST, gRPC, the compatibility APIs and the shell) can perform on
/// one cache group. It hides the cluster from them: any node serves any key.
/// </summary>
/// <remarks>
/// Front ends create the arguments with <see cref="ApiArguments"/>. A miss or a failed condition is a return value. An
/// invalid request throws <see cref="ApiException"/>, and a failure of the cache throws <see cref="CacheException"/>.
/// </remarks>
/// <param name="group">The cache group.</param>
/// <param name="files">Opens the values that are cached in slices.</param>
/// <param name="shutdown">Cancelled when the server closes its client connections.</param>
internal sealed class ServedGroup(CacheGroup group, FileOpener files, CancellationToken shutdown)
{
    /// <summary>The number of tags that a request removes at once. They share one or two broadcasts.</summary>
    private const int MaxConcurrentRemovals = 64;

    /// <summary>The flags of an entry whose value is JSON text. The SDCS API quotes all other values.</summary>
    public const uint JsonFlag = CompatibilityJson.Flags;

    private const string IncompleteRemovalMessage =
        "Not every member has confirmed the removal. The other members have applied it. Repeat the request.";

    private const string FailedScanMessage =
        "The member that stores the next page has not answered. Repeat the request with the same cursor.";

    public string Name => group.Name;

    public GroupApi Api => group.Api;

    /// <summary>The group's options on this node, which the caller must not change.</summary>
    public GroupOptions Options => group.Api.Options;

    /// <summary>This node's statistics for the cache group.</summary>
    public GroupStatistics Statistics => group.Statistics;

    /// <summary>Returns the content type to report for an entry, which may have been stored without one.</summary>
    public static string GetContentType(string? stored, uint flags) =>
        stored ?? (flags == JsonFlag ? "application/json" : "application/octet-stream");

    /// <summary>Gets the entry for a key.</summary>
    /// <param name="key">The key to read.</param>
    /// <param name="load">Whether to call the group's loader if the key is missing.</param>
    /// <param name="cancellationToken">Cancelled when the client has disconnected.</param>
    /// <returns>
    /// The entry, or null if the key is not found. A large value is returned as a stream, which the caller must
    /// dispose.
    /// </returns>
    public ValueTask<CacheEntry?> GetAsync(CacheKey key, bool load, CancellationToken cancellationToken) =>
        group.Api.OpenAsync(key, load, cancellationToken);

    /// <summary>
    /// Gets the entry for a key like the other overload, but copies a small local value into
    /// <paramref name="buffer"/>. The entry's bytes are then valid only as long as the buffer has its array.
    /// </summary>
    public ValueTask<CacheEntry?> GetAsync(CacheKey key, bool load, ValueBuffer buffer, CancellationToken token) =>
        group.Api.OpenIntoAsync(key, load, acceptsFile: false, buffer, token);

    /// <summary>Also returns the description of a file, which <see cref="OpenFileAsync"/> then opens.</summary>
    public ValueTask<CacheEntry?> GetValueOrFileAsync(CacheKey key, ValueBuffer buffer, CancellationToken token) =>
        group.Api.OpenIntoAsync(key, load: true, acceptsFile: true, buffer, token);

    /// <inheritdoc cref="FileOpener.OpenAsync"/>
    public ValueTask<CacheEntryStream?> OpenFileAsync(ValueRead read, CacheEntry found, CancellationToken token) =>
        files.OpenAsync(group, read, found, token);

    /// <summary>Opens a value or a file for reading from the start of a range.</summary>
    /// <returns>A stream that the caller must dispose, or null if the key is not found.</returns>
    public async ValueTask<CacheEntryStream?> OpenAsync(ValueRead read, CancellationToken token)
    {
        CacheEntry? found = await group.Api.OpenValueOrFileAsync(read.Key, read.Load, read.Range.Start, token);
        return await files.OpenAsync(group, read, found, token);
    }

    /// <summary>
    /// Gets the entry for a key, or the key's load lease if the key is missing. Waits while another caller holds the
    /// lease. A large value is returned as a stream, which the caller must dispose.
    /// </summary>
    public async ValueTask<GetOrLeaseResult> GetOrLeaseAsync(
        CacheKey key, TimeSpan duration, bool load, CancellationToken cancellationToken)
    {
        if (duration < CacheGroup.MinLeaseDuration || duration > CacheGroup.MaxLeaseDuration)
        {
            throw ApiException.Invalid($"A lease must last from {Quantity.FormatDuration(CacheGroup.MinLeaseDuration)} "
                + $"to {Quantity.FormatDuration(CacheGroup.MaxLeaseDuration)}.");
        }

        using var linked = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, shutdown);
        try
        {
            return await group.Api.Leases.GetOrLeaseAsync(key, duration, load, streamLargeValue: true, linked.Token);
        }
        catch (OperationCanceledException) when (shutdown.IsCancellationRequested)
        {
            throw new ApiException(ApiError.ShuttingDown);
        }
    }

    /// <summary>Gives a load lease back. Returns false if the lease is no longer valid.</summary>
    public ValueTask<bool> ReleaseLeaseAsync(CacheKey key, LoadLeaseToken lease, CancellationToken cancellationToken) =>
        group.ReleaseLeaseAsync(key, lease, cancellationToken);

    /// <summary>Stores a value under a key, replacing any existing value.</summary>
    public ValueTask SetAsync(CacheKey key, CacheValue value, CancellationToken cancellationToken) =>
        group.SetAsync(key, value, cancellationToken);

    /// <summary>Stores a value if <paramref name="condition"/> holds, and returns the entry's version.</summary>
    public ValueTask<SetResult> SetAsync(
        CacheKey key, CacheValue value, WriteCondition condition, CancellationToken cancellationToken) =>
        group.TrySetAsync(key, value, condition, cancellationToken);

    /// <summary>Removes the entry for a key. Returns false if the key did not exist.</summary>
    public ValueTask<bool> DeleteAsync(CacheKey key, CancellationToken cancellationToken) =>
        group.RemoveAsync(key, cancellationToken);

    /// <summary>Removes the entry for a key. Returns false unless the entry had the given version.</summary>
    public ValueTask<bool> DeleteAsync(CacheKey key, ulong version, CancellationToken cancellationToken) =>
        group.RemoveAsync(key, version, cancellationToken);

    /// <inheritdoc cref="CacheGroup.SoftPurgeAsync"/>
    public ValueTask<bool> SoftPurgeAsync(
        CacheKey key, WriteCondition condition, CancellationToken cancellationToken) =>
        group.SoftPurgeAsync(key, condition, cancellationToken);

    /// <inheritdoc cref="CacheGroup.ChangeExpirationAsync"/>
    public ValueTask<SetResult> ChangeExpirationAsync(
        CacheKey key, ExpirationChange change, WriteCondition condition, CancellationToken cancellationToken) =>
        change is { TimeToLive: null, TimeToIdle: null }
            ? throw ApiException.Invalid("Nothing would change. Send a time to live (ttl), a time to idle, or both.")
            : group.ChangeExpirationAsync(key, change, condition, cancellationToken);

    /// <summary>
    /// Adds to a counter and returns the sum. A new counter gets the expiration and tags of
    /// <paramref name="initialValue"/>.
    /// </summary>
    public ValueTask<long> IncrementAsync(
        CacheKey key, long amount, CacheValue initialValue, CancellationToken cancellationToken) =>
        group.IncrementAsync(key, amount, initialValue, cancellationToken);

    /// <summary>Gets several entries, whose values must fit into <paramref name="memory"/>.</summary>
    /// <returns>
    /// One result for each key, in the same order. <see cref="ApiError.FromBatchRead"/> describes their errors.
    /// </returns>
    public async ValueTask<IReadOnlyList<BatchGetResult>> GetManyAsync(
        IReadOnlyList<CacheKey> keys, BatchReservation memory, CancellationToken cancellationToken)
    {
        ApiArguments.BatchSize(keys.Count);
        if (keys.Count == 0) return [];

        // 1. Read the values that fit into the initial reservation, which is enough for most batches.
        IReadOnlyList<BatchGetResult> results = await ReadAsync(keys, memory.ValueBytes, cancellationToken);
        List<int> omitted = SelectOmitted(results, memory.MaxExtraBytes, out long omittedBytes);
        if (omitted.Count == 0) return results;

        // 2. The lengths of the omitted values are known now. Reserve that much memory, and read them too.
        CacheKey[] omittedKeys = [.. omitted.Select(index => keys[index])];
        IReadOnlyList<BatchGetResult> remaining = memory.TryExtend(omittedBytes)
            ? await ReadAsync(omittedKeys, omittedBytes, cancellationToken)
            : FailAsBusy(omittedKeys);
        BatchGetResult[] merged = [.. results];
        for (int i = 0; i < omitted.Count; i++) merged[omitted[i]] = remaining[i];
        return merged;
    }

    /// <summary>Stores any number of values. The caller must limit their number.</summary>
    /// <returns>One result for each element of <paramref name="values"/>, in the same order.</returns>
    public ValueTask<IReadOnlyList<BatchSetResult>> SetAllAsync(
        IReadOnlyList<BatchWrite> values, CancellationToken cancellationToken) =>
        group.SetManyAsync(values, cancellationToken);

    /// <summary>Stores several values, each under its own condition.</summary>
    /// <returns>One result for each element of <paramref name="items"/>, in the same order.</returns>
    public ValueTask<IReadOnlyList<BatchSetResult>> SetManyAsync(
        IReadOnlyList<BatchWrite> items, CancellationToken cancellationToken)
    {
        ApiArguments.BatchSize(items.Count);
        return group.SetManyAsync(items, cancellationToken);
    }

    /// <summary>Removes several entries, and returns one result for each key, in the same order.</summary>
    public ValueTask<IReadOnlyList<BatchRemoveResult>> DeleteManyAsync(
        IReadOnlyList<CacheKey> keys, CancellationToken cancellationToken)
    {
        ApiArguments.BatchSize(keys.Count);
        return group.RemoveManyAsync(keys, cancellationToken);
    }

    /// <summary>Returns one page of the group's keys.</summary>
    public ValueTask<ScanPage> ScanAsync(ScanRequest scan, CancellationToken cancellationToken) =>
        AwaitPageAsync(group.Api.Scanner.ListAsync(scan.Cursor, scan.Count, scan.Pattern, cancellationToken));

    /// <summary>Returns one page of entries.</summary>
    /// <param name="scan">The position, size and pattern of the page.</param>
    /// <param name="allTypes">Whether to include what only Redis has: collections and the empty key.</param>
    /// <param name="token">Cancelled when the client has disconnected.</param>
    public ValueTask<EntryScanPage> ScanEntriesAsync(ScanRequest scan, bool allTypes, CancellationToken token)
    {
        return AwaitPageAsync(ExportAsync());

        async ValueTask<EntryScanPage> ExportAsync()
        {
            EntryScanPage page =
                await group.Api.Scanner.ExportAsync(scan.Cursor, scan.Count, scan.Pattern, allTypes, token);
            bool coversEmptyKey = allTypes && scan.Cursor == default && scan.Pattern.Matches([]);
            return coversEmptyKey && await ExportEmptyKeyAsync(token) is { } entry
                ? page with { Entries = [entry, .. page.Entries] }
                : page;
        }
    }

    /// <summary>Opens a string or the encoded value of a Redis collection, without loading a missing key.</summary>
    /// <returns>A stream that the caller must dispose, or null if the key is not found or holds a file.</returns>
    public async ValueTask<CacheEntryStream?> OpenAnyTypeAsync(CacheKey key, CancellationToken cancellationToken) =>
        await group.Api.OpenAnyTypeAsync(key, cancellationToken) is { Type: not EntryType.File } entry
            ? new CacheEntryStream(entry)
            : null;

    /// <summary>Removes the entries with any of the tags, or the keys with a prefix, on every member.</summary>
    public ValueTask InvalidateAsync(string[]? tags, string? prefix, CancellationToken cancellationToken)
    {
        switch (tags, prefix)
        {
            case (not null, null):
                foreach (string tag in tags) ApiArguments.Tags([tag]);
                return AwaitRemovalAsync(RemoveByTagsAsync(tags, cancellationToken));
            case (null, not null):
                return AwaitRemovalAsync(group.RemoveByPrefixAsync(ApiArguments.Prefix(prefix), cancellationToken));
            default:
                throw ApiException.Invalid("Send either a tag or a prefix.");
        }
    }

    /// <summary>Removes all entries of the group, on every member.</summary>
    public ValueTask ClearAsync(CancellationToken cancellationToken) =>
        AwaitRemovalAsync(group.ClearAsync(cancellationToken));

    public ValueTask<KeyExplanation> ExplainAsync(CacheKey key, CancellationToken cancellationToken) =>
        group.ExplainAsync(key, cancellationToken);

    private async ValueTask<IReadOnlyList<BatchGetResult>> ReadAsync(
        IReadOnlyList<CacheKey> keys, long maxBytes, CancellationToken cancellationToken)
    {
        // Half of the limit, so that a hundred keys stay: their values are rarely as long as their reservation.
        if (IoThreadLimits.MustLeaveToCopy(maxBytes / 2)) await IoThread.LeaveAsync();
        return await group.GetManyAsync(keys, maxBytes, cancellationToken);
    }

    private async ValueTask RemoveByTagsAsync(string[] tags, CancellationToken cancellationToken)
    {
        foreach (string[] batch in tags.Distinct(StringComparer.Ordinal).Chunk(MaxConcurrentRemovals))
        {
            await Task.WhenAll(batch.Select(tag => group.RemoveByTagAsync(tag, cancellationToken).AsTask()));
        }
    }

    /// <summary>Reads the entry of the empty key, which the members' pages of entries cannot contain.</summary>
    private async ValueTask<ExportedEntry?> ExportEmptyKeyAsync(CancellationToken cancellationToken)
    {
        // Unlike a read, an explanation has the tags, and does not count the usual absence of the key as a miss.
        KeyExplanation explanation = await ExplainAsync(CacheKey.Empty, cancellationToken);
        if (!explanation.IsFound) return null;
        if (await group.Api.OpenAnyTypeAsync(CacheKey.Empty, cancellationToken) is not { } entry) return null;

        await using Stream? largeValue = entry.Stream;
        return new ExportedEntry
        {
            Key = CacheKey.Empty,
            Value = entry.Bytes,
            Length = entry.Length,
            Version = entry.Version,
            Flags = entry.Flags,
            ContentType = entry.ContentType,
            Tags = explanation.Tags,
            TimeToLive = entry.TimeToLive,
            Type = entry.Type,
        };
    }

    /// <summary>Returns the indexes of as many omitted values as fit into <paramref name="maxBytes"/>.</summary>
    private static List<int> SelectOmitted(IReadOnlyList<BatchGetResult> results, long maxBytes, out long bytes)
    {
        List<int> indexes = [];
        bytes = 0;
        for (int i = 0; i < results.Count; i++)
        {
            long length = results[i].OmittedLength;
            if (length == 0 || bytes + length > maxBytes) continue;
            indexes.Add(i);
            bytes += length;
        }

        return indexes;
    }

    private static BatchGetResult[] FailAsBusy(CacheKey[] keys)
    {
        var busy = new CacheException(CacheFailure.Busy, "Other batch requests are using all their shared memory.");
        return Array.ConvertAll(keys, key => new BatchGetResult { Key = key, Error = busy });
    }

    private static async ValueTask<T> AwaitPageAsync<T>(ValueTask<T> page)
    {
        try
        {
            return await page;
        }
        catch (CacheException exception) when (exception.Failure is not CacheFailure.NotJoined)
        {
            throw new ApiException(ApiError.From(exception.Failure), FailedScanMessage, exception);
        }
    }

    private static async ValueTask AwaitRemovalAsync(ValueTask removal)
    {
        try
        {
            await removal;
        }
        catch (CacheException exception)
        {
            throw new ApiException(ApiError.From(exception.Failure), IncompleteRemovalMessage, exception);
        }
    }
}
