namespace Pinyon.Configuration;

/// <summary>The options that make a node a client, which uses a cluster without being one of its members.</summary>
/// <param name="Servers">The peer addresses at which the client asks for the members.</param>
internal sealed record ClientNodeOptions(IEnumerable<HostPort> Servers)
{
    /// <summary>Returns the addresses that a server's host name stands for.</summary>
    public Func<HostPort, Task<IEnumerable<HostPort>>> ResolveAsync { get; init; } =
        static address => Task.FromResult<IEnumerable<HostPort>>([address]);
}
