namespace Pinyon.Messages;

/// <summary>
/// Describes the copy of an entry that the sender of a get already has. If the owner's entry matches, the result is
/// <see cref="PeerStatus.Unchanged"/> and omits the value.
/// </summary>
/// <param name="Version">The copy's version.</param>
/// <param name="Flags">The copy's flags.</param>
internal sealed record CachedCopy(ulong Version, uint Flags) : PeerDetail;
