using System.Text;

namespace Pinyon.Messages;

/// <summary>How the members use a key, in the result of <see cref="PeerOperation.Explain"/>.</summary>
/// <param name="IsHot">Whether the key is among the most frequently read keys of its owner.</param>
/// <param name="LeaseHolders">The names of the members that have the key in their near caches.</param>
internal sealed record KeyUsage(bool IsHot, IReadOnlyList<string> LeaseHolders) : PeerDetail
{
    public override long Bytes => LeaseHolders.Sum(Encoding.UTF8.GetByteCount);
}
