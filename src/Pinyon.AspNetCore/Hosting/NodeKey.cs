namespace Pinyon.AspNetCore.Hosting;

/// <summary>The services have one of these for each node of the application.</summary>
internal sealed record NodeKey(string? Value);
