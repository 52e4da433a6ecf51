using Pinyon.Peering;
using Pinyon.Testing.InProcess;

namespace Pinyon.TestKit.Isolation;

/// <summary>The options for peer connections over real sockets.</summary>
internal static class TestPeering
{
    /// <summary>Options with a stopped clock, so that no timeout expires however busy the machine is.</summary>
    public static PeeringOptions Untimed =>
        new() { TimeProvider = new ManualTimeProvider(), Resolver = new HostResolver(new ManualTimeProvider()) };

    /// <summary>Options with the system clock, which the fast tier may not use.</summary>
    public static PeeringOptions RealTime
    {
        get
        {
            Tier.RequireRealTime();
            return new();
        }
    }
}
