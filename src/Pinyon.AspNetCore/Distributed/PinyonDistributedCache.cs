using System.Buffers;
using Microsoft.Extensions.Caching.Distributed;
using Pinyon.AspNetCore.Serialization;
using Pinyon.FrontEnds;
using Pinyon.Requests;

namespace Pinyon.AspNetCore.Distributed;

/// <summary>
/// Implements <see cref="IDistributedCache"/> on top of a cache group. An absolute expiration becomes the entry's time
/// to live, and a sliding expiration becomes its time to idle, with the margin of <see cref="RecentReads"/>.
/// </summary>
/// <remarks>
/// A failed read throws instead of being reported as a miss. Otherwise the session middleware would overwrite an
/// existing session with an empty one. An entry's content type records a hash of its <c>author</c>, the application
/// that wrote it, and an entry of another application is a miss. Without an author, the cache reads every entry.
/// </remarks>
internal sealed class PinyonDistributedCache(
    CacheGroup group, string keyPrefix, string? author, TimeSpan timeout, TimeProvider time)
    : IBufferDistributedCache
{
    private const string AuthorPrefix = "app=";

    private readonly L2Cache _l2 = group.Api.L2;
    private readonly string? _authorMark =
        author is null ? null : $"{AuthorPrefix}{(uint)StableHash.OfName(author):x8}";

    /// <summary>Null if a near cache can serve a read, which then does not renew the entry.</summary>
    private readonly RecentReads? _reads = group.Api.Options.EnableNearCache ? null : new();

    private TimeSpan BlockingTimeout => _l2.ExtendTimeout(timeout);

    public async Task<byte[]?> GetAsync(string key, CancellationToken token = default)
    {
        CallerContext.LeaveInAsyncMethod();
        token.ThrowIfCancellationRequested();
        long startedAt = _l2.EntryTime.Now;
        CacheEntry? entry = await group.GetAsync(ToCacheKey(key), token);
        if (entry is not { } found || IsForeign(found)) return null;
        _reads?.Record(key, found.Flags, startedAt);
        return GroupBuffers.ToArray(group, entry);
    }

    public ValueTask<bool> TryGetAsync(string key, IBufferWriter<byte> destination, CancellationToken token = default)
    {
        ArgumentNullException.ThrowIfNull(destination);
        return GetAuthorMark(key) is null
            ? GroupBuffers.ReadAsync(group, ToCacheKey(key), destination, token)
            : CopyOwnAsync(ToCacheKey(key), destination, token);
    }

    public Task SetAsync(
        string key, byte[] value, DistributedCacheEntryOptions options, CancellationToken token = default)
    {
        ArgumentNullException.ThrowIfNull(value);
        return SetAsync(key, new ReadOnlySequence<byte>(value), options, token).AsTask();
    }

    public ValueTask SetAsync(
        string key,
        ReadOnlySequence<byte> value,
        DistributedCacheEntryOptions options,
        CancellationToken token = default)
    {
        CacheKey cacheKey = ToCacheKey(key);
        CacheValue expiration = ToExpiration(options) with { ContentType = GetAuthorMark(key) };

        // The new entry can have a smaller margin than the one that was read.
        _reads?.TryTake(key, now: 0);
        return _reads is not null && expiration.TimeToIdle is not null
            ? WriteWithMarginAsync(_reads)
            : GroupBuffers.WriteAsync(group, cacheKey, value, expiration, startVersion: null, token);

        // A request that commits its session itself is still followed by the middleware's refresh.
        async ValueTask WriteWithMarginAsync(RecentReads reads)
        {
            CallerContext.LeaveInAsyncMethod();
            CacheValue extended = RecentReads.AddMargin(expiration);
            long startedAt = _l2.EntryTime.Now;
            await GroupBuffers.WriteAsync(group, cacheKey, value, extended, startVersion: null, token);
            reads.Record(key, extended.Flags, startedAt);
        }
    }

    public async Task RefreshAsync(string key, CancellationToken token = default)
    {
        CallerContext.LeaveInAsyncMethod();
        token.ThrowIfCancellationRequested();
        ArgumentNullException.ThrowIfNull(key);
        if (_reads?.TryTake(key, _l2.EntryTime.Now) is not true) await group.TouchAsync(ToCacheKey(key), token);
    }

    public async Task RemoveAsync(string key, CancellationToken token = default)
    {
        CallerContext.LeaveInAsyncMethod();
        token.ThrowIfCancellationRequested();
        await group.RemoveAsync(ToCacheKey(key), token);
    }

    // This method and the other synchronous methods block on an asynchronous request, with a timeout. They never pass
    // the caller's buffers to that request, because the request can keep running after the timeout, when the caller may
    // be reusing the buffers.

    public byte[]? Get(string key) => BlockingCall.Run(token => GetAsync(key, token), BlockingTimeout);

    public bool TryGet(string key, IBufferWriter<byte> destination)
    {
        ArgumentNullException.ThrowIfNull(destination);
        CacheEntry? entry =
            BlockingCall.Run(token => group.GetAsync(ToCacheKey(key), token).AsTask(), BlockingTimeout);
        if (entry is not { } found || IsForeign(found)) return false;
        destination.Write(found.Bytes.Span);
        return true;
    }

    public void Set(string key, byte[] value, DistributedCacheEntryOptions options)
    {
        ArgumentNullException.ThrowIfNull(value);
        Set(key, new ReadOnlySequence<byte>(value), options);
    }

    public void Set(string key, ReadOnlySequence<byte> value, DistributedCacheEntryOptions options) =>
        BlockingCall.Run(token => SetAsync(key, value.ToArray(), options, token), BlockingTimeout);

    public void Refresh(string key) => BlockingCall.Run(token => RefreshAsync(key, token), BlockingTimeout);

    public void Remove(string key) => BlockingCall.Run(token => RemoveAsync(key, token), BlockingTimeout);

    // A session's key is a random GUID, which no other application uses by accident. Without a mark, the session
    // survives when its application is renamed.
    private string? GetAuthorMark(string key) =>
        keyPrefix.Length == 0 && Guid.TryParseExact(key, "D", out _) ? null : _authorMark;

    private bool IsForeign(in CacheEntry entry) => _authorMark is not null
        && entry.ContentType != _authorMark
        && entry.ContentType.AsSpan().StartsWith(AuthorPrefix);

    private async ValueTask<bool> CopyOwnAsync(CacheKey key, IBufferWriter<byte> destination, CancellationToken token)
    {
        CallerContext.LeaveInAsyncMethod();
        token.ThrowIfCancellationRequested();
        if (await group.Api.OpenAsync(key, load: true, token) is not { } entry) return false;
        if (!IsForeign(entry)) return await ValueCopier.CopyAsync(new(entry), destination, token);

        if (entry.Stream is { } unread) await unread.DisposeAsync();
        return false;
    }

    private CacheKey ToCacheKey(string key)
    {
        ArgumentNullException.ThrowIfNull(key);
        return KeyNormalizer.ToKey(keyPrefix + key);
    }

    /// <summary>
    /// Converts the expiration options to a time to live and a time to idle. If both absolute expirations are set, the
    /// earlier one applies.
    /// </summary>
    private CacheValue ToExpiration(DistributedCacheEntryOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        TimeSpan? absolute = options.AbsoluteExpiration - time.GetUtcNow();
        TimeSpan? relative = options.AbsoluteExpirationRelativeToNow;
        return new CacheValue
        {
            TimeToLive = absolute < relative ? absolute : relative ?? absolute,
            TimeToIdle = options.SlidingExpiration,
        };
    }
}
