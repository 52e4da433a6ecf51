using System.Buffers;
using System.Text;
using Pinyon.AspNetCore.Distributed;
using Pinyon.AspNetCore.Hybrid.Freshness;
using Pinyon.AspNetCore.Hybrid.Tiers;
using Pinyon.AspNetCore.L1;
using Pinyon.AspNetCore.Serialization;
using Pinyon.FrontEnds;

namespace Pinyon.AspNetCore.OutputCaching;

/// <summary>Reads the pages of the output cache from an in-process (L1) cache, or else from their owners.</summary>
/// <param name="group">The group of the output cache.</param>
/// <param name="maxLocalBytes">The size of the L1 cache.</param>
internal sealed class PageReader(CacheGroup group, long maxLocalBytes) : IDisposable
{
    /// <summary>The flags of an entry whose response is preceded by its <see cref="TableReads"/>.</summary>
    public const uint HasReadsFlag = 1;

    private readonly byte[] _keySuffix = Encoding.ASCII.GetBytes($"@{BuildIdentity.Current}");
    private readonly L1Cache<string> _l1 = new(group.Api, new L1Budget(maxLocalBytes));
    private readonly L2Cache _l2 = group.Api.L2;

    /// <summary>Returns the key under which the cluster stores a page of this build.</summary>
    public CacheKey ToCacheKey(string key) => KeyNormalizer.ToKey(key, _keySuffix);

    /// <summary>Returns a page in an array that all readers share, or null if there is none.</summary>
    /// <param name="key">The page's key.</param>
    /// <param name="freshness">Judges a page that was read from a database. Without it, such a page is a miss.</param>
    /// <param name="cancellationToken">Cancels waiting for the owner or the database.</param>
    /// <exception cref="CacheException">The request to the page's owner failed.</exception>
    public async ValueTask<byte[]?> ReadAsync(string key, FreshnessRule? freshness, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        if (group.Api.Removals.HasPending) return null;

        long now = _l2.EntryTime.Now;
        if (_l1.Read(key, out Page? page) is null) page = await FetchAsync(key, now, cancellationToken);
        if (page?.Reads is { } reads)
        {
            if (freshness is null) return null;
            if (now >= await freshness.GetServedUntilAsync(reads, now, cancellationToken)) return null;
        }

        return page?.Bytes;
    }

    public void Dispose() => _l1.Dispose();

    private async ValueTask<Page?> FetchAsync(string key, long now, CancellationToken cancellationToken)
    {
        CacheKey cacheKey = ToCacheKey(key);
        L2Result result = await _l2.ReadAsync(new L2Request(cacheKey, _l1.Admits(key, cacheKey)), cancellationToken);
        if (result.Entry is not { } found) return null;

        TableReads? reads = null;
        if (found.Flags == HasReadsFlag)
        {
            var reader = new SequenceReader<byte>(new(found.Bytes));
            reads = TableReads.TryRead(ref reader);
            if (reads is null) return null;
            found = found with { Bytes = found.Bytes[reads.Length..] };
        }

        long expiresAt = EntryLifetime.GetEnd(now, TimeMath.ToMilliseconds(found.TimeToLive));
        var page = new Page(GroupBuffers.ToArray(group, found)!, reads?.Shift(expiresAt));
        var held = L1Value<Page>.Share(page, page.Bytes.Length);
        if (result.ChangeToken is { } token) _l1.Fill(key, token, held, expiresAt);
        return page;
    }

    /// <summary>A response, and the queries that it was rendered from, if any.</summary>
    private sealed record Page(byte[] Bytes, TableReads? Reads);
}
