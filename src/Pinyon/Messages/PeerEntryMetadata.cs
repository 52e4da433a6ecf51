namespace Pinyon.Messages;

/// <summary>Additional metadata about an entry, in the result of a touch, an update or a partial read.</summary>
/// <param name="Length">The length of the value in bytes. After an update, the length of the new value.</param>
/// <param name="OldVersion">The version that the update replaced, or zero if the entry did not exist.</param>
/// <param name="TimeToIdle">How many milliseconds the entry lives after each access, or zero for no limit.</param>
internal sealed record PeerEntryMetadata(long Length, ulong OldVersion = 0, long TimeToIdle = 0) : PeerDetail;
