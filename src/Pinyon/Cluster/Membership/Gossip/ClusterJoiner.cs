using Pinyon.Membership.Gossip.Messages;

namespace Pinyon.Membership.Gossip;

/// <summary>
/// Keeps the gossip of other clusters with the same name away from this node, and decides when two clusters merge.
/// </summary>
/// <param name="self">This node.</param>
/// <param name="identity">The ID of this node's cluster.</param>
/// <param name="seeds">This node's seeds.</param>
/// <param name="table">This node's member table.</param>
/// <param name="outbox">Collects the messages to send.</param>
internal sealed class ClusterJoiner(
    Member self, ClusterIdentity identity, SeedList seeds, MemberTable table, GossipOutbox outbox)
{
    // A message belongs to this cluster if it has the cluster's ID, or if the member table has its sender's run ID. A
    // network partition therefore heals without any decision. A ping or pull from any other node leads to an exchange
    // of introductions, after which either node may decide to merge, for one of five reasons:
    //
    // 1. Each node has the other as a seed.
    // 2. This node has not joined yet, and the other node is one of its seeds. This is the ordinary join. A seed
    //    address may have passed to another cluster, so the node prefers a cluster that has the same seeds or
    //    remembers it, and otherwise gives its other seeds a moment to answer. Once it may be serving clients,
    //    because it has met another node or has stopped waiting, it does not join any other cluster that has one of
    //    its members' names, and it serves nothing while that keeps it from joining.
    // 3. This node is a seed that has restarted. The other node has it as a seed, remembers its name, and knows all of
    //    its seeds. A founder (a node without seeds) that is still alone also qualifies if it has merely started late.
    // 4. This node has restarted while its seeds are down. The other node remembers it, and knows all of its seeds.
    // 5. This node's cluster is provisional, and the other node is a seed that did not answer in time. The seeds
    //    describe its cluster (see SeedList.DescribesClusterOf), and that cluster has none of this one's names.
    //
    // Reasons 2 and 4, and reason 3 for a founder, end when the node has joined, so that the node cannot connect two
    // established clusters. A node has joined once one of its seeds is in its cluster and it has met an established
    // member. If all nodes are new, none is established, and they all count as joined after the join timeout. Their
    // cluster is then provisional for ten minutes, or until it meets an established member that is not provisional.
    // Every message says so, so that a node that joins or restarts meanwhile neither ends nor extends that time.
    //
    // If two clusters stay separate although one has a seed in the other, both report that as a health problem.
    //
    // A node that loses a name conflict is cut off until the other node has stopped answering its pings, or its seeds
    // no longer list the other node.
    //
    // See docs/internals/decisions.md#cluster-identity.

    /// <summary>The maximum number of members that an introduction lists, to reveal equal node names.</summary>
    private const int MaxIntroducedMembers = 16;

    private const JoinFacts Established = JoinFacts.HasJoined | JoinFacts.IsFounder;
    private const JoinFacts KnowsReceiver = JoinFacts.KnowsReceiverName | JoinFacts.KnowsReceiverAddress;

    private GossipMessage? _candidate;
    private long _candidateDeadline;
    private long? _reachedSeedAt;
    private long _joinTimeout = GossipParameters.JoinTimeout;
    private long _refusedUntil;
    private long _provisionalUntil = GossipParameters.ProvisionalTimeout;
    private bool _hasMetEstablishedMember;
    private GossipMessage? _foreignMessage;

    /// <summary>Whether this node has never been in a cluster with another node.</summary>
    public bool IsAlone { get; private set; } = true;

    /// <summary>
    /// The member of a seed's cluster whose name keeps this node from joining that cluster, or null. It is reset a
    /// moment after this node has joined, when the member table has arrived, or when the seeds have stopped listing it.
    /// </summary>
    public Member? RefusedMember { get; private set; }

    /// <summary>
    /// The members that were listed in the introduction of the cluster that this node merged with last. The node can
    /// complete its join through them if the sender of that introduction has exited.
    /// </summary>
    public IReadOnlyList<Member> IntroducedMembers { get; private set; } = [];

    /// <summary>
    /// Returns the node that the latest message showed to be in a cluster that stays separate, or null. Each node is
    /// returned once.
    /// </summary>
    /// <param name="isSeed">Whether one of the two nodes runs at a seed address of the other.</param>
    public GossipPeer? TakeForeignNode(out bool isSeed)
    {
        GossipMessage? other = _foreignMessage;
        _foreignMessage = null;
        isSeed = other is not null && (seeds.Contains(other.From) || other.Facts.HasFlag(JoinFacts.HasReceiverAsSeed));
        return other?.From;
    }

    /// <summary>Asks a seed for its member table, in a way that lets this node recognize the answer.</summary>
    public void PullFromSeed(HostPort seed) =>
        outbox.Send(new GossipPeer(seed), GossipMessageType.Pull, seeds.GetPosition(seed));

    /// <summary>Processes the part of a message that concerns cluster identity.</summary>
    /// <returns>True if the message is gossip of this node's cluster, which the caller must process.</returns>
    public bool Receive(GossipMessage message, long now)
    {
        switch (message.Kind)
        {
            case GossipMessageType.Introduction or GossipMessageType.IntroductionReply:
                OnIntroduction(message, now);
                return false;
            case GossipMessageType.Refusal:
                if (!IsFromOwnCluster(message)) _foreignMessage = message;
                return false;
        }

        bool isOwn = message.Kind is GossipMessageType.Join || IsFromOwnCluster(message);
        if (isOwn) OnMemberMessage(message, now);

        // Introduce this node to a foreign sender. Do the same for a member that has not joined yet and contacts this
        // node as a seed, because only the introduction shows that member that it has reached a seed.
        uint seedPosition = message.Kind is GossipMessageType.Pull ? message.Sequence : 0;
        bool needsIntroduction = isOwn
            ? seedPosition > 0 && !message.Facts.HasFlag(JoinFacts.HasJoined)
            : message.Kind is GossipMessageType.Ping or GossipMessageType.Pull or GossipMessageType.PushPull;
        if (needsIntroduction) Introduce(message.From, new(GossipMessageType.Introduction) { Sequence = seedPosition });
        return isOwn;
    }

    /// <summary>Ends the wait for a better cluster, and the join and provisional time of new nodes.</summary>
    public void Tick(long now)
    {
        if (!identity.HasJoined) _provisionalUntil = now + GossipParameters.ProvisionalTimeout;
        if (now >= _provisionalUntil) identity.IsProvisional = false;
        if (identity.HasJoined) _refusedUntil = Math.Min(_refusedUntil, now + GossipParameters.ProbeInterval);
        if (now >= _refusedUntil) RefusedMember = null;
        if (_candidate is not { } candidate)
        {
            if (now >= _reachedSeedAt + _joinTimeout) identity.HasJoined = true;
        }
        else if (now >= _candidateDeadline)
        {
            _candidate = null;
            if (Decide(candidate, now) is MergeDecision.Merge or MergeDecision.Wait) Merge(candidate, now);
        }
    }

    private static bool IsEstablished(JoinFacts facts) => (facts & Established) != JoinFacts.None;

    private bool IsFromOwnCluster(GossipMessage message) =>
        identity.Includes(message.ClusterId) || table.Find(message.From.Name)?.Member.RunId == message.From.RunId;

    private void OnMemberMessage(GossipMessage message, long now)
    {
        IsAlone = false;
        identity.Merge(message.ClusterId);
        if (IsEstablished(message.Facts)) identity.IsProvisional &= message.Facts.HasFlag(JoinFacts.IsProvisional);
        if (identity.HasJoined) return;
        if (seeds.Contains(message.From)) _reachedSeedAt ??= now;
        _hasMetEstablishedMember |= IsEstablished(message.Facts);
        identity.HasJoined = _reachedSeedAt is not null && _hasMetEstablishedMember;
    }

    private void OnIntroduction(GossipMessage other, long now)
    {
        seeds.RecordAnswer(other);
        if (IsFromOwnCluster(other))
        {
            // If the IDs differ, the sender has not learned of the merge yet.
            bool hasOtherId = other.ClusterId != identity.Id;
            OnMemberMessage(other, now);
            if (hasOtherId) outbox.Send(other.From, GossipMessageType.Join);
            return;
        }

        MergeDecision decision = Decide(other, now);
        if (decision is MergeDecision.Merge)
        {
            Merge(other, now);
            return;
        }

        if (decision is MergeDecision.Refuse)
        {
            _joinTimeout = GossipParameters.TakenNameTimeout;
            _refusedUntil = now + GossipParameters.TakenNameTimeout;
            RefusedMember = FindNamesake(other);
            Refuse(other);
            return;
        }

        if (decision is MergeDecision.Wait) Consider(other, now);
        if (other.Kind is GossipMessageType.Introduction)
        {
            Reply(other);
        }
        else if (IsEstablished(identity.Facts) && IsEstablished(other.Facts) && _candidate is null)
        {
            Refuse(other);
        }
    }

    private void Refuse(GossipMessage other)
    {
        if (_candidate?.From == other.From) _candidate = null;
        _foreignMessage = other;
        outbox.SendWithoutGossip(other.From, new GossipMessage(GossipMessageType.Refusal));
    }

    private void Reply(GossipMessage other)
    {
        // A founder that answers in place of a live member has probably just restarted, and needs to hear that it is a
        // seed. If this node knows its seeds only by host name, it must first find out who answers there.
        bool mayBeRestartedSeed = other.Facts.HasFlag(JoinFacts.IsFounder)
            && table.Find(other.From.Name) is { Member.IsLive: true };
        if (mayBeRestartedSeed && !seeds.Contains(other.From))
        {
            foreach (HostPort seed in seeds.HostNames.Take(GossipParameters.ReconnectFanout)) PullFromSeed(seed);
            return;
        }

        JoinFacts facts = KnowsSeedsOf(other) ? JoinFacts.KnowsReceiverSeeds : JoinFacts.None;
        Introduce(other.From, new(GossipMessageType.IntroductionReply) { Facts = facts });
    }

    private MergeDecision Decide(GossipMessage other, long now)
    {
        JoinFacts own = GetFactsAbout(other.From);
        if ((own & other.Facts).HasFlag(JoinFacts.HasReceiverAsSeed)) return MergeDecision.Merge;
        bool isRemembered = other.Facts.HasFlag(KnowsReceiver);

        // A seed address at which this cluster has had a member no longer leads to a new cluster.
        bool isNewSeed = own.HasFlag(JoinFacts.HasReceiverAsSeed) && !own.HasFlag(JoinFacts.KnowsReceiverAddress);
        if (isNewSeed && !identity.HasJoined)
        {
            if (isRemembered || other.SeedHashes.SequenceEqual(seeds.Hashes)) return MergeDecision.Merge;
            bool mayBeServing = !IsAlone || now >= GossipParameters.JoinTimeout;
            if (mayBeServing && FindNamesake(other) is not null) return MergeDecision.Refuse;
            return seeds.AllBelongTo(other.ClusterId) ? MergeDecision.Merge : MergeDecision.Wait;
        }

        bool isLateSeed = isNewSeed && identity.IsProvisional && seeds.DescribesClusterOf(other);
        if (isLateSeed && FindNamesake(other) is null) return MergeDecision.Merge;

        if (identity.IsFounder && !identity.HasJoined)
        {
            return IsMissingSeedOf(other) ? MergeDecision.Merge : MergeDecision.Decline;
        }

        // Wait before merging after a restart, so that this node's own seeds can reveal that it belongs elsewhere.
        bool hasKnownSeeds = seeds.Addresses.Count > 0 && other.Facts.HasFlag(JoinFacts.KnowsReceiverSeeds);
        bool hasRestarted = IsMissingSeedOf(other) || (IsAlone && isRemembered);
        return hasKnownSeeds && hasRestarted ? MergeDecision.Wait : MergeDecision.Decline;
    }

    /// <summary>Returns whether this node is a seed that the other cluster has lost or never reached.</summary>
    private bool IsMissingSeedOf(GossipMessage other)
    {
        // A node that has not joined yet decides for itself whether it joins a seed.
        if (!other.Facts.HasFlag(JoinFacts.HasJoined | JoinFacts.HasReceiverAsSeed)) return false;
        if (other.Rumors.Any(HasNameOfAnotherMember)) return false;
        if (other.Facts.HasFlag(JoinFacts.KnowsReceiverName)) return true;
        return IsAlone && !other.Facts.HasFlag(JoinFacts.KnowsReceiverAddress);
    }

    private bool KnowsSeedsOf(GossipMessage other)
    {
        IEnumerable<HostPort> addresses = table.All.Select(rumor => rumor.Member.Address).Append(other.From.Address);
        HashSet<uint> known = [.. seeds.Hashes, .. addresses.Select(SeedList.HashOf)];
        return known.IsSupersetOf(other.SeedHashes);
    }

    /// <summary>Returns a running node of the other cluster that has the name of a member of this one.</summary>
    private Member? FindNamesake(GossipMessage other)
    {
        // A starting sender is not in its own member table yet. A suspect member may be the killed process that a
        // member of this cluster replaces.
        GossipPeer sender = other.From;
        if (IsNameOfAnotherMember(sender.Name, sender.Address)) return new Member(sender.Name, $"{sender.Address}");
        return other.Rumors.Where(rumor => rumor.State is MemberState.Alive).FirstOrDefault(HasNameOfAnotherMember)
            ?.Member;
    }

    private bool HasNameOfAnotherMember(Rumor rumor) => IsNameOfAnotherMember(rumor.Name, rumor.Member.Address);

    private bool IsNameOfAnotherMember(string name, HostPort address)
    {
        Member? member = name == self.Name ? self : table.Find(name)?.Member;
        return member is { IsLive: true } && member.Address != address;
    }

    /// <summary>
    /// Remembers a cluster that this node joins unless it finds a better one. A seed takes precedence over other nodes.
    /// </summary>
    private void Consider(GossipMessage other, long now)
    {
        if (_candidate?.From == other.From) _candidate = other;
        if (_candidate is not null && (seeds.Contains(_candidate.From) || !seeds.Contains(other.From))) return;
        _candidate = other;
        _candidateDeadline = now + GossipParameters.SeedChoiceTimeout;
    }

    private void Merge(GossipMessage other, long now)
    {
        if (IsAlone) identity.Adopt(other.ClusterId);
        if (!seeds.Contains(other.From)) identity.HasJoined = true;
        OnMemberMessage(other, now);
        IEnumerable<Member> members = other.Rumors.Take(MaxIntroducedMembers).Select(rumor => rumor.Member);
        IntroducedMembers = [.. members.Where(member => member.Name != self.Name)];
        outbox.Send(other.From, GossipMessageType.Join);
    }

    private void Introduce(GossipPeer to, GossipMessage introduction)
    {
        IEnumerable<Rumor> members = table.All
            .Where(rumor => rumor.Member.IsLive)
            .OrderByDescending(rumor => rumor.Name == to.Name)
            .ThenBy(rumor => rumor.Name, StringComparer.Ordinal);
        outbox.SendWithoutGossip(to, introduction with
        {
            Facts = introduction.Facts | GetFactsAbout(to),
            SeedHashes = seeds.Hashes,
            Rumors = [.. members.Take(MaxIntroducedMembers)],
        });
    }

    private JoinFacts GetFactsAbout(GossipPeer node)
    {
        JoinFacts facts = JoinFacts.None;
        if (seeds.Contains(node)) facts |= JoinFacts.HasReceiverAsSeed;
        if (table.Find(node.Name) is not null) facts |= JoinFacts.KnowsReceiverName;
        if (table.All.Any(rumor => rumor.Member.Address == node.Address)) facts |= JoinFacts.KnowsReceiverAddress;
        return facts;
    }
}

/// <summary>A node's decision about merging its cluster with that of a node that has introduced itself.</summary>
internal enum MergeDecision
{
    /// <summary>This node has no reason to merge. The other node may still have one.</summary>
    Decline,

    /// <summary>The clusters must not merge, because they have members with the same name.</summary>
    Refuse,

    /// <summary>This node merges unless it finds a better cluster soon.</summary>
    Wait,

    /// <summary>This node merges now.</summary>
    Merge,
}
