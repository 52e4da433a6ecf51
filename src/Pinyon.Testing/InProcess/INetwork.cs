using Pinyon.Peers;

namespace Pinyon.Testing.InProcess;

/// <summary>What carries the messages of simulated nodes.</summary>
internal interface INetwork
{
    /// <summary>The transport of one process, with its clock. What ran at its address before is gone.</summary>
    IPeerTransport Join(Member member, TimeProvider time);

    /// <summary>A member's process has ended: its connections break, and new ones are refused.</summary>
    void End(Member member);

    /// <summary>Hands the requests to a member to its process.</summary>
    void Listen(Member member, IPeerHandler handler);

    /// <summary>Makes the way from one member to another work or fail.</summary>
    void Set(Member from, Member to, InProcessLink link);

    /// <summary>Breaks the connections between two members, and loses what is under way on them.</summary>
    void Break(Member one, Member other);
}
