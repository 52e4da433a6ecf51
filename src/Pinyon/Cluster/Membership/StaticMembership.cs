using System.Runtime.CompilerServices;

namespace Pinyon.Membership;

/// <summary>A membership provider with a fixed member list. Every node should be given the same list.</summary>
/// <example>
/// <code>
/// var membership = new StaticMembership(
///     [new Member("node1", "10.0.0.1:7946"), new Member("node2", "10.0.0.2:7946")]);
/// </code>
/// </example>
/// <param name="members">All members, including this node, in any order.</param>
public sealed class StaticMembership(IEnumerable<Member> members) : IMembershipProvider
{
    /// <inheritdoc/>
    public MembershipSnapshot Current { get; } = new(members);

    /// <inheritdoc/>
    public async IAsyncEnumerable<MembershipSnapshot> WatchAsync(
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await Task.CompletedTask;
        yield return Current;
    }
}
