using System.Collections.Immutable;
using Pinyon.Cluster.Slots;
using Pinyon.Peers;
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
    public const int MostStandIns = 3;

    private readonly MembershipSnapshot _owners;
    private readonly ImmutableArray<MemberLink?> _links;
    private readonly int _self;

    /// <summary>Creates a view from a slot table and the links to the other members.</summary>
    /// <param name="self">This node. If the membership no longer lists this node, no slots are assigned to it.</param>
    /// <param name="slots">The slot table, which assigns each slot to a member.</param>
    /// <param name="links">
    /// One link for each member of the slot table, in the table's order. The entry for this node is null.
    /// </param>
    /// <param name="guests">The links to the lite members, which own no slots.</param>
    /// <param name="states">The state of each slot on this node.</param>
    public ClusterView(
        Member self,
        SlotTable slots,
        ImmutableArray<MemberLink?> links,
        ImmutableArray<MemberLink> guests,
        SlotStates states)
    {
        _owners = slots.Members;
        _links = links;
        _self = _owners.IndexOf(self.Name);
        Self = self;
        Slots = slots;
        States = states;
        Guests = guests;
        Links = [.. links.OfType<MemberLink>(), .. guests];
    }

    public Member Self { get; }

    public SlotTable Slots { get; }

    /// <summary>
    /// The state of each slot on this node: served here, being imported, recently migrated, or remote.
    /// </summary>
    public SlotStates States { get; }

    /// <summary>
    /// Delays serving another member's slot until membership has had time to converge. Null if the member list is
    /// static.
    /// </summary>
    public NewsWait? News { get; init; }

    /// <summary>
    /// The ring checksum, a hash of the slot table. Members with the same checksum agree on the assigned owner of every
    /// slot.
    /// </summary>
    public ulong Ring => Slots.Fingerprint;

    /// <summary>The members that own slots, sorted by name. Lite members are not included.</summary>
    public ImmutableArray<Member> Members => _owners.Members;

    /// <summary>The links to all other members, including lite members.</summary>
    public ImmutableArray<MemberLink> Links { get; }

    /// <summary>The links to the lite members, which own no slots but may have near-cache entries.</summary>
    public ImmutableArray<MemberLink> Guests { get; }

    /// <summary>The slots that this node currently serves, and for which it has all entries.</summary>
    public SlotSet Mine => States.In(SlotState.Held);

    /// <summary>
    /// The slots that the slot table assigns to this node. Some of them may not have been imported yet.
    /// </summary>
    public SlotSet Owned => Slots.At(_self, rank: 0);

    /// <summary>Returns the number of links that are in the given state.</summary>
    public int Count(LinkState state) => Links.Count(link => link.State == state);

    /// <summary>
    /// Returns true if this node currently serves the slot, which implies that it has all of the slot's entries.
    /// </summary>
    public bool IsMine(int slot) => States.IsHeld(slot);

    /// <summary>
    /// Returns true if this node's entries for the slot may be incomplete or stale, because this node is not the slot's
    /// current owner or because the assigned owner is unreachable.
    /// </summary>
    public bool IsInPlaceOfOwner(int slot) => !IsMine(slot) || LinkToOwner(slot) is { State: LinkState.Down };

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
    public bool IsMoved(int slot, in PeerHeader header, out PeerResult moved)
    {
        bool isMoved = !IsMine(slot) && !AcceptsAsFallback(slot, header) && !AcceptsAsLastHop(slot, header);
        moved = isMoved ? MovedOf(slot, header) : default;
        return isMoved;
    }

    /// <summary>Returns the member to which the slot table assigns the slot.</summary>
    public Member OwnerOf(int slot) => Members[Slots.OwnerOf(slot)];

    /// <summary>Returns true if the slot table assigns the slot to this node.</summary>
    public bool IsOwner(int slot) => Slots.OwnerOf(slot) == _self;

    /// <summary>Returns the slots that the slot table assigns to the member behind <paramref name="link"/>.</summary>
    public SlotSet OwnedBy(MemberLink link) => Slots.At(_links.IndexOf(link), rank: 0);

    /// <summary>The slots whose assigned owners are unreachable.</summary>
    public SlotSet Lost => Links
        .Where(link => link.State is LinkState.Down)
        .Aggregate(SlotSet.Empty, (lost, link) => lost | OwnedBy(link));

    /// <summary>
    /// Returns the member that currently serves the slot, as far as this node knows. During a migration it differs from
    /// the assigned owner.
    /// </summary>
    public Member HolderOf(int slot) => IsMine(slot) ? Self : States.HolderOf(slot) ?? OwnerOf(slot);

    /// <summary>Returns the link to the slot's assigned owner, or null if the slot is assigned to this node.</summary>
    public MemberLink? LinkToOwner(int slot) => _links[Slots.OwnerOf(slot)];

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
    public int RankToAsk(int slot, out MemberLink? link)
    {
        link = null;
        if (IsMine(slot)) return 0;
        MemberLink? holder = States.HolderOf(slot) is { } known ? Find(known.Name) : LinkToOwner(slot);
        if (holder is { State: LinkState.Down } && LinkToOwner(slot) is { CanTake: true } owner) holder = owner;
        // If the slot is assigned to this node and its current owner is unreachable, this node is about to take the
        // slot over.
        bool isAwaited = IsOwner(slot) && holder is { State: LinkState.Down };
        link = isAwaited ? null : holder;
        if (link is not { State: LinkState.Down }) return 0;
        for (int rank = 1; rank <= MostStandIns && rank < Members.Length; rank++)
        {
            link = LinkAt(slot, rank);
            if (link is not { State: LinkState.Down }) return rank;
        }

        link = holder;
        return 0;
    }

    /// <summary>
    /// Returns the link to the member at <paramref name="rank"/> in the slot's preference list, or null if that member
    /// is this node.
    /// </summary>
    public MemberLink? LinkAt(int slot, int rank) => _links[Slots.MemberAt(slot, rank)];

    /// <summary>
    /// Returns the links to the members that precede this node in the slot's preference list, at most
    /// <paramref name="rank"/> of them.
    /// </summary>
    public IEnumerable<MemberLink> LinksBefore(int slot, int rank = MostStandIns)
    {
        for (int before = 0; before < rank && before < Members.Length; before++)
        {
            if (LinkAt(slot, before) is not { } link) yield break;
            yield return link;
        }
    }

    /// <summary>
    /// Returns true if this node is the slot's fallback node at <paramref name="rank"/> of the preference list. Rank 0,
    /// the owner, is never a fallback node.
    /// </summary>
    public bool StandsIn(int slot, int rank) =>
        rank is > 0 and <= MostStandIns && _self >= 0 && Slots.MemberAt(slot, rank) == _self;

    /// <summary>
    /// Returns true if this node should store the slot's entries: it serves the slot, is importing it, has just
    /// migrated it, or is one of its first <paramref name="replicas"/> replicas.
    /// </summary>
    public bool Keeps(int slot, int replicas)
    {
        if (States[slot] is not SlotState.Others || IsOwner(slot)) return true;
        for (int rank = 1; rank <= replicas && rank < Members.Length; rank++)
        {
            if (Slots.MemberAt(slot, rank) == _self) return true;
        }

        return false;
    }

    /// <summary>
    /// Returns the slots whose entries this node should store, as owner or as replica. See <see cref="Keeps"/>.
    /// </summary>
    public SlotSet Kept(int replicas) => (SlotSet.All - States.In(SlotState.Others)) | Owned | Replicated(replicas);

    /// <summary>
    /// Returns the slots for which this node is a replica, given a replica count of <paramref name="replicas"/>.
    /// </summary>
    public SlotSet Replicated(int replicas)
    {
        SlotSet kept = SlotSet.Empty;
        for (int rank = 1; rank <= replicas && rank < Members.Length; rank++) kept |= Slots.At(_self, rank);
        return kept;
    }

    /// <summary>
    /// Returns true if a leaving member precedes this node in the slot's preference list, and may therefore be
    /// migrating the slot to this node.
    /// </summary>
    public bool IsBroughtBack(int slot) => Follows(slot, static link => link.IsLeaving);

    /// <summary>
    /// Returns <paramref name="slots"/> without the slots that a leaving member may be migrating to this node.
    /// </summary>
    public SlotSet NotBroughtBack(SlotSet slots) =>
        Links.Any(static link => link.IsLeaving) ? slots.Where(slot => !IsBroughtBack(slot)) : slots;

    /// <summary>
    /// Returns true if any member that precedes this node in the slot's preference list satisfies
    /// <paramref name="condition"/>. Does not allocate, because a view change calls it for thousands of slots.
    /// </summary>
    public bool Follows(int slot, Func<MemberLink, bool> condition)
    {
        for (int rank = 0; rank < MostStandIns && rank < Members.Length && LinkAt(slot, rank) is { } link; rank++)
        {
            if (condition(link)) return true;
        }

        return false;
    }

    /// <summary>
    /// Returns the links to the first <paramref name="count"/> members of the slot's preference list, skipping this
    /// node. These members receive the writes that this node replicates.
    /// </summary>
    public List<MemberLink> OthersOf(int slot, int count)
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
    /// <paramref name="count"/> replicas. This is the inverse of <see cref="OthersOf"/>.
    /// </summary>
    public SlotSet KeptBy(MemberLink link, int count)
    {
        // The member is a replication target if it is among the first `count` ranks. This node is skipped in the
        // preference list, so where this node is among those ranks, the member at rank `count` is a target too.
        int member = _links.IndexOf(link);
        SlotSet kept = SlotSet.Empty;
        SlotSet own = SlotSet.Empty;
        for (int rank = 0; rank < count && rank < Members.Length; rank++)
        {
            kept |= Slots.At(member, rank);
            own |= Slots.At(_self, rank);
        }

        return kept | (own & Slots.At(member, count));
    }

    /// <summary>
    /// Returns the link to the member with the given name, or null if the name is unknown or is this node's own.
    /// </summary>
    public MemberLink? Find(string name)
    {
        int number = _owners.IndexOf(name);
        return number >= 0 ? _links[number] : Guests.FirstOrDefault(link => link.Member.Name == name);
    }

    /// <summary>
    /// Returns the link to <paramref name="member"/> if this view knows the member under the same name and address.
    /// Returns null otherwise, and for this node itself.
    /// </summary>
    public MemberLink? Find(Member member) =>
        Find(member.Name) is { } link && link.Member.Address == member.Address ? link : null;

    /// <summary>
    /// Returns a copy of this view with different slot states. The members and the slot table are unchanged.
    /// </summary>
    public ClusterView With(SlotStates states) => new(Self, Slots, _links, Guests, states) { News = News };

    /// <summary>Computes this node's slot states for the next view, after a membership change.</summary>
    /// <remarks>
    /// This node may have been the fallback node for a slot whose owner is unreachable, and so has the slot's only
    /// remaining entries. If a reachable member precedes this node in the new preference list, this node serves the
    /// slot until it has migrated those entries to that member. If this node becomes the assigned owner instead, the
    /// slot is marked as partly imported, so that the same applies at the next change.
    /// </remarks>
    /// <param name="slots">The slot table of the next view.</param>
    /// <param name="self">This node's index in the next slot table, or a negative number if it owns no slots.</param>
    /// <param name="replicas">The highest replica count of any group.</param>
    public SlotStates Follow(SlotTable slots, int self, int replicas)
    {
        SlotSet displaced = SlotSet.Empty;
        SlotSet upToRank = slots.At(self, rank: 0);
        for (int rank = 1; self >= 0 && rank <= replicas; rank++)
        {
            upToRank |= slots.At(self, rank);
            displaced |= Slots.At(_self, rank) - upToRank;
        }

        SlotSet stoodIn = (Lost & States.In(SlotState.Others)).Where(IsNext);
        return States.Follow(slots, self, displaced)
            .With(stoodIn.Where(slot => IsAnyAliveBefore(self, slots, slot)), SlotState.Held)
            .WithPartOf(stoodIn);
    }

    /// <summary>
    /// Returns true if this node is the first reachable member in the slot's preference list: either it is the assigned
    /// owner, or all members before it are down.
    /// </summary>
    public bool IsNext(int slot)
    {
        int rank = 0;
        while (rank < MostStandIns && rank < Members.Length && LinkAt(slot, rank) is { State: LinkState.Down }) rank++;
        return rank < Members.Length && Slots.MemberAt(slot, rank) == _self;
    }

    // Builds the `moved` reply that redirects a caller. A caller that has already tried another member is sent to the
    // fallback node if this node sees the owner as down. The caller may have a different member list, and could not
    // find that fallback node by itself.
    private PeerResult MovedOf(int slot, in PeerHeader header)
    {
        if (header is { StandIn: 0, Final: false }) return new PeerResult(PeerStatus.Moved, Owner: HolderOf(slot));
        if (RankOfLaterHolder(slot, header) is > 0 and var later)
        {
            uint flags = (uint)later | PeerResult.FinalStandIn;
            return new PeerResult(PeerStatus.Moved, Flags: flags, Owner: HolderOf(slot));
        }

        int rank = RankToAsk(slot, out MemberLink? link);
        // The caller failed over from an unreachable member. That may be the member named here, so ping it.
        if (header.StandIn > 0) _ = link?.AnswersAsync();
        Member next = link?.Member ?? (rank > 0 ? Self : HolderOf(slot));
        return new PeerResult(PeerStatus.Moved, Flags: (uint)rank, Owner: next);
    }

    // Returns the rank of the later fallback node to which this node, a leaving fallback node, has migrated the slot.
    // That member has the newer writes. Returns 0 if there was no such migration.
    private int RankOfLaterHolder(int slot, in PeerHeader header)
    {
        if (header.StandIn == 0 || States[slot] is not SlotState.Given) return 0;
        for (int rank = header.StandIn + 1; rank <= MostStandIns && rank < Members.Length; rank++)
        {
            if (LinkAt(slot, rank) is { CanTake: true } link && link.Member.Name == HolderOf(slot).Name) return rank;
        }

        return 0;
    }

    private bool AcceptsAsFallback(int slot, in PeerHeader header) =>
        StandsIn(slot, header.StandIn) && RankOfLaterHolder(slot, header) == 0;

    // Returns true if a request that was already redirected once is served here although the slot is remote. It is not
    // served while a leaving member may be migrating the slot, because that member redirects callers to this node
    // before its last writes have arrived. Nor is it served before membership has had time to converge.
    private bool AcceptsAsLastHop(int slot, in PeerHeader header)
    {
        if (!header.Final || States[slot] is not SlotState.Others) return false;
        if (Follows(slot, static link => link is { IsLeaving: true, State: not LinkState.Down })) return false;
        return News?.Defers() is not true;
    }

    private bool IsAnyAliveBefore(int self, SlotTable next, int slot)
    {
        ImmutableArray<Member> members = next.Members.Members;
        for (int rank = 0; rank < members.Length; rank++)
        {
            int number = next.MemberAt(slot, rank);
            if (number == self) return false;
            if (Find(members[number].Name) is not { State: LinkState.Down }) return true;
        }

        return false;
    }

    /// <summary>
    /// Returns true if the latest reply of any member carried a ring checksum that differs from this view's. Resets the
    /// recorded checksums, so each reply is reported once.
    /// </summary>
    public bool TakeOtherRing()
    {
        bool isOther = false;
        foreach (MemberLink link in Links)
        {
            ulong ring = link.TakeRing();
            isOther |= ring != 0 && ring != Ring;
        }

        return isOther;
    }
}
