namespace Pinyon.Configuration;

/// <summary>
/// The <see cref="GroupOptions"/> that a client's group takes from a server's flags unless the client sets them. The
/// values are part of the wire format.
/// </summary>
[Flags]
internal enum InheritableOptions : byte
{
    None = 0,
    ReplicaCount = 1,
    Eviction = 2,
    EvictionScope = 4,
    MidpointOldPercent = 8,
    MidpointOldTime = 16,
    All = ReplicaCount | Eviction | EvictionScope | MidpointOldPercent | MidpointOldTime,
}
