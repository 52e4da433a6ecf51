namespace Pinyon.Cluster.Tests.RedisFuzzer;

/// <summary>A row of <see cref="CommandTemplates"/>.</summary>
/// <param name="Text">The command's name and the syntax of its arguments.</param>
/// <param name="Comparison">How the replies of the two servers are compared.</param>
/// <param name="Weight">How often the row is chosen, relative to the other rows of its table.</param>
internal sealed record CommandTemplate(string Text, Comparison Comparison = Comparison.Exact, int Weight = 5)
{
    /// <summary>The Lua script that is inserted after the command's name, or null.</summary>
    public string? Script { get; init; }
}
