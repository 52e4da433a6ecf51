using Pinyon.Configuration;

namespace Pinyon.Simulation.Tests.Outages;

/// <summary>Creates the scenarios in which one node is frozen or cut off while all nodes receive updates.</summary>
internal static class OutageWorlds
{
    /// <summary>The first seed of these worlds. Lower seeds belong to the other <see cref="Worlds"/>.</summary>
    public const int FirstSeed = 2_000_000;

    /// <summary>The working memory with which <see cref="MemoryPlan.QueueKeys"/> is 32.</summary>
    private const long FewWorkingBytes = 128 << 10;

    public static Scenario Of(int seed, Random random)
    {
        var kind = (OutageKind)(seed / 2 % Enum.GetValues<OutageKind>().Length);
        bool isLong = kind is OutageKind.LongCut;
        int nodes = random.Next(2, 6);
        int replicas = isLong ? random.Next(1, 3) : random.Next(3);
        int minMembers = isLong || random.Next(2) == 0 ? (nodes / 2) + 1 : 1;
        return new Scenario($"outage-{kind}".ToLowerInvariant())
        {
            Nodes = nodes,
            Applications = random.Next(4) == 0 ? 1 : 0,
            Gossips = random.Next(2) == 0,
            HasSingleOwners = random.Next(3) == 0,
            Replicas = replicas,
            SecondGroupReplicas = random.Next(2) == 0 ? random.Next(2) : null,
            MemoryPlan = random.Next(3) == 0
                ? MemoryPlan.Largest with { WorkingBytes = FewWorkingBytes }
                : MemoryPlan.Largest,
            MaxMessageDelay = TimeSpan.FromMilliseconds(random.Next(1, 20)),
            MaxPause = TimeSpan.FromMilliseconds(random.Next(4) == 0 ? 2_000 : 300),

            // After a long cut, the later of two writes must win.
            ClockError = TimeSpan.FromSeconds(isLong ? 0 : random.Next(2) * 30),
            Clients = 0,
            Rounds = isLong ? 1 : 2,
            Faults = [world => new Outage(world, kind, minMembers).RunAsync()],
            Configure = options =>
            {
                options.MinMembers = minMembers;
                options.Groups = [new() { Name = World.DefaultGroup, ReplicaCount = replicas }];
            },
        };
    }
}

/// <summary>The outages of one node that the guarantee for updates covers.</summary>
internal enum OutageKind
{
    /// <summary>The process is frozen for up to <see cref="Guarantees.ShortOutage"/>.</summary>
    Freeze,

    /// <summary>The network drops the node's messages for up to that time.</summary>
    Cut,

    /// <summary>The network drops them for a minute. The cluster has replicas, and a majority as its minimum.</summary>
    LongCut,
}
