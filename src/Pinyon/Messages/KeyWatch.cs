namespace Pinyon.Messages;

/// <summary>Asks the owner of an item's key to report the key's next change.</summary>
/// <param name="UsesHashTags">Whether the key's group computes slots from hash tags.</param>
internal sealed record KeyWatch(bool UsesHashTags) : PeerDetail;
