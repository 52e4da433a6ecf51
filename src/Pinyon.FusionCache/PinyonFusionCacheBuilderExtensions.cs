using Pinyon.AspNetCore.Distributed;
using Pinyon.AspNetCore.Hosting;
using Pinyon.FusionCache;
using Pinyon.Requests;
using ZiggyCreatures.Caching.Fusion;

namespace Pinyon;

/// <summary>Extension methods that configure FusionCache to use the application's Pinyon cluster.</summary>
public static class PinyonFusionCacheBuilderExtensions
{
    /// <summary>The first character of the key of every entry, but not of a lock.</summary>
    private const string EntryPrefix = "/";

    /// <summary>The memory share of the group with the backups of tag records. Other groups have 1.</summary>
    private const double BackupShare = 1.0 / 16;

    private static readonly TimeSpan DefaultMaxLockTime = TimeSpan.FromSeconds(30);

    /// <summary>
    /// Configures a FusionCache instance to use Pinyon as its distributed cache (L2), backplane and distributed locker.
    /// </summary>
    /// <remarks>
    /// The application must register a node with <c>AddPinyon</c>, and the FusionCache instance needs a serializer.
    /// </remarks>
    /// <param name="builder">
    /// The builder of the FusionCache instance. Caches with different names share neither entries nor locks.
    /// </param>
    /// <param name="group">
    /// The name of the Pinyon group that stores the entries and locks. By default the group has one replica, because
    /// FusionCache stores a tag's invalidation as an entry, which must survive the loss of one member. A second
    /// group, whose name has the suffix <c>-tags</c>, protects these entries from eviction.
    /// </param>
    /// <param name="node">The service key of the Pinyon node, if the application registers several nodes.</param>
    /// <param name="maxLockTime">
    /// The maximum time for which a distributed lock is held: up to one day, default 30 seconds. A higher value
    /// prevents slow factories from running twice, but makes callers wait longer when a factory hangs.
    /// </param>
    /// <example>
    /// <code>
    /// builder.Services.AddPinyon();
    /// builder.Services.AddFusionCache().WithSystemTextJsonSerializer().WithPinyon();
    /// </code>
    /// </example>
    public static IFusionCacheBuilder WithPinyon(
        this IFusionCacheBuilder builder, string group = "fusion", string? node = null, TimeSpan? maxLockTime = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        TimeSpan lockTime = maxLockTime ?? DefaultMaxLockTime;
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(lockTime, TimeSpan.Zero, nameof(maxLockTime));
        ArgumentOutOfRangeException.ThrowIfGreaterThan(lockTime, TimeSpan.FromDays(1), nameof(maxLockTime));

        var groupReference = new GroupReference(node, group);
        groupReference.AddTo(builder.Services, static options =>
        {
            options.EnableNearCache = false;
            options.ReplicaCount = 1;
        });

        var backupReference = new GroupReference(node, $"{group}-tags");
        backupReference.AddTo(builder.Services, static options =>
        {
            options.EnableNearCache = false;
            options.ReplicaCount = 1;
            options.EvictionScope = EvictionScope.None;
            options.CapacityShare = BackupShare;
        });

        // FusionCache completes these options before it creates the distributed cache and the backplane.
        FusionCacheOptions fusion = new();
        builder.SetupOptionsAction += options =>
        {
            fusion = options;

            // Subscribe to the backplane synchronously. Subscribing needs no network I/O, and doing it in the
            // background would leave a short window in which notifications are missed.
            options.WaitForInitialBackplaneSubscribe = true;
        };
        return builder
            .WithDistributedCache(services => CreateCache(services, groupReference, backupReference, fusion))
            .WithBackplane(services => new ClusterBackplane(
                groupReference.GetNode(services).Api.Channels,
                CreateKeyPrefix(groupReference.GetGroup(services).Api.Options.Name),
                GetTagPrefix(fusion) + fusion.InternalStrings.ClearExpireTag,
                groupReference.GetRequestTimeout(services),
                services.GetTimeProvider()))
            .WithDistributedLocker(services => new ClusterLocker(
                groupReference.GetGroup(services),
                $"lock:{CreateKeyPrefix(builder.CacheName)}",
                lockTime,
                services.GetTimeProvider()));
    }

    private static TagRecordCache CreateCache(
        IServiceProvider services, GroupReference entries, GroupReference backups, FusionCacheOptions options)
    {
        CacheGroup entryGroup = entries.GetGroup(services);
        CacheGroup backupGroup = backups.GetGroup(services);

        // In an outage, FusionCache runs its factory and recovers its failed writes by itself.
        entryGroup.Api.CallKinds = CallKinds.Optional;
        backupGroup.Api.CallKinds = CallKinds.Optional;
        TimeProvider time = services.GetTimeProvider();
        string prefix = CreateKeyPrefix(options.CacheName);
        bool evicts = entryGroup.Api.Options.EvictionScope is not EvictionScope.None;
        return new TagRecordCache(
            entries.CreateDistributedCache(services, time, prefix),
            entries.CreateDistributedCache(services, time, prefix, isShared: true),
            evicts ? backups.CreateDistributedCache(services, time, prefix, isShared: true) : null,
            GetTagPrefix(options),
            RemoveAllAsync,
            entries.GetRequestTimeout(services));

        async Task RemoveAllAsync(CancellationToken token)
        {
            await entryGroup.RemoveByPrefixAsync(EntryPrefix, token);
            await backupGroup.ClearAsync(token);
        }
    }

    private static string GetTagPrefix(FusionCacheOptions options) =>
        options.CacheKeyPrefix + options.InternalStrings.TagCacheKeyPrefix;

    /// <summary>
    /// Builds a key prefix from a cache or group name. The name is URL-escaped to remove two kinds of characters: a
    /// colon would end the prefix early, and in a group with hash tags, braces would put all keys in one slot.
    /// </summary>
    private static string CreateKeyPrefix(string name) => $"{EntryPrefix}{Uri.EscapeDataString(name)}:";
}
