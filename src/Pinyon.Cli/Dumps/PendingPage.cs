namespace Pinyon.Cli.Dumps;

/// <summary>A page of a scan whose headers have arrived, and whose body is being downloaded.</summary>
/// <param name="RequestedAt">The Unix time in milliseconds at which the page was requested.</param>
/// <param name="NextCursor">The cursor of the next page, or null if the headers have none.</param>
/// <param name="Json">The body.</param>
internal sealed record PendingPage(long RequestedAt, string? NextCursor, Task<ReadOnlyMemory<byte>> Json);
