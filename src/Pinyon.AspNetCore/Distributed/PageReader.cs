using System.Buffers;
using System.Text;
using Pinyon.AspNetCore.Hybrid.Freshness;
using Pinyon.AspNetCore.Hybrid.Tiers;
using Pinyon.AspNetCore.Serialization;
using Pinyon.FrontEnds;

namespace Pinyon.AspNetCore.Distributed;

/// <summary>Reads the pages of the output cache from an in-process (L1) cache, or else from their owners.</summary>
/// <remarks>As in <see cref="TieredReader"/>, a copy is served only while its change token is valid.</remarks>
/// <param name="group">The group of the output cache.</param>
/// <param name="maxLocalBytes">The size of the L1 cache.</param>
internal sealed class PageReader(CacheGroup group, long maxLocalBytes)
{
    /// <summary>The flags of an entry whose response is preceded by its <see cref="TableReads"/>.</summary>
    public const uint HasReadsFlag = 1;

    private static readonly PinyonEntryOptions EntryOptions = new();

    private readonly byte[] _keySuffix = Encoding.ASCII.GetBytes($"@{BuildIdentity.Current}");
    private readonly L1Cache _l1 = new(group.Api.L2.AllowsL1 ? int.MaxValue : 0, maxLocalBytes);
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

        long nodeTime = _l2.Time.Now;
        long now = _l2.GetEntryTime(nodeTime);
        TypedL1Entry<byte[]>? entry = FindInL1(key, nodeTime, now) ?? await FetchAsync(key, now, cancellationToken);
        if (entry?.Reads is { } reads)
        {
            if (freshness is null) return null;
            if (now >= await freshness.GetServedUntilAsync(reads, now, cancellationToken)) return null;
        }

        return entry is not null && entry.TryRead(out byte[] page) ? page : null;
    }

    private TypedL1Entry<byte[]>? FindInL1(string key, long nodeTime, long now)
    {
        if (_l1.Find(key) is not TypedL1Entry<byte[]> entry) return null;
        if (now < entry.ExpiresAt && entry.IsCurrent(nodeTime, now))
        {
            _l2.Analyzer.RecordL1Hit(key, _l2.Counters.L1Hits.Increment());
            return entry;
        }

        _l1.Remove(entry);
        return null;
    }

    private async ValueTask<TypedL1Entry<byte[]>?> FetchAsync(string key, long now, CancellationToken cancellationToken)
    {
        var call = new HybridCall(key, ToCacheKey(key), EntryOptions, Tags: null) { TracksDependencies = true };
        L2Result result = await _l2.ReadAsync(new L2Request(call.Key, IsForL1: _l1.CanStore(0)), cancellationToken);
        if (result.Entry is not { } found) return null;

        EntryReloadInfo? reloadInfo = null;
        if (found.Flags == HasReadsFlag)
        {
            var reader = new SequenceReader<byte>(new(found.Bytes));
            if (TableReads.TryRead(ref reader) is not { } reads) return null;
            reloadInfo = new EntryReloadInfo(FailSafePeriod: 0, RefreshPeriod: 0, Tags: []) { Reads = reads };
            found = found with { Bytes = found.Bytes[reads.Length..] };
        }

        byte[] page = GroupBuffers.ToArray(group, found)!;
        long timeToLive = TimeMath.ToMilliseconds(found.TimeToLive);
        long tagBytes = result.ChangeToken?.Tags.Length ?? 0;
        var held = L1Value<byte[]>.Share(page, page.Length);
        var entry = new TypedL1Entry<byte[]>(call, reloadInfo, held, call.Key.Bytes.Length + tagBytes, now, timeToLive);
        entry.Confirm(result.ChangeToken, isExpired: false);
        if (entry.IsCurrent(_l2.Time.Now, now)) _l1.Put(entry);
        return entry;
    }
}
