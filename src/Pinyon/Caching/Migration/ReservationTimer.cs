using Pinyon.Views;

namespace Pinyon.Migration;

/// <summary>
/// Finds the end of the time for which updates depend on a lost member (see <see cref="UpdateArbiter"/>). Use it under
/// the state machine's lock.
/// </summary>
/// <param name="timeout">How long slots stay reserved for a member after its loss, and again after its return.</param>
/// <param name="coordinator">Receives the events.</param>
/// <param name="views">Provides the links to the members.</param>
internal sealed class ReservationTimer(TimeSpan timeout, SlotCoordinator coordinator, ViewPublisher views)
{
    /// <summary>The latest monotonic time at which this node was below its minimum of members.</summary>
    private long _belowMinimumAt = long.MinValue;

    /// <summary>Reports the awaited members whose process has ended, and those whose time is up.</summary>
    /// <remarks>A node that is cut off keeps awaiting its members, so that it notices their return or exit.</remarks>
    public void Tick(
        SlotStateMachine machine,
        IReadOnlyDictionary<string, PeerSession> sessions,
        SeparationDetector separation,
        long now)
    {
        if (machine.Updates is { IsBelowMinimum: true }) _belowMinimumAt = now;
        PeerState[] awaited = [.. machine.Peers.Where(peer => peer.IsAwaited || separation.IsWaitingFor(peer.Name))];
        foreach (PeerState peer in awaited)
        {
            if (!sessions.TryGetValue(peer.Name, out PeerSession? session)) continue;
            bool mayExpire = !separation.IsCutOff && machine.Updates?.MayExpire(peer, machine.Peers) is true;
            Check(peer, session, mayExpire, now);
        }
    }

    private void Check(PeerState peer, PeerSession session, bool mayExpire, long now)
    {
        MemberLink? link = views.Current.FindLink(peer.Name);
        long since = Math.Max(session.DownSince ?? session.ReturnedAt, _belowMinimumAt);
        if (link is { HasExited: true } or { IsStarting: true })
        {
            coordinator.OnPeerDown(peer.Name, link.HasExited, isRestarting: link.IsStarting);
        }
        else if (mayExpire && now - since >= timeout.TotalMilliseconds)
        {
            coordinator.Apply(machine => machine.RecordReservationExpiry(peer.Name));
        }
        else if (link is null && now - session.RequestedAt >= StatusScheduler.RepeatInterval.TotalMilliseconds)
        {
            // A member that has been removed from the list has no link whose pings would reveal its return.
            session.Send();
        }
    }
}
