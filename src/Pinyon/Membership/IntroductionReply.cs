namespace Pinyon.Membership;

/// <summary>A member's reply to a node that has introduced itself.</summary>
/// <param name="Member">The member that replied, with its run ID.</param>
/// <param name="KnownAddresses">
/// The addresses of the nodes that the member knows. Null if the member has ignored the introduction, because it does
/// not discover members through DNS, or uses an unrelated DNS name.
/// </param>
internal sealed record IntroductionReply(Member Member, IReadOnlyList<HostPort>? KnownAddresses);
