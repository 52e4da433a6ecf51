using System.Buffers;
using Microsoft.Extensions.Caching.Distributed;
using Pinyon.AspNetCore.Serialization;
using Pinyon.Blocking;

namespace Pinyon.AspNetCore.Distributed;

/// <summary>A group as the distributed cache of .NET: an absolute expiration is a time to live, a sliding one a time to
/// idle.</summary>
/// <remarks>A failure is thrown and not taken for a miss: a session would be overwritten by an empty one.</remarks>
internal sealed class DistributedCache(Group group, string prefix, TimeSpan timeout, TimeProvider time)
    : IBufferDistributedCache
{
    public async Task<byte[]?> GetAsync(string key, CancellationToken token = default)
    {
        token.ThrowIfCancellationRequested();
        return GroupBuffers.ToArray(await group.GetAsync(KeyOf(key), token));
    }

    public ValueTask<bool> TryGetAsync(string key, IBufferWriter<byte> destination, CancellationToken token = default)
    {
        ArgumentNullException.ThrowIfNull(destination);
        return GroupBuffers.ReadAsync(group, KeyOf(key), destination, token);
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
        CancellationToken token = default) =>
        GroupBuffers.WriteAsync(group, KeyOf(key), value, TimesOf(options), token);

    public async Task RefreshAsync(string key, CancellationToken token = default)
    {
        token.ThrowIfCancellationRequested();
        await group.TouchAsync(KeyOf(key), token);
    }

    public async Task RemoveAsync(string key, CancellationToken token = default)
    {
        token.ThrowIfCancellationRequested();
        await group.RemoveAsync(KeyOf(key), token);
    }

    // ── Synchronous callers. A request can outlive one that has timed out, so it never gets the caller's buffers.

    public byte[]? Get(string key) => BlockingCall.Run(token => GetAsync(key, token), timeout);

    public bool TryGet(string key, IBufferWriter<byte> destination)
    {
        ArgumentNullException.ThrowIfNull(destination);
        CacheEntry? entry = BlockingCall.Run(token => group.GetAsync(KeyOf(key), token).AsTask(), timeout);
        if (entry is { } found) destination.Write(found.Value.Span);
        return entry is not null;
    }

    public void Set(string key, byte[] value, DistributedCacheEntryOptions options)
    {
        ArgumentNullException.ThrowIfNull(value);
        Set(key, new ReadOnlySequence<byte>(value), options);
    }

    public void Set(string key, ReadOnlySequence<byte> value, DistributedCacheEntryOptions options) =>
        BlockingCall.Run(token => SetAsync(key, value.ToArray(), options, token), timeout);

    public void Refresh(string key) => BlockingCall.Run(token => RefreshAsync(key, token), timeout);

    public void Remove(string key) => BlockingCall.Run(token => RemoveAsync(key, token), timeout);

    private CacheKey KeyOf(string key)
    {
        ArgumentNullException.ThrowIfNull(key);
        return AnyText.KeyOf(prefix + key);
    }

    private CacheValue TimesOf(DistributedCacheEntryOptions options)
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
