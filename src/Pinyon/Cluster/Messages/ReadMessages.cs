using System.Collections.Immutable;
using System.Text;

namespace Pinyon.Messages;

/// <summary>Lets a get or a load ask for less than the whole value, for a load of its own, or for a copy.</summary>
/// <remarks>
/// A result that lacks some of the value has the value's whole length in its <see cref="PeerResult.Metadata"/>. The
/// missing bytes are always those at the start; see <see cref="PeerResult.OmittedLength"/>.
/// </remarks>
/// <param name="Start">
/// The position of the first byte that the sender needs. The receiver may still return all of a small value.
/// </param>
/// <param name="MaxLength">The length of the longest value to return. A longer value is omitted completely.</param>
internal sealed record PeerReadOptions(Index Start = default, int MaxLength = int.MaxValue) : PeerDetail
{
    public bool HasMaxLength => MaxLength != int.MaxValue;

    /// <summary>Whether the request must not wait for another caller's load of the key.</summary>
    public bool IsPrivate { get; init; }

    /// <summary>Whether the sender has waited too long for a load under a lease, and wants the stale value.</summary>
    public bool IsLoadOverdue { get; init; }

    /// <summary>The <see cref="RunningLoad.Ticket"/> of the wait that this request continues, or zero.</summary>
    public ulong LoadTicket { get; init; }

    /// <summary>Whether the sender is a loader of the same group. A member of protocol 4 ignores it.</summary>
    public LoadNesting Nesting { get; init; }

    /// <summary>The version of which the sender wants a near-cache copy, or zero. It needs protocol 5.</summary>
    public ulong WantedVersion { get; init; }
}

/// <summary>Says what an owner does with a load for which its limit on concurrent loads has no permit.</summary>
internal enum LoadNesting : byte
{
    /// <summary>The load is queued, because the sender is no loader of the group.</summary>
    None,

    /// <summary>The answer is <see cref="PeerStatus.Busy"/> at once, so that the sender can lend its permit.</summary>
    NeedsFreePermit,

    /// <summary>The load starts with the permit of the sender.</summary>
    LendsPermit,
}

/// <summary>Describes the load of a result with the status <see cref="PeerStatus.LoadRunning"/>.</summary>
/// <param name="Ticket">Identifies the caller's wait at the owner. It is never zero.</param>
/// <param name="TimeoutMilliseconds">The owner's timeout for this load, counted from the load's start.</param>
internal sealed record RunningLoad(ulong Ticket, uint TimeoutMilliseconds) : PeerDetail;

/// <summary>
/// Describes the copy of an entry that the sender of a get already has. If the owner's entry matches, the result is
/// <see cref="PeerStatus.Unchanged"/> and omits the value.
/// </summary>
/// <param name="Version">The copy's version.</param>
/// <param name="Flags">The copy's flags.</param>
internal sealed record CachedCopy(ulong Version, uint Flags) : PeerDetail;

/// <summary>The tags of an entry, in the result of a read that the reader may store in its near cache or L1.</summary>
internal sealed record EntryTags(ImmutableArray<ReadOnlyMemory<byte>> Tags) : PeerDetail
{
    public override long Bytes => Tags.Sum(static tag => tag.Length);
}

/// <summary>Additional metadata about an entry, in the result of a touch or a partial read.</summary>
/// <param name="Length">The length of the value in bytes.</param>
/// <param name="TimeToIdle">How many milliseconds the entry lives after each access, or zero for no limit.</param>
internal sealed record PeerEntryMetadata(long Length, long TimeToIdle = 0) : PeerDetail;

/// <summary>How the members use a key, in the result of <see cref="PeerOperation.Explain"/>.</summary>
/// <param name="IsHot">Whether the key is among the most frequently read keys of its owner.</param>
/// <param name="LeaseHolders">The names of the members that have the key in their near caches.</param>
internal sealed record KeyUsage(bool IsHot, IReadOnlyList<string> LeaseHolders) : PeerDetail
{
    /// <summary>The length of a present key's value, in bytes.</summary>
    public uint Length { get; init; }

    /// <summary>The tags of a present key, or <c>default</c> if it has none.</summary>
    public ImmutableArray<ReadOnlyMemory<byte>> Tags { get; init; }

    /// <summary>Whether the key has a cached "not found".</summary>
    public bool IsNegative { get; init; }

    /// <summary>Why a missing key is missing.</summary>
    public MissCause MissCause { get; init; }

    /// <summary>The time since the key's removal or, without a record, the time that the history covers.</summary>
    public uint MissingSeconds { get; init; }

    public override long Bytes =>
        LeaseHolders.Sum(Encoding.UTF8.GetByteCount) + (Tags.IsDefault ? 0 : Tags.Sum(static tag => tag.Length));
}
