using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Pinyon.AspNetCore.Hosting;
using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.Configuration;
using Pinyon.Loading;
using Pinyon.Values;

namespace Pinyon.AspNetCore.Hybrid.Freshness;

/// <summary>
/// Runs a group's loaders like the factories of a <c>HybridCache</c>, and gives their results the tags and the
/// lifetime of what they have read.
/// </summary>
/// <remarks>
/// A load's version dates from before its loader ran, so the owner rejects a result whose tag was removed meanwhile.
/// Any client can read the entry without asking the <see cref="FreshnessRule"/>, so that rule becomes a time to live.
/// </remarks>
/// <param name="services">The application's services.</param>
/// <param name="nodeKey">The service key of the group's node, or null for the default node.</param>
/// <param name="name">The group's name.</param>
internal sealed class TrackedLoader(IServiceProvider services, string? nodeKey, string name)
{
    // Resolved on first use, because the node is created from the options of which this loader is a part.
    private CacheGroup Group => field ??= services.GetPinyonNode(nodeKey).GetGroup(name);

    private FreshnessRule Freshness => field ??= FreshnessRule.Create(services, Group.Api.L2.EntryTime);

    public CacheLoader Wrap(CacheLoader loader) => async (key, context, cancellationToken) =>
    {
        var reads = new EntryDependencies(cache: this, Freshness);
        using var running = FactoryScope.Enter(cache: this, keys: [], reads);
        LoadResult result = await loader(key, context, cancellationToken);
        return Limit(result, Combine(reads, key));
    };

    public BatchCacheLoader Wrap(BatchCacheLoader loader) => async (keys, context, cancellationToken) =>
    {
        var reads = new EntryDependencies(cache: this, Freshness);
        using var running = FactoryScope.Enter(cache: this, keys: [], reads);
        IReadOnlyList<LoadResult>? results = await loader(keys, context, cancellationToken);
        Dependency dependency = Combine(reads, keys[0]);
        return [.. (results ?? []).Take(keys.Count + 1).Select(result => Limit(result, dependency))];
    };

    private Dependency Combine(EntryDependencies reads, in CacheKey key)
    {
        Dependency all = reads.Combine();
        if (all.Notice is { } notice) services.GetRequiredService<DependencyReporter>().Report($"{name}/{key}", notice);
        return all with { ExpiresAt = Math.Min(all.ExpiresAt, Freshness.GetServedUntil(all.Reads, reads.Now)) };
    }

    private LoadResult Limit(LoadResult result, in Dependency dependency)
    {
        // The group reports an invalid result.
        if (result is null or { IsFailure: true } || LoadResultValidator.Validate(result) is not null) return result!;
        if (dependency.IsUnshareable) return result with { IsPrivate = true };

        result = result with { Tags = TagList.Fit([.. result.Tags, .. dependency.Tags]) };
        if (dependency.ExpiresAt == long.MaxValue) return result;

        var limit = TimeSpan.FromMilliseconds(dependency.ExpiresAt - Freshness.Clock.Now);
        if (limit <= TimeSpan.Zero) return result with { IsCacheable = false };

        GroupOptions group = Group.Api.Options;
        TimeSpan? own = result.TimeToLive
            ?? (result.Status is LoadStatus.NotFound ? group.NotFoundTimeToLive : group.LoadedTimeToLive);
        bool expiresInTime = own <= limit && own != Timeout.InfiniteTimeSpan;
        return result with { TimeToLive = expiresInTime ? result.TimeToLive : limit, StaleWhileRevalidate = null };
    }

    /// <summary>Tracks the loaders of all groups of the application that have not opted out.</summary>
    internal sealed class Installer(IServiceProvider services) : IPostConfigureOptions<PinyonOptions>
    {
        public void PostConfigure(string? name, PinyonOptions options)
        {
            string[] tracked = [.. options.Groups
                .Where(static each => each is { HasLoader: true, IgnoreDependencies: false })
                .Select(static each => each.Name)];
            foreach (GroupOptions group in tracked.Select(options.GetOrAddGroup))
            {
                var tracker = new TrackedLoader(services, string.IsNullOrEmpty(name) ? null : name, group.Name);
                if (group.Loader is { } single) group.Loader = tracker.Wrap(single);
                if (group.BatchLoader is { } batch) group.BatchLoader = tracker.Wrap(batch);
                group.Tracking |= DependencyTracking.Entries;
                group.BeginRead = () => LoadedValueRead.Begin(group) is { } read ? read.Complete : null;
            }
        }
    }
}
