using Pinyon.Placement;

namespace Pinyon.Messages;

/// <summary>Lets a <see cref="PeerOperation.Delete"/> keep the value, expired, for stale-if-error.</summary>
internal sealed record SoftPurge : PeerDetail
{
    public static SoftPurge Instance { get; } = new();
}

/// <summary>The parameters of one round of a broadcast clear, tag removal or prefix removal.</summary>
/// <param name="Watermark">
/// In the second round, the version up to which all members invalidate entries. Zero in the first round, in which each
/// member uses its own clock.
/// </param>
/// <param name="Relay">When the receiver repeats the request to the other members.</param>
internal sealed record InvalidationRound(ulong Watermark = 0, RelayMode Relay = RelayMode.IfRingDiffers) : PeerDetail
{
    /// <summary>The maximum length of <see cref="FurtherTags"/>.</summary>
    public const int MaxFurtherTags = 63;

    /// <summary>Identifies a clear, between whose rounds transactions wait. Zero for any other removal.</summary>
    public ulong ClearId { get; init; }

    /// <summary>The hashes of the tags that are removed together with the item's tag.</summary>
    public ulong[] FurtherTags { get; init; } = [];

    /// <summary>The members to which the removal was announced, or null if it was not announced.</summary>
    public RemovalAnnouncement? Announcement { get; init; }

    public override long Bytes => sizeof(ulong) * (FurtherTags.Length + (Announcement?.Members.Length ?? 0));

    /// <summary>Returns the round of a request's item. An item without a detail belongs to the first round.</summary>
    public static InvalidationRound Of(in PeerItem item) => item.Detail as InvalidationRound ?? new();
}

/// <summary>
/// When the receiver of an <see cref="InvalidationRound"/> repeats the request to the other members. The numeric values
/// are part of the wire format.
/// </summary>
internal enum RelayMode : byte
{
    /// <summary>In the second round, if the sender has another member list and so may not know all members.</summary>
    IfRingDiffers,

    /// <summary>Always, because the sender cannot reach all members. The result then covers all members.</summary>
    Always,

    /// <summary>Never, for example because the request has already been relayed.</summary>
    Never,
}

/// <summary>The detail of <see cref="PeerOperation.AnnounceRemoval"/>.</summary>
/// <param name="Id">Identifies the removal in the requests that carry it out.</param>
/// <param name="IsPrefix">Whether the item's key is a key prefix. Otherwise it is a tag.</param>
internal sealed record UpcomingRemoval(ulong Id, bool IsPrefix) : PeerDetail
{
    /// <inheritdoc cref="InvalidationRound.FurtherTags"/>
    public ulong[] FurtherTags { get; init; } = [];

    public override long Bytes => sizeof(ulong) * FurtherTags.Length;
}

/// <summary>
/// The detail of <see cref="PeerOperation.PrepareRemoval"/> and <see cref="PeerOperation.CommitRemoval"/>.
/// </summary>
/// <param name="Id">Identifies the removal in both requests.</param>
/// <param name="FurtherTags">The hashes of the tags that are removed together with the item's tag.</param>
/// <param name="FurtherGroups">The groups from which the tags are removed in addition to the request's group.</param>
internal sealed record RemovalStep(ulong Id, ulong[] FurtherTags, string[] FurtherGroups) : PeerDetail
{
    /// <summary>The maximum length of <see cref="FurtherGroups"/>.</summary>
    public const int MaxFurtherGroups = 63;

    /// <summary>In the commit, the version up to which all members invalidate entries.</summary>
    public ulong Watermark { get; init; }

    public override long Bytes => (sizeof(ulong) * FurtherTags.Length) + FurtherGroups.Sum(static name => name.Length);
}

/// <summary>
/// The request of <see cref="PeerOperation.DropEntries"/>: the receiver may have missed removals, and the sender no
/// longer knows which keys they removed.
/// </summary>
/// <param name="Slots">The slots of the removed keys.</param>
/// <param name="Version">The highest version among the removals.</param>
internal sealed record ForgottenRemovals(SlotSet Slots, ulong Version) : PeerDetail
{
    /// <summary>
    /// The slots whose current entries the sender is about to send. The receiver drops its copy even if no removal was
    /// forgotten, because a value that has replaced one of its entries may have been evicted or have expired.
    /// </summary>
    public SlotSet Replaced { get; init; } = SlotSet.Empty;

    /// <summary>The sender's clock before it began to send the entries of <see cref="Replaced"/>.</summary>
    public ulong ReplacedAt { get; init; }
}

/// <summary>The detail of <see cref="PeerOperation.InvalidateSlots"/>.</summary>
/// <param name="Slots">The slots in which the receiver's cached copies end.</param>
internal sealed record SlotInvalidation(SlotSet Slots) : PeerDetail;

/// <summary>Makes a set fail if a clear, or a removal by tag or prefix, has overtaken its value.</summary>
/// <param name="Version">A version that the sender took before it began to compute the value.</param>
internal sealed record ComputationStart(ulong Version) : PeerDetail;
