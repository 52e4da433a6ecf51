using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.AspNetCore.Distributed;

namespace Pinyon;

/// <summary>Makes the cluster the store behind the caching interfaces of .NET.</summary>
public static class PinyonStores
{
    /// <summary>
    /// Adds <see cref="IDistributedCache"/> and <see cref="IBufferDistributedCache"/>, in place of any other. Sessions
    /// use it. A node with a key adds them by that key.
    /// </summary>
    /// <param name="builder">The node.</param>
    /// <param name="group">
    /// The group of the entries. By default it has no hot copies, so that every read renews a sliding expiration; and
    /// one replica, so that a session is not missing while its owner pauses.
    /// </param>
    public static PinyonBuilder AddDistributedCache(this PinyonBuilder builder, string group = "distributed")
    {
        ArgumentNullException.ThrowIfNull(builder);
        var place = new GroupPlace(builder.Key, group);
        place.AddTo(builder.Services, static options =>
        {
            options.EnableNearCache = false;
            options.ReplicaCount = 1;
        });
        builder.Services
            .AddKeyedSingleton<IBufferDistributedCache>(builder.Key, (services, _) => place.CacheOf(services))
            .AddKeyedSingleton<IDistributedCache>(
                builder.Key, static (services, key) => services.GetRequiredKeyedService<IBufferDistributedCache>(key));
        return builder;
    }

    /// <summary>
    /// Adds output caching with an <see cref="IOutputCacheStore"/> that all instances share, in place of any other.
    /// </summary>
    /// <param name="builder">The node. An application has one such store, also if the node has a key.</param>
    /// <param name="group">The group of the responses.</param>
    public static PinyonBuilder AddOutputCache(this PinyonBuilder builder, string group = "output")
    {
        ArgumentNullException.ThrowIfNull(builder);
        var place = new GroupPlace(builder.Key, group);
        place.AddTo(builder.Services, static _ => { });
        builder.Services
            .AddSingleton<IOutputCacheStore>(services => new OutputCacheStore(place.GroupOf(services)))
            .AddOutputCache();
        return builder;
    }
}
