using Pinyon.Diagnostics;
using Pinyon.Membership.Gossip.Messages;

namespace Pinyon.Membership.Gossip;

/// <summary>
/// Implements one node's part of the SWIM gossip protocol, by which members discover each other and detect failures.
/// </summary>
/// <remarks>
/// This is a state machine: it receives messages and ticks, and returns the messages to send. It has no clock, socket,
/// task or lock, so the caller must not call it concurrently.
/// </remarks>
internal sealed class GossipNode
{
    // The protocol is SWIM [1] with the extensions of Lifeguard [2] and Serf's reconnection to dead members [3].
    //
    // * Probing. Each member pings one other member per second, in shuffled rounds. If the target does not reply, other
    //   members are asked to ping it. A target that still does not reply becomes suspect. It retains its slots, and has
    //   at least 4 s to refute the suspicion (see Suspicion) before it is declared dead.
    // * Rumors. State changes are piggybacked on every message, and also sent to 3 random members every 200 ms. Each
    //   member retransmits a rumor only a few times. All members retain the rumor with the highest precedence (see
    //   Rumor), so their member tables converge.
    // * Incarnations. Only a member itself increases its incarnation number. A member that is reported as suspect or
    //   dead can therefore refute that report conclusively.
    // * Push/pull. Pings carry a checksum of the member table. Two members whose tables stay different exchange them in
    //   full.
    // * Reconnection. Seeds and dead members are periodically asked for their tables. This is how a node joins, and how
    //   a network partition heals.
    // * Cluster identity. Messages from other clusters with the same name are kept out (see ClusterJoiner).
    //
    // Time during which this process was paused is not counted, so timeouts that expire in a pause do not make other
    // members suspect.
    //
    // We tested four libraries instead of this class. An idle node of Akka.Cluster 1.5 used 100 MB and 5% of a core.
    // Orleans 10.4 cannot run without a membership table, which for Pinyon is only one choice. DotNext 6.12 tells each
    // node of only some members, and memberlist 0.2.2 is written in Go.
    //
    //   [1] A. Das, I. Gupta, A. Motivala: SWIM: Scalable Weakly-consistent Infection-style Process Group
    //       Membership Protocol, DSN 2002.
    //   [2] A. Dadgar, J. Phillips, J. Currey: Lifeguard: Local Health Awareness for More Accurate Failure
    //       Detection, DSN-W 2018.
    //   [3] The documentation of HashiCorp's Serf, "Gossip Protocol".

    /// <summary>The maximum number of members that this node notifies directly when it leaves.</summary>
    private const int LeaveFanout = 32;

    private readonly SeedList _seeds;
    private readonly ClusterIdentity _identity;
    private readonly ClusterJoiner _joiner;
    private readonly Random _random;
    private readonly MemberTable _table = new();
    private readonly RumorQueue _rumors;
    private readonly GossipOutbox _outbox;
    private readonly FailureDetector _prober;
    private readonly LocalMemberRecord _local;
    private readonly HashSet<HostPort> _lostSeeds = [];
    private bool _isAlone;
    private long _awaitsJoinsUntil;
    private long _nextSeedRetryAt;
    private long? _aloneAt;
    private long _suspicions;
    private long _lastCallAt;
    private long _time;
    private long _nextGossipAt;
    private long _nextReconnectAt;
    private long _nextPushPullAt;
    private long _reconnectInterval = GossipParameters.MinReconnectInterval;

    /// <summary>Creates the gossip state machine for this node.</summary>
    /// <param name="self">This node. Its run ID must be a random number that no other process uses.</param>
    /// <param name="incarnation">
    /// The initial incarnation number, which must exceed those of this node's earlier processes. Use the wall clock in
    /// milliseconds.
    /// </param>
    /// <param name="seeds">The addresses to contact in order to join. They may include this node's own address.</param>
    /// <param name="random">The random number generator for choosing members and for jitter.</param>
    /// <param name="now">The current monotonic time, in milliseconds.</param>
    public GossipNode(Member self, ulong incarnation, IReadOnlyList<HostPort> seeds, Random random, long now)
    {
        _seeds = new SeedList(seeds, self.Address);
        _identity = new ClusterIdentity(self.RunId);
        _random = random;
        _lastCallAt = now;
        _rumors = new RumorQueue(_table);
        _outbox = new GossipOutbox(GossipPeer.FromMember(self), _identity, _table, _rumors);
        _joiner = new ClusterJoiner(self, _identity, _seeds, _table, _outbox);
        _prober = new FailureDetector(self.Name, _table, _outbox, random);
        _local = new LocalMemberRecord(new Rumor(self, incarnation), _table, _rumors, _outbox);
        if (_seeds.Addresses.Count > 0) return;
        StartAlone();
        _awaitsJoinsUntil = GossipParameters.FounderDelay;
    }

    /// <summary>The latest known state of every member, including this node, in no particular order.</summary>
    public IEnumerable<Rumor> Members => _local.IsAnnounced
        ? _table.All
        : _table.All.Where(rumor => rumor.Name != _local.Rumor.Name).Append(_local.Rumor);

    /// <summary>A counter that increases whenever <see cref="Members"/> changes.</summary>
    public long ChangeCount => _table.ChangeCount;

    /// <summary>
    /// Whether this node has started to tell other members that it exists. It waits until another member's member table
    /// has shown that its name is not in use, unless it has no other node to contact.
    /// </summary>
    public bool IsAnnounced => _local.IsAnnounced;

    /// <summary>
    /// Whether this node has joined the cluster: it has announced itself, and it either knows another live member or
    /// has no other node to contact. Announcing alone is not enough, because two nodes that start at the same time can
    /// both announce themselves before either has learned of the other.
    /// </summary>
    public bool HasJoined => IsAnnounced && (_isAlone || _table.LiveCount > 1);

    /// <summary>Whether this node has no seeds, and still waits for a running cluster to find it.</summary>
    public bool AwaitsJoins => _time < _awaitsJoinsUntil && _table.LiveCount <= 1;

    /// <inheritdoc cref="LocalMemberRecord.ConflictingMember"/>
    public Member? ConflictingMember => _local.ConflictingMember;

    /// <inheritdoc cref="ClusterJoiner.RefusedMember"/>
    public Member? RefusedMember => _joiner.RefusedMember;

    /// <summary>Whether there are rumors to spread and at least one other live member to send them to.</summary>
    public bool HasRumors => _rumors.Count > 0 && _table.LiveCount > 1;

    public GossipStatistics Statistics => new()
    {
        Suspicions = _suspicions,
        Refutations = _local.Refutations,
        FalseDeaths = _table.FalseDeaths,
        Changes = ChangeCount,
        LocalHealthMultiplier = _prober.LocalHealthMultiplier,
    };

    /// <summary>
    /// The maximum delay until the next call of <see cref="Tick"/>, in milliseconds. It is longer while the protocol is
    /// idle.
    /// </summary>
    public long NextTickDelay
    {
        get
        {
            if (_lostSeeds.Count > 0) return Math.Clamp(_nextSeedRetryAt - _time, 1, GossipParameters.TickInterval);
            bool isIdle = IsAnnounced && !HasRumors && !_table.HasSuspects && !AwaitsJoins;
            if (!isIdle || _prober.NextProbeAt is not { } next) return GossipParameters.TickInterval;
            return next > _time
                ? Math.Min(next - _time, GossipParameters.IdleTickInterval)
                : GossipParameters.IdleTickInterval;
        }
    }

    /// <summary>
    /// Runs the protocol's timers: probes, suspicion timeouts, gossip and reconnection. Call it again after
    /// <see cref="NextTickDelay"/> milliseconds.
    /// </summary>
    /// <returns>The messages to send.</returns>
    public IReadOnlyList<OutgoingGossip> Tick(long now)
    {
        AdvanceClock(now);
        if (ConflictingMember is not null)
        {
            _local.Tick(_time);
            return _outbox.Drain();
        }

        if (_time >= _aloneAt) StartAlone();
        _joiner.Tick(_time);
        _local.Tick(_time);
        foreach (Rumor overdue in _table.FindExpiredSuspects(_time)) ApplyRumor(overdue.WithState(MemberState.Dead));
        if (_prober.Tick(_time) is { } suspect)
        {
            _suspicions++;
            ApplyRumor(suspect);
        }

        if (_time >= _nextGossipAt) SpreadRumors();
        if (_time >= _nextReconnectAt) Reconnect();
        if (_time >= _nextSeedRetryAt) RetryLostSeeds();
        return _outbox.Drain();
    }

    /// <summary>Processes a gossip message from another node.</summary>
    /// <returns>The messages to send.</returns>
    public IReadOnlyList<OutgoingGossip> Receive(GossipMessage message, long now)
    {
        AdvanceClock(now);
        if (ConflictingMember is not null)
        {
            if (message.Kind is GossipMessageType.Ack) _local.OnAck(message.From);
            return [];
        }

        if (message.From.RunId == _local.Rumor.Member.RunId)
        {
            if (_seeds.Addresses.Count == 1) _aloneAt ??= _time + GossipParameters.SelfSeedTimeout;
            return [];
        }

        // Keep waiting if another node has answered at the seed address that also leads to this node.
        if (message is { Kind: GossipMessageType.Introduction, Sequence: > 0 }) _aloneAt = null;

        // A cluster that remembers this node is about to take it in, which can be slow in a new process.
        bool isRemembered = message.Facts.HasFlag(JoinFacts.KnowsReceiverName);
        if (AwaitsJoins && isRemembered) _awaitsJoinsUntil = GossipParameters.JoinTimeout / 2;
        if (!_joiner.Receive(message, _time)) return _outbox.Drain();

        bool isTable = message.Kind is GossipMessageType.Push or GossipMessageType.PushPull;

        // Apply the message's rumors, but ignore ordinary gossip until this node has announced itself. Until then, it
        // accepts only another member's full member table, which shows whether this node's name is already in use.
        if (isTable || IsAnnounced)
        {
            foreach (Rumor rumor in message.Rumors) ReceiveRumor(rumor, isTable, message.From.Name);
        }

        if (isTable) _local.Announce(_time);
        HandleMessage(message);
        return _outbox.Drain();
    }

    /// <summary>
    /// Reports that a gossip message to <paramref name="to"/> could not be sent. If that member is being probed, other
    /// members are immediately asked to ping it.
    /// </summary>
    /// <returns>The messages to send.</returns>
    public IReadOnlyList<OutgoingGossip> OnSendFailed(GossipPeer to, long now)
    {
        AdvanceClock(now);
        _prober.OnSendFailed(to);
        return _outbox.Drain();
    }

    /// <summary>
    /// Reports that a node has closed or refused a connection, so its process may have ended. A seed is then contacted
    /// again soon, because it cannot find its cluster after a restart if it has no seeds of its own.
    /// </summary>
    /// <returns>The messages to send.</returns>
    public IReadOnlyList<OutgoingGossip> OnConnectionLost(GossipPeer peer, long now)
    {
        AdvanceClock(now);
        if (!_joiner.IsAlone) _lostSeeds.UnionWith(_seeds.FindAddressesOf(peer));
        return _outbox.Drain();
    }

    /// <summary>Marks this node as left and announces that, so that other members do not report it as failed.</summary>
    /// <returns>The messages to send.</returns>
    public IReadOnlyList<OutgoingGossip> Leave(long now)
    {
        AdvanceClock(now);
        // Do not announce the leave if another node has the same name. The members would conclude that the other node
        // has left.
        if (ConflictingMember is not null) return [];
        _local.Leave(_time);
        if (!IsAnnounced) return [];
        foreach (Member member in _table.PickRandom(LeaveFanout, _random))
        {
            _outbox.SendRumor(GossipPeer.FromMember(member), _local.Rumor);
        }

        return _outbox.Drain();
    }

    /// <inheritdoc cref="ClusterJoiner.TakeForeignNode"/>
    public GossipPeer? TakeForeignNode(out bool isSeed) => _joiner.TakeForeignNode(out isSeed);

    private void StartAlone()
    {
        _isAlone = true;
        _identity.IsFounder |= _joiner.IsAlone;
        _local.Announce(_time);
    }

    private void HandleMessage(GossipMessage message)
    {
        switch (message.Kind)
        {
            case GossipMessageType.Ping:
                _outbox.Send(message.From, GossipMessageType.Ack, message.Sequence, _local.Rumor.Name);
                PullTableIfDiverged(message);
                break;
            case GossipMessageType.Ack:
                _prober.OnAck(message);
                _local.OnAck(message.From);
                break;
            case GossipMessageType.PingRequest:
                _prober.RelayPing(message, _time);
                break;
            case GossipMessageType.Nack:
                _prober.OnNack(message);
                break;
            case GossipMessageType.Pull or GossipMessageType.Join
                when message.TableChecksum != _table.Checksum || message.TableChecksum == 0:
                _outbox.SendTable(message.From, GossipMessageType.PushPull);
                break;
            case GossipMessageType.PushPull:
                _outbox.SendTable(message.From, GossipMessageType.Push);
                break;
        }
    }

    private void ReceiveRumor(Rumor rumor, bool isTable, string from)
    {
        if (rumor.Name == _local.Rumor.Name)
        {
            if (_local.ReceiveRumor(rumor, _time)) _prober.AdjustLocalHealth(1);
            return;
        }

        // Distrust the dead and departed members in another node's member table, because the table may be out of date.
        // Ignore such a member if this node does not know it. If this node knows it, downgrade "dead" to "suspect", so
        // that the member can refute the claim.
        if (isTable && !rumor.Member.IsLive)
        {
            if (_table.Find(rumor.Name) is null) return;
            if (rumor.State is MemberState.Dead) rumor = rumor.WithState(MemberState.Suspect, from);
        }

        // Downgrade a report of a member's death to a suspicion, unless this node has already suspected the member for
        // a while. After a network partition, the other side may still report a live member as dead, and the member
        // needs time to refute that.
        if (rumor.State is MemberState.Dead && !_table.MayBeDead(rumor.Name, _time))
        {
            rumor = rumor.WithState(MemberState.Suspect, from);
        }

        ApplyRumor(rumor);
    }

    private void ApplyRumor(Rumor rumor)
    {
        bool wasLive = _table.Find(rumor.Name)?.Member.IsLive == true;
        if (!_table.Apply(rumor, _time)) return;
        // Pass the rumor on to other members, unless this node is still joining. A joining node receives its rumors
        // from the cluster's member table, so the other members already know them.
        if (IsAnnounced) _rumors.Add(rumor);
        if (!wasLive && rumor.Member.IsLive) _prober.AddToRound(rumor.Name);
        if (!wasLive || rumor.State is not MemberState.Dead) return;

        // Restart the backoff. After a short partition, updates wait until both sides list each other again.
        _reconnectInterval = GossipParameters.MinReconnectInterval;
        _nextReconnectAt = Math.Min(_nextReconnectAt, _time + _reconnectInterval);
    }

    /// <summary>Sends the pending rumors to a few random members, and schedules the next gossip round.</summary>
    private void SpreadRumors()
    {
        _nextGossipAt = _time + GossipParameters.GossipInterval;
        if (!HasRumors) return;
        foreach (Member member in _table.PickRandom(GossipParameters.GossipFanout, _random, _local.Rumor.Name))
        {
            _outbox.Send(GossipPeer.FromMember(member), GossipMessageType.Rumors);
        }
    }

    /// <summary>
    /// Contacts a few seeds and dead members and requests their member tables, in order to join the cluster or heal a
    /// network partition. Seeds that are already live members are skipped. A node that has not joined yet also contacts
    /// the members that a seed has introduced. Then schedules the next attempt, with backoff.
    /// </summary>
    private void Reconnect()
    {
        _table.Prune(_time);
        HashSet<HostPort> liveAddresses = [.. _table.All.Where(r => r.Member.IsLive).Select(r => r.Member.Address)];
        GossipPeer[] seeds =
            [.. _seeds.Addresses.Where(seed => !liveAddresses.Contains(seed)).Select(seed => new GossipPeer(seed))];
        GossipPeer[] dead = [.. _table.DeadMembers.Select(GossipPeer.FromMember)];
        GossipPeer[] introduced = HasJoined ? [] : [.. _joiner.IntroducedMembers.Select(GossipPeer.FromMember)];

        // Order the candidates, because only the first few are contacted. One seed and the two members that died most
        // recently come first, as they are the most likely to be alive on the other side of a network partition. The
        // rest follow in random order.
        _random.Shuffle(seeds);
        GossipPeer[] others = [.. seeds.Skip(1), .. dead.Skip(2), .. introduced];
        _random.Shuffle(others);
        GossipPeer[] missing = [.. seeds.Take(1), .. dead.Take(2), .. others];
        foreach (GossipPeer peer in missing.Take(GossipParameters.ReconnectFanout))
        {
            if (peer.Name.Length == 0) _joiner.PullFromSeed(peer.Address);
            else _outbox.Send(peer, GossipMessageType.Pull);
        }

        // Keep asking while this node may still join a seed's cluster, so that it decides on a recent introduction.
        bool isJoining = !HasJoined || !_identity.HasJoined;
        if (isJoining && _time < GossipParameters.JoinTimeout)
        {
            _nextReconnectAt = _time + GossipParameters.JoinRetryInterval;
            return;
        }

        _nextReconnectAt = _time + (long)(_reconnectInterval * (0.75 + (_random.NextDouble() / 2)));
        _reconnectInterval = Math.Min(2 * _reconnectInterval, GossipParameters.MaxReconnectInterval);
    }

    // A seed that refuses the connection is reported as lost again.
    private void RetryLostSeeds()
    {
        if (_lostSeeds.Count == 0) return;
        foreach (HostPort seed in _lostSeeds.Take(GossipParameters.ReconnectFanout)) _joiner.PullFromSeed(seed);
        _lostSeeds.Clear();
        _nextSeedRetryAt = _time + GossipParameters.LostSeedInterval;
    }

    /// <summary>
    /// Requests the full member table from the sender of a ping if the ping's checksum shows that the two tables
    /// differ. The request is made only after rumors have had time to remove the difference.
    /// </summary>
    /// <remarks>
    /// If this node knows no other member, it requests the table immediately. The reply to its join has then been lost.
    /// </remarks>
    private void PullTableIfDiverged(GossipMessage ping)
    {
        bool isAlone = _table.LiveCount <= 1;
        bool isSettled = _time >= _nextPushPullAt && _time >= _table.ChangedAt + GossipParameters.PushPullDelay;
        if (ping.TableChecksum == _table.Checksum || !(isAlone || isSettled)) return;
        _nextPushPullAt = _time + (long)(GossipParameters.PushPullInterval * Math.Log2(_table.LiveCount + 1));
        _outbox.Send(ping.From, GossipMessageType.Pull);
    }

    /// <summary>
    /// Advances the protocol's clock by the time since the previous call. If more than one probe interval has passed,
    /// this process must have been paused. The clock then advances by only one tick, so that the pause does not make
    /// other members time out, and this node lengthens its probe timeouts.
    /// </summary>
    private void AdvanceClock(long now)
    {
        long elapsed = Math.Max(now - _lastCallAt, 0);
        _lastCallAt = now;
        if (elapsed > GossipParameters.ProbeInterval)
        {
            _prober.AdjustLocalHealth(1);
            elapsed = GossipParameters.TickInterval;
        }

        _time += elapsed;
    }
}
