using Pinyon.Cluster;

namespace Pinyon.Handoff;

/// <summary>The slots that this node is bringing to other members now, and every write with them.</summary>
internal sealed class CurrentMoves
{
    private SlotMoves? _all;

    /// <summary>Null: there are none.</summary>
    public SlotMoves? All
    {
        get => Volatile.Read(ref _all);
        set => Volatile.Write(ref _all, value);
    }

    /// <summary>The member that a slot is being brought to; null: it is not moving.</summary>
    public MemberLink? NextHolderOf(int slot) => All?.NextHolderOf(slot);
}
