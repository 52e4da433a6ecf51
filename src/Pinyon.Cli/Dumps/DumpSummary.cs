namespace Pinyon.Cli.Dumps;

/// <summary>The result of <c>pinyon dump</c>.</summary>
/// <param name="Groups">The dumped groups.</param>
/// <param name="Entries">The number of entries in the dump.</param>
/// <param name="Bytes">The size of the dump.</param>
/// <param name="Changed">The number of large values that were left out, because they changed or were removed.</param>
/// <param name="TooLarge">The number of collections that were left out, because the node lacks the memory.</param>
/// <param name="Complete">False if a member was down during the dump, or a collection was too large.</param>
internal sealed record DumpSummary(
    IReadOnlyList<string> Groups, long Entries, long Bytes, long Changed, long TooLarge, bool Complete);
