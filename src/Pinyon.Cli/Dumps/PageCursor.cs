namespace Pinyon.Cli.Dumps;

/// <summary>A page of a scan without its entries, which is much quicker to parse than the whole page.</summary>
/// <param name="Cursor">The cursor of the next page, or null on the last page.</param>
internal sealed record PageCursor(string? Cursor);
