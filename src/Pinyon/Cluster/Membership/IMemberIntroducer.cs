namespace Pinyon.Membership;

/// <summary>Probes addresses like <see cref="IMemberProbe"/>, and tells each probed node about this node.</summary>
internal interface IMemberIntroducer
{
    /// <summary>Connects to an address, and introduces this node to the member that listens there.</summary>
    /// <param name="self">This node, with its run ID and the address at which other members reach it.</param>
    /// <param name="address">The address of the member's peer port.</param>
    /// <param name="cancellationToken">A token that cancels the introduction.</param>
    /// <returns>
    /// The member's reply. Null if nothing replied within two seconds, or if the node at that address is not a member
    /// of this cluster.
    /// </returns>
    ValueTask<IntroductionReply?> IntroduceAsync(Member self, HostPort address, CancellationToken cancellationToken);
}

/// <summary>A member's reply to a node that has introduced itself.</summary>
/// <param name="Member">The member that replied, with its run ID.</param>
/// <param name="KnownAddresses">
/// The addresses of the nodes that the member knows. Null if the member has ignored the introduction, because it does
/// not discover members through DNS, or uses an unrelated DNS name.
/// </param>
internal sealed record IntroductionReply(Member Member, IReadOnlyList<HostPort>? KnownAddresses);
