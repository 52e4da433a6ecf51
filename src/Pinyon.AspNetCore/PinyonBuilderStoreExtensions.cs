using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using Pinyon.AspNetCore.Distributed;
using Pinyon.AspNetCore.Hosting;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.AspNetCore.OutputCaching;
using Pinyon.Configuration;
using Pinyon.Requests;

namespace Pinyon;

/// <summary>
/// Extension methods for <see cref="PinyonBuilder"/> that make the cluster the store behind
/// <see cref="IDistributedCache"/> and ASP.NET Core output caching.
/// </summary>
public static class PinyonBuilderStoreExtensions
{
    /// <summary>
    /// Registers the cluster as the application's <see cref="IDistributedCache"/> and
    /// <see cref="IBufferDistributedCache"/>, replacing any other implementation. ASP.NET Core sessions use these
    /// services. For a keyed node, they are registered under the node's service key.
    /// </summary>
    /// <param name="builder">The builder of the node.</param>
    /// <param name="group">
    /// The name of the cache group that stores the entries. By default the group has no near cache, so that every read
    /// reaches the key's owner and renews a sliding expiration. The group also has one replica by default, so that a
    /// session stays available while its owner is unresponsive.
    /// </param>
    /// <returns>The same builder, for chaining.</returns>
    public static PinyonBuilder AddDistributedCache(this PinyonBuilder builder, string group = "distributed")
    {
        ArgumentNullException.ThrowIfNull(builder);
        var groupReference = new GroupReference(builder.Key, group);
        groupReference.AddTo(builder.Services, static options =>
        {
            options.EnableNearCache = false;
            options.ReplicaCount = 1;
        });
        builder.Services
            .AddKeyedSingleton<IBufferDistributedCache>(
                builder.Key,
                (services, _) => groupReference.CreateDistributedCache(services, services.GetApplicationClock()))
            .AddKeyedSingleton<IDistributedCache>(
                builder.Key, static (services, key) => services.GetRequiredKeyedService<IBufferDistributedCache>(key));
        return builder;
    }

    /// <summary>
    /// Adds ASP.NET Core output caching with an <see cref="IOutputCacheStore"/> that all application instances share,
    /// replacing any other store. If the application tracks dependencies, a page inherits those of the entries and
    /// queries that it reads.
    /// </summary>
    /// <param name="builder">
    /// The builder of the node. An application has only one output cache store, which is registered without a key even
    /// for a keyed node.
    /// </param>
    /// <param name="group">The name of the cache group that stores the responses.</param>
    /// <returns>The same builder, for chaining.</returns>
    public static PinyonBuilder AddOutputCache(this PinyonBuilder builder, string group = "output")
    {
        ArgumentNullException.ThrowIfNull(builder);
        var groupReference = new GroupReference(builder.Key, group);
        groupReference.AddTo(builder.Services, static options => options.IsReloadedByCallers = true);
        builder.Options.Configure<IOptions<PageTrackingOptions>>((node, tracking) =>
        {
            if (tracking.Value.TracksQueries) node.GetOrAddGroup(group).Tracking |= DependencyTracking.Pages;
        });
        builder.Services.AddMetrics().TryAddSingleton<DependencyReporter>();
        builder.Services
            .AddSingleton(services =>
            {
                CacheGroup pages = groupReference.GetGroup(services);
                pages.Api.CallKinds = CallKinds.Optional;
                return new DependentPages(pages);
            })
            .AddSingleton<IOutputCacheStore>(services =>
            {
                PinyonNode node = groupReference.GetNode(services);
                long maxLocalBytes = node.Api.MemoryPlan.GetPageL1Bytes(node.Statistics.BudgetBytes);
                return new PinyonOutputCacheStore(services.GetRequiredService<DependentPages>().Group, maxLocalBytes);
            })
            .AddOutputCache();
        builder.Services.AddOptions<OutputCacheOptions>().Configure<IServiceProvider>((options, services) =>
            options.AddBasePolicy(new PageTrackingPolicy(
                groupReference.GetGroup(services).Api.L2,
                services,
                tracksDependencies: services.GetRequiredService<IOptions<PageTrackingOptions>>().Value.TracksQueries
                    || ClusterHybridCache.FindTracking(services).Length > 0)));
        return builder;
    }

    /// <summary>
    /// Keeps a page of the output cache from inheriting the tags and the expiration of the entries and queries that it
    /// reads. The page is then cached even if it has read uncommitted data, and only its own tags remove it.
    /// </summary>
    /// <param name="policy">The builder of the page's policy.</param>
    /// <returns>The same builder, for chaining.</returns>
    /// <example>
    /// <code>
    /// app.MapGet("/news", RenderNews).CacheOutput(policy => policy.IgnoreDependencies().Tag("news"));
    /// </code>
    /// </example>
    public static OutputCachePolicyBuilder IgnoreDependencies(this OutputCachePolicyBuilder policy)
    {
        ArgumentNullException.ThrowIfNull(policy);
        return policy.AddPolicy<PageTrackingPolicy.OptOut>();
    }
}
