using System.Collections.Immutable;
using Pinyon.Messages;
using Pinyon.Placement;

namespace Pinyon.Views.Slots;

/// <summary>
/// An immutable snapshot of this node's role in each slot, by which requests are served, redirected and replicated.
/// Only <c>SlotStateMachine</c> creates snapshots after the first, and it describes the roles.
/// </summary>
/// <param name="Served">The slots that this node serves as their current owner.</param>
/// <param name="Importing">The slots that this node should own, but does not serve yet.</param>
internal sealed record SlotStates(SlotSet Served, SlotSet Importing)
{
    /// <summary>The slots that this node has stopped serving in order to transfer them.</summary>
    public SlotSet Sealed { get; init; } = SlotSet.Empty;

    /// <summary>The slots whose entries this node is sending to their owner, because the owner may lack them.</summary>
    public SlotSet Draining { get; init; } = SlotSet.Empty;

    /// <summary>The slots that this node claims but does not serve, because it may have missed their writes.</summary>
    public SlotSet Suspended { get; init; } = SlotSet.Empty;

    /// <inheritdoc cref="SlotStatus.Yielded"/>
    public SlotSet Yielded { get; init; } = SlotSet.Empty;

    /// <inheritdoc cref="Topology.Outdated"/>
    public MemberSet Outdated { get; init; } = MemberSet.Empty;

    /// <summary>
    /// The slots that this node is handing over to other members, whether or not it still serves them.
    /// </summary>
    public SlotSet Migrating { get; init; } = SlotSet.Empty;

    /// <summary>The slots whose entries this node retains.</summary>
    public ReplicaSlots Stored { get; init; } = ReplicaSlots.Empty;

    /// <summary>The slots of which this node has a complete copy.</summary>
    public SlotSet Complete { get; init; } = SlotSet.Empty;

    /// <summary>
    /// Whether this node has started and has yet to hear from some member, which may own or store any slot.
    /// </summary>
    public bool IsJoining { get; init; }

    /// <summary>
    /// Whether this node is cut off from most of its cluster. It then keeps its roles, but serves no caller.
    /// </summary>
    public bool IsCutOff { get; init; }

    /// <summary>The served slots in which this node applies no updates, or null if there are none.</summary>
    public BlockedUpdates? BlockedUpdates { get; init; }

    /// <summary>The members that have fallen silent, and that updates wait for, here or at another member.</summary>
    public MemberSet Awaited { get; init; } = MemberSet.Empty;

    /// <summary>The roles of the other members.</summary>
    public ImmutableArray<PeerSlots> Peers { get; init; } = [];

    /// <summary>The members to which this node replicates any slot.</summary>
    public PeerSlots[] Recipients => field ??= FindRecipients();

    private Dictionary<string, PeerSlots> PeersByName =>
        field ??= Peers.ToDictionary(peer => peer.Member.Name, StringComparer.Ordinal);

    /// <summary>Returns the roles of the member with the given name, or null if this node knows none.</summary>
    public PeerSlots? FindPeer(string name) => PeersByName.GetValueOrDefault(name);

    public bool Equals(SlotStates? other) =>
        other is not null
        && (Served, Importing, Sealed, Draining).Equals((other.Served, other.Importing, other.Sealed, other.Draining))
        && (Migrating, Stored, Complete).Equals((other.Migrating, other.Stored, other.Complete))
        && (Suspended, Yielded, Outdated).Equals((other.Suspended, other.Yielded, other.Outdated))
        && (IsJoining, BlockedUpdates, Awaited).Equals((other.IsJoining, other.BlockedUpdates, other.Awaited))
        && IsCutOff == other.IsCutOff
        && Peers.SequenceEqual(other.Peers);

    public override int GetHashCode() => Served.GetHashCode();

    private PeerSlots[] FindRecipients() => [.. Peers.Where(peer => !peer.Outgoing.Any.IsEmpty)];
}
