using System.Runtime.CompilerServices;
using Pinyon.Messages;
using Pinyon.Store;
using Pinyon.Views;

namespace Pinyon.NearCaching;

/// <summary>Decides when this node asks an owner for a copy of a group's key that is not hot.</summary>
/// <param name="options">The group's options, which can gain a loader later.</param>
/// <param name="reads">The latest reads of all groups.</param>
/// <param name="memory">The node's memory for entries.</param>
/// <param name="isOnByDefault">Whether a group with a loader asks without being configured to.</param>
internal sealed class RepeatedReadPolicy(
    GroupOptions options, RecentReadTable reads, SharedBudget memory, bool isOnByDefault)
{
    // While this node has spare memory, it asks for a copy at the second read of a key within ten seconds. It names the
    // version of the first read, and the owner grants the copy if that version is still current. The owner never renews
    // such a copy by itself, so copies end within ten seconds when the memory fills up.
    //
    //   None ── read ──► Read ── ask, grant ──► Copied ── hit ──► CopyUsed ── expiration, ask, grant ──► Copied
    //                    ▲  │ another version      │ invalidation
    //       same version │  ▼                      │
    //                  Changing ◄──────────────────┘
    //
    // A copy that is invalidated unread has cost a message and saved none, and a refused request has left its shared
    // frame in vain. A score weighs both against the copies that were used. While it is negative, the node renews only
    // the copies that it has used, and asks for others during a twentieth of the time, so that the score can recover.

    /// <summary>
    /// The least request timeout with which copies are on by default. A write must be able to wait for the lease of a
    /// failed node, and then for a replica.
    /// </summary>
    public static readonly TimeSpan MinRequestTimeout = TimeSpan.FromSeconds(2.5);

    /// <summary>The first version of the peer protocol whose owners grant such copies.</summary>
    private const int MinProtocolVersion = 5;

    private const int UsedCopyScore = 2;
    private const int UnreadCopyScore = -2;
    private const int RefusalScore = -1;
    private const int MaxScore = 32;
    private const int ProbeIntervalMilliseconds = 2000;
    private const int ProbeMilliseconds = 100;

    /// <summary>Tells equal keys of different groups apart.</summary>
    private readonly ulong _groupHash = StableHash.OfName(options.Name);

    /// <summary>Updated without a lock, because a lost update hardly changes it.</summary>
    private int _score;

    /// <summary>Whether the group asks for copies while the node has spare memory.</summary>
    public bool IsEnabled =>
        (options.NearCacheRepeatedReads ?? IsDefault) && options.Placement is GroupPlacement.Sharded;

    private bool IsDefault => isOnByDefault && options is { HasLoader: true, ExplicitMinReads: null };

    /// <summary>Returns the version of a key for whose copy the next read should ask, or 0.</summary>
    public ulong GetWantedVersion(MemberLink owner, ulong keyHash, long now)
    {
        if (!memory.HasSpareMemory) return 0;
        ref RecentRead read = ref reads.Find(keyHash ^ _groupHash, now);
        if (Unsafe.IsNullRef(ref read) || read.State is ReadState.Changing || read.GetAge(now) < 0) return 0;

        bool isProbing = now % ProbeIntervalMilliseconds < ProbeMilliseconds;
        bool isWorthwhile = read.State is ReadState.CopyUsed || _score >= 0 || isProbing;
        return isWorthwhile && owner.Understands(MinProtocolVersion) ? read.Version : 0;
    }

    /// <summary>Returns the items of a get, with a request for a copy in those that are read again.</summary>
    public PeerItem[] AddRequests(MemberLink owner, PeerItem[] items, long now)
    {
        PeerItem[]? changed = null;
        for (int i = 0; i < items.Length; i++)
        {
            ref readonly PeerItem item = ref items[i];
            bool readsFromStart = item.ReadOptions?.Start.Equals(Index.Start) ?? item.Detail is null;
            ulong version = readsFromStart ? GetWantedVersion(owner, item.Key.Hash, now) : 0;
            if (version == 0) continue;

            // The caller's items stay unchanged, because a retry may go to another member.
            changed ??= [.. items];
            changed[i] = item with { ReadOptions = (item.ReadOptions ?? new()) with { WantedVersion = version } };
        }

        return changed ?? items;
    }

    /// <summary>Records a read for which the owner has granted no copy.</summary>
    /// <param name="keyHash">The hash of the key.</param>
    /// <param name="version">The version that was read, or 0 if the near cache could not store the result.</param>
    /// <param name="hasAsked">Whether the read has asked for a copy.</param>
    /// <param name="now">The current time in monotonic milliseconds.</param>
    public void RecordRead(ulong keyHash, ulong version, bool hasAsked, long now)
    {
        if (hasAsked) AddScore(RefusalScore);
        else if (version == 0 || !memory.HasSpareMemory) return;

        ref RecentRead read = ref reads.FindOrAdd(keyHash ^ _groupHash, now);
        bool hasChanged = read.State is not ReadState.None && read.Version != version;
        read.State = hasChanged ? ReadState.Changing : ReadState.Read;
        read.Version = version;
        read.Time = (int)now;
    }

    /// <summary>Records a copy that the owner has granted until <paramref name="expiresAt"/>.</summary>
    public void RecordCopy(ulong keyHash, ulong version, long expiresAt, long now)
    {
        ref RecentRead read = ref reads.FindOrAdd(keyHash ^ _groupHash, now);
        read.State = ReadState.Copied;
        read.Version = version;
        read.Time = (int)expiresAt;
    }

    /// <summary>Records that a copy, which lives until <paramref name="expiresAt"/>, has served a read.</summary>
    public void RecordHit(ulong keyHash, long expiresAt, long now)
    {
        ref RecentRead read = ref reads.Find(keyHash ^ _groupHash, now);
        if (Unsafe.IsNullRef(ref read) || read.State is ReadState.CopyUsed) return;

        if (read.State is ReadState.Copied) AddScore(UsedCopyScore);
        read.State = ReadState.CopyUsed;
        read.Time = (int)expiresAt;
    }

    public void RecordInvalidation(ulong keyHash, long now)
    {
        ref RecentRead read = ref reads.Find(keyHash ^ _groupHash, now);
        if (Unsafe.IsNullRef(ref read)) return;

        if (read.State is ReadState.Copied) AddScore(UnreadCopyScore);
        read.State = read.State is ReadState.CopyUsed ? ReadState.None : ReadState.Changing;
    }

    private void AddScore(int change) => _score = Math.Clamp(_score + change, -MaxScore, MaxScore);
}
