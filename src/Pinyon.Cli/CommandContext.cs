using System.CommandLine;
using Pinyon.Cli.Client;
using Pinyon.Cli.Output;

namespace Pinyon.Cli;

/// <summary>Everything that one run of a command works with.</summary>
internal sealed class CommandContext
{
    public required ParseResult Arguments { get; init; }

    public required NodeClient Client { get; init; }

    public required Terminal Terminal { get; init; }

    public required TimeProvider Time { get; init; }

    /// <summary>Whether the result is printed as JSON.</summary>
    public required bool IsJson { get; init; }

    /// <summary>The group that <c>--group</c> or PINYON_GROUP names, or null.</summary>
    public required string? SelectedGroup { get; init; }

    /// <summary>The selected group, or else the default group.</summary>
    public string Group => SelectedGroup ?? "default";
}
