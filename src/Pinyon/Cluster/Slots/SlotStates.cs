using System.Collections.Immutable;
using Pinyon.Routing;

namespace Pinyon.Cluster.Slots;

/// <summary>Immutable: what this node is to each slot in one view.</summary>
internal sealed class SlotStates
{
    // The table says who shall own a slot; its holder serves it, and has all of it. When the two differ, the holder
    // brings everything to the owner, and then gives it the slot (SlotGives, SlotTakes):
    //
    //            the table gives it to this node              its holder gives it, or no member has it
    //   other's ───────────────────────────────► awaited ───────────────────────────────► held
    //      ▲                                                                                │  this node gives it
    //      └──────────────────────────────────── given ◄────────────────────────────────────┘  to the next holder
    //        when no request of before is under way
    //
    //   held      answered, whatever the table says
    //   awaited   moved, to the holder as far as it is known; else to this node itself, which means "in a moment"
    //   given     moved, also if the request is final: the next holder has all, and this node what is left
    //   other's   moved to the owner by the table; answered if the request is final (R1), unless it may be on its way
    //
    // After a split several members hold a slot. If one of them has brought what it had, and the table names another
    // owner before the others have, this node holds the slot: what was brought is nowhere else, and has to go on.

    private readonly SlotSet _held, _awaited, _given;

    /// <summary>Awaited slots of which one of several holders has brought what it had, or for which this node has
    /// stood in.</summary>
    private readonly SlotSet _parts;

    /// <summary>Slots that other members hold than the table says, as far as these are known: few, if any.</summary>
    private readonly ImmutableArray<(Member Holder, SlotSet Slots)> _holders;

    /// <summary>The states in the first view of a node.</summary>
    /// <param name="slots">The table.</param>
    /// <param name="self">The place of this node in it; negative if it owns nothing.</param>
    /// <param name="first">Its own slots are held, or awaited.</param>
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
        (_held, _awaited, _given, _parts, _holders) = (held, awaited, given, parts & awaited, holders);
        Spare = spare - held - awaited;
    }

    /// <summary>Slots in whose order this node has moved back from a replica's place. It keeps their entries for now,
    /// also in groups that have fewer replicas than its new place needs (R9).</summary>
    public SlotSet Spare { get; }

    public SlotState this[int slot] =>
        _held.Contains(slot) ? SlotState.Held
        : _awaited.Contains(slot) ? SlotState.Awaited
        : _given.Contains(slot) ? SlotState.Given
        : SlotState.Others;

    /// <summary>Whether this node answers for a slot.</summary>
    public bool IsHeld(int slot) => _held.Contains(slot);

    /// <summary>The member that holds a slot although the table names another one; null: none is known.</summary>
    public Member? HolderOf(int slot)
    {
        foreach ((Member holder, SlotSet slots) in _holders)
        {
            if (slots.Contains(slot)) return holder;
        }

        return null;
    }

    /// <summary>All slots in a state.</summary>
    public SlotSet In(SlotState state) => state switch
    {
        SlotState.Held => _held,
        SlotState.Awaited => _awaited,
        SlotState.Given => _given,
        _ => SlotSet.All - _held - _awaited - _given,
    };

    /// <summary>The states after members have changed.</summary>
    /// <param name="slots">The next table.</param>
    /// <param name="self">The place of this node in it; negative if it owns nothing.</param>
    /// <param name="displaced">Slots that become <see cref="Spare"/>.</param>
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

    /// <summary>The same after one of several holders has brought what it had of some awaited slots.</summary>
    public SlotStates WithPartOf(SlotSet slots) =>
        slots.IsEmpty ? this : new SlotStates(_held, _awaited, _given, _parts | slots, Spare, _holders);

    /// <summary>The same after some slots have ceased to be <see cref="Spare"/>.</summary>
    public SlotStates WithoutSpare(SlotSet slots) =>
        (slots & Spare).IsEmpty ? this : new SlotStates(_held, _awaited, _given, _parts, Spare - slots, _holders);

    /// <summary>The same with some slots in another state.</summary>
    /// <param name="slots">The slots.</param>
    /// <param name="state">Their state.</param>
    /// <param name="holder">The member that holds them, if it is another one and known.</param>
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
