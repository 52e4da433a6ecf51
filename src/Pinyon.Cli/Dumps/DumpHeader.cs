namespace Pinyon.Cli.Dumps;

/// <summary>The first record of a dump.</summary>
/// <param name="CreatedAt">The start of the dump, in Unix milliseconds.</param>
/// <param name="Groups">The names of the dumped groups.</param>
internal sealed record DumpHeader(long CreatedAt, IReadOnlyList<string> Groups);
