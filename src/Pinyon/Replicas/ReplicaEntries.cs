using Pinyon.Cluster;
using Pinyon.Entries;
using Pinyon.Entries.Loans;
using Pinyon.Peers;
using Pinyon.Peers.Details;
using Pinyon.Store;
using Pinyon.Versions;

namespace Pinyon.Replicas;

/// <summary>A group's entries, as an owner sends them and a replica takes them (R2, R8, R9).</summary>
internal sealed class ReplicaEntries(
    EntryReader reader,
    LongReads longReads,
    EntryWriter writer,
    EntryFloors floors,
    HybridClock clock,
    MonotonicTime time)
{
    // An owner sends what it has when it sends, not what a caller wrote: states can arrive twice, late and in any
    // order, and the highest version is what stays.
    //
    //   owner                                       replica
    //   x = 1, version 7   ──────────┐
    //   x = 2, version 9   ──────────┼───────────►  9 is kept
    //                                └───────────►  7 is not: "I have 9", which is the owner's own
    //
    // If the owner has none of that version, another member wrote there, with a clock that is ahead, and would win when
    // the owner is gone. So the owner gives its entry a version above it, and sends it again.
    //
    // A tombstone that goes early raises a floor, which refuses all older entries, also those that were never removed
    // (R8). So an entry carries the clock at which its holder still had it. It passes a floor below that clock: no
    // removal of the holder before then was of this key. If the floor is higher, the entry is read and sent again.

    /// <summary>What a replica must have of a key: what is here, or the knowledge that nothing is.</summary>
    /// <returns>False if the value is long, and has to be opened.</returns>
    public bool TryRead(in ReplicaWrite write, out PeerItem item)
    {
        ulong knownUntil = KnownUntil(write);
        EntryInfo info = default;
        byte[]? stored = write.IsRemoval ? null : reader.ReadStored(write.Key, out info, PeerResult.LongestInMemory);
        item = stored is not null && Counts(write, info, stored)
            ? ItemOf(write, stored, info, knownUntil)
            : NothingOf(write);
        return info.Length <= PeerResult.LongestInMemory;
    }

    /// <summary>Same, with a value that is read where it lies; waits while too many others are.</summary>
    /// <returns>Null: there was no room in time.</returns>
    public async ValueTask<PeerItem?> OpenAsync(
        ReplicaWrite write, TimeSpan patience, CancellationToken cancellationToken)
    {
        ulong knownUntil = KnownUntil(write);
        if (await longReads.LendAsync(write.Key, patience, cancellationToken) is not { } lent) return null;
        if (Counts(write, lent.Info, lent.Prefix))
        {
            return ItemOf(write, lent.Prefix, lent.Info, knownUntil) with { Value = default, Stream = lent.Stream };
        }

        lent.Stream?.Dispose();
        return NothingOf(write);
    }

    /// <summary>Issues what is here anew, above a version that a replica has (R2).</summary>
    /// <param name="write">What was sent.</param>
    /// <param name="above">What the replica has.</param>
    /// <param name="was">The version that it had: the one of the write, unless another one came after it.</param>
    /// <returns>
    /// The new version. 0 if what is here is above it already; or if the replica's version is more than a day ahead,
    /// which no member follows.
    /// </returns>
    public ulong Reissue(in ReplicaWrite write, ulong above, out ulong was)
    {
        // Issued first: a clear that comes from here on is above it.
        was = write.Version;
        clock.Observe(above);
        if (!clock.IsCredible(above)) return 0;
        ulong version = clock.Next(above);

        if (write.IsRemoval)
        {
            var lasting = new WriteOptions(
                version, ExpiresAt: time.Now + EntryTimes.TombstoneLife, When: Condition.IfAbsent);
            return writer.Remove(write.Key, lasting).Status is WriteStatus.NotFound ? version : 0;
        }

        EntryLook look = reader.Peek(write.Key, out KeptEntry kept);
        was = look.Version;
        bool isRefused = was == write.Version || was < above;   // else what came after the write is above it already
        return look.State is not EntryState.Absent && isRefused
            && writer.Expire(
                write.Key,
                new WriteOptions(version, 0, kept.EndsAt, kept.Idle, Condition.IfVersion, was)).Status
                is WriteStatus.Stored
            ? version
            : 0;
    }

    /// <summary>Takes what an owner sent, unless what is here wins.</summary>
    /// <remarks>
    /// A version more than a day ahead is refused, as the clock refuses such a reading: every later write of the key
    /// would have to be issued above it, and would take this node's clock there.
    /// </remarks>
    /// <param name="item">The key and its state.</param>
    /// <param name="notAfter">A clock past which it is not taken.</param>
    /// <param name="received">The value, if it was received in the store.</param>
    /// <param name="isNews">Whether something is different here now.</param>
    /// <returns>Stored; condition failed, with the version that wins; late; or busy: it should come again.</returns>
    public PeerResult Take(in PeerItem item, ulong notAfter, EntryDraft? received, out bool isNews)
    {
        PeerState state = item.State!;
        isNews = false;
        ulong now = clock.Now;
        if (now > notAfter || (state.Version > now && !clock.IsCredible(state.Version)))
        {
            return new PeerResult(PeerStatus.Late, Version: now);
        }

        // A removal is news only once: two members that both hold a slot would send it back and forth.
        bool mayBeNew = state.IsRemoved && item.TimeToLive > 0 && state.Version > writer.FloorOf(item.Key);
        WriteResult result = state.IsRemoved ? Remove(item, state) : Write(item, state, received);
        isNews = result.Status is WriteStatus.Stored or WriteStatus.Removed
            || (result is { Status: WriteStatus.NotFound, CurrentVersion: 0 } && mayBeNew);
        return result.Status switch
        {
            WriteStatus.TooLarge => new PeerResult(PeerStatus.TooLarge),
            WriteStatus.ConditionFailed when IsBehindFloor(item, result.CurrentVersion) => new(PeerStatus.Busy),
            WriteStatus.ConditionFailed when !HasVersion(item, state, result.CurrentVersion) =>
                new PeerResult(PeerStatus.ConditionFailed, Version: result.CurrentVersion),
            _ => new PeerResult(PeerStatus.Stored, Version: state.Version),
        };
    }

    /// <summary>Forgets a write of this node, unless another one came after it.</summary>
    public void Forget(in ReplicaWrite write) => writer.Remove(
        write.Key, new WriteOptions(write.Version, When: Condition.IfVersion, Expected: write.Version));

    /// <summary>Whether the entry of this version was loaded in place of its owner, or is gone.</summary>
    public bool MayBeProvisional(in ReplicaWrite write)
    {
        ulong version = reader.Peek(write.Key, out KeptEntry kept).Version;
        return version == 0 || (version == write.Version && kept.IsProvisional);
    }

    /// <summary>Lets a load in place of the owner lose against what it did not see, although its version is higher
    /// (R3): forgets it if it is here, and refuses it if it arrives.</summary>
    /// <returns>Whether the item is to be merged.</returns>
    public bool SettleProvisional(in PeerItem item)
    {
        ulong version = reader.Peek(item.Key, out KeptEntry kept).Version;
        if (item.State!.IsProvisional) return kept.IsProvisional || writer.IsBlank(item.Key);
        if (kept.IsProvisional) Forget(new ReplicaWrite(item.Key, version));
        return true;
    }

    // An entry that is dropped or evicted before it is sent goes as a removal. That must remove what is older at the
    // member, and not the same entry, which may have arrived by another way.
    private static PeerItem NothingOf(in ReplicaWrite write) =>
        new(write.Key, TimeToLive: write.IsRemoval ? EntryTimes.TombstoneLife : 0)
        {
            State = new PeerState(write.IsRemoval ? write.Version : write.Version - 1) { IsRemoved = true },
        };

    // A stand-in does not know what the owner has removed.
    private ulong KnownUntil(in ReplicaWrite write) => write.IsInstead ? 0 : clock.Now;

    // An entry that was cleared does not count. Nor does a provisional load that came after a stand-in's write was
    // gone: it would yield to the value that this write has replaced.
    private bool Counts(in ReplicaWrite write, in EntryInfo info, byte[] stored)
    {
        EntryPrefix prefix = info.Mark ? EntryPrefix.Read(stored) : default;
        return info.Version != 0 && !floors.Hides(info.Version, write.Key.Slot, prefix.Tags)
            && !(prefix.IsProvisional && write.IsInstead && info.Version != write.Version);
    }

    private PeerItem ItemOf(in ReplicaWrite write, byte[] stored, in EntryInfo info, ulong knownUntil)
    {
        EntryPrefix prefix = info.Mark ? EntryPrefix.Read(stored) : default;
        long now = info.Mark || info.ExpiresAt != 0 ? time.Now : 0;   // most entries never expire
        long expiresAt = prefix.RefreshAt == 0 ? info.ExpiresAt : prefix.ExpiresAt;
        ReadOnlyMemory<byte> value = stored.AsMemory(info.Mark ? prefix.Length : 0);
        return new PeerItem(write.Key, value, info.Flags, EntryTimes.Remaining(expiresAt, now), Expected: knownUntil)
        {
            TimeToIdle = info.Idle,
            Tags = prefix.Tags.IsEmpty ? default : TagList.ToItems(prefix.Tags),
            State = new PeerState(info.Version)
            {
                IsAbsent = prefix.IsAbsent,
                IsProvisional = prefix.IsProvisional,
                RefreshIn = EntryTimes.Remaining(prefix.RefreshAt, now),
                Grace = EntryTimes.Remaining(info.ExpiresAt, now) - EntryTimes.Remaining(expiresAt, now),
            },
        };
    }

    /// <summary>What stands in front of a value that an owner sent.</summary>
    public EntryPrefix PrefixOf(in PeerItem item) => new()
    {
        IsAbsent = item.State!.IsAbsent,
        IsProvisional = item.State.IsProvisional,
        RefreshAt = item.State.RefreshIn == 0 ? 0 : EntryTimes.At(item.State.RefreshIn, time.Now),
        ExpiresAt = item.TimeToLive == 0 ? 0 : EntryTimes.At(item.TimeToLive, time.Now),
        Tags = item.Tags.IsDefaultOrEmpty ? default : TagList.Of(item.Tags),
    };

    private WriteResult Write(in PeerItem item, PeerState state, EntryDraft? received)
    {
        EntryPrefix prefix = PrefixOf(item);
        long expiresAt = prefix.ExpiresAt;
        if (floors.Hides(state.Version, item.Key.Slot, prefix.Tags))
        {
            return new WriteResult(WriteStatus.ConditionFailed, floors.Highest);
        }

        WriteResult result = writer.Write(item.Key, prefix, item.Value.Span, new WriteOptions(
            state.Version,
            item.Flags,
            expiresAt == 0 ? 0 : EntryTimes.SaturatingAdd(expiresAt, state.Grace),
            item.TimeToIdle,
            Condition.IfNewer,
            item.Expected), received);
        if (result.Status is WriteStatus.TooLarge)
        {
            // What it replaces at the owner must not be found here.
            writer.Remove(item.Key, new WriteOptions(state.Version, When: Condition.IfNewer));
        }

        return result;
    }

    private WriteResult Remove(in PeerItem item, PeerState state) => writer.Remove(
        item.Key,
        new WriteOptions(
            state.Version,
            ExpiresAt: EntryTimes.At(Math.Min(item.TimeToLive, EntryTimes.TombstoneLife), time.Now),
            When: Condition.IfNewer));

    private bool IsBehindFloor(in PeerItem item, ulong refusedBy) =>
        item.Expected != 0 && refusedBy >= item.Expected && refusedBy == writer.FloorOf(item.Key);

    // The same entry may arrive twice; a removal with its version is another matter, and wins.
    private bool HasVersion(in PeerItem item, PeerState state, ulong current) =>
        current == state.Version && reader.Peek(item.Key, out _).Version == state.Version;
}
