using Pinyon.Membership.Gossip.Messages;

namespace Pinyon.Membership.Gossip;

/// <summary>
/// Maintains this node's own entry in the gossip protocol: announces the node, refutes rumors that it has failed, and
/// detects name conflicts.
/// </summary>
/// <param name="self">The initial state of this node.</param>
/// <param name="table">The member table, to which this node's entry is added once the node is announced.</param>
/// <param name="rumors">The queue through which changes to this node's entry are spread.</param>
/// <param name="outbox">Receives the pings to another node that appears to have the same name.</param>
internal sealed class LocalMemberRecord(Rumor self, MemberTable table, RumorQueue rumors, GossipOutbox outbox)
{
    // A rumor that carries this node's name can be about three different processes:
    //
    // 1. This process. If the rumor says that it is not alive, this node refutes it with a higher incarnation.
    // 2. An earlier process of this node: one that is dead, has left, or had this same address. This node supersedes
    //    the rumor with a higher incarnation.
    // 3. Another node with the same name. This node pings it. If there is no reply, it is treated as an earlier
    //    process. If it replies, one of the two nodes yields the name and stops gossiping: the node that has not
    //    announced itself yet or, if both have, the node whose entry is superseded by the other's. It keeps pinging
    //    the other node, and takes the name again when the replies have ended.

    private const int MaxConflictPings = 3;

    /// <summary>The unanswered pings after which a yielded name is free, which outlasts a brief freeze.</summary>
    private const int MaxYieldedPings = 20;

    private Rumor? _possibleConflict;
    private long _nextPingAt;
    private int _pingCount;

    public Rumor Rumor { get; private set; } = self;

    /// <summary>
    /// Whether this node's entry has been added to the member table and is being spread to other members.
    /// </summary>
    public bool IsAnnounced { get; private set; }

    /// <summary>
    /// The running node to which this node has yielded its name, or null. While set, this node does not gossip.
    /// </summary>
    public Member? ConflictingMember { get; private set; }

    /// <summary>The number of times that this node refuted a rumor that it was suspect or dead.</summary>
    public long Refutations { get; private set; }

    /// <summary>
    /// Starts announcing this node to other members, unless it has left or a possible name conflict is still being
    /// checked.
    /// </summary>
    public void Announce(long now)
    {
        if (IsAnnounced || _possibleConflict is not null || Rumor.State is MemberState.Left) return;
        IsAnnounced = true;
        Update(Rumor, now);
    }

    /// <summary>
    /// Marks this node as having left the cluster. If other members have been told about this node, queues a rumor that
    /// tells them about the leave.
    /// </summary>
    public void Leave(long now) => Update(Rumor.WithState(MemberState.Left), now);

    /// <summary>
    /// Processes a rumor that carries this node's name, by refuting it or by starting a check for a name conflict.
    /// </summary>
    /// <returns>True if the rumor claimed that this very process is not alive, and was refuted.</returns>
    public bool ReceiveRumor(Rumor rumor, long now)
    {
        if (Rumor.State is MemberState.Left) return false;
        bool isThisProcess = rumor.Member.RunId == Rumor.Member.RunId;
        if (!isThisProcess && rumor.Member.IsLive && rumor.Member.Address != Rumor.Member.Address)
        {
            // The rumor describes another live node with this node's name. Record it, so that Tick pings that node to
            // confirm the conflict. Skip this if this node is announced and its own entry takes precedence over the
            // rumor: the other node will then receive that entry and yield the name.
            if (!IsAnnounced || rumor.Supersedes(Rumor)) _possibleConflict ??= rumor;
            return false;
        }

        if (!rumor.Supersedes(Rumor)) return false;
        if (isThisProcess) Refutations++;
        Supersede(rumor, now);
        return isThisProcess;
    }

    /// <summary>
    /// Pings the other node that appears to have this node's name, if there is one. After a few unanswered pings, this
    /// node assumes that the other node is gone, and announces itself under the name.
    /// </summary>
    public void Tick(long now)
    {
        if (_possibleConflict is not { } other || now < _nextPingAt) return;
        if (_pingCount < (ConflictingMember is null ? MaxConflictPings : MaxYieldedPings))
        {
            _pingCount++;
            _nextPingAt = now + GossipParameters.ProbeTimeout;
            outbox.SendWithoutGossip(GossipPeer.FromMember(other.Member), new GossipMessage(GossipMessageType.Ping));
            return;
        }

        _possibleConflict = null;
        ConflictingMember = null;
        _pingCount = 0;
        Supersede(other, now);
        Announce(now);
    }

    /// <summary>
    /// Processes a ping acknowledgement. If it comes from the other node with this node's name, the name conflict is
    /// confirmed.
    /// </summary>
    public void OnAck(GossipPeer from)
    {
        if (_possibleConflict is { } other && from.Name == Rumor.Name && from.RunId == other.Member.RunId)
        {
            ConflictingMember = other.Member;
            _pingCount = 0;
        }
    }

    private void Supersede(Rumor rumor, long now) =>
        Update(new Rumor(Rumor.Member, Math.Max(rumor.Incarnation, Rumor.Incarnation) + 1), now);

    private void Update(Rumor rumor, long now)
    {
        Rumor = rumor;
        if (!IsAnnounced) return;
        table.Apply(rumor, now);
        rumors.Add(rumor);
    }
}
