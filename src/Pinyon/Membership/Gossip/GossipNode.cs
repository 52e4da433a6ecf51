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
    //
    // Time during which this process was paused is not counted, so timeouts that expire in a pause do not make other
    // members suspect.
    //
    //   [1] A. Das, I. Gupta, A. Motivala: SWIM: Scalable Weakly-consistent Infection-style Process Group
    //       Membership Protocol, DSN 2002.
    //   [2] A. Dadgar, J. Phillips, J. Currey: Lifeguard: Local Health Awareness for More Accurate Failure
    //       Detection, DSN-W 2018.
    //   [3] The documentation of HashiCorp's Serf, "Gossip Protocol".

    /// <summary>The maximum number of members that this node notifies directly when it leaves.</summary>
    private const int Farewells = 32;

    private readonly IReadOnlyList<HostPort> _seeds;
    private readonly Random _random;
    private readonly MemberTable _table = new();
    private readonly RumorQueue _rumors;
    private readonly Outbox _outbox;
    private readonly Prober _prober;
    private readonly OwnRecord _own;
    private bool _isAlone;
    private long? _aloneAt;
    private long _suspicions;
    private long _last;
    private long _time;
    private long _nextGossip;
    private long _nextContact;
    private long _nextExchange;
    private long _contactInterval = GossipTimes.FirstContact;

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
        _seeds = [.. seeds.Where(seed => seed != self.Address)];
        _random = random;
        _last = now;
        _rumors = new RumorQueue(_table);
        _outbox = new Outbox(GossipPeer.Of(self), _table, _rumors);
        _prober = new Prober(self.Name, _table, _outbox, random);
        _own = new OwnRecord(new Rumor(self, incarnation), _table, _rumors, _outbox);
        _isAlone = _seeds.Count == 0;
        if (_isAlone) _own.Introduce(_time);
    }

    /// <summary>The latest known state of every member, including this node, in no particular order.</summary>
    public IEnumerable<Rumor> Members => _own.IsIntroduced
        ? _table.All
        : _table.All.Where(rumor => rumor.Name != _own.Rumor.Name).Append(_own.Rumor);

    /// <summary>A counter that increases whenever <see cref="Members"/> changes.</summary>
    public long Changes => _table.Changes;

    /// <summary>
    /// Whether this node has started to announce itself. It does so once another member's table has shown that its name
    /// is free, or if it has no other seed to contact.
    /// </summary>
    public bool IsIntroduced => _own.IsIntroduced;

    /// <summary>
    /// Whether this node has announced itself and either knows another live member or has no other seed. Announcing is
    /// not enough: two nodes that start at the same time exchange tables that contain neither of them.
    /// </summary>
    public bool HasJoined => IsIntroduced && (_isAlone || _table.Living > 1);

    /// <inheritdoc cref="OwnRecord.Rival"/>
    public Member? Rival => _own.Rival;

    /// <summary>Whether there are rumors to spread and at least one other live member to send them to.</summary>
    public bool HasRumors => _rumors.Count > 0 && _table.Living > 1;

    public GossipStatistics Statistics => new()
    {
        Suspicions = _suspicions,
        Refutes = _own.Refutes,
        FalseDeaths = _table.FalseDeaths,
        Changes = Changes,
        Health = _prober.Health,
    };

    /// <summary>
    /// The maximum delay until the next call of <see cref="Tick"/>, in milliseconds. It is longer while the protocol is
    /// idle.
    /// </summary>
    public long Wait
    {
        get
        {
            bool isIdle = IsIntroduced && !HasRumors && !_table.HasSuspects;
            if (!isIdle || _prober.Next is not { } next) return GossipTimes.Tick;
            return next > _time ? Math.Min(next - _time, GossipTimes.IdleTick) : GossipTimes.IdleTick;
        }
    }

    /// <summary>
    /// Runs the protocol's timers: probes, suspicion timeouts, gossip and reconnection. Call it again after
    /// <see cref="Wait"/> milliseconds.
    /// </summary>
    /// <returns>The messages to send.</returns>
    public IReadOnlyList<Outgoing> Tick(long now)
    {
        Advance(now);
        if (Rival is not null) return [];
        if (_time >= _aloneAt)
        {
            _isAlone = true;
            _own.Introduce(_time);
        }

        _own.Tick(_time);
        foreach (Rumor overdue in _table.FindOverdue(_time)) Learn(overdue.As(MemberState.Dead));
        if (_prober.Tick(_time) is { } suspect)
        {
            _suspicions++;
            Learn(suspect);
        }

        if (_time >= _nextGossip) Gossip();
        if (_time >= _nextContact) Contact();
        return _outbox.Take();
    }

    /// <summary>Processes a gossip message from another node.</summary>
    /// <returns>The messages to send.</returns>
    public IReadOnlyList<Outgoing> Receive(GossipMessage message, long now)
    {
        Advance(now);
        if (Rival is not null) return [];
        if (message.From.Instance == _own.Rumor.Member.Instance)
        {
            if (_seeds.Count == 1) _aloneAt ??= _time + GossipTimes.OwnSeed;
            return [];
        }

        bool isTable = message.Kind is GossipKind.Push or GossipKind.PushPull;

        // Until this node has announced itself, it accepts rumors only from a member table, because only a table shows
        // whether its name is already in use.
        if (isTable || IsIntroduced)
        {
            foreach (Rumor rumor in message.Rumors) Hear(rumor, isTable, message.From.Name);
        }

        if (isTable) _own.Introduce(_time);
        Answer(message);
        return _outbox.Take();
    }

    /// <summary>
    /// Reports that a message to <paramref name="to"/> could not be sent. If that member is being probed, the indirect
    /// probes start immediately.
    /// </summary>
    /// <returns>The messages to send.</returns>
    public IReadOnlyList<Outgoing> Fail(GossipPeer to, long now)
    {
        Advance(now);
        _prober.TakeFailure(to);
        return _outbox.Take();
    }

    /// <summary>Marks this node as left and announces that, so that other members do not report it as failed.</summary>
    /// <returns>The messages to send.</returns>
    public IReadOnlyList<Outgoing> Leave(long now)
    {
        Advance(now);
        // In a name conflict, announce nothing: members would apply the leave to the other node with this name.
        if (Rival is not null) return [];
        _own.Leave(_time);
        if (!IsIntroduced) return [];
        foreach (Member member in _table.Pick(Farewells, _random)) _outbox.Spread(GossipPeer.Of(member), _own.Rumor);
        return _outbox.Take();
    }

    private void Answer(GossipMessage message)
    {
        switch (message.Kind)
        {
            case GossipKind.Ping:
                _outbox.Send(message.From, GossipKind.Ack, message.Sequence, _own.Rumor.Name);
                Compare(message);
                break;
            case GossipKind.Ack:
                _prober.TakeAck(message);
                _own.TakeAck(message.From);
                break;
            case GossipKind.PingRequest:
                _prober.PingFor(message, _time);
                break;
            case GossipKind.Nack:
                _prober.TakeNack(message);
                break;
            case GossipKind.Pull when message.Fingerprint != _table.Fingerprint || message.Fingerprint == 0:
                _outbox.SendTable(message.From, GossipKind.PushPull);
                break;
            case GossipKind.PushPull:
                _outbox.SendTable(message.From, GossipKind.Push);
                break;
        }
    }

    private void Hear(Rumor rumor, bool isTable, string from)
    {
        if (rumor.Name == _own.Rumor.Name)
        {
            if (_own.Hear(rumor, _time)) _prober.Worsen(1);
            return;
        }

        // A member table may be out of date. Ignore its dead or departed members if they are unknown here, and treat a
        // known member that it lists as dead as only suspect.
        if (isTable && !rumor.Member.IsLiving)
        {
            if (_table.Find(rumor.Name) is null) return;
            if (rumor.State is MemberState.Dead) rumor = rumor.As(MemberState.Suspect, from);
        }

        // Accept a death only for a member that has been suspect here for a while; otherwise treat it as a suspicion.
        // After a network partition, the other side may still report a live member as dead.
        if (rumor.State is MemberState.Dead && !_table.MayBeDead(rumor.Name, _time))
        {
            rumor = rumor.As(MemberState.Suspect, from);
        }

        Learn(rumor);
    }

    private void Learn(Rumor rumor)
    {
        bool wasLiving = _table.Find(rumor.Name)?.Member.IsLiving == true;
        if (!_table.Learn(rumor, _time)) return;
        // A joining node does not spread the rumors that it receives, because the other members already know them.
        if (IsIntroduced) _rumors.Add(rumor);
        if (!wasLiving && rumor.Member.IsLiving) _prober.Include(rumor.Name);
    }

    /// <summary>Sends the pending rumors to a few random members, and schedules the next gossip round.</summary>
    private void Gossip()
    {
        _nextGossip = _time + GossipTimes.GossipInterval;
        if (!HasRumors) return;
        foreach (Member member in _table.Pick(GossipTimes.GossipFanout, _random, _own.Rumor.Name))
        {
            _outbox.Send(GossipPeer.Of(member), GossipKind.Rumors);
        }
    }

    /// <summary>
    /// Requests the member table from a few dead members and from seeds that are not live members, in order to join the
    /// cluster or heal a network partition. Schedules the next attempt with backoff.
    /// </summary>
    private void Contact()
    {
        _table.Forget(_time);
        HashSet<HostPort> living = [.. _table.All.Where(r => r.Member.IsLiving).Select(r => r.Member.Address)];
        GossipPeer[] seeds = [.. _seeds.Where(seed => !living.Contains(seed)).Select(seed => new GossipPeer(seed))];
        GossipPeer[] dead = [.. _table.Dead.Select(GossipPeer.Of)];

        // Contact one seed and the two most recently dead members first, because they are the most likely to be on the
        // other side of a network partition.
        _random.Shuffle(seeds);
        GossipPeer[] others = [.. seeds.Skip(1), .. dead.Skip(2)];
        _random.Shuffle(others);
        GossipPeer[] missing = [.. seeds.Take(1), .. dead.Take(2), .. others];
        foreach (GossipPeer peer in missing.Take(GossipTimes.Contacts)) _outbox.Send(peer, GossipKind.Pull);

        if (!HasJoined && _time < GossipTimes.Join)
        {
            _nextContact = _time + GossipTimes.JoinContact;
            return;
        }

        _nextContact = _time + (long)(_contactInterval * (0.75 + (_random.NextDouble() / 2)));
        _contactInterval = Math.Min(2 * _contactInterval, GossipTimes.ContactInterval);
    }

    /// <summary>
    /// Requests the member table of a ping's sender if its table checksum still differs from this node's after rumors
    /// have had time to spread.
    /// </summary>
    /// <remarks>
    /// A node that knows no other member requests the table immediately. Such a node has probably restarted and is
    /// being pinged as its previous process, so it can rejoin even if it has no reachable seed.
    /// </remarks>
    private void Compare(GossipMessage ping)
    {
        bool isAlone = _table.Living <= 1;
        bool isSettled = _time >= _nextExchange && _time >= _table.ChangedAt + GossipTimes.Settled;
        if (ping.Fingerprint == _table.Fingerprint || !(isAlone || isSettled)) return;
        _nextExchange = _time + (long)(GossipTimes.ExchangeInterval * Math.Log2(_table.Living + 1));
        _outbox.Send(ping.From, GossipKind.Pull);
    }

    /// <summary>
    /// Advances the protocol's clock to <paramref name="now"/>. A gap longer than the probe interval means that this
    /// process was paused: it counts as a single tick, and worsens the local health score.
    /// </summary>
    private void Advance(long now)
    {
        long passed = Math.Max(now - _last, 0);
        _last = now;
        if (passed > GossipTimes.ProbeInterval)
        {
            _prober.Worsen(1);
            passed = GossipTimes.Tick;
        }

        _time += passed;
    }
}
