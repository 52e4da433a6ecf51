using System.Collections.Immutable;
using Pinyon.Cluster.Slots;
using Pinyon.Peers;
using Pinyon.Routing;

namespace Pinyon.Cluster;

/// <summary>Immutable: who owns what at one moment, as this node sees it, and the links to the others.</summary>
internal sealed class ClusterView
{
    /// <summary>How many members stand in for an owner, one after the other (R6).</summary>
    public const int MostStandIns = 3;

    private readonly MembershipSnapshot _owners;
    private readonly ImmutableArray<MemberLink?> _links;
    private readonly int _self;

    /// <param name="self">This node, also if the snapshot does not name it any more: then it shall own nothing.</param>
    /// <param name="slots">The table of those members that own slots.</param>
    /// <param name="links">A link for each of them, in their order; null for this node itself.</param>
    /// <param name="guests">Links to the members that own no slots.</param>
    /// <param name="states">What this node is to each slot.</param>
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

    /// <summary>What this node is to each slot.</summary>
    public SlotStates States { get; }

    /// <summary>Null if the list of members never changes.</summary>
    public NewsWait? News { get; init; }

    /// <summary>Fingerprint of the slot table; members with the same one agree on every owner (R1).</summary>
    public ulong Ring => Slots.Fingerprint;

    /// <summary>The members that own slots, sorted by name.</summary>
    public ImmutableArray<Member> Members => _owners.Members;

    /// <summary>The links to all other members.</summary>
    public ImmutableArray<MemberLink> Links { get; }

    /// <summary>The links to members that own no slots; they may have hot copies.</summary>
    public ImmutableArray<MemberLink> Guests { get; }

    /// <summary>The slots that this node answers for, and has all of.</summary>
    public SlotSet Mine => States.In(SlotState.Held);

    /// <summary>The slots that this node shall own, by the table.</summary>
    public SlotSet Owned => Slots.At(_self, rank: 0);

    /// <summary>How many links are in a state.</summary>
    public int Count(LinkState state) => Links.Count(link => link.State == state);

    /// <summary>Whether this node answers for a slot, and has all of it.</summary>
    public bool IsMine(int slot) => States.IsHeld(slot);

    /// <summary>Whether what this node answers for a slot may lack what its owner has.</summary>
    public bool IsInPlaceOfOwner(int slot) => !IsMine(slot) || LinkToOwner(slot) is { State: LinkState.Down };

    /// <summary>Is it mine? The question that every request for an owner has to pass here (R1).</summary>
    /// <param name="slot">The slot.</param>
    /// <param name="header">Says whether it is answered whatever this node believes, or in place of the owner.</param>
    /// <param name="moved">The answer, if it is not this node's.</param>
    public bool IsMoved(int slot, in PeerHeader header, out PeerResult moved)
    {
        // A member that leaves names this node before its last writes and the slot are here.
        bool isMoved = !IsMine(slot) && (!StandsIn(slot, header.StandIn) || RankOfLaterHolder(slot, header) > 0)
            && (!header.Final || States[slot] is not SlotState.Others
                || Follows(slot, static link => link is { IsLeaving: true, State: not LinkState.Down })
                || News?.Defers() is true);
        moved = isMoved ? MovedOf(slot, header) : default;
        return isMoved;
    }

    /// <summary>The member that shall own a slot, by the table.</summary>
    public Member OwnerOf(int slot) => Members[Slots.OwnerOf(slot)];

    /// <summary>Whether this node shall own a slot, by the table.</summary>
    public bool IsOwner(int slot) => Slots.OwnerOf(slot) == _self;

    /// <summary>The slots that another member shall own, by the table.</summary>
    public SlotSet OwnedBy(MemberLink link) => Slots.At(_links.IndexOf(link), rank: 0);

    /// <summary>The slots whose owners are down.</summary>
    public SlotSet Lost => Links
        .Where(link => link.State is LinkState.Down)
        .Aggregate(SlotSet.Empty, (lost, link) => lost | OwnedBy(link));

    /// <summary>The member that answers for a slot, as far as this node knows.</summary>
    public Member HolderOf(int slot) => IsMine(slot) ? Self : States.HolderOf(slot) ?? OwnerOf(slot);

    /// <summary>The link to a slot's owner; null if that is this node.</summary>
    public MemberLink? LinkToOwner(int slot) => _links[Slots.OwnerOf(slot)];

    /// <summary>Who answers for a slot: its holder, or while that is down the next member that is not (R6).</summary>
    /// <param name="slot">The slot.</param>
    /// <param name="link">The link to the member; null if it is this node.</param>
    /// <returns>Its place in the slot's order; 0 if it is the holder, or all are down.</returns>
    public int RankToAsk(int slot, out MemberLink? link)
    {
        link = null;
        if (IsMine(slot)) return 0;
        MemberLink? holder = States.HolderOf(slot) is { } known ? Find(known.Name) : LinkToOwner(slot);
        if (holder is { State: LinkState.Down } && LinkToOwner(slot) is { CanTake: true } owner) holder = owner;
        bool isAwaited = IsOwner(slot) && holder is { State: LinkState.Down };   // it is this node's in a moment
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

    /// <summary>The link to the member at a place in a slot's order; null if it is this node.</summary>
    public MemberLink? LinkAt(int slot, int rank) => _links[Slots.MemberAt(slot, rank)];

    /// <summary>The links to the first members in a slot's order, up to this node or to that many.</summary>
    public IEnumerable<MemberLink> LinksBefore(int slot, int rank = MostStandIns)
    {
        for (int before = 0; before < rank && before < Members.Length; before++)
        {
            if (LinkAt(slot, before) is not { } link) yield break;
            yield return link;
        }
    }

    /// <summary>Whether this node has a place behind the owner in a slot's order.</summary>
    public bool StandsIn(int slot, int rank) =>
        rank is > 0 and <= MostStandIns && _self >= 0 && Slots.MemberAt(slot, rank) == _self;

    /// <summary>Whether this node holds a slot or shall, or is one of its first further members (R9).</summary>
    public bool Keeps(int slot, int replicas)
    {
        if (States[slot] is not SlotState.Others || IsOwner(slot)) return true;
        for (int rank = 1; rank <= replicas && rank < Members.Length; rank++)
        {
            if (Slots.MemberAt(slot, rank) == _self) return true;
        }

        return false;
    }

    /// <summary>The slots that this node <see cref="Keeps"/>.</summary>
    public SlotSet Kept(int replicas) => (SlotSet.All - States.In(SlotState.Others)) | Owned | Replicated(replicas);

    /// <summary>The slots of which this node is one of the first further members.</summary>
    public SlotSet Replicated(int replicas)
    {
        SlotSet kept = SlotSet.Empty;
        for (int rank = 1; rank <= replicas && rank < Members.Length; rank++) kept |= Slots.At(_self, rank);
        return kept;
    }

    /// <summary>Whether a member that leaves may be bringing a slot to this node.</summary>
    public bool IsBroughtBack(int slot) => Follows(slot, static link => link.IsLeaving);

    /// <summary>Those of some slots for which <see cref="IsBroughtBack"/> does not hold.</summary>
    public SlotSet NotBroughtBack(SlotSet slots) =>
        Links.Any(static link => link.IsLeaving) ? slots.Where(slot => !IsBroughtBack(slot)) : slots;

    /// <summary>Whether a condition holds for one of <see cref="LinksBefore"/>. Allocates nothing: it is asked for
    /// thousands of slots at a change.</summary>
    public bool Follows(int slot, Func<MemberLink, bool> condition)
    {
        for (int rank = 0; rank < MostStandIns && rank < Members.Length && LinkAt(slot, rank) is { } link; rank++)
        {
            if (condition(link)) return true;
        }

        return false;
    }

    /// <summary>The links to the members besides this node that keep a slot's entries, in the slot's order
    /// (R9).</summary>
    public List<MemberLink> OthersOf(int slot, int count)
    {
        List<MemberLink> others = [];
        for (int rank = 0; others.Count < count && rank < Members.Length; rank++)
        {
            if (_links[Slots.MemberAt(slot, rank)] is { } link) others.Add(link);
        }

        return others;
    }

    /// <summary>The slots for which a member is one of <see cref="OthersOf"/>.</summary>
    public SlotSet KeptBy(MemberLink link, int count)
    {
        // It is one of the first, or comes next where this node is one of them.
        int member = _links.IndexOf(link);
        (SlotSet kept, SlotSet own) = (SlotSet.Empty, SlotSet.Empty);
        for (int rank = 0; rank < count && rank < Members.Length; rank++)
        {
            kept |= Slots.At(member, rank);
            own |= Slots.At(_self, rank);
        }

        return kept | (own & Slots.At(member, count));
    }

    /// <summary>The link to the member of that name; null for this node itself, and if there is no such
    /// member.</summary>
    public MemberLink? Find(string name)
    {
        int number = _owners.IndexOf(name);
        return number >= 0 ? _links[number] : Guests.FirstOrDefault(link => link.Member.Name == name);
    }

    /// <summary>The link to a member at the address that this view knows; null for this node, and for
    /// strangers.</summary>
    public MemberLink? Find(Member member) =>
        Find(member.Name) is { } link && link.Member.Address == member.Address ? link : null;

    /// <summary>The same view with other holders of slots.</summary>
    public ClusterView With(SlotStates states) => new(Self, Slots, _links, Guests, states) { News = News };

    /// <summary>The states after members have changed.</summary>
    /// <remarks>
    /// Another member may now come before this one in the order of a slot whose owner is lost. This node has answered
    /// for it, and has what is left: it holds the slot until it has brought all of it to that member. That may
    /// also happen at the next change, while this node awaits the slot as its owner.
    /// </remarks>
    /// <param name="slots">The next table.</param>
    /// <param name="self">The place of this node in it; negative if it owns nothing.</param>
    /// <param name="replicas">The highest number of replicas among the groups.</param>
    public SlotStates Follow(SlotTable slots, int self, int replicas)
    {
        (SlotSet displaced, SlotSet upToRank) = (SlotSet.Empty, slots.At(self, rank: 0));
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

    /// <summary>Whether this node comes next in a slot's order: it is the owner, or all members before it are
    /// down.</summary>
    public bool IsNext(int slot)
    {
        int rank = 0;
        while (rank < MostStandIns && rank < Members.Length && LinkAt(slot, rank) is { State: LinkState.Down }) rank++;
        return rank < Members.Length && Slots.MemberAt(slot, rank) == _self;
    }

    // A caller that has tried elsewhere before is not sent to a member that is down here, but to its stand-in: with
    // another ring, it would not find that one by itself.
    private PeerResult MovedOf(int slot, in PeerHeader header)
    {
        if (header is { StandIn: 0, Final: false }) return new PeerResult(PeerStatus.Moved, Owner: HolderOf(slot));
        if (RankOfLaterHolder(slot, header) is > 0 and var later)
        {
            uint flags = (uint)later | PeerResult.FinalStandIn;
            return new PeerResult(PeerStatus.Moved, Flags: flags, Owner: HolderOf(slot));
        }

        int rank = RankToAsk(slot, out MemberLink? link);
        if (header.StandIn > 0) _ = link?.AnswersAsync();   // the caller has lost a member: it may be this one
        Member next = link?.Member ?? (rank > 0 ? Self : HolderOf(slot));
        return new PeerResult(PeerStatus.Moved, Flags: (uint)rank, Owner: next);
    }

    // A stand-in that leaves gives the slot to the next one, which has the later writes. 0 = this node has not.
    private int RankOfLaterHolder(int slot, in PeerHeader header)
    {
        if (header.StandIn == 0 || States[slot] is not SlotState.Given) return 0;
        for (int rank = header.StandIn + 1; rank <= MostStandIns && rank < Members.Length; rank++)
        {
            if (LinkAt(slot, rank) is { CanTake: true } link && link.Member.Name == HolderOf(slot).Name) return rank;
        }

        return 0;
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

    /// <summary>Whether a member has answered with another ring since the last call of this.</summary>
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
