using Pinyon.Cluster;
using Pinyon.Diagnostics;
using Pinyon.Routing;

namespace Pinyon.Migration.Transfer;

/// <summary>
/// A set of slot migrations that run together, one for each target member. It maps each slot to its target, and counts
/// the entries that have been sent.
/// </summary>
internal sealed class MigrationPlan
{
    private static readonly TimeSpan LogInterval = TimeSpan.FromSeconds(5);

    /// <summary>
    /// For each slot, the one-based index of its migration in <see cref="Migrations"/>, or 0 if the slot is not
    /// migrating.
    /// </summary>
    private readonly ushort[] _migrationIndexes = new ushort[KeySlot.Count];

    private readonly Lock _lock = new();

    /// <summary>For each slot, the entries and bytes sent so far. Null until the first batch has been sent.</summary>
    private (int Entries, long Bytes)[]? _sent;

    /// <summary>Creates a plan from migrations whose slots do not overlap.</summary>
    /// <param name="migrations">The migrations, one for each target member.</param>
    public MigrationPlan(IReadOnlyList<SlotMigration> migrations)
    {
        Migrations = migrations;
        for (int i = 0; i < migrations.Count; i++)
        {
            foreach (int slot in migrations[i].Slots) _migrationIndexes[slot] = (ushort)(i + 1);
        }
    }

    /// <summary>The migrations of this plan, one for each target member.</summary>
    public IReadOnlyList<SlotMigration> Migrations { get; }

    /// <summary>The throttle that all groups share during this migration, or null to run at full speed.</summary>
    public MigrationThrottle? Throttle { get; init; }

    /// <summary>
    /// Returns the link to the member to which the slot is being migrated, or null if the slot is not in this plan.
    /// </summary>
    public MemberLink? FindTarget(int slot) =>
        _migrationIndexes[slot] is > 0 and var index ? Migrations[index - 1].Target : null;

    /// <summary>Adds entries that a target has accepted to the per-slot statistics.</summary>
    public void RecordSent(ReplicaWrite[] writes)
    {
        lock (_lock)
        {
            _sent ??= new (int, long)[KeySlot.Count];
            foreach (ref readonly ReplicaWrite write in writes.AsSpan())
            {
                ref (int Entries, long Bytes) sum = ref _sent[write.Key.Slot];
                if (write.Bytes > 0) sum = (sum.Entries + 1, sum.Bytes + write.Bytes);
            }
        }
    }

    /// <summary>
    /// Returns the number of entries sent so far in the given slots, and the total size of their keys and values in
    /// bytes.
    /// </summary>
    public (long Entries, long Bytes) GetSentTotals(SlotSet slots)
    {
        lock (_lock)
        {
            (long entries, long bytes) = (0, 0);
            if (_sent is null) return (entries, bytes);
            foreach (int slot in slots)
            {
                entries += _sent[slot].Entries;
                bytes += _sent[slot].Bytes;
            }

            return (entries, bytes);
        }
    }

    /// <summary>
    /// Starts a timer that logs the migration's progress every five seconds. Dispose the timer to stop it.
    /// </summary>
    public ITimer LogProgress(NodeContext node) => node.TimeProvider.CreateTimer(
        _ =>
        {
            (long entries, long bytes) = GetSentTotals(SlotSet.All);
            NodeLog.MigrationProgress(node.Logger, entries, bytes);
        },
        state: null,
        LogInterval,
        LogInterval);

    /// <summary>Returns the slots that this node serves but must migrate, grouped by pending owner.</summary>
    /// <param name="view">The current cluster view.</param>
    /// <param name="isLeaving">
    /// Whether this node is leaving. If so, its assigned slots are included, each going to the next member in its
    /// preference list.
    /// </param>
    public static Dictionary<MemberLink, SlotSet> GetPendingMigrations(ClusterView view, bool isLeaving) =>
        GroupByTarget(view, isLeaving ? view.ServedSlots : view.ServedSlots - view.AssignedSlots, isLeaving);

    /// <summary>Groups slots by pending owner, and omits the slots that have none.</summary>
    public static Dictionary<MemberLink, SlotSet> GroupByTarget(ClusterView view, SlotSet remaining, bool isLeaving)
    {
        Dictionary<MemberLink, SlotSet> byTarget = [];
        while (!remaining.IsEmpty)
        {
            // Links can change state during this loop, so the same member can come up twice. Its slots are merged
            // below.
            MemberLink? target = FindTarget(view, remaining.Slots().First(), isLeaving);
            SlotSet slots = remaining.Where(slot => FindTarget(view, slot, isLeaving) == target);
            if (target is not null && !slots.IsEmpty)
            {
                byTarget[target] = byTarget.GetValueOrDefault(target, SlotSet.Empty) | slots;
            }

            remaining -= slots;
        }

        return byTarget;
    }

    /// <summary>
    /// Returns the pending owner of a slot that this node serves: the first member in the preference list that can
    /// accept slots. Returns null if there is none, or if this node comes first and is not leaving.
    /// </summary>
    public static MemberLink? FindTarget(ClusterView view, int slot, bool isLeaving)
    {
        for (int rank = 0; rank < view.Members.Length; rank++)
        {
            MemberLink? link = view.GetLinkAtRank(slot, rank);
            if (link is { CanAcceptSlots: true }) return link;
            if (link is null && !isLeaving) return null;
        }

        return null;
    }
}
