using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>
/// The faults and membership changes between two moments at which the cluster must be healthy, and the exceptions that
/// <c>docs/concepts/failures.md</c> and <c>docs/internals/failure-cases.md</c> allow for them.
/// </summary>
/// <param name="scenario">The scenario of the world.</param>
/// <param name="start">The start of the first fault or change, in each history.</param>
internal sealed class FailureWindow(Scenario scenario, Moment[] start)
{
    /// <summary>The start of the first fault or change, in each history.</summary>
    public Moment[] Start => start;

    /// <summary>The start of the first fault, in each history, or null if there were only graceful changes.</summary>
    public Moment[]? FaultStart { get; set; }

    /// <summary>The number of faults and changes in progress.</summary>
    public int Active { get; set; }

    /// <summary>The time at which the last fault or change ended.</summary>
    public TimeSpan LastEnd { get; set; }

    /// <summary>Whether a fault was long enough for a member to count as down.</summary>
    public bool IsDetectable { get; set; }

    /// <summary>Whether an outage was longer than members remember deletes.</summary>
    public bool OutlastsTombstones { get; set; }

    /// <summary>The number of members that were frozen, or cut off from some other member.</summary>
    public int Outages { get; set; }

    public int Kills { get; set; }

    /// <summary>The number of processes that replaced killed ones.</summary>
    public int Restarts { get; set; }

    /// <summary>Whether a process that replaced a killed one has other slots than that one.</summary>
    public bool RestartMovesSlots { get; set; }

    /// <summary>The number of joins, leaves and graceful restarts.</summary>
    public int Changes { get; set; }

    /// <summary>
    /// How far the target of a migration may be behind at the first fault, or zero if no change preceded that fault.
    /// </summary>
    public TimeSpan MigrationLag { get; set; }

    /// <summary>The keys whose owner was frozen, cut off or killed.</summary>
    public HashSet<(string Group, string Key)> KeysOfVictims { get; } = [];

    /// <summary>Returns the exceptions for a key from the first fault on, if the faults are detectable.</summary>
    public Excuse GetFailureExcuse(string group, string key, bool areClocksWrong)
    {
        bool isAffected = IsAffected(group, key);

        // An owner has no record of an entry that was evicted or has expired, so it accepts an older copy.
        bool forgetsWrites = scenario.IsFull || (group is World.DefaultGroup && scenario.Updates is Updates.Expiring);

        return new Excuse
        {
            MayMiss = isAffected && !HasLiveCopy(group),
            MayReorderWrites = areClocksWrong,
            MayLoseWrites = forgetsWrites || MayLoseInKill(group),
            LoadsExpire = group is World.DefaultGroup && scenario.Origin?.MaxTimeToLive is not null,
            // Without replicas, a write reaches the target of a migration in the background.
            MaxCopyLag = GetReplicas(group) == 0 ? MigrationLag : TimeSpan.Zero,
            Reloads = Restarts + (isAffected ? Outages + Kills : 0),
            FallbackReloads = isAffected ? Outages : 0,
        };
    }

    /// <summary>Returns whether a key may be missing after the window.</summary>
    public bool MayLoseEntry(string group, string key)
    {
        bool forgetsDeletes = OutlastsTombstones || (scenario.DropsTombstones && IsDetectable);
        return forgetsDeletes || (MayLoseInKill(group) && IsAffected(group, key));
    }

    /// <summary>Returns whether every acknowledged update survives, because only replicas took over.</summary>
    public bool KeepsWrites(string group) => Outages == 0 && HasLiveCopy(group);

    private bool HasLiveCopy(string group) =>
        Outages + Kills <= GetReplicas(group) && Changes == 0 && !RestartMovesSlots;

    // A replica can have missed writes during an outage.
    private bool MayLoseInKill(string group) => Kills > GetReplicas(group) || (Kills > 0 && Outages > 0);

    // The failure of a single member affects only the keys that it owns.
    private bool IsAffected(string group, string key) =>
        Outages + Kills + Changes > 1 || KeysOfVictims.Contains((group, key));

    private int GetReplicas(string group) => group switch
    {
        Bystanders.SecondGroup => scenario.SecondGroupReplicas!.Value,
        _ => scenario.HasMixedSettings ? 0 : scenario.Replicas,
    };
}
