namespace Pinyon.Peering.Connections;

/// <summary>The node that a client means to reach with a connection.</summary>
/// <param name="Address">The address to which the client connects.</param>
/// <param name="Name">The node's name, or empty if any member of the cluster will do.</param>
/// <param name="RunId">The run ID of the node's process, or zero if any process will do.</param>
internal sealed record HelloRecipient(HostPort Address, string Name = "", ulong RunId = 0)
{
    /// <summary>
    /// Whether the node may have exited long ago, so that finding another node at its address is not a problem.
    /// </summary>
    public bool MayBeGone { get; init; }

    public static HelloRecipient FromMember(Member member) => member.IsAnonymous
        ? new(member.Address) { MayBeGone = true }
        : new(member.Address, member.Name, member.RunId);
}
