using System.Buffers;
using System.IO.Pipelines;
using System.Text;
using Microsoft.AspNetCore.OutputCaching;
using Pinyon.AspNetCore.Hybrid.Freshness;
using Pinyon.AspNetCore.Hybrid.Tiers;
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
    /// <summary>The flags of an entry whose response is preceded by its <see cref="TableReads"/>.</summary>
    private const uint HasReadsFlag = 1;

    private readonly byte[] _keySuffix = Encoding.ASCII.GetBytes($"@{BuildIdentity.Current}");

    public async ValueTask<byte[]?> GetAsync(string key, CancellationToken cancellationToken)
    {
        CallerContext.LeaveInAsyncMethod();
        ArgumentNullException.ThrowIfNull(key);
        return GroupBuffers.ToArray(group, await FindAsync(key, cancellationToken));
    }

    public async ValueTask<bool> TryGetAsync(string key, PipeWriter destination, CancellationToken cancellationToken)
    {
        CallerContext.LeaveInAsyncMethod();
        ArgumentNullException.ThrowIfNull(key);
        ArgumentNullException.ThrowIfNull(destination);
        if (await FindAsync(key, cancellationToken) is not { } page) return false;
        await destination.WriteAsync(page.Bytes, cancellationToken);
        return true;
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
        long now = group.Api.L2.EntryTime.Now;
        long remaining = (page?.Inherited.ExpiresAt ?? long.MaxValue) - now;
        var entry = new CacheValue
        {
            TimeToLive = remaining < validFor.TotalMilliseconds ? TimeSpan.FromMilliseconds(remaining) : validFor,
            Tags = page?.GetTags(tags.ToArray()) ?? KeyNormalizer.ToTags(tags.ToArray()),
        };
        if (page?.Inherited.Reads is { } reads)
        {
            long timeToLive = EntryLifetime.ToMilliseconds(entry.TimeToLive, 0);
            entry = entry with { Flags = HasReadsFlag, TimeToLive = TimeSpan.FromMilliseconds(timeToLive) };
            value = Prepend(reads.Shift(-(now + timeToLive)), value);
        }

        return GroupBuffers.WriteAsync(group, ToCacheKey(key), value, entry, page?.StartVersion, cancellationToken);
    }

    public async ValueTask EvictByTagAsync(string tag, CancellationToken cancellationToken)
    {
        CallerContext.LeaveInAsyncMethod();
        tag = KeyNormalizer.ToTag(tag);
        if (await group.Api.Removals.TryRemoveAtOnceAsync([tag], others: [], cancellationToken)) return;
        await group.Api.Removals.RemoveByTagAsync(tag, cancellationToken);
    }

    private static ReadOnlySequence<byte> Prepend(TableReads reads, in ReadOnlySequence<byte> response)
    {
        var buffer = new ArrayBufferWriter<byte>(checked(reads.Length + (int)response.Length));
        reads.Write(buffer);
        foreach (ReadOnlyMemory<byte> segment in response) buffer.Write(segment.Span);
        return new ReadOnlySequence<byte>(buffer.WrittenMemory);
    }

    private async ValueTask<CacheEntry?> FindAsync(string key, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        if (group.Api.Removals.HasPending) return null;

        long calledAt = group.Api.L2.EntryTime.Now;
        CacheEntry? found = await group.GetAsync(ToCacheKey(key), cancellationToken);
        if (found is not { Flags: HasReadsFlag } page) return found;

        var reader = new SequenceReader<byte>(new(page.Bytes));
        if (PageTrackingPolicy.Freshness is not { } rule) return null;
        if (TableReads.TryRead(ref reader) is not { } reads) return null;

        reads = reads.Shift(calledAt + TimeMath.ToMilliseconds(page.TimeToLive));
        bool isFresh = calledAt < await rule.GetServedUntilAsync(reads, calledAt, cancellationToken);
        return isFresh ? page with { Bytes = page.Bytes[reads.Length..] } : null;
    }

    private CacheKey ToCacheKey(string key) => KeyNormalizer.ToKey(key, _keySuffix);
}
