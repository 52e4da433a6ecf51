using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Pinyon.AspNetCore.Hosting;
using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.AspNetCore.Hybrid.Tiers;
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
/// Any client can read the entry without asking the <see cref="FreshnessRule"/>, so that rule becomes a time to live,
/// which a <see cref="RowConfirmer"/> renews.
/// </remarks>
/// <param name="services">The application's services.</param>
/// <param name="nodeKey">The service key of the group's node, or null for the default node.</param>
/// <param name="name">The group's name.</param>
internal sealed class TrackedLoader(IServiceProvider services, string? nodeKey, string name)
{
    private static readonly DependencyNotice UnseenSource = new(
        NoticeEffect.ShortLives,
        "unseen_source",
        "Pinyon saw neither a query nor an HTTP request while the loader ran, so its value may stem from rows whose "
        + "changes would not invalidate it. Pass the loader's context to AddEntityFrameworkCore. If the value does not "
        + "stem from the database, set the group's TimeToLive or IgnoreDependencies.");

    // Resolved on first use, because the node is created from the options of which this loader is a part.
    private CacheGroup Group => field ??= services.GetPinyonNode(nodeKey).GetGroup(name);

    private FreshnessRule Freshness => field ??= FreshnessRule.Create(services, Group.Api.L2.EntryTime);

    private RowConfirmer Confirmer =>
        LazyInitializer.EnsureInitialized(ref field, () => new RowConfirmer(Freshness, Group.Api.L2.Watermarks));

    public CacheLoader Wrap(CacheLoader loader) => async (key, context, cancellationToken) =>
    {
        var reads = new EntryDependencies(cache: this, Freshness);
        using var running = FactoryScope.Enter(cache: this, keys: [], reads);
        LoadResult result = await loader(key, context, cancellationToken);
        return Limit([result], reads, key)[0];
    };

    public BatchCacheLoader Wrap(BatchCacheLoader loader) => async (keys, context, cancellationToken) =>
    {
        var reads = new EntryDependencies(cache: this, Freshness);
        using var running = FactoryScope.Enter(cache: this, keys: [], reads);
        IReadOnlyList<LoadResult>? results = await loader(keys, context, cancellationToken);
        return Limit([.. (results ?? []).Take(keys.Count + 1)], reads, keys[0]);
    };

    private LoadResult[] Limit(LoadResult[] results, EntryDependencies reads, in CacheKey key)
    {
        Dependency seen = reads.Combine();
        seen = seen with { Tags = TagList.Fit(seen.Tags) };

        // The doubt about an unseen source applies only to the values for which nobody has chosen a lifetime.
        Dependency all = results.Any(HasDefaultLifetime) && reads.FindUnseenSource() is { } unseen
            ? seen.LimitedBy(unseen with { Notice = UnseenSource })
            : seen;
        if (all.Notice is { } notice) services.GetRequiredService<DependencyReporter>().Report($"{name}/{key}", notice);
        return Array.ConvertAll(results, result => Limit(result, HasDefaultLifetime(result) ? all : seen));
    }

    // A "not found" always has a lifetime of its own.
    private bool HasDefaultLifetime(LoadResult? result) =>
        result is { IsFailure: false, IsCacheable: true, Status: not LoadStatus.NotFound, TimeToLive: null }
        && Group.Api.Options is { TimeToLive: null, RefreshAfter: null };

    private LoadResult Limit(LoadResult result, in Dependency dependency)
    {
        // The group reports an invalid result.
        if (result is null or { IsFailure: true } || LoadResultValidator.Validate(result) is not null) return result!;
        if (dependency.IsUnshareable) return result with { IsPrivate = true };

        string[] tags = result.Tags is [] ? dependency.Tags : TagList.Fit([.. result.Tags, .. dependency.Tags]);
        result = result with { Tags = tags };
        long now = Freshness.Clock.Now;
        long expiresAt = Math.Min(dependency.ExpiresAt, Freshness.GetServedUntil(dependency.Reads, now));
        if (expiresAt == long.MaxValue) return result;

        var limit = TimeSpan.FromMilliseconds(expiresAt - now);
        if (limit <= TimeSpan.Zero) return result with { IsCacheable = false };

        GroupOptions group = Group.Api.Options;
        TimeSpan? own = result.TimeToLive
            ?? (result.Status is LoadStatus.NotFound ? group.NotFoundTimeToLive : group.LoadedTimeToLive);
        bool expiresInTime = own <= limit && own != Timeout.InfiniteTimeSpan;
        result = result with { StaleWhileRevalidate = null };
        if (expiresInTime) return result;

        // A confirmation would reset the result's other times to those of the group.
        bool isRenewable =
            result is { Status: LoadStatus.Found, Validator: null, TimeToIdle: null, StaleIfError: null };
        long endsAt = Math.Min(dependency.ExpiresAt, GetEnd(result, now));
        string? validator =
            isRenewable && endsAt > expiresAt ? Confirmer.CreateValidator(dependency.Reads, endsAt) : result.Validator;
        return result with { TimeToLive = limit, Validator = validator };
    }

    // Returns the time at which a value would be loaded again if it did not stem from the database.
    private long GetEnd(LoadResult result, long now)
    {
        TimeSpan?[] limits = [result.TimeToLive ?? Group.Api.CreateLoadedTimeToLive(), Group.Api.Options.RefreshAfter];
        TimeSpan? life = limits.Where(static limit => limit != Timeout.InfiniteTimeSpan).Min();
        return now + EntryLifetime.ToMilliseconds(life, EntryLifetime.MaxMilliseconds);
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
                group.ConfirmValue = validator => tracker.Confirmer.ConfirmAsync(validator);
                group.Tracking |= DependencyTracking.Entries;
                group.BeginRead = () => LoadedValueRead.Begin(group) is { } read ? read.Complete : null;
            }
        }
    }
}
