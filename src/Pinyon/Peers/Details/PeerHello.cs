namespace Pinyon.Peers.Details;

/// <summary>What a member says of itself when a connection to it opens.</summary>
/// <param name="Name">Its name; empty = not known.</param>
/// <param name="Instance">Which start of the member it is (<see cref="Member.Instance"/>); 0 = not known.</param>
/// <param name="Clock">Its hybrid logical clock (R2); 0 = not known.</param>
internal sealed record PeerHello(string Name, ulong Instance, ulong Clock)
{
    /// <summary>A member of which nothing is known but its protocol.</summary>
    public static PeerHello Unknown { get; } = new("", 0, 0);

    /// <summary>The oldest version of the protocol between members that it speaks.</summary>
    public int Oldest { get; init; } = Member.CurrentProtocol;

    /// <summary>The newest version that it speaks.</summary>
    public int Newest { get; init; } = Member.CurrentProtocol;
}
