namespace Pinyon.AspNetCore.Discovery;

/// <summary>The arguments of discovery through a database.</summary>
/// <param name="Table">The table.</param>
/// <param name="ReasonToSkip">A phrase that says why this process must not use the table, or null.</param>
internal sealed record DatabaseDiscoveryOptions(IMemberTable Table, string? ReasonToSkip);
