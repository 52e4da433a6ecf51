using System.Runtime.CompilerServices;
using Pinyon.Copies;
using Pinyon.Entries;
using Pinyon.Groups;
using Pinyon.Peers;

namespace Pinyon.AspNetCore.Hybrid.Levels;

/// <summary>Reads an entry from the first level or from its owner, and keeps the first level current (R4).</summary>
internal sealed class BothLevels(FirstLevel first, SecondLevel second, Payloads payloads, HybridEvents events)
{
    // An object is returned without asking only while its permit is valid. A permit ends with a write of the key, with
    // the owner's lease, with any change of members or clear, and after ten seconds. The object stays: the next read
    // tells the owner its version, and mostly gets "unchanged" and a new permit. So a permit that ends too early costs
    // a short round trip, and neither bytes nor deserializing.

    public FirstLevel First => first;

    public SecondLevel Second => second;

    public Payloads Payloads => payloads;

    public long Now => second.Node.Time.Now;

    /// <summary>Reads a key. Trouble with the cluster is a result, not an exception.</summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<Lookup<T>> FindAsync<T>(HybridCall call, CancellationToken cancellationToken)
    {
        // 1. An object that is current.
        long now = Now;
        LocalValue<T>? known = Known<T>(call, now);
        if (known?.IsCurrent(now) == true && Read(known, HybridEventKind.LocalHit, now) is { Entry: not null } here
            && (here.IsHit || known.Private is null || !call.ReadsCluster))
        {
            return here;
        }

        // 2. The owner, which also confirms an object where the cluster is not to be read.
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
            return Nothing<T>(version: 0) with { Kind = HybridEventKind.ClusterFailed };   // the object may be removed
        }
    }

    /// <summary>Keeps what this instance has written. It is returned once the owner has confirmed it.</summary>
    public void Keep(HybridCall call, LocalEntry entry, ulong version)
    {
        entry.Version = version;
        if (call.WritesLocal) first.Put(entry);
        else first.Remove(first.Find(call.Text));
    }

    /// <summary>Keeps what is not written to the cluster.</summary>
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

    private Lookup<T> Take<T>(HybridCall call, LocalValue<T>? known, in PeerResult result, CopyPermit? permit, long now)
    {
        // Of many callers that asked at once, only the first deserializes.
        if (result.Status is PeerStatus.Found) known = Known<T>(call, now);
        if (result.Status is not PeerStatus.NotFound && known is { Private: null }
            && (known.Version, known.Checksum) == (result.Version, result.Flags))
        {
            known.Confirm(permit, result.IsExpired);
            return Read(known, HybridEventKind.Hit, now);
        }

        // A private value may have been set while the answer was on its way.
        bool isPrivate = known is { Private: not null } && known.IsCurrent(now);
        if (result.Status is PeerStatus.Found && call.ReadsCluster && !(isPrivate && now < known!.ExpiresAt)
            && payloads.Read(call, result, now, out T value) is { } entry)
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
