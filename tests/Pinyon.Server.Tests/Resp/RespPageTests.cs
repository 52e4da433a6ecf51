using Pinyon.Resp;
using Pinyon.Resp.Connections;

namespace Pinyon.Server.Tests.Resp;

/// <summary>Generates the table of commands in docs/server/redis-commands.md.</summary>
public sealed class RespPageTests
{
    private const string TableHeader = "| Family | Permission | Commands |\n|---|---|---|\n";

    [Fact]
    public void The_committed_RESP_reference_page_lists_every_command()
    {
        IEnumerable<string> rows = RespServerFactory.Commands.All
            .Where(command => !IsOnlyStructure(command))
            .OrderBy(command => command.Family, StringComparer.Ordinal)
            .ThenBy(FormatPermissions, StringComparer.Ordinal)
            .GroupBy(command => (command.Family, Permissions: FormatPermissions(command)), FormatName)
            .Select(names => $"| {names.Key.Family} | {names.Key.Permissions} | {string.Join(", ", names)} |\n");

        GeneratedPage.TableShouldBeCurrent(
            "server/redis-commands.md", nameof(RespPageTests), TableHeader + string.Concat(rows));
    }

    private static bool IsOnlyStructure(Command command) =>
        command.Name.EndsWith("|help", StringComparison.Ordinal)
        || (command.Subcommands.Count > 0 && !command.Accepts(1));

    private static string FormatName(Command command) => $"`{command.Name.Replace('|', ' ').ToUpperInvariant()}`";

    private static string FormatPermissions(Command command)
    {
        bool needsOnlyAToken = command.Permissions is RespPermissions.None && !command.Has(CommandFlags.NoAuth);
        if (needsOnlyAToken) return "any";
        return $"{command.Permissions}".ToLowerInvariant() + (command.IsNodeWide ? " (node)" : "");
    }
}
