using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using Pinyon.Messages;
using Pinyon.Placement;
using Pinyon.ReadLeases;
using Pinyon.Views.Slots;

namespace Pinyon.Views;

/// <summary>
/// An immutable snapshot of the cluster as this node sees it: the members, the owner of each slot, and the links to the
/// other members.
/// </summary>
/// <remarks>
/// <para>
/// Each slot has a preference list, which ranks the members. Rank 0 is the assigned owner. The following ranks store
/// the replicas, and serve as fallback nodes while the members before them are unreachable.
/// </para>
/// <para>
/// The member that serves a slot now is its current owner. It differs from the assigned owner until the slot has been
/// migrated (see <see cref="SlotStates"/>). Only the reachability of the links changes during a view's life.
/// </para>
/// </remarks>
internal sealed class ClusterView
{
    /// <summary>
    /// The maximum number of fallback nodes that are tried, in order, when a slot's owner is unreachable.
    /// </summary>
    public const int MaxFallbackNodes = 3;

    private readonly MembershipSnapshot _owners;
    private readonly ImmutableArray<MemberLink?> _links;
    private readonly int _selfIndex;

    /// <summary>Creates a view from a slot table and the links to the other members.</summary>
    /// <param name="self">This node. If the membership no longer lists this node, no slots are assigned to it.</param>
    /// <param name="slots">The slot table, which assigns each slot to a member.</param>
    /// <param name="links">
    /// One link for each member of the slot table, in the table's order. The entry for this node is null.
    /// </param>
    /// <param name="states">The state of each slot on this node.</param>
    public ClusterView(Member self, SlotTable slots, ImmutableArray<MemberLink?> links, SlotStates states)
    {
        _owners = slots.Members;
        _links = links;
        _selfIndex = _owners.IndexOf(self.Name);
        Self = self;
        Slots = slots;
        States = states;
        ServedSlots = states.IsCutOff ? SlotSet.Empty : states.Served;
        Links = [.. links.OfType<MemberLink>()];
    }

    public Member Self { get; }

    public SlotTable Slots { get; }

    /// <summary>
    /// The state of each slot on this node: which slots it serves and stores, and which members serve the others.
    /// </summary>
    public SlotStates States { get; }

    /// <summary>The component that decides which slots this node serves, or null in a view without one.</summary>
    public ISlotCoordinator? Coordinator { get; init; }

    /// <summary>Detects this node's pauses, or is null if no other member could take a slot over.</summary>
    public PauseDetector? Pauses { get; init; }

    /// <summary>
    /// The ring checksum, a hash of the slot table. Members with the same checksum agree on the assigned owner of every
    /// slot.
    /// </summary>
    public ulong RingChecksum => Slots.RingChecksum;

    /// <summary>The members that own slots, sorted by name.</summary>
    public ImmutableArray<Member> Members => _owners.Members;

    /// <summary>The links to all other members.</summary>
    public ImmutableArray<MemberLink> Links { get; }

    /// <summary>The slots that this node currently serves to callers. A node that is cut off serves none.</summary>
    public SlotSet ServedSlots { get; }

    /// <summary>
    /// The slots that the slot table assigns to this node. Some of them may not have been imported yet.
    /// </summary>
    public SlotSet AssignedSlots => Slots.SlotsAtRank(_selfIndex, rank: 0);

    /// <summary>Whether the exit of a member that updates depend on is likely to unblock them in a moment.</summary>
    public bool ExpectsExit => States.Awaited.Names.Any(name => FindLink(name) is { MayHaveExited: true });

    /// <summary>The slots that another member serves instead of their assigned owner.</summary>
    private SlotSet DisplacedSlots => field ??= GetDisplacedSlots();

    /// <summary>Returns the number of links that are in the given state.</summary>
    public int CountLinks(LinkState state) => Links.Count(link => link.State == state);

    /// <summary>Returns true if this node currently serves the slot. Right after a pause, it serves none.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool IsServing(int slot) => ServedSlots.Contains(slot) && !IsOutdatedByPause();

    /// <summary>Returns whether this process has been paused, so that its slots may have other owners.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool IsOutdatedByPause() => Pauses?.HasUnhandledPause() is true;

    /// <summary>Returns whether this node serves the slots of all keys.</summary>
    public bool IsServingAll(ReadOnlySpan<CacheKey> keys)
    {
        foreach (ref readonly CacheKey key in keys)
        {
            if (!IsServing(key.Slot)) return false;
        }

        return true;
    }

    /// <summary>
    /// Returns true if this node only stands in for the slot's owner, so that its entries may be incomplete or stale.
    /// That is the case if this node is not the slot's current owner, or if the assigned owner is unreachable.
    /// </summary>
    public bool IsServingAsFallback(int slot) => !IsServing(slot) || GetOwnerLink(slot) is { State: LinkState.Down };

    /// <summary>
    /// Returns true if a read of the slot must be redirected to another member instead of being served here. Writes are
    /// checked by <c>FallbackWritePolicy</c>.
    /// </summary>
    /// <param name="slot">The slot of the requested key.</param>
    /// <param name="header">The request header, which states whether it addresses this node as a fallback node.</param>
    /// <param name="moved">
    /// The reply, which names the member to contact. Set only if the method returns true.
    /// </param>
    public bool ShouldRedirect(int slot, in PeerHeader header, out PeerResult moved)
    {
        bool shouldRedirect = !IsServing(slot) && !ServesFallbackReads(slot, header.FallbackRank);
        moved = shouldRedirect ? CreateRedirect(slot, header) : default;
        return shouldRedirect;
    }

    /// <summary>
    /// Returns the reply to a request that this node does not serve: <see cref="PeerStatus.Moved"/>, or
    /// <see cref="PeerStatus.TryAgain"/> if this node is itself the member to ask.
    /// </summary>
    public PeerResult CreateRedirect(int slot, in PeerHeader header)
    {
        if (States.IsCutOff) return RedirectPastSelf(slot, header.FallbackRank);
        int rank = ChooseTarget(slot, out MemberLink? link);
        Member? owner = FindOtherOwner(slot);
        Member next = owner is not null && FindLink(owner.Name) is null ? owner : link?.Member ?? Self;

        // A caller that has already tried another member may know more than this node, for example of a failure.
        if (header.IsRedirected || header.FallbackRank > 0) Coordinator?.Recheck(next);

        // A caller that cannot reach the assigned owner goes to the member that will take the slot over.
        if (header.FallbackRank > 0 && owner is null && FindCompleteCopy(slot, header.FallbackRank) is { } heir)
        {
            next = heir;
            rank = GetFallbackRank(slot, FindLink(heir.Name));
        }

        return new PeerResult(next.Name == Self.Name ? PeerStatus.TryAgain : PeerStatus.Moved, Owner: next)
        {
            Detail = rank > 0 ? new FallbackRedirect(rank) : null,
        };
    }

    /// <summary>Returns the member to which the slot table assigns the slot.</summary>
    public Member GetAssignedOwner(int slot) => Members[Slots.OwnerOf(slot)];

    /// <summary>Returns true if the slot table assigns the slot to this node.</summary>
    public bool IsAssignedOwner(int slot) => Slots.OwnerOf(slot) == _selfIndex;

    /// <summary>Returns the slots that the slot table assigns to the member behind <paramref name="link"/>.</summary>
    public SlotSet GetSlotsAssignedTo(MemberLink link) => Slots.SlotsAtRank(_links.IndexOf(link), rank: 0);

    /// <summary>The served slots that this node has taken over from an assigned owner that has failed.</summary>
    public SlotSet FallbackSlots => Links
        .Where(link => link is { State: LinkState.Down, IsLeaving: false })
        .Aggregate(SlotSet.Empty, (slots, link) => slots | (GetSlotsAssignedTo(link) & ServedSlots));

    /// <summary>
    /// Returns the member that currently serves the slot, as far as this node knows. During a migration it differs from
    /// the assigned owner.
    /// </summary>
    public Member GetCurrentOwner(int slot) =>
        IsServing(slot) ? Self : FindOtherOwner(slot) ?? GetAssignedOwner(slot);

    /// <summary>Returns the slots whose current owner is the link's member, or none if the link is retired.</summary>
    public SlotSet GetSlotsOwnedBy(MemberLink link)
    {
        if (FindLink(link.Member.Name) != link) return SlotSet.Empty;
        SlotSet served = GetSlotsServedBy(link.Member.Name);
        return (GetSlotsAssignedTo(link) - DisplacedSlots) | (served & DisplacedSlots);
    }

    /// <summary>
    /// Returns the slots whose current owner is another process than in an earlier view. A node that becomes cut off
    /// knows no slot's owner.
    /// </summary>
    public SlotSet GetSlotsMovedSince(ClusterView before)
    {
        if (States.IsCutOff && !before.States.IsCutOff) return SlotSet.All;
        SlotSet own = ServedSlots ^ before.ServedSlots;
        if (Slots != before.Slots)
        {
            IEnumerable<MemberLink> links = Links.Union(before.Links);
            return own | SlotSet.Union(links, link => GetSlotsOwnedBy(link) ^ before.GetSlotsOwnedBy(link));
        }

        // Most views change only the claims of a few members, which is much cheaper to compare.
        IEnumerable<string> peers = States.Peers.Concat(before.States.Peers).Select(peer => peer.Member.Name);
        var claims = SlotSet.Union(peers.Distinct(), name => GetSlotsServedBy(name) ^ before.GetSlotsServedBy(name));
        return own | ((claims & (DisplacedSlots | before.DisplacedSlots)) - ServedSlots);
    }

    /// <summary>Returns the link to the slot's assigned owner, or null if the slot is assigned to this node.</summary>
    public MemberLink? GetOwnerLink(int slot) => _links[Slots.OwnerOf(slot)];

    /// <summary>
    /// Chooses the member to which a request for the slot is sent: the current owner or, if that member is unreachable,
    /// the first reachable fallback node in the slot's preference list.
    /// </summary>
    /// <param name="slot">The slot of the requested key.</param>
    /// <param name="link">The link to the chosen member, or null if this node is chosen.</param>
    /// <returns>
    /// The fallback node's rank in the preference list, or 0 if the owner is chosen. The owner is also chosen when all
    /// fallback nodes are unreachable.
    /// </returns>
    public int ChooseTarget(int slot, out MemberLink? link)
    {
        link = null;
        MemberLink? assigned = GetOwnerLink(slot);
        bool isAssignedDown = assigned is { State: LinkState.Down };
        if (IsServing(slot)) return isAssignedDown ? GetFallbackRank(slot, link: null) : 0;

        link = FindOtherOwner(slot) is { } other ? FindLink(other.Name) : null;
        if (link is { State: not LinkState.Down }) return isAssignedDown ? GetFallbackRank(slot, link) : 0;

        int rank = isAssignedDown ? FindFallbackRank(slot) : 0;
        link = GetLinkAtRank(slot, rank);
        return rank;
    }

    /// <summary>
    /// Returns the rank of the slot's first fallback node that is not down, or 0 if there is no such node.
    /// </summary>
    public int FindFallbackRank(int slot)
    {
        for (int rank = 1; rank <= MaxFallbackNodes && rank < Members.Length; rank++)
        {
            if (GetLinkAtRank(slot, rank) is not { State: LinkState.Down }) return rank;
        }

        return 0;
    }

    /// <summary>
    /// Returns the link to the member at <paramref name="rank"/> in the slot's preference list, or null if that member
    /// is this node.
    /// </summary>
    public MemberLink? GetLinkAtRank(int slot, int rank) => _links[Slots.MemberAt(slot, rank)];

    /// <summary>
    /// Returns the links to the members that precede this node in the slot's preference list, at most
    /// <paramref name="rank"/> of them.
    /// </summary>
    public IEnumerable<MemberLink> GetPrecedingLinks(int slot, int rank = MaxFallbackNodes)
    {
        for (int before = 0; before < rank && before < Members.Length; before++)
        {
            if (GetLinkAtRank(slot, before) is not { } link) yield break;
            yield return link;
        }
    }

    /// <summary>
    /// Returns true if this node is the slot's fallback node at <paramref name="rank"/> of the preference list. Rank 0,
    /// the owner, is never a fallback node.
    /// </summary>
    public bool IsFallbackNode(int slot, int rank) =>
        rank is > 0 and <= MaxFallbackNodes && _selfIndex >= 0 && Slots.MemberAt(slot, rank) == _selfIndex;

    /// <summary>
    /// Returns the link to the member with the given name, or null if the name is unknown or is this node's own.
    /// </summary>
    public MemberLink? FindLink(string name)
    {
        int index = _owners.IndexOf(name);
        return index >= 0 ? _links[index] : null;
    }

    /// <summary>
    /// Returns the read lease that this node grants to the sender of a request. The lease permits the sender to keep
    /// the results in its near cache.
    /// </summary>
    /// <param name="header">The request's header.</param>
    /// <param name="client">The sender's link if it is a client.</param>
    /// <returns>
    /// The lease, or null if the sender must not cache the results: this node cannot send it invalidations, the request
    /// was redirected or addresses this node as a fallback node, or this node is cut off or has been paused.
    /// </returns>
    public GrantedReadLease? FindReadLease(PeerHeader header, ClientNodeLink? client = null)
    {
        bool isRerouted = header.IsRedirected || header.FallbackRank > 0;
        if (!header.UsesNearCache || isRerouted || States.IsCutOff || IsOutdatedByPause()) return null;
        if (client is not null) return client.Lease;
        return FindLink(header.Sender) is { State: not LinkState.Down } link ? link.GrantedReadLease : null;
    }

    /// <summary>
    /// Returns the link to <paramref name="member"/> if this view knows the member under the same name and address.
    /// Returns null otherwise, and for this node itself.
    /// </summary>
    public MemberLink? FindLink(Member member) =>
        FindLink(member.Name) is { } link && link.Member.Address == member.Address ? link : null;

    /// <summary>
    /// Returns a copy of this view with different slot states. The members and the slot table are unchanged.
    /// </summary>
    public ClusterView With(SlotStates states, ISlotCoordinator? coordinator) =>
        new(Self, Slots, _links, states) { Coordinator = coordinator, Pauses = Pauses };

    // The caller may reach the members that this node has lost, so the states of this node's links do not matter.
    private PeerResult RedirectPastSelf(int slot, int firstRank)
    {
        for (int rank = firstRank; rank <= MaxFallbackNodes && rank < Members.Length; rank++)
        {
            if (GetLinkAtRank(slot, rank) is not { } link) continue;
            return new PeerResult(PeerStatus.Moved, Owner: link.Member)
            {
                Detail = rank > 0 ? new FallbackRedirect(rank) : null,
            };
        }

        return new PeerResult(PeerStatus.TryAgain, Owner: Self);
    }

    // Returns the member that serves a slot instead of its assigned owner, as far as this node knows.
    private Member? FindOtherOwner(int slot)
    {
        if (!DisplacedSlots.Contains(slot)) return null;
        foreach (PeerSlots peer in States.Peers)
        {
            if (peer.Served.Contains(slot)) return peer.Member;
        }

        return null;
    }

    private SlotSet GetSlotsServedBy(string member) => States.FindPeer(member)?.Served ?? SlotSet.Empty;

    private SlotSet GetDisplacedSlots()
    {
        var served = SlotSet.Union(States.Peers, peer => peer.Served);
        var servedByAssignedOwners = SlotSet.Union(
            States.Peers, peer => peer.Served & Slots.SlotsAtRank(_owners.IndexOf(peer.Member.Name), rank: 0));
        return served - servedByAssignedOwners;
    }

    // Returns a reachable member with a complete copy of a slot that this node lacks. The caller, who has addressed
    // this node at the given rank, cannot reach the members before that rank.
    private Member? FindCompleteCopy(int slot, int rank) => States.Complete.Contains(slot) ? null : States.Peers
        .FirstOrDefault(peer => peer.Complete.Contains(slot) && IsAlternative(peer.Member, slot, rank))?.Member;

    private bool IsAlternative(Member member, int slot, int rank) =>
        FindLink(member.Name) is { State: not LinkState.Down } link && !GetPrecedingLinks(slot, rank).Contains(link);

    // A fallback node answers reads from its own entries even before it has noticed the owner's failure, unless another
    // member serves the slot or has a better copy. A joining node cannot rule that out yet, so its callers retry.
    private bool ServesFallbackReads(int slot, int rank)
    {
        if (rank == 0 || States.IsJoining || States.IsCutOff) return false;
        if (States.Suspended.Contains(slot) || IsOutdatedByPause()) return false;
        if (FindOtherOwner(slot) is { } other && (FindLink(other.Name) is null || IsAlternative(other, slot, rank)))
        {
            return false;
        }

        return States.Complete.Contains(slot) || (IsFallbackNode(slot, rank) && FindCompleteCopy(slot, rank) is null);
    }

    // Returns the rank at which a member, or this node if the link is null, is addressed as a slot's fallback node.
    private int GetFallbackRank(int slot, MemberLink? link)
    {
        int rank = 1;
        while (rank < Math.Min(MaxFallbackNodes, Members.Length - 1) && GetLinkAtRank(slot, rank) != link) rank++;
        return rank;
    }

    /// <summary>
    /// Returns true if the latest reply of any member carried a ring checksum that differs from this view's. Resets the
    /// recorded checksums, so each reply is reported once.
    /// </summary>
    public bool TakeRingMismatch()
    {
        bool hasMismatch = false;
        foreach (MemberLink link in Links)
        {
            ulong ringChecksum = link.TakeRingChecksum();
            hasMismatch |= ringChecksum != 0 && ringChecksum != RingChecksum;
        }

        return hasMismatch;
    }
}
