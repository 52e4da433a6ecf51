using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests;

/// <summary>Follows the server's start page with programs that do not come from the clone's scripts.</summary>
public sealed class ServerStartPageTests
{
    [Fact]
    [Trait("Tier", "full")]
    public Task The_page_works_without_the_scripts_of_the_clone() => FollowAsync(toolFolder: null);

    /// <summary>Runs the page's commands with <c>--local-cluster</c> in the place of <c>./run.sh</c>.</summary>
    /// <param name="toolFolder">The folder of the installed tools, or null for the programs of the build.</param>
    internal static Task FollowAsync(string? toolFolder)
    {
        Tier.RequireProgram("redis-cli");
        IEnumerable<string> commands = ShownCommand.In(GuidePage.Read("start/server.md"))
            .Where(command => !command.Line.Contains("artifacts/path", StringComparison.Ordinal))
            .Select(command => string.Join('\n', [$"$ {Translate(command.Line)}", .. command.Output]));
        string tools = $"""
            export DOTNET_ROOT=$(dirname "$(realpath "$(command -v dotnet)")")
            PATH='{toolFolder}':$PATH
            """;
        return GuidePage.FromConsole(string.Join('\n', commands), toolFolder is null ? "" : tools).TypeAsync();
    }

    // The reader runs each server in a terminal of its own, and waits until it is ready.
    private static string Translate(string line)
    {
        if (line is "./run.sh") line = "pinyon-server --local-cluster 3";
        return line.StartsWith("pinyon-server ", StringComparison.Ordinal)
            ? $"log=$(mktemp); {line} >$log 2>&1 & until grep -qE '(is|are) ready' $log || ! kill -0 $!; "
                + "do sleep 0.2; done; cat $log"
            : line;
    }
}
