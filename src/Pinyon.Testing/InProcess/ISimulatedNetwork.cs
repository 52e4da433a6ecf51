using Pinyon.Messages;

namespace Pinyon.Testing.InProcess;

/// <summary>A simulated network that carries messages between test nodes and can inject faults.</summary>
internal interface ISimulatedNetwork
{
    /// <summary>
    /// Creates the peer transport for a newly started member process, which uses the clock <paramref name="time"/>. The
    /// process replaces any earlier process at the same address.
    /// </summary>
    IPeerTransport CreateTransport(Member member, TimeProvider time);

    /// <summary>
    /// Simulates the exit of a member's process: its connections break, and new connections to it are refused.
    /// </summary>
    void StopMember(Member member);

    /// <summary>Registers the handler that receives the requests sent to a member's address.</summary>
    void Listen(Member member, IPeerHandler handler);

    /// <summary>
    /// Sets the state of the one-way link from one member to another, to inject or remove a network fault.
    /// </summary>
    void SetLink(Member from, Member to, InProcessLinkState link);

    /// <summary>Breaks the connections between two members. Messages in flight on those connections are lost.</summary>
    void BreakConnections(Member first, Member other);
}

/// <summary>The state of a simulated one-way network link in <see cref="InProcessTransport"/>.</summary>
internal enum InProcessLinkState
{
    /// <summary>The link delivers messages normally.</summary>
    Up,

    /// <summary>The link refuses connections, as if no process were listening.</summary>
    Refused,

    /// <summary>The link drops messages silently, until it is restored or their connection times out.</summary>
    Silent,

    /// <summary>The link holds messages until its state changes, as if a process were paused.</summary>
    Held,
}
