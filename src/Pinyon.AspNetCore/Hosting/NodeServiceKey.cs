namespace Pinyon.AspNetCore.Hosting;

/// <summary>
/// Holds the service key of one node. One instance is registered per node, so that all nodes of an application can be
/// enumerated.
/// </summary>
internal sealed record NodeServiceKey(string? Value);
