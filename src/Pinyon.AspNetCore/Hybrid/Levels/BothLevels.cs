using System.Runtime.CompilerServices;
using Pinyon.Copies;
using Pinyon.Entries;
using Pinyon.Groups;
using Pinyon.Peers;

namespace Pinyon.AspNetCore.Hybrid.Levels;

/// <summary>
/// Reads an entry from the in-process (L1) cache or from the key's owner in the cluster (L2), and keeps the L1 cache
/// consistent with the cluster.
/// </summary>
internal sealed class BothLevels(FirstLevel first, SecondLevel second, Payloads payloads, HybridEvents events)
{
    // An L1 entry is returned without contacting the owner only while its change token is valid. The token becomes
    // invalid when the key is written, when the read lease expires, when the membership changes, when entries are
    // cleared, and after ten seconds. The entry then stays in L1: the next read sends its version to the owner, which
    // usually replies "unchanged" and issues a new token. A token that is invalidated unnecessarily therefore costs one
    // small round trip, but no transfer or deserialization of the value.

    public FirstLevel First => first;

    public SecondLevel Second => second;

    public Payloads Payloads => payloads;

    public long Now => second.Node.Time.Now;

    /// <summary>
    /// Looks up a key in the L1 cache and, if necessary, at the key's owner. A failed request to the owner is reported
    /// in the result instead of being thrown.
    /// </summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<Lookup<T>> FindAsync<T>(HybridCall call, CancellationToken cancellationToken)
    {
        // 1. Use the L1 entry if it is known to be up to date.
        long now = Now;
        LocalValue<T>? known = Known<T>(call, now);
        if (known?.IsCurrent(now) == true && Read(known, HybridEventKind.LocalHit, now) is { Entry: not null } here
            && (here.IsHit || known.Private is null || !call.ReadsCluster))
        {
            return here;
        }

        // 2. Send a read to the key's owner. Even if the call disables cluster reads, the owner has to confirm that an
        //    existing L1 entry is still up to date.
        LocalValue<T>? copy = known?.Private is null ? known : null;
        if (copy is null && !call.ReadsCluster) return Nothing<T>(version: 0);
        var item = new PeerItem(call.Key, Flags: copy?.Checksum ?? 0, Expected: copy?.Version ?? 0)
        {
            IsHot = (copy is not null || call.WritesLocal) && first.Takes(0),
        };
        try
        {
            (PeerResult result, CopyPermit? permit) = await second.ReadAsync(item, cancellationToken);
            return Take(call, known, result, permit, now);
        }
        catch (CacheException fault)
        {
            events.Note(HybridEventKind.ClusterFailed, call.Text, call.Tags, fault);
            // Do not return the unconfirmed L1 entry, because the key may have been removed in the cluster.
            return Nothing<T>(version: 0) with { Kind = HybridEventKind.ClusterFailed };
        }
    }

    /// <summary>
    /// Stores an entry that this instance has written in the L1 cache, or removes the key from L1 if the call disables
    /// L1 writes. The entry is served only after the key's owner has confirmed its version.
    /// </summary>
    public void Keep(HybridCall call, LocalEntry entry, ulong version)
    {
        entry.Version = version;
        if (call.WritesLocal) first.Put(entry);
        else first.Remove(first.Find(call.Text));
    }

    /// <summary>
    /// Stores an entry that is not written to the cluster in the L1 cache, together with its tags so that tag
    /// invalidation still applies to it.
    /// </summary>
    public void KeepPrivate(HybridCall call, LocalEntry entry, in EntryLife life, ulong version)
    {
        entry.Private = new PrivateTags(TagList.Of(life.Tags), second.Floors, Now);
        Keep(call, entry, version);
    }

    /// <inheritdoc cref="EntryFloors.IsOvertaken"/>
    public bool IsOvertaken(in EntryLife life, ulong version) =>
        version <= second.Floors.Highest && second.Floors.IsOvertaken(version, TagList.Of(life.Tags));

    private static Lookup<T> Nothing<T>(ulong version) => new(null, default!, version, HybridEventKind.Miss);

    private LocalValue<T>? Known<T>(HybridCall call, long now) =>
        call.ReadsLocal && first.Find(call.Text) is LocalValue<T> entry && now < entry.KeptUntil ? entry : null;

    /// <summary>Updates the L1 cache from the owner's reply to a read, and returns the result of the lookup.</summary>
    private Lookup<T> Take<T>(HybridCall call, LocalValue<T>? known, in PeerResult result, CopyPermit? permit, long now)
    {
        // Check L1 again: a concurrent caller may already have stored this version, in which case it need not be
        // deserialized again.
        if (result.Status is PeerStatus.Found) known = Known<T>(call, now);
        if (result.Status is not PeerStatus.NotFound && known is { Private: null }
            && (known.Version, known.Checksum) == (result.Version, result.Flags))
        {
            known.Confirm(permit, result.IsExpired);
            return Read(known, HybridEventKind.Hit, now);
        }

        // A local-only value may have been stored while the reply was in transit. If it has not expired, it takes
        // precedence over the cluster's value.
        bool isPrivate = known is { Private: not null } && known.IsCurrent(now);
        bool hasClusterValue = result.Status is PeerStatus.Found && call.ReadsCluster;
        bool prefersLocalValue = isPrivate && now < known!.ExpiresAt;
        if (hasClusterValue && !prefersLocalValue && payloads.Read(call, result, now, out T value) is { } entry)
        {
            entry.Confirm(permit, result.IsExpired);
            if (call.WritesLocal) first.Put(entry);
            first.AnnounceEvictions();
            return Judge(entry, value, HybridEventKind.Hit, now);
        }

        if (isPrivate) return Read(known!, HybridEventKind.LocalHit, now) with { Version = result.Version };
        first.Remove(known);
        return Nothing<T>(result.Version);
    }

    private Lookup<T> Read<T>(LocalValue<T> entry, HybridEventKind kind, long now)
    {
        if (entry.TryRead(out T value)) return Judge(entry, value, kind, now);
        first.Remove(entry);
        return Nothing<T>(version: 0);
    }

    private static Lookup<T> Judge<T>(LocalValue<T> entry, T value, HybridEventKind kind, long now) =>
        new(entry, value, entry.Version, now < entry.ExpiresAt ? kind : HybridEventKind.Miss);
}
