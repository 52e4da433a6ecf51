using System.Buffers;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Store;

namespace Pinyon.Replication;

/// <summary>
/// Replicates the changes to one group's large values as patches: logs them and builds the messages on the sender, and
/// applies them on the receiver.
/// </summary>
/// <param name="group">The name of the group.</param>
/// <param name="editor">Reads and changes the group's entries.</param>
/// <param name="log">The latest patches of all groups.</param>
/// <param name="hasRecipient">Returns whether another member receives the group's writes to a slot.</param>
/// <param name="maxBufferLength">The length of the longest value that may be copied into a buffer.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class ReplicaPatcher(
    string group, EntryEditor editor, PatchLog log, Func<int, bool> hasRecipient, int maxBufferLength, NodeContext node)
{
    // A message with patches still describes the key's current state, but relative to earlier states. It contains the
    // patches that the member has not been sent yet. The receiver skips those that it already has, and applies the rest
    // in one write. If its entry is not the base of any patch, it replies with its version:
    //
    //   owner                                       replica, at version 1
    //   patch 1→2 ──────────────────────────────╳
    //   patch 2→3 ───────────────────────────────►  has no patch for version 1
    //             ◄───────────────────────────────  NotFound, version 1
    //   patches 1→2, 2→3 ────────────────────────►  stores version 3
    //
    // The sender sends the whole value if it no longer has those patches. Two members can give different values the
    // same version, so a base is identified by its version and its checksum. The checksum includes the entry's prefix.

    /// <summary>The length of the shortest value for which patches are sent.</summary>
    private const int MinValueLength = 8 << 10;

    private EntryReader Reader => editor.Reader;

    /// <summary>Returns whether a change that is about to be applied should be replicated as a patch.</summary>
    /// <param name="key">The key of the entry.</param>
    /// <param name="valueLength">The length of the value before the change.</param>
    /// <param name="rangesLength">The length of the change's encoded ranges.</param>
    public bool WantsPatch(in CacheKey key, long valueLength, int rangesLength) =>
        valueLength >= MinValueLength
        && rangesLength < valueLength / 2
        && rangesLength <= PeerPatchChain.MaxBytes - PeerPatch.HeaderBytes
        && log.CanHold(key, rangesLength)
        && hasRecipient(key.Slot);

    /// <summary>Logs a patch that has given an entry the version <paramref name="version"/>.</summary>
    public void OnPatched(in CacheKey key, in PeerPatch patch, ulong version) => log.Add(group, key, patch, version);

    /// <summary>Forgets the patches of a key whose value was replaced, possibly without a new version.</summary>
    public void OnReplaced(in CacheKey key) => log.Forget(group, key);

    /// <summary>Returns whether <see cref="Read"/> may find patches for a write.</summary>
    public bool HasPatches(in ReplicaWrite write) => !write.IsRemoval && log.Contains(group, write.Key);

    /// <summary>Reads the current state of a key as patches.</summary>
    /// <param name="write">The write to replicate.</param>
    /// <param name="member">The name of the receiving member.</param>
    /// <param name="memberVersion">The version that the member has reported, or null.</param>
    /// <returns>The item to send, or null if the member needs the whole value.</returns>
    public PeerItem? Read(in ReplicaWrite write, string member, ulong? memberVersion)
    {
        if (!HasPatches(write)) return null;

        // Wait for a concurrent writer, who changes the entry before logging the patch.
        CacheKey key = write.Key;
        using Lock.Scope scope = Reader.KeyLocks.GetLock(key.Hash).Enter();
        EntryHeader entry = Reader.Peek(key);
        ulong version = entry.VisibleVersion;
        long maxBytes = Math.Min(entry.Length, PeerPatchChain.MaxBytes);
        if (log.Take(group, key, version, member, memberVersion, maxBytes) is not { } patches) return null;
        ulong oldestBase = patches.Length > 0 ? patches[0].BaseVersion : version;
        if (memberVersion is not null && memberVersion != oldestBase) return null;
        if (Reader.GetChecksum(key, version) is not { } checksum) return null;

        return new PeerItem(key, Flags: entry.Flags, TimeToLive: entry.TimeToLive)
        {
            TimeToIdle = entry.TimeToIdle,
            State = new PeerEntryState(version)
            {
                IdleRemaining = entry.TimeToIdle == 0 ? 0 : Reader.GetUsage(key)?.IdleRemaining ?? 1,
                Chain = new PeerPatchChain(entry.Length, checksum, patches),
            },
        };
    }

    /// <summary>Applies the patches of a replicated entry. The caller must hold the key's lock.</summary>
    /// <param name="item">The key and its replicated state.</param>
    /// <param name="hasChanged">Set to true if the item changed this node's entry.</param>
    /// <returns>
    /// <c>Stored</c>; <c>ConditionFailed</c> with the higher local version; or <c>NotFound</c> with the version for
    /// which this node needs patches, which is 0 if it needs the whole value.
    /// </returns>
    public PeerResult Apply(in PeerItem item, out bool hasChanged)
    {
        Reader.KeyLocks.AssertHeld(item.Key.Hash);
        PeerEntryState state = item.State!;
        PeerPatchChain chain = state.Chain!;
        EntryHeader entry = Reader.Peek(item.Key, out EntryAttributes attributes);
        ulong version = entry.VisibleVersion;
        hasChanged = false;
        if (version > state.Version) return new PeerResult(PeerStatus.ConditionFailed, Version: version);

        var stored = new PeerResult(PeerStatus.Stored, Version: state.Version);
        var needsValue = new PeerResult(PeerStatus.NotFound);
        if (version == state.Version)
        {
            return Reader.GetChecksum(item.Key, version) == chain.Checksum ? stored : needsValue;
        }

        int first = Array.FindIndex(chain.Patches, patch => patch.BaseVersion == version);
        if (first < 0) return new PeerResult(PeerStatus.NotFound, Version: version);
        if (Reader.GetChecksum(item.Key, version) != chain.Patches[first].BaseChecksum) return needsValue;

        attributes = attributes with
        {
            Flags = item.Flags,
            ExpiresAt = TimeMath.ToAbsolute(item.TimeToLive, node.EntryTime.Now),
            TimeToIdle = item.TimeToIdle,
        };
        WriteOptions options =
            EntryEditor.CompareAndSet(version, state.Version) with { IdleRemaining = state.IdleRemaining };
        PatchRanges ranges = Concatenate(chain.Patches.AsSpan(first));
        hasChanged = editor.Patch(item.Key, entry, chain.Length, ranges, attributes, options, maxBufferLength)
            is WriteStatus.Stored;
        return hasChanged ? stored : needsValue;
    }

    private static PatchRanges Concatenate(ReadOnlySpan<PeerPatch> patches)
    {
        if (patches is [var only]) return new PatchRanges(only.Ranges.Span);
        var ranges = new ByteWriter();
        foreach (PeerPatch patch in patches) ranges.Write(patch.Ranges.Span);
        return new PatchRanges(ranges.WrittenSpan);
    }
}
