namespace Pinyon.Membership;

/// <summary>A membership provider that learns of members from the introductions on the peer port.</summary>
internal interface IIntroductionReceiver
{
    /// <summary>Records that a node has introduced itself. Does not block.</summary>
    /// <param name="sender">The node, with its run ID and the address that it advertises.</param>
    /// <returns>The <see cref="IntroductionReply.KnownAddresses"/>, or null to ignore the sender.</returns>
    IReadOnlyList<HostPort>? OnIntroduction(Member sender);
}
