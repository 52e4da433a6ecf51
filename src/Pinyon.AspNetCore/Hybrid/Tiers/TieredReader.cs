using System.Runtime.CompilerServices;
using Pinyon.AspNetCore.Hybrid.Freshness;
using Pinyon.AspNetCore.L1;
using Pinyon.Entries;
using Pinyon.FrontEnds;
using Pinyon.NearCaching;
using Pinyon.Values;

namespace Pinyon.AspNetCore.Hybrid.Tiers;

/// <summary>
/// Reads an entry from the in-process (L1) cache or from the key's owner in the cluster (L2), and keeps the L1 cache
/// consistent with the cluster.
/// </summary>
internal sealed class TieredReader(
    L1Cache<string> l1, L2Cache l2, PayloadSerializer serializer, HybridEventReporter events)
{
    // An L1 entry is returned without contacting the owner only while its change token is valid. The token is
    // invalid while the read lease is expired, and for good when the key is written or removed, when the key's owner
    // changes, and within an hour. The entry then stays in L1: the next read sends its version to the owner, which
    // usually replies "unchanged" and issues a new token. A token that is invalidated unnecessarily therefore costs one
    // small round trip, but no transfer or deserialization of the value.

    /// <summary><see cref="PinyonHybridCacheOptions.MaxOutageStaleness"/>, in milliseconds.</summary>
    public long MaxOutageStaleness { get; init; }

    /// <summary>Whether this instance reaches no server, and may use its L1 cache without them.</summary>
    public bool IsInOutage => MaxOutageStaleness > 0 && l2.IsDisconnected;

    public required FreshnessRule Freshness { get; init; }

    public L1Cache<string> L1 => l1;

    public L2Cache L2 => l2;

    public PayloadSerializer Serializer => serializer;

    /// <summary>The current time in milliseconds, on the clock by which entries expire.</summary>
    public long Now => l2.EntryTime.Now;

    /// <summary>The current time in milliseconds, on the clock for leases and timeouts.</summary>
    public long NodeTime => l2.Time.Now;

    /// <summary>
    /// Looks up a key in the L1 cache and, if necessary, at the key's owner. A failed request to the owner is reported
    /// in the result instead of being thrown.
    /// </summary>
    public ValueTask<TieredLookupResult<T>> LookupAsync<T>(
        HybridCall call, bool isRepeated, bool wantsLoadLease, CancellationToken cancellationToken) =>
        call.TracksDependencies
            ? FindFreshAsync<T>(call, isRepeated, wantsLoadLease, cancellationToken)
            : FindAsync<T>(call, isRepeated, wantsLoadLease, cancellationToken);

    /// <summary>Looks up a key, and expires an entry that the <see cref="FreshnessRule"/> refuses.</summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<TieredLookupResult<T>> FindFreshAsync<T>(
        HybridCall call, bool isRepeated, bool wantsLoadLease, CancellationToken cancellationToken)
    {
        if (call.CalledAt == 0) call.CalledAt = Now;
        while (true)
        {
            TieredLookupResult<T> result = await FindAsync<T>(call, isRepeated, wantsLoadLease, cancellationToken);
            if (result is not { IsHit: true, Entry: { Reads: { } reads } entry }) return result;

            long until = await Freshness.GetServedUntilAsync(reads, call.CalledAt, cancellationToken);
            entry.ServeUntil(until);
            if (call.CalledAt < until) return result;

            // An entry that exists only in L1 may have hidden one of the cluster.
            entry.Expire();
            if (entry.Private is not null) continue;
            return result with { Kind = IsInOutage ? HybridCacheEventKind.ClusterFailed : HybridCacheEventKind.Miss };
        }
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<TieredLookupResult<T>> FindAsync<T>(
        HybridCall call, bool isRepeated, bool wantsLoadLease, CancellationToken cancellationToken)
    {
        // 1. Use the L1 entry if it is known to be up to date.
        long nodeTime = NodeTime;
        long now = l2.GetEntryTime(nodeTime);
        HybridEntry<T>? l1Entry = FindInL1<T>(call, now);
        if (l1Entry?.IsCurrent(nodeTime, now) == true
            && ReadEntry(l1Entry, HybridCacheEventKind.LocalHit, now) is { Entry: not null } l1Result
            && (l1Result.IsHit || l1Entry.Private is null || !call.ReadsCluster))
        {
            return l1Result;
        }

        if (ReadInOutage<T>(call) is { IsHit: true } outageResult) return outageResult;
        if (l1Entry is null && HasOtherTypeInL1<T>(call, nodeTime, now))
        {
            events.Report(HybridCacheEventKind.TypeMismatch, call.KeyText, call.Tags);
        }

        // 2. Send a read to the key's owner. Even if the call disables cluster reads, the owner has to confirm that an
        //    existing L1 entry is still up to date.
        HybridEntry<T>? clusterEntry = l1Entry?.Private is null ? l1Entry : null;
        if (clusterEntry is null && !call.ReadsCluster) return Miss<T>(version: 0);
        var request = new L2Request(call.Key, IsForL1: clusterEntry is not null || Admits(call))
        {
            Copy = clusterEntry is null ? null : (clusterEntry.Version, clusterEntry.Checksum),
            IsRepeated = isRepeated,
            WantsLoadLease = wantsLoadLease && l1Entry == clusterEntry,
            Batch = call.Batch,
        };
        try
        {
            L2Result result = await l2.ReadAsync(request, cancellationToken);
            return ApplyReply(call, l1Entry, result, request.IsForL1, now) with
            {
                IsHitAtOwner = result.Entry is not null,
                LoadLease = result.LoadLease,
            };
        }
        catch (CacheException exception)
        {
            events.Report(HybridCacheEventKind.ClusterFailed, call.KeyText, call.Tags, exception);
            return ReadInOutage<T>(call);
        }
    }

    /// <summary>Returns whether an unconfirmed entry may be served because this instance reaches no server.</summary>
    public bool IsUsableInOutage(EntryChangeToken changeToken) =>
        IsInOutage && NodeTime < changeToken.ConfirmedUntil + MaxOutageStaleness && !changeToken.IsInvalidated;

    /// <summary>
    /// Puts an entry that this instance has just written into the L1 cache. If the call disables L1 writes, removes the
    /// key from L1 instead. Reads use the new L1 entry only after the key's owner has confirmed that it is still the
    /// latest version.
    /// </summary>
    public void StoreInL1(HybridCall call, HybridEntry entry, ulong version, EntryChangeToken? changeToken)
    {
        entry.Confirm(changeToken, isExpired: false);
        entry.Version = version;
        if (entry.Reads is { } reads) entry.ServeUntil(Freshness.GetServedUntil(reads, reads.FirstQueryAt));
        if (call.WritesL1) entry.StoreIn(l1);
        else l1.Remove(call.KeyText);
    }

    /// <summary>Reports the keys that L1 has evicted. Hold no lock, because the application's callback runs.</summary>
    public void ReportEvictions()
    {
        while (l1.EvictedKeys!.TryDequeue(out string? key)) events.Report(HybridCacheEventKind.Evicted, key);
    }

    /// <summary>
    /// Stores an entry only in the in-process (L1) cache, without writing it to the cluster. The entry's tags are
    /// recorded, so that removing one of the tags still invalidates the entry.
    /// </summary>
    public void StorePrivate(HybridCall call, HybridEntry entry, in EntryLifetime lifetime, ulong version)
    {
        entry.MakePrivate(new PrivateEntryValidator(call.Key.Bytes, TagList.Encode(lifetime.Tags), l2));
        StoreInL1(call, entry, version, changeToken: null);
    }

    /// <inheritdoc cref="InvalidationWatermarks.IsSuperseded"/>
    public bool IsInvalidated(in CacheKey key, in EntryLifetime lifetime, ulong version) =>
        l2.Watermarks.MayBeSuperseded(version)
        && l2.Watermarks.IsSuperseded(version, key, TagList.Encode(lifetime.Tags));

    /// <summary>Returns the dependency of a factory that has just read <paramref name="entry"/>.</summary>
    public Dependency GetDependency(HybridCall call, HybridEntry entry)
    {
        if (entry.ReloadInfo is not { } info) return Dependency.Uncacheable;

        // An entry that exists only in L1 is served until a removal completes. A factory that has started during the
        // removal can be too recent to be invalidated by it.
        bool isBeingRemoved = entry.Private is not null
            && l2.CreateChangeToken(call.Key, entry.Version, info.Tags, NodeTime) is { IsInvalidated: true };
        bool isStale = info.IsStale || isBeingRemoved || IsInOutage;
        return new Dependency(info.Tags, isStale ? 0 : entry.ExpiresAt) { Reads = entry.Reads };
    }

    private static TieredLookupResult<T> Miss<T>(ulong version) =>
        new(null, default!, version, HybridCacheEventKind.Miss);

    // Returns the result of a lookup that the key's owner cannot confirm. A connected instance must miss, because the
    // key may have been removed. In an outage, a recent entry is a hit, and an older one remains for fail-safe.
    private TieredLookupResult<T> ReadInOutage<T>(HybridCall call)
    {
        TieredLookupResult<T> result = default;
        if (IsInOutage && FindInL1<T>(call, Now) is { ChangeToken: { IsInvalidated: false } changeToken } entry)
        {
            result = ReadEntry(entry, HybridCacheEventKind.LocalHit, Now);
            if (result.IsHit && IsUsableInOutage(changeToken)) return result;
        }

        return result with { Kind = HybridCacheEventKind.ClusterFailed };
    }

    // A local-only object has no other place, so it is stored like a written one.
    private bool Admits(HybridCall call) => call.WritesL1 && l1.Admits(call.KeyText, call.Key, call.IsLocalOnly);

    private HybridEntry<T>? FindInL1<T>(HybridCall call, long now) =>
        call.ReadsL1 && l1.Find(call.KeyText) is HybridEntry<T> entry && now < entry.RetainedUntil ? entry : null;

    // Returns true if the key's L1 entry has another type, and reading the cluster will not reveal that mismatch.
    private bool HasOtherTypeInL1<T>(HybridCall call, long nodeTime, long now)
    {
        if (!call.ReadsL1 || l1.Find(call.KeyText) is not HybridEntry entry || entry is HybridEntry<T>) return false;
        return entry.Private is null ? !call.ReadsCluster && now < entry.ExpiresAt : entry.IsHit(nodeTime, now);
    }

    /// <summary>Updates the L1 cache from the owner's reply to a read, and returns the result of the lookup.</summary>
    private TieredLookupResult<T> ApplyReply<T>(
        HybridCall call, HybridEntry<T>? l1Entry, in L2Result result, bool isAdmitted, long now)
    {
        CacheEntry found = result.Entry.GetValueOrDefault();

        // Check L1 again: a concurrent caller may already have stored this version, in which case it need not be
        // deserialized again.
        if (result.HasValue) l1Entry = FindInL1<T>(call, now);
        if (result.Entry is not null && l1Entry is { Private: null }
            && (l1Entry.Version, l1Entry.Checksum) == (found.Version, found.Flags))
        {
            l1Entry.Confirm(result.ChangeToken, result.IsExpired);
            return ReadEntry(l1Entry, HybridCacheEventKind.Hit, now);
        }

        // Prefer an unexpired value that exists only in this instance's L1 cache over the value from the cluster. Such
        // a value may have been stored while the owner's reply was in transit.
        bool hasPrivateEntry = l1Entry is { Private: not null } && l1Entry.IsCurrent(NodeTime, now);
        EntryMarker? marker = call.ReadsCluster ? EntryMarker.TryRead(result, now) : null;
        bool hasClusterValue = result.HasValue && call.ReadsCluster && marker is null;
        bool prefersLocalValue = hasPrivateEntry && now < l1Entry!.ExpiresAt;
        if (hasClusterValue
            && !prefersLocalValue
            && serializer.Deserialize(call, found, result.Size, now, out T value) is { } entry)
        {
            entry.Confirm(result.ChangeToken, result.IsExpired);
            if (call.WritesL1 && isAdmitted) entry.StoreIn(l1);
            ReportEvictions();
            return ToResult(entry, value, HybridCacheEventKind.Hit, now);
        }

        if (hasPrivateEntry)
        {
            return ReadEntry(l1Entry!, HybridCacheEventKind.LocalHit, now) with { Version = found.Version };
        }

        l1.Remove(call.KeyText, l1Entry);
        bool usesMarker = now < marker?.ExpiresAt && !result.IsExpired && serializer.Accepts<T>(call, marker);
        return Miss<T>(found.Version) with { Marker = usesMarker ? marker : null };
    }

    private TieredLookupResult<T> ReadEntry<T>(HybridEntry<T> entry, HybridCacheEventKind kind, long now)
    {
        if (entry.TryRead(out T value)) return ToResult(entry, value, kind, now);
        l1.Remove(entry.Key, entry);
        return Miss<T>(version: 0);
    }

    private static TieredLookupResult<T> ToResult<T>(
        HybridEntry<T> entry, T value, HybridCacheEventKind kind, long now) =>
        new(entry, value, entry.Version, now < entry.ExpiresAt ? kind : HybridCacheEventKind.Miss);
}

/// <summary>The result of looking up a key in the in-process (L1) cache and the cluster (L2).</summary>
/// <param name="Entry">
/// The entry that was found, which may be expired, or null if there is no entry that can be deserialized.
/// </param>
/// <param name="Value">The entry's value, for use by a single caller.</param>
/// <param name="Version">
/// The version of the entry in the cluster, even if that entry cannot be deserialized, or 0 if there is none.
/// </param>
/// <param name="Kind">
/// Whether the lookup was an L1 hit, a hit in the cluster, a miss, or a failed request to the cluster.
/// </param>
internal readonly record struct TieredLookupResult<T>(
    HybridEntry<T>? Entry, T Value, ulong Version, HybridCacheEventKind Kind)
{
    /// <summary>Whether the key's owner has counted a hit or a miss. Null if it has counted nothing.</summary>
    public bool? IsHitAtOwner { get; init; }

    /// <inheritdoc cref="L2Result.LoadLease"/>
    public ulong LoadLease { get; init; }

    /// <summary>The marker under which this instance can cache its own object after a miss, or null.</summary>
    public EntryMarker? Marker { get; init; }

    public bool IsHit => Kind is HybridCacheEventKind.LocalHit or HybridCacheEventKind.Hit;

    /// <summary>
    /// Returns true if the lookup found an entry that was stored with fail-safe and whose fail-safe period has not
    /// ended.
    /// </summary>
    public bool HasFailSafeValue(long now) => Entry is { ReloadInfo.FailSafePeriod: > 0 } && now < Entry.FailSafeEndsAt;
}
