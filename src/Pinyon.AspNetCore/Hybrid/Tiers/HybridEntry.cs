using System.Runtime.CompilerServices;
using Pinyon.AspNetCore.Hybrid.Freshness;
using Pinyon.AspNetCore.L1;
using Pinyon.NearCaching;

namespace Pinyon.AspNetCore.Hybrid.Tiers;

/// <summary>
/// The part of a <c>HybridCache</c>'s L1 entry that does not depend on the value's type. Unlike other L1 entries, it
/// outlives its change token, so that the owner can confirm it, and it can exist only on this instance.
/// </summary>
internal abstract class HybridEntry : L1Entry
{
    /// <summary>The memory that this entry needs beyond the smallest one: its fields, and its key's string.</summary>
    private const int ExtraBytes = 120;

    /// <summary>
    /// The minimum time between two attempts to start an eager refresh of the entry, in milliseconds.
    /// </summary>
    private const long RefreshRetryMilliseconds = 1000;

    private long _refreshAt;

    /// <summary>
    /// <see cref="RetainedUntil"/>, or the earlier time at which the <see cref="Reads"/> need a check.
    /// </summary>
    private long _uncheckedUntil;

    /// <summary>The cache in which the entry has been stored, or null.</summary>
    private L1Cache<string>? _cache;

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
    protected HybridEntry(HybridCall call, EntryReloadInfo? reloadInfo, long payloadSize, long now, long timeToLive)
    {
        Key = call.KeyText;
        ReloadInfo = reloadInfo;
        Size = OverheadBytes + ExtraBytes + ((sizeof(char) + 1) * Key.Length) + (call.Options.LocalSize ?? payloadSize);
        FailSafeEndsAt = EntryLifetime.GetEnd(now, timeToLive);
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

    public override long Size { get; }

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

    /// <summary>
    /// For an entry that exists only in this instance's L1 cache, the object that checks whether the entry's tags or
    /// the whole cache have been invalidated. Null if the entry was written to the cluster.
    /// </summary>
    public PrivateEntryValidator? Private { get; private set; }

    /// <summary>The earliest of the expiration, the eager refresh, and the next check of the entry's queries.</summary>
    public override long HitUntil => Math.Min(Math.Min(_refreshAt, ExpiresAt), _uncheckedUntil);

    public override bool IsCurrent(long nodeTime, long now) =>
        ChangeToken?.IsValid(nodeTime, now) ?? Private?.IsValid(this) ?? false;

    /// <summary>Returns whether the entry's time in L1 has ended, or a removal by tag or prefix applies.</summary>
    public override bool IsObsolete(long now) =>
        now >= RetainedUntil || !(ChangeToken?.CheckRemovals() ?? Private?.IsValid(this) ?? true);

    public void StoreIn(L1Cache<string> cache)
    {
        _cache = cache;
        cache.Put(Key, this);
    }

    /// <summary>Makes this an entry that exists only in this instance's L1 cache, before it is stored there.</summary>
    public void MakePrivate(PrivateEntryValidator validator)
    {
        ExpiresAt = Math.Min(ExpiresAt, RetainedUntil - (ReloadInfo?.FailSafePeriod ?? 0));
        Private = validator;
    }

    /// <summary>Lets the fast path serve the entry until a time that the <see cref="FreshnessRule"/> has set.</summary>
    public void ServeUntil(long time)
    {
        long until = Math.Min(time, RetainedUntil);
        if (Interlocked.Exchange(ref _uncheckedUntil, until) != until) OnChanged();
    }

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
        if (changeToken is null) return;
        ChangeToken = changeToken;
        OnChanged();
    }

    /// <summary>Ends the entry's life, so that only fail-safe may return its value.</summary>
    public void Expire()
    {
        ExpiresAt = 0;
        OnChanged();
    }

    /// <summary>
    /// Returns true if the entry is due for an eager refresh and this caller should start it. At most one caller per
    /// second gets true.
    /// </summary>
    /// <remarks>The time that this method replaces has passed, so the entry has no verdict to clear.</remarks>
    public bool TryBeginRefresh(long now)
    {
        long due = Volatile.Read(ref _refreshAt);
        return now >= due && Interlocked.CompareExchange(ref _refreshAt, now + RefreshRetryMilliseconds, due) == due;
    }

    private void OnChanged() => _cache?.ClearVerdict(Key);
}

/// <summary>A <c>HybridCache</c>'s L1 entry with its value.</summary>
internal sealed class HybridEntry<T>(
    HybridCall call, EntryReloadInfo? reloadInfo, L1Value<T> held, long otherBytes, long now, long timeToLive)
    : HybridEntry(call, reloadInfo, held.Size + otherBytes, now, timeToLive)
{
    private readonly L1Value<T> _held = held;

    /// <inheritdoc cref="L1Value{T}.TryRead"/>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryRead(out T value) => _held.TryRead(out value);
}
