namespace Pinyon.Cli.Output;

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
