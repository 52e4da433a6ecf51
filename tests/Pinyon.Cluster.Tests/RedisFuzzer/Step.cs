namespace Pinyon.Cluster.Tests.RedisFuzzer;

/// <summary>Commands that one connection sends as a pipeline. The next step starts after their replies.</summary>
/// <param name="Connection">The index of the connection.</param>
/// <param name="Commands">The commands in the order in which they are sent.</param>
internal sealed record Step(int Connection, FuzzCommand[] Commands);
