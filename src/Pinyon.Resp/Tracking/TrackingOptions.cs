namespace Pinyon.Resp.Tracking;

/// <summary>The options of CLIENT TRACKING ON.</summary>
internal sealed record TrackingOptions
{
    /// <summary>The ID of the connection that receives the invalidations, or 0 for the tracking connection.</summary>
    public long RedirectId { get; init; }

    /// <summary>Whether the client is told of all keys with <see cref="Prefixes"/>, not of the keys it read.</summary>
    public bool IsBroadcast { get; init; }

    /// <summary>Whether a read is tracked only after CLIENT CACHING YES.</summary>
    public bool IsOptIn { get; init; }

    /// <summary>Whether a read is tracked except after CLIENT CACHING NO.</summary>
    public bool IsOptOut { get; init; }

    /// <summary>Whether the client does not want to be told of its own writes.</summary>
    public bool IsNoLoop { get; init; }

    /// <summary>The key prefixes of a broadcast client, none of which starts with another.</summary>
    public CacheKey[] Prefixes { get; init; } = [];
}
