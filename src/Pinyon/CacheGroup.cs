using System.Buffers;
using Pinyon.Blocking;
using Pinyon.Messages;
using Pinyon.Requests;
using Pinyon.Routing;
using Pinyon.Transactions;

namespace Pinyon;

/// <summary>
/// A named, distributed cache with its own keys and options. Any node can read and write any key; each request is
/// routed to the member that owns the key.
/// </summary>
/// <remarks>
/// Every operation except <see cref="GetOrLeaseAsync"/> completes within
/// <see cref="PinyonNodeOptions.RequestTimeout"/>, either with a result or with a <see cref="CacheException"/>. After a
/// write has succeeded, no node returns an older value, as long as the members agree on the member list and can reach
/// each other. All members of this class are thread-safe.
/// </remarks>
/// <example>
/// <code>
/// var users = node.GetGroup("users");
/// await users.SetAsync("user:42", new CacheValue("Ada"u8.ToArray(), TimeToLive: TimeSpan.FromMinutes(5)));
/// if (await users.GetAsync("user:42") is { } entry)
/// {
///     Console.WriteLine(Encoding.UTF8.GetString(entry.Bytes.Span));
/// }
/// </code>
/// </example>
public sealed class CacheGroup
{
    /// <summary>The maximum length of the prefix in <see cref="RemoveByPrefixAsync"/>, in bytes.</summary>
    public const int MaxPrefixLength = PeerItem.MaxPrefixLength;

    private readonly RequestRouter _router;
    private readonly Broadcaster _broadcaster;
    private readonly KeyExplainer _explainer;
    private readonly AtomicUpdateClient _updater;
    private readonly ClusterScanner _scanner;
    private readonly BatchClient _batches;
    private readonly LoadLeaseClient _leases;

    internal CacheGroup(
        RequestRouter router,
        Broadcaster broadcaster,
        KeyExplainer explainer,
        ClusterScanner scanner,
        KeyLister lister,
        LoadLeaseClient leases)
    {
        _router = router;
        _broadcaster = broadcaster;
        _explainer = explainer;
        _scanner = scanner;
        Lister = lister;
        _leases = leases;
        _updater = new AtomicUpdateClient(router);
        _batches = new BatchClient(router);
    }

    /// <summary>The shortest lease that <see cref="GetOrLeaseAsync"/> grants: 100 milliseconds.</summary>
    public static TimeSpan MinLeaseDuration => LoadLeaseClient.MinDuration;

    /// <summary>The longest lease that <see cref="GetOrLeaseAsync"/> grants: 60 seconds.</summary>
    public static TimeSpan MaxLeaseDuration => LoadLeaseClient.MaxDuration;

    /// <summary>The group's name, which is the same on every member.</summary>
    public string Name => _router.LocalGroup.Name;

    /// <summary>
    /// Returns an adapter that lets an in-process object cache (L1) use this group as its distributed tier (L2).
    /// </summary>
    internal L2Cache AsL2Cache() => _router.AsL2Cache();

    /// <summary>Reads and writes keys synchronously, when no other member has to be awaited.</summary>
    internal LocalAccessor Local => _router.Local;

    /// <summary>Lists keys with the numeric cursors of the Redis protocol.</summary>
    internal KeyLister Lister { get; }

    /// <summary>The limits and defaults of the group's transactions on this node.</summary>
    internal ITransactionHost TransactionHost => _router.LocalGroup.Transactions;

    /// <summary>A snapshot of this node's counters and memory usage for the group.</summary>
    public GroupStatistics Statistics => _router.LocalGroup.Statistics;

    /// <summary>The group's options on this node.</summary>
    internal GroupOptions Options => _router.LocalGroup.Options;

    /// <summary>Acquires and awaits the group's load leases.</summary>
    internal LoadLeaseClient Leases => _leases;

    /// <summary>
    /// Gets the entry for <paramref name="key"/>. On a miss in a group with a loader, the key's owner loads the value
    /// once for all concurrent callers.
    /// </summary>
    /// <returns>
    /// The entry, or null if the loader reports that the key does not exist, or if the key is not cached and the group
    /// has no loader.
    /// </returns>
    /// <exception cref="CacheException">The key's owner could not be reached, or the load failed.</exception>
    public ValueTask<CacheEntry?> GetAsync(CacheKey key, CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        return _router.ReadAsync(key, load: true, streamLargeValue: false, cancellationToken);
    }

    /// <summary>
    /// Appends the value of <paramref name="key"/> to <paramref name="destination"/>. Loads a missing key in the same
    /// way as <see cref="GetAsync"/>.
    /// </summary>
    /// <remarks>
    /// If a value of up to 64 KB is in this node's store or near cache, the call completes synchronously and allocates
    /// nothing. A larger value is streamed in chunks.
    /// </remarks>
    /// <returns>True if the key has a value; false if nothing was written.</returns>
    /// <exception cref="CacheException">
    /// The key's owner could not be reached, or the load failed. Part of a large value may already have been written.
    /// </exception>
    /// <example>
    /// <code>
    /// if (!await group.CopyToAsync("page:7", response.BodyWriter)) response.StatusCode = 404;
    /// </code>
    /// </example>
    public ValueTask<bool> CopyToAsync(
        CacheKey key, IBufferWriter<byte> destination, CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        ArgumentNullException.ThrowIfNull(destination);
        return _router.ReadAsync(key, destination, cancellationToken);
    }

    /// <summary>
    /// Opens the value of a key as a stream. Loads a missing key in the same way as <see cref="GetAsync"/>.
    /// </summary>
    /// <remarks>
    /// A value above 64 KB is streamed from its owner's store instead of being copied, and its memory is pinned (kept
    /// from being reused) until the stream is disposed. If open streams pin too much memory, the oldest are unpinned,
    /// and reading them fails if their entries are replaced or removed.
    /// </remarks>
    /// <returns>A stream that the caller must dispose, or null if the key has no value.</returns>
    /// <exception cref="CacheException">The owner is unreachable, or the load failed.</exception>
    /// <example>
    /// <code>
    /// await using CacheEntryStream? film = await group.OpenReadAsync("film:7");
    /// if (film is not null) await film.CopyToAsync(response.Body);
    /// </code>
    /// </example>
    public async ValueTask<CacheEntryStream?> OpenReadAsync(
        CacheKey key, CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        return await OpenAsync(key, cancellationToken) is { } entry ? new CacheEntryStream(entry) : null;
    }

    /// <summary>
    /// Opens the value of a key as a stream that begins at <paramref name="start"/>, and loads a missing key. The key's
    /// owner does not send the skipped bytes of a large value.
    /// </summary>
    /// <param name="key">The key to read.</param>
    /// <param name="start">
    /// The position of the first byte to read, such as <c>1000</c>, or <c>^1000</c> for the last 1,000 bytes. A
    /// position outside the value means the value's start or end. Use <c>^0</c> to get only the entry's metadata.
    /// </param>
    /// <param name="cancellationToken">Cancels waiting for the result.</param>
    /// <returns>
    /// A stream that the caller must dispose, or null if the key has no value. The stream's
    /// <see cref="CacheEntryStream.Length"/> and <see cref="CacheEntryStream.Position"/> refer to the whole value.
    /// </returns>
    /// <exception cref="CacheException">The owner is unreachable, or the load failed.</exception>
    public ValueTask<CacheEntryStream?> OpenReadAsync(
        CacheKey key, Index start, CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        return OpenAtAsync(key, load: true, start, cancellationToken);
    }

    /// <summary>Opens the value of a key as a stream if the key is cached. Never calls the loader.</summary>
    /// <inheritdoc cref="OpenReadAsync(CacheKey, Index, CancellationToken)" path="/param"/>
    /// <inheritdoc cref="OpenReadAsync(CacheKey, Index, CancellationToken)" path="/returns"/>
    /// <exception cref="CacheException">The request to the key's owner failed.</exception>
    public ValueTask<CacheEntryStream?> OpenReadIfPresentAsync(
        CacheKey key, Index start = default, CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        return OpenAtAsync(key, load: false, start, cancellationToken);
    }

    private async ValueTask<CacheEntryStream?> OpenAtAsync(
        CacheKey key, bool load, Index start, CancellationToken cancellationToken)
    {
        var options = new PeerReadOptions(start);
        return await _router.ReadAsync(key, load, streamLargeValue: true, options, cancellationToken) is { } entry
            ? new CacheEntryStream(entry, start)
            : null;
    }

    /// <summary>
    /// Reads a key like <see cref="GetAsync"/>, but returns a value above 64 KB in <see cref="CacheEntry.Stream"/>,
    /// which the caller must dispose. No stream is allocated for a small value.
    /// </summary>
    internal ValueTask<CacheEntry?> OpenAsync(CacheKey key, CancellationToken cancellationToken = default) =>
        _router.ReadAsync(key, load: true, streamLargeValue: true, cancellationToken);

    /// <summary>Reads a key like <see cref="OpenAsync"/>, but never calls the loader.</summary>
    internal ValueTask<CacheEntry?> OpenIfPresentAsync(CacheKey key, CancellationToken cancellationToken = default) =>
        _router.ReadAsync(key, load: false, streamLargeValue: true, cancellationToken);

    /// <summary>Gets the entry for <paramref name="key"/> if it is cached. Never calls the loader.</summary>
    /// <returns>The entry, or null if the key is not cached.</returns>
    /// <exception cref="CacheException">The request to the key's owner failed.</exception>
    public ValueTask<CacheEntry?> GetIfPresentAsync(CacheKey key, CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        return _router.ReadAsync(key, load: false, streamLargeValue: false, cancellationToken);
    }

    /// <summary>
    /// Gets several entries, with one request to each owner, and a second request if the owner must load some keys.
    /// </summary>
    /// <remarks>
    /// The missing keys of one owner are passed to the group's batch loader together, if the group has one. A key that
    /// fails does not affect the other keys; check <see cref="BatchGetResult.Error"/>.
    /// </remarks>
    /// <returns>One result for each element of <paramref name="keys"/>, in the same order.</returns>
    public ValueTask<IReadOnlyList<BatchGetResult>> GetManyAsync(
        IReadOnlyList<CacheKey> keys, CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        return _batches.ReadAsync(PeerOperation.Load, keys, maxBytes: long.MaxValue, cancellationToken);
    }

    /// <summary>Gets several entries, up to a total size, and loads the missing keys.</summary>
    /// <remarks>
    /// A value that does not fit is neither copied nor transferred; see <see cref="BatchGetResult.OmittedLength"/>.
    /// Values that exceed an equal share of the limit need a second request, and are preferred in the order of their
    /// keys.
    /// </remarks>
    /// <param name="keys">The keys to read.</param>
    /// <param name="maxBytes">The maximum total length of the returned values, in bytes.</param>
    /// <param name="cancellationToken">Cancels waiting for the results.</param>
    /// <returns>One result for each element of <paramref name="keys"/>, in the same order.</returns>
    public ValueTask<IReadOnlyList<BatchGetResult>> GetManyAsync(
        IReadOnlyList<CacheKey> keys, long maxBytes, CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        return _batches.ReadAsync(PeerOperation.Load, keys, maxBytes, cancellationToken);
    }

    /// <summary>Gets the cached entries of several keys, up to a total size. Never calls the loader.</summary>
    /// <inheritdoc cref="GetManyAsync(IReadOnlyList{CacheKey}, long, CancellationToken)"/>
    public ValueTask<IReadOnlyList<BatchGetResult>> GetManyIfPresentAsync(
        IReadOnlyList<CacheKey> keys, long maxBytes, CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        return _batches.ReadAsync(PeerOperation.Get, keys, maxBytes, cancellationToken);
    }

    /// <summary>Stores <paramref name="value"/> under <paramref name="key"/>, replacing any existing entry.</summary>
    /// <exception cref="CacheException">
    /// The write failed or its outcome is unknown; see <see cref="CacheException.Failure"/>.
    /// </exception>
    public async ValueTask SetAsync(CacheKey key, CacheValue value, CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        await _router.ExecuteAsync(PeerOperation.Set, ItemMapper.ToItem(key, value), cancellationToken);
    }

    /// <summary>
    /// Stores <paramref name="value"/> only if <paramref name="condition"/> holds. The key's owner checks the condition
    /// and writes in one atomic step.
    /// </summary>
    /// <remarks>Pass <see cref="WriteCondition.Always"/> to learn the version of a plain write.</remarks>
    /// <returns>Whether the value was stored, and the entry's current version.</returns>
    /// <exception cref="CacheException">
    /// The write failed or its outcome is unknown. A request that was sent but got no reply fails with
    /// <see cref="CacheFailure.OutcomeUnknown"/> and is not retried.
    /// </exception>
    public async ValueTask<SetResult> TrySetAsync(
        CacheKey key, CacheValue value, WriteCondition condition, CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        PeerItem item = ItemMapper.WithCondition(ItemMapper.ToItem(key, value), condition);
        PeerResult result = await (condition.Lease is { } lease
            ? _leases.SetAsync(item, lease, cancellationToken)
            : _router.ExecuteAsync(PeerOperation.Set, item, cancellationToken));
        return new SetResult(result.Status is PeerStatus.Stored, result.Version);
    }

    /// <summary>Stores several values, with one request to each owner. The batch is not atomic.</summary>
    /// <remarks>
    /// If a key occurs more than once, only its last value is written, and every occurrence reports the result of that
    /// write.
    /// </remarks>
    /// <returns>One result for each element of <paramref name="values"/>, in the same order.</returns>
    /// <example>
    /// <code>
    /// var results = await group.SetManyAsync([new("a", new CacheValue(first)), new("b", new CacheValue(second))]);
    /// foreach (BatchSetResult result in results.Where(result => !result.IsStored))
    /// {
    ///     Console.WriteLine($"{result.Key}: {result.Error}");
    /// }
    /// </code>
    /// </example>
    public async ValueTask<IReadOnlyList<BatchSetResult>> SetManyAsync(
        IReadOnlyList<KeyValuePair<CacheKey, CacheValue>> values, CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        PeerItem[] items = [.. values.Select(pair => ItemMapper.ToItem(pair.Key, pair.Value))];
        return await _batches.WriteAsync(items, cancellationToken);
    }

    /// <summary>
    /// Stores several values, each only if its own condition holds, with one request to each owner. The batch is not
    /// atomic.
    /// </summary>
    /// <remarks>
    /// The writes of one key take effect in order, and each needs its own round trip. Of consecutive writes without a
    /// condition, only the last value is written.
    /// </remarks>
    /// <returns>One result for each element of <paramref name="writes"/>, in the same order.</returns>
    public async ValueTask<IReadOnlyList<BatchSetResult>> TrySetManyAsync(
        IReadOnlyList<BatchWrite> writes, CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        PeerItem[] items = [.. writes.Select(
            write => ItemMapper.WithCondition(ItemMapper.ToItem(write.Key, write.Value), write.Condition))];
        return await _batches.WriteAsync(items, cancellationToken);
    }

    /// <summary>Removes the entry for <paramref name="key"/>.</summary>
    /// <returns>True if an entry was removed; false if the key had no entry.</returns>
    /// <exception cref="CacheException">The removal failed or its outcome is unknown.</exception>
    public async ValueTask<bool> RemoveAsync(CacheKey key, CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        PeerResult result = await _router.ExecuteAsync(PeerOperation.Delete, ItemMapper.ToItem(key), cancellationToken);
        return result.Status is PeerStatus.Found;
    }

    /// <summary>
    /// Removes the entry for <paramref name="key"/> only if the entry's version equals <paramref name="version"/>.
    /// </summary>
    /// <returns>True if the entry was removed; false if the key has no entry or the version differs.</returns>
    /// <exception cref="CacheException">The removal failed or its outcome is unknown.</exception>
    public async ValueTask<bool> RemoveAsync(
        CacheKey key, ulong version, CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        PeerItem item = ItemMapper.ToItem(key) with { When = Store.Condition.IfVersion, ExpectedVersion = version };
        PeerResult result = await _router.ExecuteAsync(PeerOperation.Delete, item, cancellationToken);
        return result.Status is PeerStatus.Found;
    }

    /// <summary>Removes several entries, with one request to each owner. The batch is not atomic.</summary>
    /// <returns>One result for each element of <paramref name="keys"/>, in the same order.</returns>
    public ValueTask<IReadOnlyList<BatchRemoveResult>> RemoveManyAsync(
        IReadOnlyList<CacheKey> keys, CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        return _batches.RemoveAsync(keys, cancellationToken);
    }

    /// <summary>Creates an empty batch of mixed operations that reads no value above 64 KB.</summary>
    /// <param name="capacity">The expected number of operations.</param>
    /// <param name="maxValueBytes">See <see cref="OrderedBatch.MaxValueBytes"/>.</param>
    /// <param name="holdsMisses">See <see cref="OrderedBatch.HoldsMisses"/>.</param>
    internal OrderedBatch CreateBatch(int capacity, long maxValueBytes, bool holdsMisses) => new(_router, capacity)
    {
        MaxValueBytes = maxValueBytes,
        MaxValueLength = PeerResult.MaxInlineValueLength,
        HoldsMisses = holdsMisses,
    };

    // The following methods use load leases, which let one caller in the cluster compute a missing value.

    /// <summary>
    /// Gets the entry for <paramref name="key"/> like <see cref="GetAsync"/>. If there is none, grants one caller in
    /// the cluster a lease to compute the value. The other callers wait until the value is stored, or until the lease
    /// ends and one of them is granted the next lease.
    /// </summary>
    /// <remarks>
    /// The holder of the lease stores the value with <see cref="WriteCondition.IfLeased"/>, or calls
    /// <see cref="ReleaseLeaseAsync"/>. It may do so on any node. A lease cannot be renewed.
    /// </remarks>
    /// <param name="key">The key to read.</param>
    /// <param name="leaseDuration">
    /// The time after which the lease passes to another caller, from <see cref="MinLeaseDuration"/> to
    /// <see cref="MaxLeaseDuration"/>.
    /// </param>
    /// <param name="cancellationToken">Cancels waiting. A cancelled call holds no lease.</param>
    /// <exception cref="CacheException">
    /// The caller has waited for two minutes (<see cref="CacheFailure.TimedOut"/>), there are too many leases or
    /// waiting callers (<see cref="CacheFailure.Busy"/>), or a request to the key's owner failed.
    /// </exception>
    /// <example>
    /// <code>
    /// GetOrLeaseResult result = await group.GetOrLeaseAsync("report", TimeSpan.FromSeconds(10));
    /// if (result.Lease is { } lease)
    /// {
    ///     byte[] report = await CreateReportAsync();
    ///     await group.TrySetAsync("report", new CacheValue(report), WriteCondition.IfLeased(lease));
    /// }
    /// </code>
    /// </example>
    public ValueTask<GetOrLeaseResult> GetOrLeaseAsync(
        CacheKey key, TimeSpan leaseDuration, CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        return _leases.GetOrLeaseAsync(key, leaseDuration, load: true, streamLargeValue: false, cancellationToken);
    }

    /// <summary>
    /// Works like <see cref="GetOrLeaseAsync"/>, but returns a value above 64 KB in <see cref="CacheEntry.Stream"/>,
    /// which the caller must dispose. Calls the group's loader only if <paramref name="load"/> is true.
    /// </summary>
    internal ValueTask<GetOrLeaseResult> OpenOrLeaseAsync(
        CacheKey key, TimeSpan leaseDuration, bool load, CancellationToken cancellationToken = default) =>
        _leases.GetOrLeaseAsync(key, leaseDuration, load, streamLargeValue: true, cancellationToken);

    /// <summary>
    /// Ends a lease from <see cref="GetOrLeaseAsync"/> without storing a value, so that a waiting caller is granted the
    /// next lease at once.
    /// </summary>
    /// <returns>True if the lease was still valid.</returns>
    /// <exception cref="CacheException">The request to the key's owner failed.</exception>
    public ValueTask<bool> ReleaseLeaseAsync(
        CacheKey key, LoadLeaseToken lease, CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        return _leases.ReleaseAsync(key, lease, cancellationToken);
    }

    // The following methods are atomic updates: the key's owner reads, modifies and writes the entry in one step. An
    // existing entry retains its content type, flags, tags and expiration unless the method replaces them. Updates
    // never call the loader, so a key that is not cached counts as absent.

    /// <summary>
    /// Atomically adds <paramref name="delta"/> to a value that holds a 64-bit integer as decimal text, such as
    /// <c>-17</c>.
    /// </summary>
    /// <param name="key">The key of the counter.</param>
    /// <param name="delta">The amount to add, which may be negative.</param>
    /// <param name="initialValue">
    /// The starting number (0 if the bytes are empty), flags, expiration and tags for a new entry. Ignored if the key
    /// already has an entry.
    /// </param>
    /// <param name="cancellationToken">Cancels waiting for the result.</param>
    /// <returns>The new value of the counter.</returns>
    /// <exception cref="CacheException">
    /// The value is not an integer (<see cref="CacheFailure.NotANumber"/>; an empty value, leading zeros, a plus sign
    /// and spaces are not accepted), the sum overflows (<see cref="CacheFailure.Overflow"/>), or the write failed. A
    /// request that was sent but got no reply fails with <see cref="CacheFailure.OutcomeUnknown"/> and is not retried.
    /// </exception>
    public ValueTask<long> IncrementAsync(
        CacheKey key,
        long delta = 1,
        CacheValue initialValue = default,
        CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        return _updater.IncrementAsync(key, delta, initialValue, cancellationToken);
    }

    /// <summary>
    /// Sets or removes the entry's time to live, its time to idle, or both, if <paramref name="condition"/> holds. The
    /// entry gets a new version, and its idle timer is reset.
    /// </summary>
    /// <returns>
    /// Whether the entry was changed, and its current version. The version is 0 if the key has no entry.
    /// </returns>
    /// <exception cref="ArgumentException">
    /// <paramref name="change"/> changes nothing, or has a duration that is not positive.
    /// </exception>
    /// <exception cref="CacheException">
    /// The update failed or its outcome is unknown (<see cref="CacheFailure.OutcomeUnknown"/>).
    /// </exception>
    /// <example>
    /// <code>
    /// await group.ChangeExpirationAsync("session:7", new ExpirationChange { TimeToIdle = ExpirationChange.Never });
    /// </code>
    /// </example>
    public ValueTask<SetResult> ChangeExpirationAsync(
        CacheKey key,
        ExpirationChange change,
        WriteCondition condition = default,
        CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        return _updater.ChangeExpirationAsync(key, change, condition, cancellationToken);
    }

    /// <summary>
    /// Resets the entry's idle timer and returns its metadata without the value. Never calls the loader.
    /// </summary>
    /// <returns>The entry's metadata, or null if the key has no entry.</returns>
    /// <exception cref="CacheException">The request to the key's owner failed.</exception>
    public ValueTask<CacheEntryInfo?> TouchAsync(CacheKey key, CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        return _updater.TouchAsync(key, cancellationToken);
    }

    // The following methods span all keys of the group, on all members.

    /// <summary>
    /// Returns one page of the group's keys, from one member. Call it repeatedly to scan the cluster.
    /// </summary>
    /// <remarks>
    /// A key that exists during the whole scan is returned at least once, even if members join, leave or restart. Such
    /// a change makes the scan repeat keys. Keys that are added or removed during the scan may or may not be returned.
    /// Scanning does not reset idle timers, except for loaded or tagged entries above 64 KB. The keys of a member that
    /// is down are listed from its fallback nodes, so the scan returns the keys that reads would find.
    /// </remarks>
    /// <param name="cursor">
    /// <c>default</c> to start a scan, or <see cref="ScanPage.Next"/> of the previous page.
    /// </param>
    /// <param name="count">
    /// The approximate number of entries to examine. It must be at least 1 and is capped at 10,000.
    /// </param>
    /// <param name="pattern">The pattern that returned keys must match. The default matches every key.</param>
    /// <param name="cancellationToken">Cancels waiting for the result.</param>
    /// <exception cref="CacheException">
    /// The member that is being scanned is up but did not reply, or a key's owner and all its fallback nodes are down.
    /// You can retry with the same cursor.
    /// </exception>
    public ValueTask<ScanPage> ScanAsync(
        ScanCursor cursor,
        int count,
        KeyPattern pattern = default,
        CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        return _scanner.ListAsync(cursor, count, pattern, cancellationToken);
    }

    /// <summary>
    /// Returns one page of the group's entries, with their metadata and their values of up to 64 KB. The page ends
    /// early when it reaches <see cref="EntryScanPage.MaxBytes"/>.
    /// </summary>
    /// <remarks>
    /// The guarantees are those of <see cref="ScanAsync"/>. The call does not count as a read of the entries, so it
    /// neither resets their idle timers nor protects them from eviction. Redis collections are skipped.
    /// </remarks>
    /// <inheritdoc cref="ScanAsync" path="/param"/>
    /// <inheritdoc cref="ScanAsync" path="/exception"/>
    public ValueTask<EntryScanPage> ScanEntriesAsync(
        ScanCursor cursor,
        int count,
        KeyPattern pattern = default,
        CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        return _scanner.ExportAsync(cursor, count, pattern, includesCollections: false, cancellationToken);
    }

    /// <summary>Works like <see cref="ScanEntriesAsync"/>, but also returns Redis collections.</summary>
    internal ValueTask<EntryScanPage> ScanAllTypesAsync(
        ScanCursor cursor, int count, KeyPattern pattern, CancellationToken cancellationToken) =>
        _scanner.ExportAsync(cursor, count, pattern, includesCollections: true, cancellationToken);

    /// <summary>Works like <see cref="OpenIfPresentAsync"/>, but also returns a collection's encoded value.</summary>
    internal ValueTask<CacheEntry?> OpenAnyTypeAsync(CacheKey key, CancellationToken cancellationToken) =>
        _router.ReadAnyTypeAsync(key, cancellationToken);

    /// <summary>
    /// Enumerates the group's keys across the whole cluster by calling <see cref="ScanAsync"/> for 1,000 entries at a
    /// time. A key may be returned twice.
    /// </summary>
    /// <exception cref="CacheException">
    /// A member is up but did not reply, or a key's owner and all its fallback nodes are down.
    /// </exception>
    public IAsyncEnumerable<CacheKey> ScanAllAsync(
        KeyPattern pattern = default, CancellationToken cancellationToken = default) =>
        _scanner.ListAllAsync(pattern, cancellationToken);

    /// <summary>
    /// Counts the group's entries across the whole cluster, excluding replicas. The cost is linear: every entry is
    /// examined, in requests of 100,000 entries. The entries of a member that is down are counted on fallback nodes.
    /// </summary>
    /// <exception cref="CacheException">
    /// A member is up but did not reply, or a key's owner and all its fallback nodes are down.
    /// </exception>
    public ValueTask<long> CountAsync(CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        return _scanner.CountAsync(SlotSet.All, cancellationToken);
    }

    /// <summary>Counts the keys in the given slots.</summary>
    internal ValueTask<long> CountInSlotsAsync(SlotSet slots, CancellationToken cancellationToken) =>
        _scanner.CountAsync(slots, cancellationToken);

    /// <summary>Removes all entries that have <paramref name="tag"/>, on every member.</summary>
    /// <remarks>A member that is down does not fail the call. It applies the removal when it reconnects.</remarks>
    /// <exception cref="CacheException">The removal failed on some members, which the message lists.</exception>
    public ValueTask RemoveByTagAsync(string tag, CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        return _broadcaster.BroadcastAsync(
            PeerOperation.RemoveTag, ItemMapper.ToTagItem(tag), _router.CreateDeadline(), cancellationToken);
    }

    /// <summary>Removes all entries whose keys start with <paramref name="prefix"/>, on every member.</summary>
    /// <remarks>
    /// The time that the call takes does not depend on the number of entries, whose memory is freed in the background.
    /// A member that is down does not fail the call. It applies the removal when it reconnects.
    /// </remarks>
    /// <exception cref="ArgumentException">
    /// <paramref name="prefix"/> is empty or longer than <see cref="MaxPrefixLength"/> bytes.
    /// </exception>
    /// <exception cref="CacheException">The removal failed on some members, which the message lists.</exception>
    public ValueTask RemoveByPrefixAsync(CacheKey prefix, CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        return _broadcaster.BroadcastAsync(
            PeerOperation.RemovePrefix, ItemMapper.ToPrefixItem(prefix), _router.CreateDeadline(), cancellationToken);
    }

    /// <summary>Removes all entries of the group, on every member.</summary>
    /// <remarks>A member that is down does not fail the call. It applies the clear when it reconnects.</remarks>
    /// <exception cref="CacheException">The clear failed on some members, which the message lists.</exception>
    public ValueTask ClearAsync(CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        return _broadcaster.BroadcastAsync(PeerOperation.Clear, default, _router.CreateDeadline(), cancellationToken);
    }

    /// <summary>Returns the member that owns <paramref name="key"/> according to this node's slot table.</summary>
    public Member GetOwner(CacheKey key) => _explainer.GetOwner(key);

    /// <summary>
    /// Returns diagnostic information about a key: its slot, owner and replicas, and the state of its entry.
    /// </summary>
    /// <remarks>The call counts as a read at the key's owner, so it resets the entry's idle timer.</remarks>
    /// <exception cref="CacheException">The request to the key's owner failed.</exception>
    public ValueTask<KeyExplanation> ExplainAsync(CacheKey key, CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        return _explainer.ExplainAsync(key, cancellationToken);
    }

    /// <summary>Creates a transaction that runs synchronously if this node owns its keys.</summary>
    internal Transaction CreateTransaction(TransactionKind kind) =>
        Transaction.Create(_router.LocalGroup.Transactions, isReadOnly: kind is TransactionKind.ReadOnly);

    /// <summary>Runs procedures of one kind that write different keys, with one request to each owner.</summary>
    /// <remarks>The calls cannot be cancelled, which would leave it unknown which of them have run.</remarks>
    /// <returns>The outcome of each call, in the order of <paramref name="calls"/>.</returns>
    internal ValueTask<ItemOutcome[]> TransactAsync(ProcedureCall[] calls) => calls.Length == 0
        ? new([])
        : _router.ExecuteAsync(
            calls[0].Kind.ToOperation(), Array.ConvertAll(calls, static call => call.ToItem()), CancellationToken.None);

    /// <summary>Runs a registered procedure at the owner of its keys.</summary>
    internal async ValueTask<ItemOutcome> TransactAsync(ProcedureCall call) => (await TransactAsync([call]))[0];

    /// <summary>Creates a transaction that spans several calls, and can use the keys of any owners.</summary>
    internal TransactionCoordinator CreateCoordinator(TransactionMode mode) => _router.CreateCoordinator(mode);

    /// <inheritdoc cref="TransactionCoordinator.CallAsync"/>
    internal ValueTask<ItemOutcome[]> TransactAsync(TransactionCoordinator transaction, ProcedureCall[] calls) =>
        transaction.CallAsync(_router, calls);

    /// <inheritdoc cref="TransactionCoordinator.LockAsync"/>
    internal ValueTask LockAsync(TransactionCoordinator transaction, CacheKey[] keys) =>
        transaction.LockAsync(_router, keys);

    /// <inheritdoc cref="RequestRouter.LoadAtOwnerAsync"/>
    internal ValueTask<ItemOutcome> LoadAtOwnerAsync(CacheKey key, CancellationToken cancellationToken) =>
        _router.LoadAtOwnerAsync(key, cancellationToken);

    /// <summary>Returns the slot that <paramref name="key"/> has in this group.</summary>
    internal int GetSlot(in CacheKey key) => key.WithHashTags(_router.LocalGroup.UsesHashTags).Slot;
}
