using System.Collections.Immutable;
using Pinyon.Cluster.Slots;
using Pinyon.Messages;
using Pinyon.NearCaching.Leases;
using Pinyon.Routing;

namespace Pinyon.Cluster;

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
    /// <param name="liteMemberLinks">The links to the lite members, which own no slots.</param>
    /// <param name="states">The state of each slot on this node.</param>
    public ClusterView(
        Member self,
        SlotTable slots,
        ImmutableArray<MemberLink?> links,
        ImmutableArray<MemberLink> liteMemberLinks,
        SlotStates states)
    {
        _owners = slots.Members;
        _links = links;
        _selfIndex = _owners.IndexOf(self.Name);
        Self = self;
        Slots = slots;
        States = states;
        LiteMemberLinks = liteMemberLinks;
        Links = [.. links.OfType<MemberLink>(), .. liteMemberLinks];
    }

    public Member Self { get; }

    public SlotTable Slots { get; }

    /// <summary>
    /// The state of each slot on this node: served here, being imported, recently migrated, or remote.
    /// </summary>
    public SlotStates States { get; }

    /// <summary>
    /// The delay before this node serves redirected requests for slots that it does not own, which gives a pending
    /// membership change time to arrive. Null if the member list is static.
    /// </summary>
    public ConvergenceDelay? ConvergenceDelay { get; init; }

    /// <summary>
    /// The ring checksum, a hash of the slot table. Members with the same checksum agree on the assigned owner of every
    /// slot.
    /// </summary>
    public ulong RingChecksum => Slots.RingChecksum;

    /// <summary>The members that own slots, sorted by name. Lite members are not included.</summary>
    public ImmutableArray<Member> Members => _owners.Members;

    /// <summary>The links to all other members, including lite members.</summary>
    public ImmutableArray<MemberLink> Links { get; }

    /// <summary>The links to the lite members, which own no slots but may have near-cache entries.</summary>
    public ImmutableArray<MemberLink> LiteMemberLinks { get; }

    /// <summary>The slots that this node currently serves, and for which it has all entries.</summary>
    public SlotSet ServedSlots => States.GetSlots(SlotState.Serving);

    /// <summary>
    /// The slots that the slot table assigns to this node. Some of them may not have been imported yet.
    /// </summary>
    public SlotSet AssignedSlots => Slots.SlotsAtRank(_selfIndex, rank: 0);

    /// <summary>Returns the number of links that are in the given state.</summary>
    public int CountLinks(LinkState state) => Links.Count(link => link.State == state);

    /// <summary>
    /// Returns true if this node currently serves the slot, which implies that it has all of the slot's entries.
    /// </summary>
    public bool IsServing(int slot) => States.IsServing(slot);

    /// <summary>
    /// Returns true if this node only stands in for the slot's owner, so that its entries may be incomplete or stale.
    /// That is the case if this node is not the slot's current owner, or if the assigned owner is unreachable.
    /// </summary>
    public bool IsServingAsFallback(int slot) => !IsServing(slot) || GetOwnerLink(slot) is { State: LinkState.Down };

    /// <summary>
    /// Returns true if a request for the slot must be redirected to another member instead of being served here. Every
    /// request that is addressed to a slot's owner passes this check.
    /// </summary>
    /// <param name="slot">The slot of the requested key.</param>
    /// <param name="header">
    /// The request header, which states whether the request was already redirected once, and whether it addresses this
    /// node as a fallback node.
    /// </param>
    /// <param name="moved">
    /// The <c>moved</c> reply, which names the member to contact. Set only if the method returns true.
    /// </param>
    public bool ShouldRedirect(int slot, in PeerHeader header, out PeerResult moved)
    {
        bool shouldRedirect = !IsServing(slot) && !AcceptsAsFallback(slot, header) && !AcceptsAsLastHop(slot, header);
        moved = shouldRedirect ? CreateRedirect(slot, header) : default;
        return shouldRedirect;
    }

    /// <summary>Returns the member to which the slot table assigns the slot.</summary>
    public Member GetAssignedOwner(int slot) => Members[Slots.OwnerOf(slot)];

    /// <summary>Returns true if the slot table assigns the slot to this node.</summary>
    public bool IsAssignedOwner(int slot) => Slots.OwnerOf(slot) == _selfIndex;

    /// <summary>Returns the slots that the slot table assigns to the member behind <paramref name="link"/>.</summary>
    public SlotSet GetSlotsAssignedTo(MemberLink link) => Slots.SlotsAtRank(_links.IndexOf(link), rank: 0);

    /// <summary>The slots whose assigned owners are unreachable.</summary>
    public SlotSet SlotsWithOwnerDown => Links
        .Where(link => link.State is LinkState.Down)
        .Aggregate(SlotSet.Empty, (lost, link) => lost | GetSlotsAssignedTo(link));

    /// <summary>
    /// Returns the member that currently serves the slot, as far as this node knows. During a migration it differs from
    /// the assigned owner.
    /// </summary>
    public Member GetCurrentOwner(int slot) =>
        IsServing(slot) ? Self : States.FindCurrentOwner(slot) ?? GetAssignedOwner(slot);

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
        if (IsServing(slot)) return 0;
        MemberLink? currentOwner = States.FindCurrentOwner(slot) is { } known
            ? FindLink(known.Name)
            : GetOwnerLink(slot);
        if (currentOwner is { State: LinkState.Down } && GetOwnerLink(slot) is { CanAcceptSlots: true } owner)
        {
            currentOwner = owner;
        }

        // Choose this node if the slot is assigned to it and the member that still serves the slot is unreachable. This
        // node is about to take the slot over.
        bool isTakingOver = IsAssignedOwner(slot) && currentOwner is { State: LinkState.Down };
        link = isTakingOver ? null : currentOwner;
        if (link is not { State: LinkState.Down }) return 0;
        int rank = FindFallbackRank(slot);
        if (rank > 0) link = GetLinkAtRank(slot, rank);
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
    /// Returns true if this node should store the slot's entries: it serves the slot, is importing it, has just
    /// migrated it, or is one of its first <paramref name="replicaCount"/> replicas.
    /// </summary>
    public bool StoresSlot(int slot, int replicaCount)
    {
        if (States[slot] is not SlotState.Remote || IsAssignedOwner(slot)) return true;
        for (int rank = 1; rank <= replicaCount && rank < Members.Length; rank++)
        {
            if (Slots.MemberAt(slot, rank) == _selfIndex) return true;
        }

        return false;
    }

    /// <summary>
    /// Returns the slots whose entries this node should store, as owner or as replica. See <see cref="StoresSlot"/>.
    /// </summary>
    public SlotSet GetStoredSlots(int replicaCount) =>
        (SlotSet.All - States.GetSlots(SlotState.Remote)) | AssignedSlots | GetReplicaSlots(replicaCount);

    /// <summary>
    /// Returns the slots for which this node is a replica, given a replica count of <paramref name="replicaCount"/>.
    /// </summary>
    public SlotSet GetReplicaSlots(int replicaCount)
    {
        SlotSet stored = SlotSet.Empty;
        for (int rank = 1; rank <= replicaCount && rank < Members.Length; rank++)
        {
            stored |= Slots.SlotsAtRank(_selfIndex, rank);
        }

        return stored;
    }

    /// <summary>
    /// Returns true if a leaving member precedes this node in the slot's preference list, and may therefore be
    /// migrating the slot to this node.
    /// </summary>
    public bool MayImportFromLeavingMember(int slot) => AnyPrecedingLink(slot, static link => link.IsLeaving);

    /// <summary>
    /// Returns <paramref name="slots"/> without the slots that a leaving member may be migrating to this node.
    /// </summary>
    public SlotSet ExceptImportsFromLeavingMembers(SlotSet slots) =>
        Links.Any(static link => link.IsLeaving) ? slots.Where(slot => !MayImportFromLeavingMember(slot)) : slots;

    /// <summary>
    /// Returns true if any member that precedes this node in the slot's preference list satisfies
    /// <paramref name="condition"/>. Does not allocate, because a view change calls it for thousands of slots.
    /// </summary>
    public bool AnyPrecedingLink(int slot, Func<MemberLink, bool> condition)
    {
        for (int rank = 0;
            rank < MaxFallbackNodes && rank < Members.Length && GetLinkAtRank(slot, rank) is { } link;
            rank++)
        {
            if (condition(link)) return true;
        }

        return false;
    }

    /// <summary>
    /// Returns the links to the first <paramref name="count"/> members of the slot's preference list, skipping this
    /// node. These members receive the writes that this node replicates.
    /// </summary>
    public List<MemberLink> GetReplicaLinks(int slot, int count)
    {
        List<MemberLink> others = [];
        for (int rank = 0; others.Count < count && rank < Members.Length; rank++)
        {
            if (_links[Slots.MemberAt(slot, rank)] is { } link) others.Add(link);
        }

        return others;
    }

    /// <summary>
    /// Returns the slots whose writes this node would replicate to the member behind <paramref name="link"/>, given
    /// <paramref name="count"/> replicas. This is the inverse of <see cref="GetReplicaLinks"/>.
    /// </summary>
    public SlotSet GetSlotsReplicatedTo(MemberLink link, int count)
    {
        // Writes are replicated to the first `count` members of a slot's preference list other than this node. So take
        // the slots in which the member is among the first `count`. Add the slots in which it comes directly after
        // those and this node is one of them.
        int member = _links.IndexOf(link);
        SlotSet stored = SlotSet.Empty;
        SlotSet own = SlotSet.Empty;
        for (int rank = 0; rank < count && rank < Members.Length; rank++)
        {
            stored |= Slots.SlotsAtRank(member, rank);
            own |= Slots.SlotsAtRank(_selfIndex, rank);
        }

        return stored | (own & Slots.SlotsAtRank(member, count));
    }

    /// <summary>
    /// Returns the link to the member with the given name, or null if the name is unknown or is this node's own.
    /// </summary>
    public MemberLink? FindLink(string name)
    {
        int index = _owners.IndexOf(name);
        return index >= 0 ? _links[index] : LiteMemberLinks.FirstOrDefault(link => link.Member.Name == name);
    }

    /// <summary>
    /// Returns the read lease that this node grants to the sender of a request. The lease permits the sender to keep
    /// the results in its near cache.
    /// </summary>
    /// <returns>
    /// The lease, or null if the sender must not cache the results: it is unknown or has a different member list, or
    /// the request was redirected or addresses this node as a fallback node.
    /// </returns>
    public GrantedLease? FindReadLease(PeerHeader header)
    {
        bool isRerouted = header.IsFinal || header.FallbackRank > 0;
        if (!header.UsesNearCache || isRerouted || header.RingChecksum != RingChecksum) return null;
        return FindLink(header.Sender)?.GrantedLease;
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
    public ClusterView With(SlotStates states) =>
        new(Self, Slots, _links, LiteMemberLinks, states) { ConvergenceDelay = ConvergenceDelay };

    /// <summary>Returns the slots for which this node stands in for an owner that is down.</summary>
    public SlotSet GetSlotsServedAsFallback() =>
        (SlotsWithOwnerDown & States.GetSlots(SlotState.Remote)).Where(IsFirstReachable);

    /// <summary>Computes this node's slot states for the next view, after a membership change.</summary>
    /// <remarks>
    /// A slot for which this node has been the fallback node needs special handling, because this node may have its
    /// only remaining entries. If the new preference list puts a reachable member before this node, this node serves
    /// the slot until it has migrated the entries to that member. If the slot is now assigned to this node, it is
    /// marked as partly imported, so that its entries are also migrated if it is reassigned again.
    /// </remarks>
    /// <param name="slots">The slot table of the next view.</param>
    /// <param name="self">This node's index in the next slot table, or a negative number if it owns no slots.</param>
    /// <param name="replicaCount">The highest replica count of any group.</param>
    public SlotStates ComputeNextStates(SlotTable slots, int self, int replicaCount)
    {
        SlotSet displaced = SlotSet.Empty;
        SlotSet upToRank = slots.SlotsAtRank(self, rank: 0);
        for (int rank = 1; self >= 0 && rank <= replicaCount; rank++)
        {
            upToRank |= slots.SlotsAtRank(self, rank);
            displaced |= Slots.SlotsAtRank(_selfIndex, rank) - upToRank;
        }

        SlotSet servedAsFallback = GetSlotsServedAsFallback();
        return States.WithSlotTable(slots, self, displaced)
            .With(servedAsFallback.Where(slot => IsAnyAliveBefore(self, slots, slot)), SlotState.Serving)
            .WithPartlyImported(servedAsFallback);
    }

    /// <summary>
    /// Returns true if this node is the first reachable member in the slot's preference list: either it is the assigned
    /// owner, or all members before it are down.
    /// </summary>
    public bool IsFirstReachable(int slot)
    {
        int rank = 0;
        while (rank < MaxFallbackNodes
            && rank < Members.Length
            && GetLinkAtRank(slot, rank) is { State: LinkState.Down })
        {
            rank++;
        }

        return rank < Members.Length && Slots.MemberAt(slot, rank) == _selfIndex;
    }

    // Builds the `moved` reply that tells a caller which member to ask instead. A first request is sent to the slot's
    // current owner. If the caller has already tried another member and this node sees the owner as down, the reply
    // names the fallback node, because a caller with a different member list could not find that node by itself.
    private PeerResult CreateRedirect(int slot, in PeerHeader header)
    {
        if (header is { FallbackRank: 0, IsFinal: false })
        {
            return new PeerResult(PeerStatus.Moved, Owner: GetCurrentOwner(slot));
        }

        if (GetSuccessorFallbackRank(slot, header) is > 0 and var later)
        {
            var redirect = new FallbackRedirect(later, IsFinal: true);
            return new PeerResult(PeerStatus.Moved, Owner: GetCurrentOwner(slot)) { Detail = redirect };
        }

        int rank = ChooseTarget(slot, out MemberLink? link);
        // If the caller came here because it could not reach a member, ping the member to which it is now being
        // redirected. It may be the same member, and this node may not have noticed its failure yet. With zones, the
        // caller may also have come because the owner has failed and been removed (see AcceptsAsLastHop).
        if (header.FallbackRank > 0 || Slots.UsesZones) _ = link?.ProbeAsync();
        Member next = link?.Member ?? (rank > 0 ? Self : GetCurrentOwner(slot));
        return new PeerResult(PeerStatus.Moved, Owner: next) { Detail = rank > 0 ? new FallbackRedirect(rank) : null };
    }

    // A fallback node that leaves the cluster migrates its slots to a member further down each slot's preference list.
    // If this node has done that for the slot, returns that member's position in the list, so that requests can be
    // redirected to it. Otherwise returns 0.
    private int GetSuccessorFallbackRank(int slot, in PeerHeader header)
    {
        if (header.FallbackRank == 0 || States[slot] is not SlotState.Migrated) return 0;
        for (int rank = header.FallbackRank + 1; rank <= MaxFallbackNodes && rank < Members.Length; rank++)
        {
            if (GetLinkAtRank(slot, rank) is { CanAcceptSlots: true } link
                && link.Member.Name == GetCurrentOwner(slot).Name)
            {
                return rank;
            }
        }

        return 0;
    }

    private bool AcceptsAsFallback(int slot, in PeerHeader header) =>
        IsFallbackNode(slot, header.FallbackRank) && GetSuccessorFallbackRank(slot, header) == 0;

    // Returns true if this node serves a request for another member's slot because the request has already been
    // redirected once. There are three exceptions. A leaving member may be migrating the slot here, in which case its
    // last writes may not have arrived yet. With zones, this node may succeed a failed owner whose entries are on a
    // fallback node in another zone. Or this node is still waiting briefly for a membership change that it may not have
    // seen yet (see ConvergenceDelay).
    private bool AcceptsAsLastHop(int slot, in PeerHeader header)
    {
        if (!header.IsFinal || States[slot] is not SlotState.Remote) return false;
        if (AnyPrecedingLink(slot, static link => link is { IsLeaving: true, State: not LinkState.Down })) return false;
        if (Slots.UsesZones && HasOtherFallbackNode(slot)) return false;
        return ConvergenceDelay?.ShouldDefer() is not true;
    }

    private bool HasOtherFallbackNode(int slot) => ChooseTarget(slot, out MemberLink? link) > 0 && link is not null;

    private bool IsAnyAliveBefore(int self, SlotTable next, int slot)
    {
        ImmutableArray<Member> members = next.Members.Members;
        for (int rank = 0; rank < members.Length; rank++)
        {
            int index = next.MemberAt(slot, rank);
            if (index == self) return false;
            if (FindLink(members[index].Name) is not { State: LinkState.Down }) return true;
        }

        return false;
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
