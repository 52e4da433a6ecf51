using System.Text;

namespace Pinyon.Architecture.Tests.Limits;

/// <summary>Writes docs/reference/limits.md from the table of limits.</summary>
internal static class LimitPage
{
    public const string Path = "docs/reference/limits.md";

    private const string Head = """
        # Limits

        <!-- Generated from tests/Pinyon.Architecture.Tests/Limits/LimitTable.cs by a test; change it there. -->

        This page lists each resource that a client or another node can consume, with its limit and its timeout. These
        limits implement the [bounded-memory guarantee](../guarantees.md#bounded-memory).

        In the tables on this page, a limit that you can configure is shown as the name of its
        [setting](configuration.md), with the default in parentheses. Counters are shown as JSON paths in the response
        of the node's statistics endpoint, `/statz`. The last column names the test that verifies the limit.

        """;

    public static string Write()
    {
        var page = new StringBuilder(Head);
        foreach ((string section, Limit[] limits) in LimitTable.All)
        {
            page.Append($"\n## {section}\n\n");
            page.Append("| Resource | Limit | Timeout or lifetime | When a limit is reached | Counters | Test |\n");
            page.Append("|---|---|---|---|---|---|\n");
            foreach (Limit limit in limits)
            {
                string[] cells =
                [
                    limit.Resource, limit.Bound, limit.Time, limit.WhenFull, Quote(limit.Shown),
                    Quote(limit.Test is null ? [] : [limit.Test]),
                ];
                page.Append($"| {LimitValues.Fill(string.Join(" | ", cells))} |\n");
            }
        }

        return page.ToString();
    }

    private static string Quote(string[] names) =>
        names.Length == 0 ? "–" : string.Join(", ", names.Select(name => $"`{name}`"));
}
