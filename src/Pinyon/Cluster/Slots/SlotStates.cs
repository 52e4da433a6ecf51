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
    // the slot (see SlotMigrator and SlotImporter):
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

    private readonly SlotSet _serving;
    private readonly SlotSet _importing;
    private readonly SlotSet _migrated;

    /// <summary>
    /// The slots that this node is importing and for which it already has some entries. It received them from one of
    /// several members that serve the slot after a network partition, or stored them as a fallback node.
    /// </summary>
    private readonly SlotSet _partlyImported;

    /// <summary>
    /// The known current owners of slots that are not served by their assigned owner. Usually empty or very short.
    /// </summary>
    private readonly ImmutableArray<(Member Owner, SlotSet Slots)> _currentOwners;

    /// <summary>Creates the slot states for a node's first view.</summary>
    /// <param name="slots">The slot table.</param>
    /// <param name="self">This node's index in the slot table, or a negative number if it owns no slots.</param>
    /// <param name="initialState">
    /// The initial state of the slots assigned to this node: <see cref="SlotState.Serving"/> or
    /// <see cref="SlotState.Importing"/>.
    /// </param>
    public SlotStates(SlotTable slots, int self, SlotState initialState)
    {
        SlotSet assigned = slots.SlotsAtRank(self, rank: 0);
        _serving = initialState is SlotState.Serving ? assigned : SlotSet.Empty;
        _importing = initialState is SlotState.Importing ? assigned : SlotSet.Empty;
        _migrated = _partlyImported = SpareSlots = SlotSet.Empty;
        _currentOwners = [];
    }

    private SlotStates(
        SlotSet serving,
        SlotSet importing,
        SlotSet migrated,
        SlotSet partlyImported,
        SlotSet spare,
        ImmutableArray<(Member, SlotSet)> currentOwners)
    {
        _serving = serving;
        _importing = importing;
        _migrated = migrated;
        _partlyImported = partlyImported & importing;
        _currentOwners = currentOwners;
        SpareSlots = spare - serving - importing;
    }

    /// <summary>
    /// The slots for which this node was a replica until a membership change gave that role to another member. This
    /// node retains their entries as spare replicas until the new replica has received them.
    /// </summary>
    public SlotSet SpareSlots { get; }

    public SlotState this[int slot]
    {
        get
        {
            if (_serving.Contains(slot)) return SlotState.Serving;
            if (_importing.Contains(slot)) return SlotState.Importing;
            return _migrated.Contains(slot) ? SlotState.Migrated : SlotState.Remote;
        }
    }

    /// <summary>Returns true if this node currently serves the slot.</summary>
    public bool IsServing(int slot) => _serving.Contains(slot);

    /// <summary>
    /// Returns the member that is known to serve the slot although the slot table assigns it to another member, as
    /// during a migration. Returns null if no such member is known.
    /// </summary>
    public Member? FindCurrentOwner(int slot)
    {
        foreach ((Member currentOwner, SlotSet slots) in _currentOwners)
        {
            if (slots.Contains(slot)) return currentOwner;
        }

        return null;
    }

    /// <summary>Returns all slots that are in the given state.</summary>
    public SlotSet GetSlots(SlotState state) => state switch
    {
        SlotState.Serving => _serving,
        SlotState.Importing => _importing,
        SlotState.Migrated => _migrated,
        _ => SlotSet.All - _serving - _importing - _migrated,
    };

    /// <summary>
    /// Returns the slot states for the next view, after a membership change. Newly assigned slots become importing
    /// slots, and served slots stay served until they are migrated.
    /// </summary>
    /// <param name="slots">The slot table of the next view.</param>
    /// <param name="self">This node's index in that table, or a negative number if it owns no slots.</param>
    /// <param name="displaced">
    /// The slots for which this node becomes a spare replica (see <see cref="SpareSlots"/>).
    /// </param>
    public SlotStates WithSlotTable(SlotTable slots, int self, SlotSet displaced)
    {
        SlotSet assigned = slots.SlotsAtRank(self, rank: 0);
        SlotSet unassigned = _importing - assigned;
        return new SlotStates(
            serving: _serving | (unassigned & _partlyImported),
            importing: assigned - _serving,
            migrated: (_migrated - assigned) | (unassigned - _partlyImported),
            _partlyImported,
            SpareSlots | displaced,
            currentOwners: []);
    }

    /// <summary>
    /// Returns a copy that marks <paramref name="slots"/> as partly imported, which means that this node has some of
    /// their entries but not all. That happens when several members serve a slot after a network partition, and only
    /// some of them have sent their entries.
    /// </summary>
    public SlotStates WithPartlyImported(SlotSet slots) =>
        slots.IsEmpty
            ? this
            : new SlotStates(_serving, _importing, _migrated, _partlyImported | slots, SpareSlots, _currentOwners);

    /// <summary>Returns a copy in which <paramref name="slots"/> are removed from <see cref="SpareSlots"/>.</summary>
    public SlotStates WithoutSpare(SlotSet slots) =>
        (slots & SpareSlots).IsEmpty
            ? this
            : new SlotStates(_serving, _importing, _migrated, _partlyImported, SpareSlots - slots, _currentOwners);

    /// <summary>Returns a copy in which <paramref name="slots"/> have the given state.</summary>
    /// <param name="slots">The slots to change.</param>
    /// <param name="state">The new state of the slots.</param>
    /// <param name="currentOwner">The other member that currently serves the slots, if known.</param>
    public SlotStates With(SlotSet slots, SlotState state, Member? currentOwner = null)
    {
        if (slots.IsEmpty) return this;
        IEnumerable<(Member, SlotSet)> others = _currentOwners
            .Select(each => (each.Owner, each.Slots - slots))
            .Where(each => !each.Item2.IsEmpty);
        return new SlotStates(
            state is SlotState.Serving ? _serving | slots : _serving - slots,
            state is SlotState.Importing ? _importing | slots : _importing - slots,
            state is SlotState.Migrated ? _migrated | slots : _migrated - slots,
            _partlyImported,
            SpareSlots,
            currentOwner is null ? [.. others] : [.. others, (currentOwner, slots)]);
    }
}
