namespace Pinyon.Messages;

/// <summary>
/// Accompanies a <see cref="PeerStatus.Moved"/> result that names a fallback node instead of the key's owner.
/// </summary>
/// <param name="Rank">The <see cref="PeerHeader.FallbackRank"/> for the repeated request.</param>
internal sealed record FallbackRedirect(int Rank) : PeerDetail;
