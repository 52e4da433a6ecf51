using Pinyon.AspNetCore.Hybrid.Tiers;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>The components that the read, load and write paths of one <c>HybridCache</c> share.</summary>
/// <param name="Group">The group that stores the entries in the cluster.</param>
/// <param name="Tiers">Provides access to the in-process (L1) cache and the cluster (L2).</param>
/// <param name="Events">Counts and logs cache events.</param>
/// <param name="MaxFactoryTime">The time after which a running factory is cancelled.</param>
/// <param name="Disposed">A token that is cancelled when the cache is disposed.</param>
internal sealed record HybridCacheComponents(
    CacheGroup Group,
    TieredReader Tiers,
    HybridEventReporter Events,
    TimeSpan MaxFactoryTime,
    CancellationToken Disposed)
{
    public LocalFlightTable Flights { get; } = new();

    public TimeProvider Time => Tiers.L2.TimeProvider;

    /// <inheritdoc cref="PinyonHybridCacheOptions.TrackDependencies"/>
    public bool TracksDependencies { get; init; }

    public required DependencyReporter Notices { get; init; }

    /// <summary>Finds dependencies in values, or is null if the application has no such integration.</summary>
    public IValueInspector? Inspector { get; init; }

    /// <summary>Adds to a factory's context the dependencies in its value that its reads do not cover.</summary>
    public void Inspect<T>(T value, PinyonEntryContext context, EntryDependencies? reads)
    {
        if (Inspector is null || reads is null || context.IgnoreDependencies || context.UsesStaleValue) return;
        context.Dependencies?.Add(Inspector.Inspect(value, reads));
    }

    /// <summary>Returns a context with the dependencies in a value that has no factory, or null.</summary>
    public PinyonEntryContext? InspectWithoutFactory<T>(T value, HybridCall call)
    {
        if (Inspector is null) return null;

        var context = new PinyonEntryContext(call.Options) { Dependencies = CreateDependencies() };
        Inspect(value, context, context.Dependencies);
        return context;
    }

    /// <summary>Returns empty dependencies for one run of a factory, or null if this cache tracks none.</summary>
    public EntryDependencies? CreateDependencies() => TracksDependencies ? new(this, Tiers.Freshness) : null;

    /// <summary>Returns the dependencies of the factory that is about to read an entry of this cache, if any.</summary>
    public EntryDependencies? BeginNestedRead()
    {
        if (!TracksDependencies || FactoryScope.Dependencies is not { } outer) return null;

        if (outer.Cache is null)
        {
            outer.Add(new Dependency([DependentPages.GetCacheTag(Group)]));
        }
        else if (outer.Cache is HybridCacheComponents other && !ReferenceEquals(other, this))
        {
            // Two caches remove a tag at different times. In between, one could store a result of the other's entry.
            outer.Add(Dependency.Unshareable(
                "other_cache",
                "The factory read an entry of another HybridCache. Keep nested entries in the same cache."));
        }

        return outer;
    }
}
