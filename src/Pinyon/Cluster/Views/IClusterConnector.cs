using Pinyon.Messages;

namespace Pinyon.Views;

/// <summary>Keeps a client connected to the members of its cluster.</summary>
internal interface IClusterConnector
{
    /// <summary>Handles the requests that members send to the client.</summary>
    IPeerHandler Handler { get; }

    /// <summary>Whether some reachable member has answered a heartbeat recently. False after a long freeze.</summary>
    bool IsConnected { get; }

    /// <summary>
    /// Sends the heartbeats that are due, and discovers the members again if none answers. If that fails too, the
    /// <see cref="StartGate"/> refuses requests. Concurrent callers share one attempt.
    /// </summary>
    Task RefreshAsync();

    /// <summary>Returns a member with the <see cref="Member.ForwardedAddress"/> that the client uses, if any.</summary>
    Member ApplyForward(Member member);

    /// <summary>Makes a member's heartbeat due, because its connection has closed.</summary>
    void OnDisconnected(MemberLink link);
}
