namespace Pinyon.Cli.Dumps;

/// <summary>The result of <c>pinyon load</c>.</summary>
/// <param name="Loaded">The number of entries that were stored.</param>
/// <param name="Expired">The number of entries that were skipped because they had expired.</param>
/// <param name="Existing">The number of entries that were skipped because their keys had an entry.</param>
/// <param name="Failed">The number of entries that the cluster refused.</param>
internal sealed record LoadSummary(long Loaded, long Expired, long Existing, long Failed);
