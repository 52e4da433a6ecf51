using System.Collections.Immutable;
using Pinyon.Routing;

namespace Pinyon.Cluster.Slots;

/// <summary>
/// An immutable map from each slot to its <see cref="SlotState"/> on this node, for one cluster view.
/// </summary>
internal sealed class SlotStates
{
    // The slot table names each slot's assigned owner. The current owner is the member that serves the slot and has all
    // of its entries. When the two differ, the current owner sends the entries to the assigned owner and then transfers
    // the slot (see SlotGives and SlotTakes):
    //
    //              assigned to this node                  transferred here, or no member serves it
    //   Remote ─────────────────────────► Importing ──────────────────────────────────────► Serving
    //      ▲                                                                                   │
    //      └───────────────────────────── Migrated ◄───────────────────────────────────────────┘
    //        earlier requests have finished            this node transfers the slot
    //
    // The state determines how a request for the slot is handled:
    //
    //   Serving     Served, regardless of the slot table.
    //   Importing   Redirected to the current owner if known; otherwise to this node, which means "retry shortly".
    //   Migrated    Redirected, even if it was redirected before, because only the new owner has all entries.
    //   Remote      Redirected to the assigned owner. A request that was redirected before is served here, unless
    //               the slot may be migrating.
    //
    // After a network partition, a slot can have several current owners. If only some of them have sent their entries
    // when the slot is reassigned again, this node starts serving the slot. The entries that it has received exist
    // nowhere else, and must be migrated onward.

    private readonly SlotSet _held;
    private readonly SlotSet _awaited;
    private readonly SlotSet _given;

    /// <summary>
    /// The importing slots for which this node already has some entries, either from one of several current owners or
    /// from serving as a fallback node.
    /// </summary>
    private readonly SlotSet _parts;

    /// <summary>
    /// The known current owners of slots that are not served by their assigned owner. Usually empty or very short.
    /// </summary>
    private readonly ImmutableArray<(Member Holder, SlotSet Slots)> _holders;

    /// <summary>Creates the slot states for a node's first view.</summary>
    /// <param name="slots">The slot table.</param>
    /// <param name="self">This node's index in the slot table, or a negative number if it owns no slots.</param>
    /// <param name="first">
    /// The initial state of the slots assigned to this node: <see cref="SlotState.Held"/> or
    /// <see cref="SlotState.Awaited"/>.
    /// </param>
    public SlotStates(SlotTable slots, int self, SlotState first)
    {
        SlotSet own = slots.At(self, rank: 0);
        _held = first is SlotState.Held ? own : SlotSet.Empty;
        _awaited = first is SlotState.Awaited ? own : SlotSet.Empty;
        _given = _parts = Spare = SlotSet.Empty;
        _holders = [];
    }

    private SlotStates(
        SlotSet held,
        SlotSet awaited,
        SlotSet given,
        SlotSet parts,
        SlotSet spare,
        ImmutableArray<(Member, SlotSet)> holders)
    {
        _held = held;
        _awaited = awaited;
        _given = given;
        _parts = parts & awaited;
        _holders = holders;
        Spare = spare - held - awaited;
    }

    /// <summary>
    /// The slots for which this node is a spare replica: it was a replica until a membership change moved it down the
    /// preference list. It retains their entries temporarily, even in groups whose replica count no longer covers its
    /// rank.
    /// </summary>
    public SlotSet Spare { get; }

    public SlotState this[int slot]
    {
        get
        {
            if (_held.Contains(slot)) return SlotState.Held;
            if (_awaited.Contains(slot)) return SlotState.Awaited;
            return _given.Contains(slot) ? SlotState.Given : SlotState.Others;
        }
    }

    /// <summary>Returns true if this node currently serves the slot.</summary>
    public bool IsHeld(int slot) => _held.Contains(slot);

    /// <summary>
    /// Returns the member that is known to serve the slot in spite of the slot table, as during a migration, or null if
    /// none is known.
    /// </summary>
    public Member? HolderOf(int slot)
    {
        foreach ((Member holder, SlotSet slots) in _holders)
        {
            if (slots.Contains(slot)) return holder;
        }

        return null;
    }

    /// <summary>Returns all slots that are in the given state.</summary>
    public SlotSet In(SlotState state) => state switch
    {
        SlotState.Held => _held,
        SlotState.Awaited => _awaited,
        SlotState.Given => _given,
        _ => SlotSet.All - _held - _awaited - _given,
    };

    /// <summary>
    /// Returns the slot states for the next view, after a membership change. Newly assigned slots become importing
    /// slots, and served slots stay served until they are migrated.
    /// </summary>
    /// <param name="slots">The slot table of the next view.</param>
    /// <param name="self">This node's index in that table, or a negative number if it owns no slots.</param>
    /// <param name="displaced">The slots for which this node becomes a spare replica (see <see cref="Spare"/>).</param>
    public SlotStates Follow(SlotTable slots, int self, SlotSet displaced)
    {
        SlotSet own = slots.At(self, rank: 0);
        SlotSet lost = _awaited - own;
        return new SlotStates(
            held: _held | (lost & _parts),
            awaited: own - _held,
            given: (_given - own) | (lost - _parts),
            _parts,
            Spare | displaced,
            holders: []);
    }

    /// <summary>
    /// Returns a copy that marks <paramref name="slots"/> as partly imported. After a network partition a slot can have
    /// several current owners, and only some of them have sent their entries so far.
    /// </summary>
    public SlotStates WithPartOf(SlotSet slots) =>
        slots.IsEmpty ? this : new SlotStates(_held, _awaited, _given, _parts | slots, Spare, _holders);

    /// <summary>Returns a copy in which this node is no longer a spare replica for <paramref name="slots"/>.</summary>
    public SlotStates WithoutSpare(SlotSet slots) =>
        (slots & Spare).IsEmpty ? this : new SlotStates(_held, _awaited, _given, _parts, Spare - slots, _holders);

    /// <summary>Returns a copy in which <paramref name="slots"/> have the given state.</summary>
    /// <param name="slots">The slots to change.</param>
    /// <param name="state">The new state of the slots.</param>
    /// <param name="holder">The other member that currently serves the slots, if known.</param>
    public SlotStates With(SlotSet slots, SlotState state, Member? holder = null)
    {
        if (slots.IsEmpty) return this;
        IEnumerable<(Member, SlotSet)> others = _holders
            .Select(each => (each.Holder, each.Slots - slots))
            .Where(each => !each.Item2.IsEmpty);
        return new SlotStates(
            state is SlotState.Held ? _held | slots : _held - slots,
            state is SlotState.Awaited ? _awaited | slots : _awaited - slots,
            state is SlotState.Given ? _given | slots : _given - slots,
            _parts,
            Spare,
            holder is null ? [.. others] : [.. others, (holder, slots)]);
    }
}
