namespace Pinyon.Messages;

/// <summary>Additional metadata about an entry, in the result of a touch or a partial read.</summary>
/// <param name="Length">The length of the value in bytes.</param>
/// <param name="TimeToIdle">How many milliseconds the entry lives after each access, or zero for no limit.</param>
internal sealed record PeerEntryMetadata(long Length, long TimeToIdle = 0) : PeerDetail;
