using System.Runtime.CompilerServices;
using Pinyon.Copies;

namespace Pinyon.AspNetCore.Hybrid.Levels;

/// <summary>An entry as this instance has it, whatever the type of its value. Times are the node's milliseconds.
/// </summary>
internal abstract class LocalEntry
{
    /// <summary>What an entry takes besides key and value: itself, its permit, and its nodes in the first level.
    /// </summary>
    private const int Overhead = 400;

    /// <summary>Between two attempts to refresh it.</summary>
    private const long RefreshPause = 1000;

    private long _refreshAt;
    private volatile CopyPermit? _permit;

    /// <param name="call">For which it was read or written.</param>
    /// <param name="reload">Null if it only expires.</param>
    /// <param name="bytes">Of its payload.</param>
    /// <param name="now">Before the cluster was asked.</param>
    /// <param name="timeToLive">What the cluster has left of it; 0 = no end.</param>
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

    /// <summary>Bytes that it counts for.</summary>
    public long Size { get; }

    /// <summary>From here on it serves only for fail-safe.</summary>
    public long ExpiresAt { get; set; }

    /// <summary>From here on it does not serve at all.</summary>
    public long GoneAt { get; }

    /// <summary>When it leaves the first level.</summary>
    public long KeptUntil { get; }

    /// <summary>Its version in the cluster, or by this node's clock if it is <see cref="Private"/>.</summary>
    public ulong Version { get; set; }

    /// <summary>Of its payload: the two sides of a split cluster may issue the same version.</summary>
    public uint Checksum { get; init; }

    /// <summary>Not null if it was never written to the cluster.</summary>
    public PrivateTags? Private { get; set; }

    /// <summary>Its place in the order of eviction. Guarded by the first level.</summary>
    public LinkedListNode<LocalEntry>? Place { get; set; }

    /// <summary>Whether it was read since eviction last passed it.</summary>
    public bool IsUsed { get; set; }

    /// <summary>Whether it can be returned, with nothing else to do.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool IsHit(long now) => IsCurrent(now) && now < _refreshAt && now < ExpiresAt && now < KeptUntil;

    /// <summary>Whether it is known that nothing has replaced or removed it.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool IsCurrent(long now) => _permit?.IsValid(now) ?? Private?.AreIntact(this, now) ?? false;

    /// <summary>Takes what the owner has said of it.</summary>
    /// <param name="permit">While this is valid, the owner has nothing newer.</param>
    /// <param name="isExpired">A clear has left it only for fail-safe.</param>
    public void Confirm(CopyPermit? permit, bool isExpired)
    {
        if (isExpired) ExpiresAt = 0;
        if (permit is not null) _permit = permit;
    }

    /// <summary>Whether the caller should begin an eager refresh.</summary>
    public bool TakeRefresh(long now)
    {
        long due = Volatile.Read(ref _refreshAt);
        return now >= due && Interlocked.CompareExchange(ref _refreshAt, now + RefreshPause, due) == due;
    }
}
