using System.Buffers;
using System.IO.Pipelines;
using System.Text;
using Microsoft.AspNetCore.OutputCaching;
using Pinyon.AspNetCore.Serialization;

namespace Pinyon.AspNetCore.Distributed;

/// <summary>
/// Stores the responses of ASP.NET Core output caching in a cache group. Failures are thrown; the output cache
/// middleware logs them and serves the request without the cache. A failed eviction is replayed, and until then all
/// reads of this instance miss, because a read does not learn the tags of its response.
/// </summary>
/// <remarks>
/// Each key ends with the <see cref="BuildIdentity"/>, so that no instance serves the markup of another build. Tags and
/// the beginnings of keys are the same in all builds, so a removal reaches the pages of all builds.
/// </remarks>
internal sealed class PinyonOutputCacheStore(CacheGroup group) : IOutputCacheBufferStore
{
    private readonly byte[] _keySuffix = Encoding.ASCII.GetBytes($"@{BuildIdentity.Current}");

    public async ValueTask<byte[]?> GetAsync(string key, CancellationToken cancellationToken)
    {
        CallerContext.LeaveInAsyncMethod();
        ArgumentNullException.ThrowIfNull(key);
        if (group.Api.Removals.HasPending) return null;
        return GroupBuffers.ToArray(group, await group.GetAsync(ToCacheKey(key), cancellationToken));
    }

    public async ValueTask<bool> TryGetAsync(string key, PipeWriter destination, CancellationToken cancellationToken)
    {
        CallerContext.LeaveInAsyncMethod();
        ArgumentNullException.ThrowIfNull(key);
        ArgumentNullException.ThrowIfNull(destination);
        if (group.Api.Removals.HasPending) return false;
        bool isFound = await GroupBuffers.ReadAsync(group, ToCacheKey(key), destination, cancellationToken);
        if (isFound) await destination.FlushAsync(cancellationToken);
        return isFound;
    }

    public ValueTask SetAsync(
        string key, byte[] value, string[]? tags, TimeSpan validFor, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(value);
        return SetAsync(key, new ReadOnlySequence<byte>(value), tags, validFor, cancellationToken);
    }

    public ValueTask SetAsync(
        string key,
        ReadOnlySequence<byte> value,
        ReadOnlyMemory<string> tags,
        TimeSpan validFor,
        CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(key);
        PageTrackingPolicy.Page? page = PageTrackingPolicy.StoredPage;
        long remaining = (page?.Inherited.ExpiresAt ?? long.MaxValue) - group.Api.L2.EntryTime.Now;
        var entry = new CacheValue
        {
            TimeToLive = remaining < validFor.TotalMilliseconds ? TimeSpan.FromMilliseconds(remaining) : validFor,
            Tags = page?.GetTags(tags.ToArray()) ?? KeyNormalizer.ToTags(tags.ToArray()),
        };
        return GroupBuffers.WriteAsync(group, ToCacheKey(key), value, entry, page?.StartVersion, cancellationToken);
    }

    public async ValueTask EvictByTagAsync(string tag, CancellationToken cancellationToken)
    {
        CallerContext.LeaveInAsyncMethod();
        await group.Api.Removals.RemoveByTagAsync(KeyNormalizer.ToTag(tag), cancellationToken);
    }

    private CacheKey ToCacheKey(string key) => KeyNormalizer.ToKey(key, _keySuffix);
}
