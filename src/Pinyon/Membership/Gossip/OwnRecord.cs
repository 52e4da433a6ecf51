using Pinyon.Membership.Gossip.Messages;

namespace Pinyon.Membership.Gossip;

/// <summary>What this node says of itself, and its right to its name.</summary>
/// <param name="self">This node as it begins.</param>
/// <param name="table">Gets the record when others may hear of it.</param>
/// <param name="rumors">Spreads it.</param>
/// <param name="outbox">Takes pings of another node with the same name.</param>
internal sealed class OwnRecord(Rumor self, MemberTable table, RumorQueue rumors, Outbox outbox)
{
    // A rumor about this node's name is about
    //
    //   this process             if it is not alive, refuted with a higher incarnation
    //   a former one             dead, left, or at this very address: beaten by a higher incarnation
    //   another node             pinged. No answer: as a former one. An answer: the younger of the two stops, which is
    //                            this one as long as no other member has heard of it

    private const int Pings = 3;

    private Rumor? _other;
    private long _nextPing;
    private int _pings;

    public Rumor Rumor { get; private set; } = self;

    /// <summary>Whether other members may hear of this node.</summary>
    public bool IsIntroduced { get; private set; }

    /// <summary>Another node that has this name and answers: this one must stop.</summary>
    public Member? Rival { get; private set; }

    /// <summary>How often this node had to say that it lives.</summary>
    public long Refutes { get; private set; }

    /// <summary>Lets others hear of this node, unless its name may belong to another one.</summary>
    public void Introduce(long now)
    {
        if (IsIntroduced || _other is not null || Rumor.State is MemberState.Left) return;
        IsIntroduced = true;
        Change(Rumor, now);
    }

    /// <summary>Says that this node goes, if others have heard of it.</summary>
    public void Leave(long now) => Change(Rumor.As(MemberState.Left), now);

    /// <summary>Takes a rumor about this node's name.</summary>
    /// <returns>Whether it said that this process does not live.</returns>
    public bool Hear(Rumor rumor, long now)
    {
        if (Rumor.State is MemberState.Left) return false;
        bool isThis = rumor.Member.Instance == Rumor.Member.Instance;
        if (!isThis && rumor.Member.IsLiving && rumor.Member.Address != Rumor.Member.Address)
        {
            // An older one hears of this node, and stops by itself.
            if (!IsIntroduced || rumor.Beats(Rumor)) _other ??= rumor;
            return false;
        }

        if (!rumor.Beats(Rumor)) return false;
        if (isThis) Refutes++;
        Raise(rumor, now);
        return isThis;
    }

    /// <summary>Pings the other node of this name, if there is one.</summary>
    public void Tick(long now)
    {
        if (_other is not { } other || now < _nextPing) return;
        if (_pings < Pings)
        {
            _pings++;
            _nextPing = now + GossipTimes.ProbeTimeout;
            outbox.Send(GossipPeer.Of(other.Member), GossipKind.Ping);
            return;
        }

        _other = null;
        _pings = 0;
        Raise(other, now);
        Introduce(now);
    }

    /// <summary>Takes the answer of a member.</summary>
    public void TakeAck(GossipPeer from)
    {
        if (_other is { } other && from.Name == Rumor.Name && from.Instance == other.Member.Instance)
        {
            Rival = other.Member;
        }
    }

    private void Raise(Rumor above, long now) =>
        Change(new Rumor(Rumor.Member, Math.Max(above.Incarnation, Rumor.Incarnation) + 1), now);

    private void Change(Rumor rumor, long now)
    {
        Rumor = rumor;
        if (!IsIntroduced) return;
        table.Learn(rumor, now);
        rumors.Add(rumor);
    }
}
