namespace Pinyon.Cli.Output;

/// <summary>
/// Lays out tables without borders and with exactly one line per row, so that <c>grep</c> and <c>awk</c> can read them.
/// </summary>
/// <remarks>
/// The tables of Spectre.Console wrap their cells in a narrow terminal. This class omits optional columns instead, and
/// then shortens the widest text.
/// </remarks>
internal static class TextTable
{
    private const int Gap = 2;

    /// <summary>The width below which a column is not shortened any further.</summary>
    private const int MinColumnWidth = 8;

    /// <summary>Returns a line with the headings, followed by one line for each row.</summary>
    public static List<TextLine> Render<TRow>(
        IEnumerable<TextColumn<TRow>> columns, IReadOnlyList<TRow> rows, int maxWidth)
    {
        List<FilledColumn> visible = [.. columns.Select(column => new FilledColumn(
            [StyledText.Bold(column.Title), .. rows.Select(row => column.GetCell(row) ?? "-")],
            column.IsNumeric,
            column.OmitOrder))];
        while (IsTooWide() && visible.Where(each => each.OmitOrder > 0).MinBy(each => each.OmitOrder) is { } optional)
        {
            visible.Remove(optional);
        }

        while (IsTooWide() && visible.Where(CanShrink).MaxBy(each => each.Width) is { } widest) widest.Width--;
        return [.. Enumerable.Range(0, rows.Count + 1).Select(line => RenderLine(visible, line))];

        bool IsTooWide() => visible.Sum(column => column.Width + Gap) - Gap > maxWidth;
    }

    private static bool CanShrink(FilledColumn column) => !column.IsNumeric && column.Width > MinColumnWidth;

    private static TextLine RenderLine(List<FilledColumn> columns, int line)
    {
        List<StyledText> parts = [];
        int spaces = 0;
        foreach (FilledColumn column in columns)
        {
            StyledText cell = column.Cells[line].Truncate(column.Width);
            int padding = Math.Max(column.Width - cell.Width, 0);
            parts.Add(new string(' ', column.IsNumeric ? spaces + padding : spaces));
            parts.Add(cell);
            spaces = column.IsNumeric ? Gap : Gap + padding;
        }

        return new TextLine([.. parts]);
    }

    private sealed class FilledColumn(StyledText[] cells, bool isNumeric, int omitOrder)
    {
        public StyledText[] Cells => cells;

        public bool IsNumeric => isNumeric;

        public int OmitOrder => omitOrder;

        public int Width { get; set; } = cells.Max(cell => cell.Width);
    }
}

/// <summary>One column of a <see cref="TextTable"/>.</summary>
/// <param name="Title">The column's heading.</param>
/// <param name="GetCell">Returns the column's cell for a row. Null is shown as a dash.</param>
internal sealed record TextColumn<TRow>(string Title, Func<TRow, StyledText?> GetCell)
{
    /// <summary>Whether the cells are numbers, which are aligned to the right and never shortened.</summary>
    public bool IsNumeric { get; init; }

    /// <summary>
    /// The order in which columns are omitted from a table that is too wide, starting with 1. A column with the default
    /// 0 is always shown.
    /// </summary>
    public int OmitOrder { get; init; }
}
