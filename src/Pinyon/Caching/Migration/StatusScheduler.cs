using Pinyon.Views;

namespace Pinyon.Migration;

/// <summary>Chooses the members to which a tick sends this node's slot status.</summary>
internal sealed class StatusScheduler(ViewPublisher views)
{
    /// <summary>
    /// The shortest interval at which a member is sent the status again while slots are moving, which detects failures.
    /// </summary>
    public static readonly TimeSpan RepeatInterval = TimeSpan.FromSeconds(1);

    /// <summary>Whether no status has to be sent or repeated until <see cref="Wake"/>.</summary>
    private bool _isIdle;

    /// <summary>Reports that a status may have become due. Call it under the state machine's lock.</summary>
    public void Wake() => _isIdle = false;

    /// <summary>Starts a tick, and sends the urgent statuses that the previous tick had no permits for.</summary>
    public void SendWaiting(IReadOnlyDictionary<string, PeerSession> sessions, MigrationPacer pacer)
    {
        int unanswered = 0;
        List<PeerSession> waiting = [];
        foreach ((_, PeerSession session) in sessions)
        {
            if (session.IsSending) unanswered++;
            else if (session.IsWaiting) waiting.Add(session);
        }

        pacer.Tick(unanswered);
        if (waiting.Count == 0) return;
        string self = views.Current.Self.Name;
        foreach (PeerSession session in waiting.OrderBy(GetTurn)) session.Send();

        // The hash keeps all nodes from choosing the same member first.
        (long, ulong) GetTurn(PeerSession session) => (session.SentAt, StableHash.OfName(self + session.Member.Name));
    }

    /// <summary>
    /// Sends one deferred status, or repeats the status to one member for which this node waits. Call it under the
    /// state machine's lock.
    /// </summary>
    public void SendOldest(IReadOnlyDictionary<string, PeerSession> sessions, SlotStateMachine machine, long now)
    {
        if (_isIdle) return;
        PeerSession[] pending = [.. machine.Peers.Select(FindPending).OfType<PeerSession>()];
        _isIdle = pending.Length == 0;
        if (Array.Exists(pending, session => session.IsWaiting)) return;
        pending.Where(IsDue).MinBy(session => session.SentAt)?.Send();

        PeerSession? FindPending(PeerState peer)
        {
            if (!sessions.TryGetValue(peer.Name, out PeerSession? session)) return null;
            if (!session.HasDeferredStatus && !machine.IsWaitingFor(peer)) return null;
            MemberLink? link = views.Current.FindLink(peer.Name);
            bool isReachable = link is null ? peer.IsUp : link.State is not LinkState.Down;
            return isReachable ? session : null;
        }

        bool IsDue(PeerSession session) => !session.IsSending
            && (session.HasDeferredStatus || now - session.RequestedAt >= RepeatInterval.TotalMilliseconds);
    }
}
