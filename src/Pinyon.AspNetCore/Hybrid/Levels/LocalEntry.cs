using System.Runtime.CompilerServices;
using Pinyon.Copies;

namespace Pinyon.AspNetCore.Hybrid.Levels;

/// <summary>
/// The part of an in-process (L1) cache entry that does not depend on the value's type: key, version, expiration and
/// eviction state. All times are milliseconds on the node's monotonic clock.
/// </summary>
internal abstract class LocalEntry
{
    /// <summary>
    /// The estimated memory overhead of an entry in bytes, excluding its key and value. It covers the entry object, its
    /// change token, and its dictionary and list nodes in the L1 cache.
    /// </summary>
    private const int Overhead = 400;

    /// <summary>
    /// The minimum time between two attempts to start an eager refresh of the entry, in milliseconds.
    /// </summary>
    private const long RefreshPause = 1000;

    private long _refreshAt;
    private volatile CopyPermit? _permit;

    /// <summary>Creates an L1 entry, and computes its size and expiration times.</summary>
    /// <param name="call">The call that read or wrote the value. It provides the key and the entry options.</param>
    /// <param name="reload">The entry's fail-safe and eager refresh settings, or null if it uses neither.</param>
    /// <param name="bytes">The size of the serialized payload in bytes.</param>
    /// <param name="now">
    /// The current time, read before the request to the cluster was sent, so that the L1 entry cannot outlive the
    /// cluster's entry.
    /// </param>
    /// <param name="timeToLive">
    /// The remaining time to live in the cluster in milliseconds, or 0 if the entry does not expire.
    /// </param>
    protected LocalEntry(HybridCall call, Reload? reload, long bytes, long now, long timeToLive)
    {
        Key = call.Text;
        Reload = reload;
        Size = Overhead + (sizeof(char) * Key.Length) + (call.Options.LocalSize ?? bytes);
        GoneAt = now + (timeToLive == 0 ? EntryLife.Longest : Math.Min(timeToLive, EntryLife.Longest));
        ExpiresAt = GoneAt - (reload?.Grace ?? 0);
        KeptUntil = Math.Min(GoneAt, now + EntryLife.Milliseconds(call.Options.LocalCacheExpiration, unsaid: GoneAt));
        _refreshAt = ExpiresAt - (reload?.Refresh ?? 0);
    }

    public string Key { get; }

    public Reload? Reload { get; }

    /// <summary>The number of bytes that this entry counts towards the size limit of the L1 cache.</summary>
    public long Size { get; }

    /// <summary>The time at which the entry expires. After this time, only fail-safe may return its value.</summary>
    public long ExpiresAt { get; set; }

    /// <summary>
    /// The time at which the fail-safe period ends. After this time, the entry's value is never returned.
    /// </summary>
    public long GoneAt { get; }

    /// <summary>
    /// The time at which the entry is dropped from the L1 cache, even if the cluster still stores it.
    /// </summary>
    public long KeptUntil { get; }

    /// <summary>
    /// The entry's version in the cluster or, for a local-only entry, a version from this node's hybrid logical clock.
    /// </summary>
    public ulong Version { get; set; }

    /// <summary>
    /// The CRC-32C checksum of the serialized payload. It is compared together with <see cref="Version"/>, because the
    /// two sides of a network partition can assign the same version to different values.
    /// </summary>
    public uint Checksum { get; init; }

    /// <summary>
    /// The tag state of an entry that exists only in this instance's L1 cache, or null if the entry was written to the
    /// cluster.
    /// </summary>
    public PrivateTags? Private { get; set; }

    /// <summary>
    /// This entry's node in the L1 cache's eviction list. Guarded by the lock of <see cref="FirstLevel"/>.
    /// </summary>
    public LinkedListNode<LocalEntry>? Place { get; set; }

    /// <summary>
    /// The visited flag of SIEVE eviction: true if the entry has been read since the eviction scan last passed it.
    /// </summary>
    public bool IsUsed { get; set; }

    /// <summary>
    /// Returns true if the entry can be served on the fast path: it is up to date, has not expired, and is not due for
    /// an eager refresh.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool IsHit(long now) => IsCurrent(now) && now < _refreshAt && now < ExpiresAt && now < KeptUntil;

    /// <summary>
    /// Returns true if the entry is known not to have been overwritten or removed, so that the key's owner need not be
    /// contacted.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool IsCurrent(long now) => _permit?.IsValid(now) ?? Private?.AreIntact(this, now) ?? false;

    /// <summary>Updates the entry after the key's owner has confirmed that its version is the latest.</summary>
    /// <param name="permit">
    /// A change token that stays valid as long as the owner has no newer value, or null if the owner issued none.
    /// </param>
    /// <param name="isExpired">
    /// True if the whole cache has been expired since the entry was stored, so that only fail-safe may return the
    /// value.
    /// </param>
    public void Confirm(CopyPermit? permit, bool isExpired)
    {
        if (isExpired) ExpiresAt = 0;
        if (permit is not null) _permit = permit;
    }

    /// <summary>
    /// Returns true if the entry is due for an eager refresh and this caller should start it. At most one caller per
    /// second gets true.
    /// </summary>
    public bool TakeRefresh(long now)
    {
        long due = Volatile.Read(ref _refreshAt);
        return now >= due && Interlocked.CompareExchange(ref _refreshAt, now + RefreshPause, due) == due;
    }
}
