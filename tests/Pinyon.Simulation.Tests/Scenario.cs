using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>The parameters of a simulated world; a seed determines the rest.</summary>
/// <param name="Name">The name that tests print.</param>
internal sealed record Scenario(string Name)
{
    public int Nodes { get; init; } = 3;

    /// <summary>How many of the nodes start with a weight of 0.</summary>
    public int Guests { get; init; }

    public int Clients { get; init; } = 6;

    public int Keys { get; init; } = 2;

    /// <summary>The number of requests of each client in a spell.</summary>
    public int Operations { get; init; } = 30;

    /// <summary>How often clients and faults begin anew. Half of the keys are those of the last spell.</summary>
    public int Spells { get; init; } = 1;

    /// <summary>The least time from the begin of one spell to that of the next.</summary>
    public TimeSpan SpellTime { get; init; }

    /// <summary>The share of sets whose values are too long for a lane, 0 to 1.</summary>
    public double LongShare { get; init; }

    /// <summary>The least share of gets among the requests, 0 to 1.</summary>
    public double MoreGets { get; init; }

    /// <summary>What clients ask for besides reading, setting and deleting.</summary>
    public Updates Updates { get; init; }

    /// <summary>The longest delay of a message; a later one may overtake it.</summary>
    public TimeSpan SlowestMessage { get; init; } = TimeSpan.FromMilliseconds(20);

    /// <summary>The longest pause of a client between two requests.</summary>
    public TimeSpan LongestPause { get; init; } = TimeSpan.FromMilliseconds(50);

    /// <summary>The largest error of a node's wall clock, in either direction.</summary>
    public TimeSpan ClockError { get; init; }

    public IReadOnlyList<Fault> Faults { get; init; } = [];

    /// <summary>A node is frozen, or a link cut, for this at the longest.</summary>
    public TimeSpan LongestFault { get; init; } = TimeSpan.FromSeconds(4);

    /// <summary>The share of restarts among the changes of a list, 0 to 1.</summary>
    public double RestartShare { get; init; } = 0.25;

    /// <summary>Whether members find each other by gossip, instead of lists that all get.</summary>
    public bool Gossips { get; init; }

    /// <summary>Whether a request to a node that lives may end with an error (P5).</summary>
    public bool MayFail { get; init; } = true;

    /// <summary>The news of a change of members reaches each node within this.</summary>
    public TimeSpan SlowestNews { get; init; } = TimeSpan.FromMilliseconds(200);

    /// <summary>How long after a change, when all agree again, copies of before may still be read.</summary>
    public TimeSpan CopiesOutlive { get; init; }

    /// <summary>Changes to the default options of the nodes.</summary>
    public Action<PinyonNodeOptions> Configure { get; init; } = _ => { };

    /// <summary>Checks the keys in the world after all clients have finished.</summary>
    public Func<World, IReadOnlyList<string>, Task> Settled { get; init; } = (_, _) => Task.CompletedTask;

    /// <summary>The origin of the loaders; null = no loaders.</summary>
    public Origin? Origin { get; init; }

    /// <summary>The origin of the factories of clients that use HybridCache; null = they use the group.</summary>
    public Origin? Factories { get; init; }

    /// <summary>Gets the events of all HybridCaches.</summary>
    public Action<HybridCacheEvent>? OnEvent { get; init; }

    /// <summary>Checks each node after all clients have finished.</summary>
    public Action<SimulatedNode> Ended { get; init; } = _ => { };

    /// <summary>
    /// Whether a value has one version only. Not where replicas come and go: one whose floor is higher makes the owner
    /// issue a write anew before it is acknowledged (R2), and gets may have seen it before.
    /// </summary>
    public bool HasOneVersion { get; init; } = true;

    /// <summary>The rule that every history must satisfy.</summary>
    public Consistency Consistency { get; init; } = Consistency.Register;

    /// <summary>An additional check of each key's operations, which throws if it fails.</summary>
    public Action<string, IReadOnlyList<Operation>> Rule { get; init; } = (_, _) => { };

    public override string ToString() => Name;
}
