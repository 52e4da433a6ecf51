using Pinyon.Cluster;
using Pinyon.Entries;
using Pinyon.Routing;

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

    private readonly Lock _lock = new();
    private readonly List<Leftover> _leftovers = [];
    private SlotSet _stored = SlotSet.Empty;

    /// <summary>Sets the slots whose entries are retained. Call it before a view with new slots is published.</summary>
    public void SetStoredSlots(SlotSet stored)
    {
        lock (_lock)
        {
            for (int i = 0; i < _leftovers.Count; i++)
            {
                Leftover leftover = _leftovers[i];
                if (!leftover.IsFallbackLoad) watermarks.RaiseSlots(leftover.Slots & stored, node.Clock.Next());
                _leftovers[i] = leftover with { Slots = leftover.Slots - stored };
            }

            SlotSet lost = _stored - stored;
            if (!lost.IsEmpty) _leftovers.Add(new Leftover(lost, node.Time.Now, IsFallbackLoad: false));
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
        lock (_lock)
        {
            if (_stored.Contains(slot)) return;
            int index = _leftovers.FindIndex(static leftover => leftover.IsFallbackLoad);
            if (index < 0) _leftovers.Add(new Leftover(SlotSet.Of([slot]), node.Time.Now, IsFallbackLoad: true));
            else _leftovers[index] = _leftovers[index] with { Slots = _leftovers[index].Slots | SlotSet.Of([slot]) };
        }
    }

    /// <summary>Drops the entries that are left over from a former role in a slot, without the delay.</summary>
    public void DropLeftovers(int slot)
    {
        if (Volatile.Read(ref _stored).Contains(slot)) return;
        lock (_lock)
        {
            for (int i = 0; i < _leftovers.Count; i++)
            {
                Leftover leftover = _leftovers[i];
                if (leftover.IsFallbackLoad || !leftover.Slots.Contains(slot)) continue;
                var dropped = SlotSet.Of([slot]);
                watermarks.RaiseSlots(dropped, node.Clock.Next());
                _leftovers[i] = leftover with { Slots = leftover.Slots - dropped };
            }
        }
    }

    /// <summary>Drops the entries whose delay has passed.</summary>
    public void Tick()
    {
        lock (_lock)
        {
            long dueSince = node.Time.Now - (long)views.OldViewTimeout.TotalMilliseconds;
            while (_leftovers is [var oldest, ..] && oldest.Since <= dueSince)
            {
                watermarks.RaiseSlots(oldest.Slots, node.Clock.Next());
                _leftovers.RemoveAt(0);
            }
        }
    }

    private sealed record Leftover(SlotSet Slots, long Since, bool IsFallbackLoad);
}
