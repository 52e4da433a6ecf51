namespace Pinyon.Store.Removals;

/// <summary>
/// The reason why an entry was removed from its shard. The reason selects the statistics counter to increment.
/// </summary>
internal enum RemovalReason : byte
{
    Evicted,
    Expired,
    Removed,
    Replaced,
}
