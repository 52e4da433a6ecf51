namespace Pinyon.Server.Loaders;

/// <summary>The options that adapt a group to the way in which its web origin responds.</summary>
internal sealed record ResponseRules
{
    /// <summary>The caching headers that the group's lifetimes override, or null if the option is not set.</summary>
    public CacheOverride? OverrideCacheHeaders { get; init; }

    /// <summary>Whether <c>CDN-Cache-Control</c> or <c>Surrogate-Control</c> gives the lifetime.</summary>
    public bool CdnMaxAge { get; init; }

    /// <summary>The statuses that mean "not found", besides 404 and 410.</summary>
    public IReadOnlyList<int> NotFoundStatuses { get; init; } = [];

    /// <summary>The URLs at and below which a redirect may end.</summary>
    public IReadOnlyList<Uri> RedirectTargets { get; init; } = [];

    /// <summary>What happens to a body that is encoded although it was not asked to be, or null.</summary>
    public EncodedBodyHandling? ContentEncoding { get; init; }
}

/// <summary>The levels of <c>override-cache-headers</c>. Each level includes the ones before it.</summary>
internal enum CacheOverride
{
    Off,

    /// <summary>Overrides the lifetimes, including <c>no-cache</c>.</summary>
    On,
    Private,

    /// <summary>Overrides <c>no-store</c> and <c>Vary: *</c> too.</summary>
    NoStore,
}

/// <summary>The values of the option <c>content-encoding</c>.</summary>
internal enum EncodedBodyHandling
{
    Keep,
    Decode,
}
