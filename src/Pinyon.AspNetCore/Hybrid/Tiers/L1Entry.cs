using System.Runtime.CompilerServices;
using Pinyon.AspNetCore.Hybrid.Freshness;
using Pinyon.NearCaching;

namespace Pinyon.AspNetCore.Hybrid.Tiers;

/// <summary>
/// The part of an in-process (L1) cache entry that does not depend on the value's type: key, version, expiration and
/// eviction state. The entry's times are milliseconds on the clock by which entries expire.
/// </summary>
internal abstract class L1Entry
{
    /// <summary>
    /// The estimated memory overhead of an entry in bytes, excluding its key and value. It covers the entry object, its
    /// change token, and its dictionary and list nodes in the L1 cache.
    /// </summary>
    private const int OverheadBytes = 400;

    /// <summary>
    /// The minimum time between two attempts to start an eager refresh of the entry, in milliseconds.
    /// </summary>
    private const long RefreshRetryMilliseconds = 1000;

    private long _refreshAt;

    /// <summary>
    /// <see cref="RetainedUntil"/>, or the earlier time at which the <see cref="Reads"/> need a check.
    /// </summary>
    private long _uncheckedUntil;

    private volatile EntryChangeToken? _changeToken;

    /// <summary>Creates an L1 entry, and computes its size and expiration times.</summary>
    /// <param name="call">The call that read or wrote the value. It provides the key and the entry options.</param>
    /// <param name="reloadInfo">The metadata that is stored with the value, or null if no reader needs it.</param>
    /// <param name="payloadSize">The size of the serialized payload in bytes.</param>
    /// <param name="now">
    /// The current time, read before the request to the cluster was sent, so that the L1 entry cannot outlive the
    /// cluster's entry.
    /// </param>
    /// <param name="timeToLive">
    /// The remaining time to live in the cluster in milliseconds, or 0 if the entry does not expire.
    /// </param>
    protected L1Entry(HybridCall call, EntryReloadInfo? reloadInfo, long payloadSize, long now, long timeToLive)
    {
        Key = call.KeyText;
        ReloadInfo = reloadInfo;
        Size = OverheadBytes + (sizeof(char) * Key.Length) + (call.Options.LocalSize ?? payloadSize);
        FailSafeEndsAt = now
            + (timeToLive == 0 ? EntryLifetime.MaxMilliseconds : Math.Min(timeToLive, EntryLifetime.MaxMilliseconds));
        ExpiresAt = FailSafeEndsAt - (reloadInfo?.FailSafePeriod ?? 0);
        long localLifetime = EntryLifetime.ToMilliseconds(call.Options.LocalCacheExpiration, FailSafeEndsAt);
        RetainedUntil = Math.Min(FailSafeEndsAt, now + localLifetime + (reloadInfo?.FailSafePeriod ?? 0));
        _refreshAt = ExpiresAt - (reloadInfo?.RefreshPeriod ?? 0);
        bool obeysBound = call.TracksDependencies && reloadInfo is { IsStale: false };
        Reads = obeysBound ? reloadInfo!.Reads?.Shift(FailSafeEndsAt) : null;
        _uncheckedUntil = Reads is null ? RetainedUntil : 0;
    }

    public string Key { get; }

    public EntryReloadInfo? ReloadInfo { get; }

    /// <summary>
    /// The queries by which the <see cref="FreshnessRule"/> judges the entry, or null if it does not.
    /// </summary>
    public TableReads? Reads { get; }

    /// <summary>The number of bytes that this entry counts towards the size limit of the L1 cache.</summary>
    public long Size { get; }

    /// <summary>The time at which the entry expires. After this time, only fail-safe may return its value.</summary>
    public long ExpiresAt { get; set; }

    /// <summary>
    /// The time at which the fail-safe period ends. After this time, the entry's value is never returned.
    /// </summary>
    public long FailSafeEndsAt { get; }

    /// <summary>
    /// The time at which the entry is dropped from the L1 cache, even if the cluster still stores it.
    /// </summary>
    public long RetainedUntil { get; }

    /// <summary>
    /// The version (write timestamp) that the key's owner assigned to the entry. An entry that was not written to the
    /// cluster has a version from this node's hybrid logical clock instead.
    /// </summary>
    public ulong Version { get; set; }

    /// <summary>
    /// The CRC-32C checksum of the serialized value and its header. The key's owner compares both the checksum and
    /// <see cref="Version"/> to confirm that this entry is up to date. The version alone is not enough, because the two
    /// sides of a network partition can assign the same version to different values.
    /// </summary>
    public uint Checksum { get; set; }

    /// <summary>Whether the cluster stores an <see cref="EntryMarker"/> instead of the value.</summary>
    public bool IsLocalOnly => Checksum == 0;

    /// <summary>The token of the entry's latest confirmation, or else of its creation on this instance.</summary>
    public EntryChangeToken? ChangeToken => _changeToken;

    /// <summary>
    /// For an entry that exists only in this instance's L1 cache, the object that checks whether the entry's tags or
    /// the whole cache have been invalidated. Null if the entry was written to the cluster.
    /// </summary>
    public PrivateEntryValidator? Private { get; set; }

    /// <summary>
    /// This entry's node in the L1 cache's eviction list. Guarded by the lock of <see cref="L1Cache"/>.
    /// </summary>
    public LinkedListNode<L1Entry>? EvictionNode { get; set; }

    /// <summary>
    /// The visited flag of SIEVE eviction: true if the entry has been read since the eviction scan last passed it.
    /// </summary>
    public bool IsVisited { get; set; }

    /// <summary>
    /// Returns true if the entry can be served on the fast path: it is up to date, has not expired, and is not due for
    /// an eager refresh.
    /// </summary>
    /// <inheritdoc cref="IsCurrent" path="/param"/>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool IsHit(long nodeTime, long now) =>
        IsCurrent(nodeTime, now) && now < _refreshAt && now < ExpiresAt && now < _uncheckedUntil;

    /// <summary>Lets the fast path serve the entry until a time that the <see cref="FreshnessRule"/> has set.</summary>
    public void ServeUntil(long time) => Volatile.Write(ref _uncheckedUntil, Math.Min(time, RetainedUntil));

    /// <summary>
    /// Returns true if the entry is known not to have been overwritten or removed, so that the key's owner need not be
    /// contacted.
    /// </summary>
    /// <param name="nodeTime">The current time on the node's clock for leases and intervals.</param>
    /// <param name="now">The current time on the clock by which entries expire.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool IsCurrent(long nodeTime, long now) =>
        _changeToken?.IsValid(nodeTime, now) ?? Private?.IsValid(this) ?? false;

    /// <summary>Checks the entry against the removals by tag or prefix, and returns false if any applies.</summary>
    public bool CheckRemovals() => _changeToken?.CheckRemovals() ?? Private?.IsValid(this) ?? true;

    /// <summary>Updates the entry after the key's owner has confirmed that its version is the latest.</summary>
    /// <param name="changeToken">
    /// A change token that stays valid as long as the owner has no newer value, or null if the owner issued none.
    /// </param>
    /// <param name="isExpired">
    /// True if the whole cache has been expired since the entry was stored, so that only fail-safe may return the
    /// value.
    /// </param>
    public void Confirm(EntryChangeToken? changeToken, bool isExpired)
    {
        if (isExpired) Expire();
        if (changeToken is not null) _changeToken = changeToken;
    }

    /// <summary>Ends the entry's life, so that only fail-safe may return its value.</summary>
    public void Expire() => ExpiresAt = 0;

    /// <summary>
    /// Returns true if the entry is due for an eager refresh and this caller should start it. At most one caller per
    /// second gets true.
    /// </summary>
    public bool TryBeginRefresh(long now)
    {
        long due = Volatile.Read(ref _refreshAt);
        return now >= due && Interlocked.CompareExchange(ref _refreshAt, now + RefreshRetryMilliseconds, due) == due;
    }
}
