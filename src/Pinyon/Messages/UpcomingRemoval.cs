namespace Pinyon.Messages;

/// <summary>The detail of <see cref="PeerOperation.AnnounceRemoval"/>.</summary>
/// <param name="Id">Identifies the removal in the requests that carry it out.</param>
/// <param name="IsPrefix">Whether the item's key is a key prefix. Otherwise it is a tag.</param>
internal sealed record UpcomingRemoval(ulong Id, bool IsPrefix) : PeerDetail;
