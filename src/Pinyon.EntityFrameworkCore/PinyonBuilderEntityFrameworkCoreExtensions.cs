using System.Diagnostics.CodeAnalysis;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Internal;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Options;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.AspNetCore.Hybrid.Freshness;
using Pinyon.AspNetCore.OutputCaching;
using Pinyon.AspNetCore.Serialization;
using Pinyon.Configuration;
using Pinyon.EntityFrameworkCore;
using Pinyon.EntityFrameworkCore.Commits;
using Pinyon.EntityFrameworkCore.Contexts;
using Pinyon.EntityFrameworkCore.Counters;
using Pinyon.EntityFrameworkCore.Drivers;
using Pinyon.EntityFrameworkCore.Entities;
using Pinyon.EntityFrameworkCore.Filters;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon;

/// <summary>Extension methods for <see cref="PinyonBuilder"/> that invalidate entries through EF Core.</summary>
public static class PinyonBuilderEntityFrameworkCoreExtensions
{
    /// <summary>The members of a context type that EF Core uses through reflection.</summary>
    internal const DynamicallyAccessedMemberTypes ContextMembers = DynamicallyAccessedMemberTypes.PublicConstructors
        | DynamicallyAccessedMemberTypes.NonPublicConstructors | DynamicallyAccessedMemberTypes.PublicProperties;

    /// <summary>
    /// Tags each <c>HybridCache</c> entry, loaded value and output cache page with the rows and tables that it queries
    /// through <typeparamref name="TContext"/>, and removes the tags of a change before its commit returns. The removal
    /// also reaches the caches of other applications in the cluster that call this method. Any other change is visible
    /// within <see cref="EntityFrameworkCoreCacheOptions.MaxStaleness"/>.
    /// </summary>
    /// <typeparam name="TContext">
    /// A context that receives its options from <c>AddDbContext</c> or one of its pool and factory variants. Call this
    /// method for every context type that reads or writes cached data. If the provider is not relational, results that
    /// query the context are not cached.
    /// </typeparam>
    /// <param name="builder">The builder of the node.</param>
    /// <returns>The same builder, for chaining.</returns>
    /// <remarks>
    /// This turns on <see cref="PinyonHybridCacheOptions.TrackDependencies"/> for all caches of the application. The
    /// application fails to start if it registers no cache, or does not register the context. A load fails if a query
    /// filter reads a value from its context, unless its group sets
    /// <see cref="GroupOptions.LoaderHandlesQueryFilters"/>.
    /// </remarks>
    /// <example>
    /// <code>
    /// builder.AddPinyon().AddHybridCache().AddEntityFrameworkCore&lt;ShopContext&gt;();
    /// </code>
    /// </example>
    public static PinyonBuilder AddEntityFrameworkCore<[DynamicallyAccessedMembers(ContextMembers)] TContext>(
        this PinyonBuilder builder)
        where TContext : DbContext
    {
        ArgumentNullException.ThrowIfNull(builder);
        IServiceCollection services = builder.Services;
        services.AddMetrics().TryAddSingleton<DependencyReporter>();
        services.TryAddSingleton(static provider =>
            provider.GetRequiredService<IOptions<EntityFrameworkCoreCacheOptions>>().Value.ToBound());
        services.TryAddSingleton<ChangeInvalidator>();
        services.TryAddSingleton<DependentCaches>();
        services.TryAddSingleton<TransactionTracker>();
        services.TryAddSingleton<EntityInspector>();
        services.TryAddSingleton<IValueInspector>(static provider => provider.GetRequiredService<EntityInspector>());
        services.TryAddSingleton<IDataModel>(static provider => provider.GetRequiredService<EntityInspector>());
        AddAccountant(services);
        ObservePool<TContext>(services);
        services.AddSingleton(new ObservedContext(typeof(TContext))).TryAddEnumerable(
            ServiceDescriptor.Singleton(typeof(IDbContextOptionsConfiguration<>), typeof(ContextInstaller<>)));
        services.Configure<PageTrackingOptions>(static pages => pages.TracksQueries = true);
        ForeignCommandDetector.Start();
        HttpRequestDetector.Start();

        // Apply the default first, so that the application can turn tracking off for one cache.
        services.Insert(0, ServiceDescriptor.Singleton<IConfigureOptions<PinyonHybridCacheOptions>>(
            new ConfigureNamedOptions<PinyonHybridCacheOptions>(name: null, cache => cache.TrackDependencies = true)));

        services.PostConfigureAll<PinyonOptions>(AnnounceTrackingCaches);
        services.PostConfigureAll<PinyonOptions>(ModelFilterGuard.Start);
        services.TryAddEnumerable(
            ServiceDescriptor.Singleton<IPostConfigureOptions<PinyonOptions>, TrackedLoader.Installer>());
        services.AddSingleton(new InvalidatedCluster(builder.Key));

        string name = typeof(TContext).Name;
        builder.Options.Validate(
            node => node.HybridCaches.Count > 0
                || node.Groups.Any(group => group is { HasLoader: true })
                || services.Any(each => each.ServiceType == typeof(DependentPages)),
            $"AddEntityFrameworkCore<{name}> has no cache to invalidate. Call AddHybridCache or AddOutputCache too, "
            + "or add a group with a loader.");
        builder.Options.Validate(
            _ => ReceivesOptions<TContext>(services),
            $"AddEntityFrameworkCore cannot observe {name}. Register it with AddDbContext or AddDbContextFactory, and "
            + $"give it a constructor that passes DbContextOptions<{name}> to its base class.");
        builder.Options.Validate(
            _ => services.Any(service => service.ServiceType == typeof(IDbContextOptionsConfiguration<>)),
            $"The services that observe {name} were removed. To replace the provider in a test, remove only "
            + $"IDbContextOptionsConfiguration<{name}>.");
        builder.Options.Validate<IOptions<EntityFrameworkCoreCacheOptions>>(
            static (_, options) => options.Value.IsValid,
            "MaxStaleness must be more than zero, or Timeout.InfiniteTimeSpan to turn the limit off.");
        return builder;
    }

    /// <inheritdoc cref="AddEntityFrameworkCore{TContext}(PinyonBuilder)"/>
    /// <param name="builder">The builder of the node.</param>
    /// <param name="configure">Modifies the options, which apply to all contexts of the application.</param>
    public static PinyonBuilder AddEntityFrameworkCore<[DynamicallyAccessedMembers(ContextMembers)] TContext>(
        this PinyonBuilder builder, Action<EntityFrameworkCoreCacheOptions> configure)
        where TContext : DbContext
    {
        builder.AddEntityFrameworkCore<TContext>().Services.Configure(configure);
        return builder;
    }

    private static void AddAccountant(IServiceCollection services)
    {
        if (services.Any(service => service.ServiceType == typeof(TableAccountant))) return;

        services.AddSingleton<TableAccountant>()
            .AddSingleton<ITableAccountant>(static provider => provider.GetRequiredService<TableAccountant>())
            .AddHostedService(static provider => provider.GetRequiredService<TableAccountant>())
            .AddHealthChecks().AddCheck<TableAccountant>(TableAccountant.HealthCheckName, HealthStatus.Degraded);
    }

    private static void AnnounceTrackingCaches(PinyonOptions node)
    {
        foreach ((string group, PinyonHybridCacheOptions cache) in node.HybridCaches)
        {
            if (cache.TrackDependencies) node.GetOrAddGroup(group).Tracking |= DependencyTracking.Entries;
        }
    }

    // EF Core keeps this pool if the context is registered later, and never resolves it for a context without pooling.
#pragma warning disable EF1001 // No public API reports that a pooled context has been leased.
    private static void ObservePool<[DynamicallyAccessedMembers(ContextMembers)] TContext>(IServiceCollection services)
        where TContext : DbContext =>
        services.Replace(ServiceDescriptor.Singleton<IDbContextPool<TContext>>(static provider =>
            new ObservedPool<TContext>(provider.GetRequiredService<DbContextOptions<TContext>>(), provider)));
#pragma warning restore EF1001

    private static bool ReceivesOptions<[DynamicallyAccessedMembers(ContextMembers)] TContext>(
        IServiceCollection services)
        where TContext : DbContext =>
        services.Any(service => service.ServiceType == typeof(DbContextOptions<TContext>))
        && typeof(TContext).GetConstructors().SelectMany(constructor => constructor.GetParameters())
            .Any(parameter => parameter.ParameterType.IsAssignableTo(typeof(DbContextOptions)));
}
