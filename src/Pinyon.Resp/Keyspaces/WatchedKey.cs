namespace Pinyon.Resp.Keyspaces;

/// <summary>A key that a client watches, and the group that was selected at the time.</summary>
internal readonly record struct WatchedKey(CacheGroup Group, CacheKey Key);
