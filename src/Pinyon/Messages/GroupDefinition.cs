using System.Collections.Immutable;

namespace Pinyon.Messages;

/// <summary>The options of one group on one member, in the form in which members exchange them.</summary>
/// <param name="IsDeclared">
/// Whether the member's own configuration has the group. If not, the member only stores the group for other members.
/// </param>
/// <param name="Settings">One number for each option, in the order of the table in <c>GroupSettings</c>.</param>
internal sealed record GroupDefinition(bool IsDeclared, ImmutableArray<long> Settings)
{
    /// <summary>The maximum number of settings in a definition, which leaves space for future options.</summary>
    public const int MaxSettings = 64;

    /// <summary>Whether a client has declared the group. Members then retain it while it has entries.</summary>
    public bool IsForClients { get; init; }
}
