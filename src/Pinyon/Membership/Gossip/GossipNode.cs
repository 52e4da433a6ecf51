using Pinyon.Membership.Gossip.Messages;

namespace Pinyon.Membership.Gossip;

/// <summary>One node's part in the gossip by which members find each other and notice deaths.</summary>
/// <remarks>
/// A state machine: messages and ticks in, messages out. It has no clock, socket, task or lock; its caller makes one
/// call at a time.
/// </remarks>
internal sealed class GossipNode
{
    // SWIM [1] with the additions of Lifeguard [2], and with Serf's contact to the dead [3].
    //
    //   Probe      Each member pings one other a second, in a shuffled round; if that does not answer, others ping it
    //              too. One that still does not answer becomes suspect: it keeps its slots, and has 4 s and more to
    //              refute (Suspicion) before it counts as dead.
    //   Rumors     What changed travels with every message, and to 3 random members each 200 ms, from each member a few
    //              times only. All members keep the rumor that beats the others (Rumor), so all tables become equal.
    //   Incarnation  Only a member raises its own. So one that hears that it is suspect or dead refutes that for good.
    //   Push/pull  Pings carry a fingerprint of the table; two members whose tables stay different exchange them.
    //   Contact    Seeds and dead members are asked for their table for ever: so a node joins, and so a split heals.
    //
    // A pause of this process is not counted as time: nothing that fell due in it is held against others.
    //
    // [1] A. Das, I. Gupta, A. Motivala: SWIM: Scalable Weakly-consistent Infection-style Process Group Membership
    //     Protocol, DSN 2002.   [2] A. Dadgar, J. Phillips, J. Currey: Lifeguard: Local Health Awareness for More
    //     Accurate Failure Detection, DSN-W 2018.   [3] The documentation of HashiCorp's Serf, "Gossip Protocol".

    /// <summary>Members that hear directly that this node leaves.</summary>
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

    /// <param name="self">This node. Its instance is a random number that no other process has.</param>
    /// <param name="incarnation">Greater than that of its former processes: milliseconds of the wall clock.</param>
    /// <param name="seeds">Where other members may be; this node may be among them.</param>
    /// <param name="random">Chance.</param>
    /// <param name="now">The time, in milliseconds of a clock that never goes back.</param>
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

    /// <summary>The members with this node, in no order.</summary>
    public IEnumerable<Rumor> Members => _own.IsIntroduced
        ? _table.All
        : _table.All.Where(rumor => rumor.Name != _own.Rumor.Name).Append(_own.Rumor);

    /// <summary>Grows with each change of <see cref="Members"/>.</summary>
    public long Changes => _table.Changes;

    /// <summary>Whether this node has compared itself with another member, or needs none.</summary>
    public bool IsIntroduced => _own.IsIntroduced;

    /// <summary>Whether it also knows another member. Two that start at once are introduced to each other by tables in
    /// which neither of them is yet.</summary>
    public bool HasJoined => IsIntroduced && (_isAlone || _table.Living > 1);

    /// <inheritdoc cref="OwnRecord.Rival"/>
    public Member? Rival => _own.Rival;

    /// <summary>Whether there are rumors to pass on, and someone to hear them.</summary>
    public bool HasRumors => _rumors.Count > 0 && _table.Living > 1;

    public GossipStatistics Statistics => new()
    {
        Suspicions = _suspicions,
        Refutes = _own.Refutes,
        FalseDeaths = _table.FalseDeaths,
        Changes = Changes,
        Health = _prober.Health,
    };

    /// <summary>How long the next tick may wait.</summary>
    public long Wait => IsIntroduced && !HasRumors && !_table.HasSuspects && _prober.Next is { } next
        ? next > _time ? Math.Min(next - _time, GossipTimes.IdleTick) : GossipTimes.IdleTick
        : GossipTimes.Tick;

    /// <summary>Does what is due; called after <see cref="Wait"/>.</summary>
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

    /// <summary>Takes a message.</summary>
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

        // Before this node is introduced, only a whole table counts: it says whether the name is free.
        if (isTable || IsIntroduced)
        {
            foreach (Rumor rumor in message.Rumors) Hear(rumor, isTable, message.From.Name);
        }

        if (isTable) _own.Introduce(_time);
        Answer(message);
        return _outbox.Take();
    }

    /// <summary>Learns that a message could not be sent.</summary>
    public IReadOnlyList<Outgoing> Fail(GossipPeer to, long now)
    {
        Advance(now);
        _prober.TakeFailure(to);
        return _outbox.Take();
    }

    /// <summary>Leaves: others hear that this node goes, and do not take it for dead.</summary>
    public IReadOnlyList<Outgoing> Leave(long now)
    {
        Advance(now);
        if (Rival is not null) return [];   // others would take it for the leave of the node that has the name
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

        // A table may be old. What it says of the dead is checked, or not kept if they are not known here.
        if (isTable && !rumor.Member.IsLiving)
        {
            if (_table.Find(rumor.Name) is null) return;
            if (rumor.State is MemberState.Dead) rumor = rumor.As(MemberState.Suspect, from);
        }

        // Who dies has been suspect for seconds. After a split the other side may still say it of one that is alive.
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
        if (IsIntroduced) _rumors.Add(rumor);   // what a new member learns, the others know
        if (!wasLiving && rumor.Member.IsLiving) _prober.Include(rumor.Name);
    }

    /// <summary>Passes rumors on.</summary>
    private void Gossip()
    {
        _nextGossip = _time + GossipTimes.GossipInterval;
        if (!HasRumors) return;
        foreach (Member member in _table.Pick(GossipTimes.GossipFanout, _random, _own.Rumor.Name))
        {
            _outbox.Send(GossipPeer.Of(member), GossipKind.Rumors);
        }
    }

    /// <summary>Asks some of the nodes that should be members and are not.</summary>
    private void Contact()
    {
        _table.Forget(_time);
        HashSet<HostPort> living = [.. _table.All.Where(r => r.Member.IsLiving).Select(r => r.Member.Address)];
        GossipPeer[] seeds = [.. _seeds.Where(seed => !living.Contains(seed)).Select(seed => new GossipPeer(seed))];
        GossipPeer[] dead = [.. _table.Dead.Select(GossipPeer.Of)];

        // One seed and the two latest deaths come first: they are the most likely to be across a split.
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

    /// <summary>Asks for the table of a member that still believes something else when all should have heard.</summary>
    /// <remarks>A node that knows no other one asks at once: it was killed, and is pinged as the one that it was. So it
    /// finds the others even if it has no seed, or these are down.</remarks>
    private void Compare(GossipMessage ping)
    {
        bool isAlone = _table.Living <= 1;
        bool isSettled = _time >= _nextExchange && _time >= _table.ChangedAt + GossipTimes.Settled;
        if (ping.Fingerprint == _table.Fingerprint || !(isAlone || isSettled)) return;
        _nextExchange = _time + (long)(GossipTimes.ExchangeInterval * Math.Log2(_table.Living + 1));
        _outbox.Send(ping.From, GossipKind.Pull);
    }

    /// <summary>Takes the time. A pause of this process counts as a sign of its trouble, and not as time.</summary>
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
