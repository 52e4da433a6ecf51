using System.Runtime.InteropServices;
using Pinyon.Store;

namespace Pinyon.Messages;

/// <summary>
/// The version and metadata of an entry that an owner sends to a replica, in addition to the fields of an ordinary
/// write.
/// </summary>
/// <param name="Version">The version that the owner assigned to the entry.</param>
internal sealed record PeerEntryState(ulong Version) : PeerDetail
{
    /// <summary>
    /// Whether the entry has been deleted. The replica then stores a tombstone (a record of the removal) for the
    /// duration of <see cref="PeerItem.TimeToLive"/>, or no tombstone if that is zero.
    /// </summary>
    public bool IsRemoved { get; init; }

    /// <summary>Whether the removal is no caller's delete, but <see cref="MissCause.Dropped"/>.</summary>
    public bool IsDropped { get; init; }

    /// <summary>
    /// Whether only the slot's owner may accept the entry, because the sender will then drop its copy.
    /// </summary>
    public bool IsForOwner { get; init; }

    /// <summary>
    /// The sender's clock at a time when it still had the entry. The receiver's forgotten removals from before that
    /// time do not apply to the entry.
    /// </summary>
    public ulong KnownUntil { get; init; }

    /// <summary>Whether this is a negative cache entry, which records that the key has no value.</summary>
    public bool IsNegative { get; init; }

    /// <summary>
    /// Whether the entry was loaded by a node that may have missed a write of the key. When two owners merge, such a
    /// provisional entry never replaces a regular entry, only another provisional one.
    /// </summary>
    public bool IsProvisional { get; init; }

    /// <summary>
    /// The number of milliseconds until the entry should be refreshed by reloading it, or zero for never.
    /// </summary>
    public long RefreshIn { get; init; }

    /// <summary>
    /// How many milliseconds after its expiration the entry is retained, for stale-if-error and revalidation.
    /// </summary>
    public long StaleIfError { get; init; }

    /// <summary>The <see cref="LoadResult.Validator"/> of a loaded entry, or null.</summary>
    public string? Validator { get; init; }

    /// <summary>The origin and the freshness of a loaded entry.</summary>
    public PeerLoadState Load { get; init; }

    /// <summary>
    /// The milliseconds that remain of the entry's time to idle, or zero if the entry has no time to idle.
    /// </summary>
    public long IdleRemaining { get; init; }

    /// <summary>
    /// How often the entry was accessed at the sender. Unspecified for a new write, which the receiver's eviction
    /// policy treats like a local write.
    /// </summary>
    public AccessFrequency Frequency { get; init; }

    /// <summary>The patches that stand for the entry's value, or null if the item contains the value.</summary>
    public PeerPatchChain? Chain { get; init; }

    /// <inheritdoc/>
    public override long Bytes => (Chain?.Bytes ?? 0) + (Validator?.Length ?? 0);
}

/// <summary>The part of a <see cref="PeerEntryState"/> that only a loaded entry has.</summary>
/// <param name="OriginStamp">The <see cref="GroupOptions.OriginStamp"/> of the entry's loader, or zero.</param>
/// <param name="ETagVersion">See <see cref="PeerResult.ETagVersion"/>.</param>
/// <param name="StaleWhileRevalidate">The milliseconds that remain of the stale-while-revalidate period.</param>
/// <param name="IsExpired">Whether the entry has expired, which its time to live of at least 1 cannot express.</param>
/// <param name="IsPurged">Whether a soft purge has expired the entry.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct PeerLoadState(
    ulong OriginStamp, ulong ETagVersion, long StaleWhileRevalidate, bool IsExpired, bool IsPurged);

/// <summary>Describes the recent reads of one entry in <see cref="PeerOperation.ReportReads"/>.</summary>
/// <param name="Version">The version of the entry that was read.</param>
/// <param name="Frequency">How often the entry was accessed at the sender.</param>
/// <param name="IdleRemaining">The milliseconds left of the entry's time to idle, or zero if it has none.</param>
internal sealed record ReadReport(ulong Version, AccessFrequency Frequency, long IdleRemaining) : PeerDetail;

/// <summary>A member's answer to <see cref="PeerOperation.ConfirmReplicas"/>.</summary>
/// <param name="Slots">The number of slots that the member serves.</param>
/// <param name="Replicas">The lowest number of up-to-date replicas among those slots.</param>
/// <param name="MillisecondsSinceLoss">The time since a write may last have been lost before its replication.</param>
internal sealed record ReplicaConfirmation(int Slots, int Replicas, long MillisecondsSinceLoss) : PeerDetail;

/// <summary>The latest changes to an entry's value, which a replica receives instead of the value.</summary>
/// <param name="Length">The length of the resulting value.</param>
/// <param name="Checksum">The checksum of the resulting entry.</param>
/// <param name="Patches">Consecutive patches, oldest first, none of which shortens the value. May be empty.</param>
internal sealed record PeerPatchChain(int Length, ulong Checksum, PeerPatch[] Patches)
{
    /// <summary>The maximum total size of the patches in one chain.</summary>
    public const int MaxBytes = 2 << 20;

    /// <summary>The total size of the patches.</summary>
    public long Bytes => Patches.Sum(static patch => (long)patch.Bytes);
}

/// <summary>One change in a <see cref="PeerPatchChain"/>.</summary>
/// <param name="BaseVersion">The version of the entry to which the change applies.</param>
/// <param name="BaseChecksum">The checksum of that entry, whose version alone does not identify its value.</param>
/// <param name="Ranges">The encoded ranges to write. Empty if only the entry's expiration has changed.</param>
internal readonly record struct PeerPatch(ulong BaseVersion, ulong BaseChecksum, ReadOnlyMemory<byte> Ranges)
{
    /// <summary>The size of a patch in a message, without its ranges.</summary>
    public const int HeaderBytes = (2 * sizeof(ulong)) + sizeof(uint);

    /// <summary>The size of the patch in a message.</summary>
    public int Bytes => HeaderBytes + Ranges.Length;
}
