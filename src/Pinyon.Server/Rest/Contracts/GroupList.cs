using System.ComponentModel;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>The cache groups that a client's token may use.</summary>
internal sealed record GroupList
{
    [Description("The groups, sorted by name.")]
    public required IReadOnlyList<GroupInfo> Groups { get; init; }
}
