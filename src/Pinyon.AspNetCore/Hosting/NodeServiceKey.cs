namespace Pinyon.AspNetCore.Hosting;

/// <summary>
/// Holds the service key of one node. One instance is registered per node, so that all nodes of an application can be
/// enumerated. It is also the service key of the node's built-in membership provider.
/// </summary>
internal sealed record NodeServiceKey(string? Value);
