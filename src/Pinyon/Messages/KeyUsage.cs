using System.Collections.Immutable;
using System.Text;

namespace Pinyon.Messages;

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
