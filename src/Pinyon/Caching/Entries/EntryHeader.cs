using System.Runtime.InteropServices;
using Pinyon.Values;

namespace Pinyon.Entries;

/// <summary>
/// The result of looking up a key on this node, apart from the bytes in the <see cref="EntryBuffer"/>. The default is a
/// key without an entry. Times are in monotonic milliseconds, and 0 means never.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal struct EntryHeader
{
    public EntryState State;

    /// <summary>The data type of the value.</summary>
    public EntryType Type;

    /// <summary>The application-defined flags.</summary>
    public uint Flags;

    /// <summary>The version of the stored entry, even if it is invalidated or stale.</summary>
    public ulong Version;

    /// <inheritdoc cref="EntryPrefix.ETagVersion"/>
    public ulong ETagVersion;

    /// <inheritdoc cref="EntryPrefix.OriginStamp"/>
    public ulong OriginStamp;

    /// <summary>The length of the value in bytes, without the <see cref="EntryPrefix"/>.</summary>
    public int Length;

    /// <summary>The position of the value in the stored bytes.</summary>
    public int PrefixLength;

    /// <summary>The time of the lookup.</summary>
    public long ReadAt;

    /// <summary>The time at which the time to live ends.</summary>
    public long ExpiresAt;

    /// <summary>The time at which the store removes the entry, after any stale-if-error period.</summary>
    public long RemoveAt;

    /// <summary>The time at which the entry is due to be reloaded.</summary>
    public long RefreshAt;

    public long TimeToIdle;

    /// <summary>Marks a value that has expired, but that a read may still return.</summary>
    public CacheStatus CacheStatus;

    /// <inheritdoc cref="EntryPrefix.IsProvisional"/>
    public bool IsProvisional;

    /// <inheritdoc cref="EntryPrefix.IsPurged"/>
    public bool IsPurged;

    /// <inheritdoc cref="InvalidationWatermarks.Expired"/>
    public bool IsExpired;

    /// <summary>The remaining time to live (at least 1), or 0 if the entry does not expire.</summary>
    public readonly long TimeToLive => TimeMath.ToRemaining(ExpiresAt, ReadAt);

    /// <summary>Whether the entry may be served, but should be reloaded in the background.</summary>
    public readonly bool IsRefreshDue => RefreshAt != 0 && ReadAt >= RefreshAt && State is EntryState.Found;

    /// <summary>Whether the lookup is a miss that requires a load, because the entry is absent or stale.</summary>
    public readonly bool IsMissing => State is EntryState.Absent or EntryState.Stale;

    /// <summary>The version that conditional writes compare against, which is 0 unless the entry was found.</summary>
    public readonly ulong VisibleVersion => State is EntryState.Found ? Version : 0;

    /// <summary>Whether the prefix has a load section or a provisional mark, which a caller's write changes.</summary>
    public readonly bool HasLoaderState => ((ulong)RefreshAt | OriginStamp | ETagVersion) != 0 || IsProvisional;

    /// <summary>The cause of a miss, if the store still has the expired or invalidated entry.</summary>
    public readonly MissCause? KnownMissCause => State switch
    {
        EntryState.Stale => MissCause.Expired,
        EntryState.Absent when Version != 0 => MissCause.Invalidated,
        _ => null,
    };

    /// <summary>Returns how long another member may serve a copy of the entry, or 0 if it must not keep one.</summary>
    /// <remarks>
    /// A copy never outlasts the entry's expiration or next refresh. The result is also at most a third of the time to
    /// idle, because hits on a copy do not reset the idle timer at the owner. The member must then read from the owner
    /// again, which resets the timer before the entry expires.
    /// </remarks>
    public readonly long GetCopyLifetime()
    {
        if (State is not EntryState.Found || IsRefreshDue) return 0;
        long remaining = TimeMath.ToRemaining(RefreshAt == 0 ? ExpiresAt : RefreshAt, ReadAt);
        long lifetime = Math.Min(ExpirationPolicy.MaxL1Lifetime, remaining == 0 ? long.MaxValue : remaining);
        return TimeToIdle == 0 ? lifetime : Math.Min(lifetime, Math.Max(1, TimeToIdle / 3));
    }
}
