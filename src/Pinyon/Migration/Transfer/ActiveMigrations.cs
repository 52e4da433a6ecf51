using Pinyon.Cluster;

namespace Pinyon.Migration.Transfer;

/// <summary>
/// Holds the slot migrations that this node is currently running, so that the write path can also send each write to
/// its slot's migration target.
/// </summary>
internal sealed class ActiveMigrations
{
    private MigrationPlan? _plan;

    /// <summary>The plan of the running migrations, or null if no migration is running.</summary>
    public MigrationPlan? Plan
    {
        get => Volatile.Read(ref _plan);
        set => Volatile.Write(ref _plan, value);
    }

    /// <summary>
    /// Returns the link to the member to which the slot is being migrated, or null if the slot is not migrating.
    /// </summary>
    public MemberLink? FindTarget(int slot) => Plan?.FindTarget(slot);
}
