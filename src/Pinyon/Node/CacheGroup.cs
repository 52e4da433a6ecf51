using System.Buffers;
using System.Runtime.CompilerServices;
using Pinyon.FrontEnds;
using Pinyon.Invalidation;
using Pinyon.Loading;
using Pinyon.Messages;
using Pinyon.Ordering;
using Pinyon.Placement;
using Pinyon.Reports;
using Pinyon.Requests;
using Pinyon.Scans;
using Pinyon.Transactions;
using Pinyon.Views;

namespace Pinyon;

/// <summary>
/// A named, distributed cache with its own keys and options. Any node can read and write any key; each request is
/// routed to the member that owns the key.
/// </summary>
/// <remarks>
/// Every operation except <see cref="GetOrLeaseAsync"/>, clears, and removals by tag or prefix completes within
/// <see cref="PinyonNodeOptions.RequestTimeout"/>, either with a result or with a <see cref="CacheException"/>. A read
/// whose load is running waits longer, up to <see cref="GroupOptions.LoadTimeout"/>. After a write has succeeded, no
/// node returns an older value, as long as the members agree on the member list and can reach each other. All members
/// of this class are thread-safe. Depend on <see cref="ICacheGroup"/> in code that you test with a mock.
/// </remarks>
/// <example>
/// <code>
/// var users = node.GetGroup("users");
/// await users.SetAsync("user:42", new CacheValue("Ada"u8.ToArray(), timeToLive: TimeSpan.FromMinutes(5)));
/// if (await users.GetAsync("user:42") is { } entry)
/// {
///     Console.WriteLine(Encoding.UTF8.GetString(entry.Bytes.Span));
/// }
/// </code>
/// </example>
public sealed class CacheGroup : ICacheGroup
{
    /// <summary>The maximum length of the prefix in <see cref="RemoveByPrefixAsync"/>, in bytes.</summary>
    public const int MaxPrefixLength = PeerItem.MaxPrefixLength;

    private readonly KeyGetter _getter;
    private readonly Func<Action<CacheEntry?>?>? _beginRead;
    private readonly Broadcaster _broadcaster;
    private readonly KeyExplainer _explainer;
    private readonly AtomicUpdateSender _updater;
    private readonly ClusterScanner _scanner;
    private readonly BatchMapper _batches;
    private readonly LoadLeaseRequester _leases;

    internal CacheGroup(
        RequestRouter router,
        LoadLeaseWaiterLimiter waiters,
        ScanPassCache scans,
        TransactionTurnLimiter readerTurns,
        ViewPublisher views,
        NodeContext node)
    {
        Router = router;
        _getter = router.Getter;
        _beginRead = router.LocalGroup.Options.BeginRead;
        _broadcaster = new Broadcaster(router.LocalGroup, views, node);
        _explainer = new KeyExplainer(router, views, node);
        _scanner = new ClusterScanner(router, scans, views);
        _leases = new LoadLeaseRequester(router, waiters, node);
        _updater = new AtomicUpdateSender(router);
        _batches = new BatchMapper(router, node);
        router.Admission.LoadMissingAsync = new LeasedLoader(router, _leases, views, node).LoadMissingAsync;
        LoaderAuditor? audits = router.LocalGroup.Options.AuditRatio > 0 ? new(router, node) : null;
        Api = new GroupApi(router, _scanner, node)
        {
            Leases = _leases,
            L2 = new L2Cache(router, _leases, views, node) { Auditor = audits?.Auditor },
            Removals = new RemovalReplayer(router, _broadcaster, views, node),
            Lister = new KeyLister(_scanner, views),
            Procedures = router.LocalGroup.AtomicExecutor.Runner,
            ReaderTurns = readerTurns,
        };
    }

    /// <summary>The shortest lease that <see cref="GetOrLeaseAsync"/> grants: 100 milliseconds.</summary>
    public static TimeSpan MinLeaseDuration => LoadLeaseRequester.MinDuration;

    /// <summary>The longest lease that <see cref="GetOrLeaseAsync"/> grants: 60 seconds.</summary>
    public static TimeSpan MaxLeaseDuration => LoadLeaseRequester.MaxDuration;

    /// <inheritdoc/>
    public string Name => Router.LocalGroup.Options.ShortName;

    /// <summary>A snapshot of this node's counters and memory usage for the group.</summary>
    public GroupStatistics Statistics => Router.LocalGroup.Statistics;

    /// <summary>The further operations that front ends may use.</summary>
    internal GroupApi Api { get; }

    internal RequestRouter Router { get; }

    /// <inheritdoc/>
    public ValueTask<CacheEntry?> GetAsync(CacheKey key, CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        return ReadAsync(key, load: true, cancellationToken);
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
        _beginRead?.Invoke();
        return _getter.CopyToAsync(key, destination, cancellationToken);
    }

    /// <summary>
    /// Opens the value of a key as a stream. Loads a missing key in the same way as <see cref="GetAsync"/>.
    /// </summary>
    /// <remarks>
    /// A value above 64 KB is streamed from its owner's store instead of being copied, and its memory is pinned (kept
    /// from being reused) until the stream is disposed. If open streams pin too much memory, the oldest are unpinned,
    /// and reading them fails if their entries are replaced or removed.
    /// </remarks>
    /// <param name="key">The key to read.</param>
    /// <param name="start">
    /// The position of the first byte to read, such as <c>1000</c>, or <c>^1000</c> for the last 1,000 bytes. A
    /// position outside the value means the value's start or end. Use <c>^0</c> to get only the entry's metadata.
    /// The key's owner does not send the skipped bytes of a large value.
    /// </param>
    /// <param name="cancellationToken">Cancels waiting for the result.</param>
    /// <returns>
    /// A stream that the caller must dispose, or null if the key has no value. The stream's
    /// <see cref="CacheEntryStream.Length"/> and <see cref="CacheEntryStream.Position"/> refer to the whole value.
    /// </returns>
    /// <exception cref="CacheException">The owner is unreachable, or the load failed.</exception>
    /// <example>
    /// <code>
    /// await using CacheEntryStream? film = await group.OpenReadAsync("film:7");
    /// if (film is not null) await film.CopyToAsync(response.Body);
    /// </code>
    /// </example>
    public ValueTask<CacheEntryStream?> OpenReadAsync(
        CacheKey key, Index start = default, CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        _beginRead?.Invoke();
        return Api.OpenAtAsync(key, load: true, start, cancellationToken);
    }

    /// <inheritdoc/>
    public ValueTask<CacheEntry?> GetIfPresentAsync(CacheKey key, CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        return ReadAsync(key, load: false, cancellationToken);
    }

    /// <inheritdoc/>
    public ValueTask<IReadOnlyList<BatchGetResult>> GetManyAsync(
        IReadOnlyList<CacheKey> keys, CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        _beginRead?.Invoke();
        return _batches.ReadAsync(keys, maxBytes: long.MaxValue, cancellationToken);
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
        _beginRead?.Invoke();
        return _batches.ReadAsync(keys, maxBytes, cancellationToken);
    }

    /// <inheritdoc/>
    public ValueTask SetAsync(CacheKey key, CacheValue value, CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        try
        {
            if (!Router.Local.TrySetPlain(key, value, out SetOutcome outcome))
            {
                return SetItemAsync(key, value, cancellationToken);
            }

            return outcome.Error is { } refusal ? ValueTask.FromException(refusal) : default;
        }
        catch (Exception error)
        {
            return ValueTask.FromException(error);
        }
    }

    /// <inheritdoc/>
    public async ValueTask<SetResult> TrySetAsync(
        CacheKey key, CacheValue value, WriteCondition condition, CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        PeerItem item = ItemMapper.WithCondition(ItemMapper.ToItem(key, value), condition);
        PeerResult result = await (condition.Lease is { } lease
            ? _leases.SetAsync(item, lease, cancellationToken)
            : Router.ExecuteAsync(PeerOperation.Set, item, cancellationToken));
        return new SetResult { IsStored = result.Status is PeerStatus.Stored, Version = result.Version };
    }

    /// <inheritdoc/>
    public async ValueTask<IReadOnlyList<BatchSetResult>> SetManyAsync(
        IReadOnlyList<BatchWrite> writes, CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        PeerItem[] items = [.. writes.Select(
            write => ItemMapper.WithCondition(ItemMapper.ToItem(write.Key, write.Value), write.Condition))];
        return await _batches.WriteAsync(items, cancellationToken);
    }

    /// <inheritdoc/>
    public async ValueTask<bool> RemoveAsync(CacheKey key, CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        PeerResult result = await Router.ExecuteAsync(PeerOperation.Delete, ItemMapper.ToItem(key), cancellationToken);
        return result.Status is PeerStatus.Removed;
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
        PeerResult result = await Router.ExecuteAsync(PeerOperation.Delete, item, cancellationToken);
        return result.Status is PeerStatus.Removed;
    }

    /// <summary>
    /// Expires the entry for <paramref name="key"/>, so that the next read loads it again. Unlike a removal, this keeps
    /// the value for <see cref="GroupOptions.StaleIfError"/>, which alone can still return it.
    /// </summary>
    /// <remarks>
    /// Like any write, the call invalidates all copies, and discards the result of a running load. It removes an entry
    /// that has no such fallback.
    /// </remarks>
    /// <returns>True if the key had an entry that met <paramref name="condition"/>.</returns>
    /// <exception cref="CacheException">The write failed or its outcome is unknown.</exception>
    public async ValueTask<bool> SoftPurgeAsync(
        CacheKey key, WriteCondition condition = default, CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        PeerItem item = ItemMapper.WithCondition(ItemMapper.ToItem(key), condition);
        PeerResult result = await Router.ExecuteAsync(
            PeerOperation.Delete, item with { Detail = SoftPurge.Instance }, cancellationToken);
        return result.Status is PeerStatus.Removed;
    }

    /// <inheritdoc/>
    public ValueTask<IReadOnlyList<BatchRemoveResult>> RemoveManyAsync(
        IReadOnlyList<CacheKey> keys, CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        return _batches.RemoveAsync(keys, cancellationToken);
    }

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
        _beginRead?.Invoke();
        return _leases.GetOrLeaseAsync(key, leaseDuration, load: true, streamLargeValue: false, cancellationToken);
    }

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

    /// <inheritdoc/>
    public ValueTask<long> IncrementAsync(
        CacheKey key,
        long delta = 1,
        CacheValue initialValue = default,
        CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        return _updater.IncrementAsync(key, delta, initialValue, cancellationToken);
    }

    /// <inheritdoc/>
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
    /// Enumerates the group's keys across the whole cluster in requests of 1,000 entries. A key that exists during
    /// the whole scan is returned at least once, even if members join, leave or restart.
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

    /// <inheritdoc/>
    public ValueTask RemoveByTagAsync(string tag, CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        return _broadcaster.BroadcastAsync(
            PeerOperation.RemoveTag, ItemMapper.ToTagItem(tag), Router.CreateDeadline(), cancellationToken);
    }

    /// <inheritdoc/>
    public ValueTask RemoveByPrefixAsync(CacheKey prefix, CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        return _broadcaster.BroadcastAsync(
            PeerOperation.RemovePrefix, ItemMapper.ToPrefixItem(prefix), Router.CreateDeadline(), cancellationToken);
    }

    /// <inheritdoc/>
    public ValueTask ClearAsync(CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        return _broadcaster.BroadcastAsync(PeerOperation.Clear, default, Router.CreateDeadline(), cancellationToken);
    }

    /// <summary>Returns the member that owns <paramref name="key"/> according to this node's slot table.</summary>
    public Member GetOwner(CacheKey key) => _explainer.GetOwner(key);

    /// <summary>
    /// Returns diagnostic information about a key: its slot, owner and replicas, and the state of its entry.
    /// </summary>
    /// <remarks>The call does not count as a read, and does not reset the entry's idle timer.</remarks>
    /// <exception cref="CacheException">The request to the key's owner failed.</exception>
    public ValueTask<KeyExplanation> ExplainAsync(CacheKey key, CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        return _explainer.ExplainAsync(key, cancellationToken);
    }

    // Not inlined, so that a plain set does not clear the stack space of an item. An async method would allocate a
    // second task for a write that waits.
    [MethodImpl(MethodImplOptions.NoInlining)]
    private ValueTask SetItemAsync(in CacheKey key, in CacheValue value, CancellationToken cancellationToken)
    {
        PeerItem item = ItemMapper.ToItem(key, value);
        ValueTask<PeerResult> write = Router.ExecuteAsync(PeerOperation.Set, item, cancellationToken);
        return write.IsCompletedSuccessfully ? default : new ValueTask(write.AsTask());
    }

    private ValueTask<CacheEntry?> ReadAsync(in CacheKey key, bool load, CancellationToken cancellationToken)
    {
        if (_beginRead?.Invoke() is not { } complete)
        {
            return _getter.GetAsync(key, load, ReadMode.Copy, options: null, cancellationToken);
        }

        return ObserveAsync(_getter.GetAsync(key, load, ReadMode.Copy, options: null, cancellationToken), complete);

        static async ValueTask<CacheEntry?> ObserveAsync(ValueTask<CacheEntry?> read, Action<CacheEntry?> complete)
        {
            CacheEntry? entry = await read;
            complete(entry);
            return entry;
        }
    }
}
