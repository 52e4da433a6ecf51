using Pinyon.FrontEnds;
using Pinyon.NearCaching;

namespace Pinyon.AspNetCore.Hybrid.Tiers;

/// <summary>
/// An entry without a value, which the cluster stores in place of a local-only object. Each instance creates its own
/// object after it has read the marker, and caches the object as its L1 copy of that version of the marker. Whatever
/// replaces or removes the marker therefore invalidates the objects of all instances.
/// </summary>
/// <param name="Header">The marker's whole payload, which includes its tags.</param>
/// <param name="Version">The marker's version.</param>
/// <param name="RemovedAt">The end of the marker's time to live, on the clock by which entries expire.</param>
/// <param name="ChangeToken">The token of the read that found the marker, if the owner issued one.</param>
internal sealed record EntryMarker(PayloadHeader Header, ulong Version, long RemovedAt, EntryChangeToken? ChangeToken)
{
    /// <summary>The type ID of a marker that the application has requested, which fits objects of any type.</summary>
    public const uint AnyType = 0;

    public string[] Tags => Header.ReloadInfo!.Tags;

    public long ExpiresAt => RemovedAt - Header.ReloadInfo!.FailSafePeriod;

    /// <summary>Returns the marker that a read has found, or null if the read has found something else.</summary>
    public static EntryMarker? TryRead(in L2Result result, long sentAt)
    {
        if (result.Entry is not { Flags: 0 } found) return null;
        if (!PayloadHeader.TryRead(found.Bytes, out PayloadHeader header, out _)) return null;
        long removedAt = sentAt + EntryLifetime.ToMilliseconds(found.TimeToLive, EntryLifetime.MaxMilliseconds);
        return header is { IsMarker: true, ReloadInfo: not null }
            ? new EntryMarker(header, found.Version, removedAt, result.ChangeToken)
            : null;
    }

    /// <summary>Returns the value to store for a new marker. Its checksum is always zero.</summary>
    public static CacheValue CreateValue(uint typeId, in EntryLifetime lifetime)
    {
        var reloadInfo = new EntryReloadInfo(lifetime.ReloadInfo?.FailSafePeriod ?? 0, RefreshPeriod: 0, lifetime.Tags);
        var buffer = new ByteWriter();
        new PayloadHeader { TypeId = typeId, ReloadInfo = reloadInfo, IsMarker = true }.Write(buffer);
        var timeToLive = TimeSpan.FromMilliseconds(lifetime.TimeToLive);
        return new CacheValue(buffer.WrittenMemory, flags: 0, timeToLive) { Tags = lifetime.Tags };
    }
}
