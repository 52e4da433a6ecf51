using Pinyon.Resp;
using Pinyon.Resp.Connections;

namespace Pinyon.Server.Tests.Resp;

/// <summary>Generates the table of commands at the end of docs/reference/resp.md.</summary>
public sealed class RespPageTests
{
    private const string TableHeader = "| Command | Family | Permission | Description |\n|---|---|---|---|\n";

    [Fact]
    public void Page_Committed_ListsEveryCommand() => GeneratedPage.ShouldBeCurrent("reference/resp.md", page =>
    {
        IEnumerable<string> rows = RespServerFactory.Commands.All
            .Where(command => !IsOnlyStructure(command))
            .OrderBy(command => command.Family, StringComparer.Ordinal)
            .Select(FormatRow);
        return page[..page.IndexOf(TableHeader, StringComparison.Ordinal)] + TableHeader + string.Concat(rows);
    });

    private static bool IsOnlyStructure(Command command) =>
        command.Name.EndsWith("|help", StringComparison.Ordinal)
        || (command.Subcommands.Count > 0 && !command.Accepts(1));

    private static string FormatRow(Command command)
    {
        string name = command.Name.Replace('|', ' ').ToUpperInvariant();
        string permissions = $"{command.Permissions}".ToLowerInvariant() + (command.IsNodeWide ? " (node)" : "");
        bool needsOnlyAToken = command.Permissions is RespPermissions.None && !command.Has(CommandFlags.NoAuth);
        if (needsOnlyAToken) permissions = "any";
        return $"| `{name}` | {command.Family} | {permissions} | {command.Summary} |\n";
    }
}
