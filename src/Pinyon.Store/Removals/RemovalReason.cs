namespace Pinyon.Store.Removals;

/// <summary>
/// The reason why an entry was removed from its shard, which selects the statistics counter to increment. An overwrite
/// usually updates the entry without removing it, so <see cref="Replaced"/> is rare.
/// </summary>
internal enum RemovalReason : byte
{
    Evicted,
    Expired,
    Removed,
    Replaced,
}
