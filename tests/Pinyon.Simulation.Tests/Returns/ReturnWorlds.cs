using Pinyon.Configuration;
using Pinyon.Store;

namespace Pinyon.Simulation.Tests.Returns;

/// <summary>Creates the scenarios in which one node at a time is absent, and must return without harm.</summary>
internal static class ReturnWorlds
{
    /// <summary>The first seed of these worlds. Lower seeds belong to the other <see cref="Worlds"/>.</summary>
    public const int FirstSeed = 1_000_000;

    /// <summary>The working memory with which <see cref="MemoryPlan.QueueKeys"/> is 32.</summary>
    private const long FewWorkingBytes = 128 << 10;

    public static Scenario Of(int seed, Random random)
    {
        var absence = (AbsenceKind)(seed / 2 % Enum.GetValues<AbsenceKind>().Length);
        bool isFull = random.Next(3) == 0;
        bool dropsTombstones = random.Next(2) == 0;
        int replicas = random.Next(5) == 0 ? 2 : 1;
        int nodes = random.Next(4) == 0 ? random.Next(4, 7) : 3;
        return new Scenario($"return-{absence}".ToLowerInvariant())
        {
            Nodes = random.Next(40) == 0 ? Scenario.MaxSmallNodes + 2 : nodes,
            Applications = random.Next(4) == 0 ? 1 : 0,
            Gossips = random.Next(2) == 0,
            HasSingleOwners = random.Next(2) == 0,
            Replicas = replicas,
            SecondGroupReplicas = random.Next(2) == 0 ? 0 : null,
            IsFull = isFull,
            DropsTombstones = dropsTombstones,
            GroupBytes = isFull || dropsTombstones ? StoreOptions.MinBudgetBytes : 1 << 20,
            MemoryPlan = random.Next(2) == 0
                ? MemoryPlan.Largest with { WorkingBytes = FewWorkingBytes }
                : MemoryPlan.Largest,
            MaxMessageDelay = TimeSpan.FromMilliseconds(random.Next(1, 20)),
            MaxPause = TimeSpan.FromMilliseconds(random.Next(4) == 0 ? 3_000 : 150),
            ClockError = TimeSpan.FromSeconds(random.Next(2) * 30),
            Clients = 0,
            Rounds = 2,
            Faults = [world => new Absence(world, absence).RunAsync()],
            Configure = options => options.Groups =
                [new() { Name = World.DefaultGroup, ReplicaCount = replicas, NearCacheMinReadsPerSecond = 0 }],
        };
    }
}

/// <summary>The ways in which a node can be absent.</summary>
internal enum AbsenceKind
{
    /// <summary>The process is frozen.</summary>
    Freeze,

    /// <summary>The network drops or rejects the node's messages, and all links return at once.</summary>
    Cut,

    /// <summary>The network drops or rejects the node's messages, and the links return one by one.</summary>
    Links,
}
