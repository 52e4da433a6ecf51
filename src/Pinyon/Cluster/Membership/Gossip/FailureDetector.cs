using Pinyon.Membership.Gossip.Messages;

namespace Pinyon.Membership.Gossip;

/// <summary>
/// The SWIM failure detector. It pings one member at a time, first directly and then through other members, and relays
/// pings on behalf of other members.
/// </summary>
/// <param name="self">This node's name.</param>
/// <param name="table">The member table from which targets are chosen.</param>
/// <param name="outbox">Collects the messages to send.</param>
/// <param name="random">The random number generator for the probe order and the choice of relays.</param>
internal sealed class FailureDetector(string self, MemberTable table, GossipOutbox outbox, Random random)
{
    // The timeline of one probe:
    //
    //   0 ms                  500 ms                                     1 s
    //   ping ──► target       ping over a new connection ──► target      no ack: the target is suspect
    //                         ping request ──► 3 others ──► target
    //                         ack, or nack after 400 ms ◄──
    //
    // The three other members are the relays. A relay sends a nack if the target does not reply to it. If a relay sends
    // neither an ack nor a nack, the problem is probably on this node. This node then raises LocalHealthMultiplier,
    // which lengthens its probe timeouts.

    /// <summary>
    /// The maximum number of pending pings that this node relays for other members. Further ping requests are ignored.
    /// </summary>
    public const int MaxRelays = 1_000;

    private const long NackTimeout = GossipParameters.ProbeTimeout * 4 / 5;

    private readonly Dictionary<uint, Relay> _relays = [];

    /// <summary>The names of the members that have not been probed yet in the current round.</summary>
    private readonly List<string> _round = [];
    private long _nextProbeAt = random.NextInt64(GossipParameters.ProbeInterval);
    private uint _sequence;
    private Probe? _probe;

    /// <summary>
    /// The factor by which this node multiplies its probe timeouts, from 1 (healthy) to 8. It rises when this node
    /// itself appears to be slow or cut off, so that the node does not wrongly suspect other members (Lifeguard).
    /// </summary>
    public int LocalHealthMultiplier { get; private set; } = 1;

    /// <summary>
    /// The time at which the next probe is due, in milliseconds. Null while this node is waiting for the reply to its
    /// own probe, or to a ping that it sent for another member. If there is no member to probe, the time stays in the
    /// past.
    /// </summary>
    public long? NextProbeAt => _probe is null && _relays.Count == 0 ? _nextProbeAt : null;

    /// <summary>
    /// Adds <paramref name="delta"/> to the local health multiplier, within the range 1 to 8. A positive value records
    /// a sign that this node is unhealthy, and a negative value records a success.
    /// </summary>
    public void AdjustLocalHealth(int delta) =>
        LocalHealthMultiplier = Math.Clamp(LocalHealthMultiplier + delta, 1, GossipParameters.MaxLocalHealthMultiplier);

    /// <summary>
    /// Schedules a probe of a new or returning member, by inserting it at a random position among the members that are
    /// still to be probed in this round. Does nothing if the member is already among them.
    /// </summary>
    public void AddToRound(string name)
    {
        if (!_round.Contains(name)) _round.Insert(random.Next(_round.Count + 1), name);
    }

    /// <summary>Handles expired probe and relay timeouts, and starts the next probe if one is due.</summary>
    /// <returns>A rumor that marks the target as suspect if a probe has just failed, or null otherwise.</returns>
    public Rumor? Tick(long now)
    {
        foreach ((uint sequence, Relay relay) in _relays)
        {
            if (now < relay.ExpiresAt) continue;
            _relays.Remove(sequence);
            outbox.Send(relay.Requester, GossipMessageType.Nack, relay.Sequence, relay.Subject);
        }

        Rumor? suspect = null;
        if (_probe is { RelayCount: null } unanswered
            && now >= unanswered.StartedAt + (GossipParameters.ProbeTimeout * LocalHealthMultiplier))
        {
            StartIndirectProbes(unanswered);
        }

        if (_probe is { } expired
            && now >= expired.StartedAt + (GossipParameters.ProbeInterval * LocalHealthMultiplier))
        {
            suspect = FailProbe(expired);
        }

        if (_probe is null && now >= _nextProbeAt) StartProbe(now);
        return suspect;
    }

    /// <summary>
    /// Handles a ping request: pings the member that the request names, on behalf of the member that could not reach it
    /// directly.
    /// </summary>
    public void RelayPing(GossipMessage request, long now)
    {
        if (table.Find(request.Subject)?.Member is not { } target || _relays.Count >= MaxRelays) return;
        _relays[++_sequence] = new Relay(request.From, request.Sequence, request.Subject, now + NackTimeout);
        outbox.Send(GossipPeer.FromMember(target), GossipMessageType.Ping, _sequence);
    }

    public void OnAck(GossipMessage ack)
    {
        if (_relays.TryGetValue(ack.Sequence, out Relay relay) && relay.Subject == ack.Subject)
        {
            _relays.Remove(ack.Sequence);
            outbox.Send(relay.Requester, GossipMessageType.Ack, relay.Sequence, relay.Subject);
        }
        else if (_probe is { } probe && probe.Sequence == ack.Sequence && probe.Target.Name == ack.Subject)
        {
            _probe = null;
            AdjustLocalHealth(-1);
        }
    }

    public void OnNack(GossipMessage nack)
    {
        if (_probe is { } probe && probe.Sequence == nack.Sequence) probe.Nacks++;
    }

    /// <summary>
    /// Handles a failure to send a gossip message. If the receiver is the member that is being probed, asks other
    /// members to ping it now instead of waiting for the direct ping to time out.
    /// </summary>
    public void OnSendFailed(GossipPeer to)
    {
        if (_probe is { RelayCount: null } probe && probe.Target.Name == to.Name) StartIndirectProbes(probe);
    }

    private void StartProbe(long now)
    {
        if (_round.Count == 0)
        {
            _round.AddRange(table.PickRandom(int.MaxValue, random, self).Select(member => member.Name));
        }

        while (_round.Count > 0 && _probe is null)
        {
            Member? next = table.Find(_round[^1])?.Member;
            _round.RemoveAt(_round.Count - 1);
            if (next is { IsLive: true }) _probe = new Probe(next, ++_sequence, now);
        }

        if (_probe is null) return;
        _nextProbeAt = now + GossipParameters.ProbeInterval;
        outbox.Send(GossipPeer.FromMember(_probe.Target), GossipMessageType.Ping, _probe.Sequence);
    }

    private void StartIndirectProbes(Probe probe)
    {
        List<Member> others = table.PickRandom(GossipParameters.IndirectProbes, random, self, probe.Target.Name);
        probe.RelayCount = others.Count;
        foreach (Member other in others)
        {
            outbox.Send(GossipPeer.FromMember(other), GossipMessageType.PingRequest, probe.Sequence, probe.Target.Name);
        }

        outbox.Send(
            GossipPeer.FromMember(probe.Target), GossipMessageType.Ping, probe.Sequence, useNewConnection: true);
    }

    private Rumor? FailProbe(Probe probe)
    {
        _probe = null;
        AdjustLocalHealth(probe.RelayCount > 0 ? probe.RelayCount.Value - probe.Nacks : 1);
        Rumor? current = table.Find(probe.Target.Name);
        return current?.Member.IsLive == true ? current.WithState(MemberState.Suspect, self) : null;
    }

    private sealed class Probe(Member target, uint sequence, long startedAt)
    {
        public Member Target => target;

        public uint Sequence => sequence;

        public long StartedAt => startedAt;

        /// <summary>
        /// The number of members that were asked to probe the target indirectly, or null if the indirect probes have
        /// not started.
        /// </summary>
        public int? RelayCount { get; set; }

        public int Nacks { get; set; }
    }

    private readonly record struct Relay(GossipPeer Requester, uint Sequence, string Subject, long ExpiresAt);
}
