using System.Collections.Immutable;

namespace Pinyon.Messages;

/// <summary>The tags of an entry, in the result of a read that the reader may store in its near cache or L1.</summary>
internal sealed record EntryTags(ImmutableArray<ReadOnlyMemory<byte>> Tags) : PeerDetail
{
    public override long Bytes => Tags.Sum(static tag => tag.Length);
}
