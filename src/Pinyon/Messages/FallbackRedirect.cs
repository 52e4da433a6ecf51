namespace Pinyon.Messages;

/// <summary>
/// Accompanies a <see cref="PeerStatus.Moved"/> result that names a fallback node instead of the key's owner.
/// </summary>
/// <param name="Rank">The <see cref="PeerHeader.FallbackRank"/> for the repeated request.</param>
/// <param name="IsFinal">
/// The <see cref="PeerHeader.IsFinal"/> for the repeated request. True if the owner and all earlier fallback nodes are
/// down or leaving.
/// </param>
internal sealed record FallbackRedirect(int Rank, bool IsFinal = false) : PeerDetail;
