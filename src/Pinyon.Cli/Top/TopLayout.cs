using Pinyon.Cli.Members;
using Pinyon.Cli.Output;
using Pinyon.Primitives;

namespace Pinyon.Cli.Top;

/// <summary>Arranges a <see cref="TopSample"/> as tables of members, groups and hot keys.</summary>
internal static class TopLayout
{
    /// <summary>The fewest lines of a shortened table: its heading, one row, and the number of hidden rows.</summary>
    private const int MinTableLines = 3;

    /// <summary>Returns the tables, each after an empty line. Shortens the longest tables to fit the height.</summary>
    public static IEnumerable<TextLine> Render(TopSample sample, int width, int height)
    {
        TopRow[] members = [sample.Total with { Name = "(total)" }, .. sample.Members];
        TextColumn<TopRow> state = new("STATE", row => row.State is null ? "-" : MemberText.StyleState(row.State));
        List<List<TextLine>> tables =
            [TextTable.Render([new("MEMBER", row => row.Name!), state, .. CreateColumns()], members, width)];
        if (sample.Groups.Count > 1)
        {
            tables.Add(TextTable.Render([new("GROUP", row => row.Name!), .. CreateColumns()], sample.Groups, width));
        }

        tables.Add(RenderHotKeys(sample.HotKeys, width));
        int maxLines = tables.Max(table => table.Count);
        while (maxLines > MinTableLines && CountLines() > height) maxLines--;
        return tables.SelectMany(table => Shorten(table, maxLines).Prepend(TextLine.Empty));

        int CountLines() => tables.Sum(table => Math.Min(table.Count, maxLines) + 1);
    }

    private static TextColumn<TopRow>[] CreateColumns() =>
    [
        new("READS/S", row => FormatRate(row.ReadsPerSecond)) { IsNumeric = true },
        new("HITS", row => FormatRatio(row.HitRatio)) { IsNumeric = true },
        new("WRITES/S", row => FormatRate(row.WritesPerSecond)) { IsNumeric = true, OmitOrder = 4 },
        new("LOADS/S", row => FormatRate(row.LoadsPerSecond)) { IsNumeric = true, OmitOrder = 2 },
        new("EVICTIONS/S", row => FormatRate(row.EvictionsPerSecond)) { IsNumeric = true, OmitOrder = 1 },
        new("ENTRIES", row => row.Entries is { } count ? $"{count:N0}" : "-") { IsNumeric = true, OmitOrder = 3 },
        new("MEMORY", row => FormatMemory(row)) { IsNumeric = true },
    ];

    private static List<TextLine> RenderHotKeys(IReadOnlyList<TopKey> keys, int width)
    {
        if (keys.Count == 0) return [new TextLine("No hot keys: no stored key has been read recently.")];
        TextColumn<TopKey>[] columns =
        [
            new("READS/S", key => FormatRate(key.ReadsPerSecond)) { IsNumeric = true },
            new("GROUP", key => key.Group),
            new("HOT KEY", key => SafeText.EscapeKey(key.GetKeyBytes()) + (key.Truncated ? "…" : "")),
        ];
        return TextTable.Render(columns, keys, width);
    }

    private static List<TextLine> Shorten(List<TextLine> table, int maxLines) => table.Count <= maxLines
        ? table
        : [.. table.Take(maxLines - 1), new TextLine($"… and {table.Count - maxLines + 1} more")];

    private static string FormatRate(double? rate) => rate switch
    {
        null => "-",
        > 0 and < 0.1 => "<0.1",
        > 0 and < 10 => $"{rate:0.0}",
        _ => $"{rate:N0}",
    };

    // Rounds down, so that 100% means that there was no miss.
    private static string FormatRatio(double? ratio) =>
        ratio is null ? "-" : $"{Math.Floor(ratio.Value * 1000) / 10:0.0}%";

    private static string FormatMemory(TopRow row) =>
        row is { UsedBytes: { } used, BudgetBytes: { } budget } ? MemberText.FormatMemory(used, budget) : "-";
}
