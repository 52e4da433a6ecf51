namespace Pinyon.Membership;

/// <summary>A member's reply to a node that has introduced itself.</summary>
/// <param name="Member">The member that replied, with its run ID.</param>
/// <param name="UnlistedAddresses">
/// The addresses of the nodes that the member knows although DNS does not list them. Null if the member has ignored the
/// introduction, because it does not discover members through DNS, or through an unrelated DNS name.
/// </param>
internal sealed record IntroductionReply(Member Member, IReadOnlyList<HostPort>? UnlistedAddresses);
