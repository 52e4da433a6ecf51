using Pinyon.AspNetCore.Distributed;
using Pinyon.AspNetCore.Hosting;
using Pinyon.FusionCache;
using ZiggyCreatures.Caching.Fusion;

namespace Pinyon;

/// <summary>Lets FusionCache use the application's own cluster.</summary>
public static class PinyonFusionCache
{
    private static readonly TimeSpan DefaultLockTime = TimeSpan.FromSeconds(30);

    /// <summary>Sets the distributed level, the backplane and the distributed locker of a cache.</summary>
    /// <remarks>The application needs a node (<c>AddPinyon</c>), and the cache needs a serializer.</remarks>
    /// <param name="builder">The cache. Caches with different names share neither entries nor locks.</param>
    /// <param name="group">
    /// The group of entries and locks. By default it has one replica: FusionCache keeps the removal of a tag as an
    /// entry, which must not be lost with one member.
    /// </param>
    /// <param name="node">The key of the node, if the application has several.</param>
    /// <param name="maxLockTime">
    /// How long a lock is held at most, up to a day; default 30 s. Higher keeps slower factories from running twice, at
    /// the expense of callers that wait for one that hangs.
    /// </param>
    public static IFusionCacheBuilder WithPinyon(
        this IFusionCacheBuilder builder, string group = "fusion", string? node = null, TimeSpan? maxLockTime = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        TimeSpan lockTime = maxLockTime ?? DefaultLockTime;
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(lockTime, TimeSpan.Zero, nameof(maxLockTime));
        ArgumentOutOfRangeException.ThrowIfGreaterThan(lockTime, TimeSpan.FromDays(1), nameof(maxLockTime));

        var place = new GroupPlace(node, group);
        place.AddTo(builder.Services, static options =>
        {
            options.EnableNearCache = false;
            options.ReplicaCount = 1;
        });

        // Subscribing needs no network. In the background it would leave a moment in which messages are missed.
        builder.SetupOptionsAction += static options => options.WaitForInitialBackplaneSubscribe = true;
        return builder
            .WithDistributedCache(services => place.CacheOf(services, PrefixOf(builder.CacheName)))
            .WithBackplane(services => new ClusterBackplane(
                place.NodeOf(services).Channels, PrefixOf(group), place.TimeoutOf(services), services.Time()))
            .WithDistributedLocker(services => new ClusterLocker(
                place.GroupOf(services), $"lock:{PrefixOf(builder.CacheName)}", lockTime, services.Time()));
    }

    /// <summary>Without braces, which would be a hash tag, and without a second colon.</summary>
    private static string PrefixOf(string name) => $"/{Uri.EscapeDataString(name)}:";
}
