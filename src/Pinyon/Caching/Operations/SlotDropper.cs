using Pinyon.Entries;
using Pinyon.Placement;
using Pinyon.Views;

namespace Pinyon.Operations;

/// <summary>
/// Drops a group's entries in the slots in which this node has no role. This class is thread-safe.
/// </summary>
/// <param name="watermarks">The group's invalidation watermarks.</param>
/// <param name="views">The source of the current cluster view.</param>
/// <param name="node">The node's shared clocks.</param>
internal sealed class SlotDropper(InvalidationWatermarks watermarks, ViewPublisher views, NodeContext node)
{
    // No owner keeps these entries up to date, so they must never be served or sent again. They are dropped after a
    // delay, because a read that started under an earlier view may still need them. If this node gets a role in the
    // slot again, or is asked for it as a fallback node, they are dropped at once.

    /// <summary>The delay, in milliseconds, if unevictable entries are waiting for the memory.</summary>
    private const long ShortDelay = 500;

    private readonly OrderedLock _lock = new(LockRank.DroppedSlots);
    private SlotSet _stored = SlotSet.Empty;

    /// <summary>The slots that have entries from a former role, and when the last of those roles ended.</summary>
    private SlotSet _leftovers = SlotSet.Empty;
    private long _lastRoleEndedAt;

    /// <summary>The slots that have entries from fallback loads, and when the first of those was stored.</summary>
    private SlotSet _loaded = SlotSet.Empty;
    private long _firstLoadedAt;

    private bool _hasLostName;

    /// <summary>Whether entries from a former role still use memory.</summary>
    public bool HasLeftovers => !Volatile.Read(ref _leftovers).IsEmpty || watermarks.HasSlotWatermarks;

    /// <summary>Sets the slots whose entries are retained. Call it before a view with new slots is published.</summary>
    public void SetStoredSlots(SlotSet stored)
    {
        using (_lock.Enter())
        {
            Drop(_leftovers & stored);
            if (!(_stored - stored).IsEmpty) _lastRoleEndedAt = node.Time.Now;
            _leftovers = (_leftovers | _stored) - stored;
            _loaded -= stored;
            _stored = stored;
        }
    }

    /// <summary>
    /// Records a load for a caller that cannot reach the slot's owner. The entry stays only if this node takes the slot
    /// over within the delay.
    /// </summary>
    public void OnLoaded(int slot)
    {
        if (Volatile.Read(ref _stored).Contains(slot)) return;
        using (_lock.Enter())
        {
            if (_loaded.IsEmpty) _firstLoadedAt = node.Time.Now;
            _loaded |= SlotSet.Of([slot]) - _stored;
        }
    }

    /// <summary>Drops the entries that are left over from a former role in a slot, without the delay.</summary>
    public void DropLeftovers(int slot)
    {
        if (!Volatile.Read(ref _leftovers).Contains(slot)) return;
        using (_lock.Enter()) _leftovers -= Drop(_leftovers & SlotSet.Of([slot]));
    }

    /// <summary>Drops the entries that are left over from former roles, after a shorter delay.</summary>
    public void DropLeftoversEarly()
    {
        using (_lock.Enter())
        {
            if (node.Time.Now - _lastRoleEndedAt >= ShortDelay) _leftovers -= Drop(_leftovers);
        }
    }

    /// <summary>Drops the entries whose delay has passed, and all entries once this node has lost its name.</summary>
    public void Tick()
    {
        // The members record a node's missed removals by its name, so they cannot tell this node what it misses now.
        ClusterView view = views.Current;
        bool hasLostName =
            view.States.IsCutOff && views.LocalState.Discovery.ConflictingMember?.Name == view.Self.Name;
        using (_lock.Enter())
        {
            if (hasLostName && !_hasLostName) Drop(SlotSet.All);
            _hasLostName = hasLostName;
            long dueSince = node.Time.Now - (long)views.OldViewTimeout.TotalMilliseconds;
            if (_lastRoleEndedAt <= dueSince) _leftovers -= Drop(_leftovers);
            if (_firstLoadedAt <= dueSince) _loaded -= Drop(_loaded);
        }
    }

    // Invalidates the entries of the slots, and returns the slots.
    private SlotSet Drop(SlotSet slots)
    {
        if (!slots.IsEmpty) watermarks.RaiseSlots(slots, node.Clock.Next());
        return slots;
    }
}
