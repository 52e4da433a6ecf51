using System.Diagnostics.CodeAnalysis;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Pinyon.AspNetCore.Distributed;
using Pinyon.EntityFrameworkCore.Counters;
using Pinyon.EntityFrameworkCore.PostgreSql;
using Pinyon.EntityFrameworkCore.Tags;
using static Pinyon.PinyonBuilderEntityFrameworkCoreExtensions;

namespace Pinyon;

/// <summary>Extension methods for <see cref="PinyonBuilder"/> that follow the changes of PostgreSQL.</summary>
public static class PinyonBuilderPostgreSqlExtensions
{
    /// <summary>
    /// Invalidates <c>HybridCache</c> entries shortly after any program has changed the rows that they were built from.
    /// One instance of the application follows the database's logical replication, with a temporary slot.
    /// </summary>
    /// <typeparam name="TContext">The context whose database is followed.</typeparam>
    /// <param name="builder">The builder of the node.</param>
    /// <param name="configure">Modifies the listener's options.</param>
    /// <returns>The same builder, for chaining.</returns>
    /// <exception cref="ArgumentException">An option is invalid.</exception>
    /// <remarks>
    /// This includes <c>AddEntityFrameworkCore</c>. It also adds the health check <c>pinyon/postgresql/CONTEXT</c>,
    /// which shows the lag. If the database is not set up, the application still starts, and that check and the log
    /// name the fix. If the context uses several databases, call this method for each, with its connection string. The
    /// names of the further checks end in <c>/2</c>, <c>/3</c> and so on.
    /// </remarks>
    /// <example>
    /// <code>
    /// builder.AddPinyon().AddHybridCache().AddPostgreSqlListener&lt;ShopContext&gt;();
    /// </code>
    /// </example>
    public static PinyonBuilder AddPostgreSqlListener<[DynamicallyAccessedMembers(ContextMembers)] TContext>(
        this PinyonBuilder builder, Action<PostgreSqlListenerOptions>? configure = null)
        where TContext : DbContext
    {
        var options = new PostgreSqlListenerOptions();
        configure?.Invoke(options);
        if (options.MaxLagBytes <= 0) throw new ArgumentException("MaxLagBytes must be positive.", nameof(configure));
        if (!IsPlainIdentifier(options.Publication))
        {
            throw new ArgumentException(
                "Publication must consist of lower-case letters, digits and underscores.", nameof(configure));
        }

        IServiceCollection services = builder.AddEntityFrameworkCore<TContext>().Services;
        var leases = new GroupReference(builder.Key, "postgresql-listeners");
        leases.AddTo(services, static group =>
        {
            group.CapacityShare = 0.01;
            group.EnableNearCache = false;
            group.ReplicaCount = 1;
        });

        services.AddKeyedSingleton<IHostedService>(options, (provider, _) =>
            FollowedDatabase.Describe<TContext>(provider, options) is { } database
                ? new ListenerService(
                    database,
                    leases.GetNode(provider).Api,
                    leases.GetGroup(provider),
                    provider.GetRequiredService<ChangeInvalidator>(),
                    provider.GetRequiredService<TableAccountant>().Host,
                    trustsReports: HasOneCluster(provider),
                    provider.GetRequiredService<ILoggerFactory>().CreateLogger("Pinyon.PostgreSql"))
                : new IdleListener());
        services.AddSingleton(GetListener);
        services.AddHealthChecks().Services.Configure<HealthCheckServiceOptions>(health =>
        {
            string name = $"pinyon/postgresql/{typeof(TContext).Name}";
            int count = health.Registrations
                .Count(each => $"{each.Name}/".StartsWith($"{name}/", StringComparison.Ordinal));
            health.Registrations.Add(new HealthCheckRegistration(
                count == 0 ? name : $"{name}/{count + 1}",
                provider => (IHealthCheck)GetListener(provider),
                HealthStatus.Degraded,
                tags: null));
        });
        return builder;

        IHostedService GetListener(IServiceProvider provider) =>
            provider.GetRequiredKeyedService<IHostedService>(options);
    }

    // A report speaks only for the cluster through which it arrives. Each node has its own clock.
    private static bool HasOneCluster(IServiceProvider services) =>
        services.GetRequiredService<TableAccountant>().Clock is { } clock
        && services.GetServices<InvalidatedCluster>().Distinct().Count() == 1
        && services.GetRequiredService<DependentCaches>().OwnGroups.All(group => group.Api.L2.EntryTime == clock);

    private static bool IsPlainIdentifier(string? name) =>
        !string.IsNullOrEmpty(name) && name.All(c => char.IsAsciiLetterLower(c) || char.IsAsciiDigit(c) || c is '_');

    /// <summary>Replaces the listener while a test gives the context the in-memory provider.</summary>
    private sealed class IdleListener : BackgroundService, IHealthCheck
    {
        public Task<HealthCheckResult> CheckHealthAsync(
            HealthCheckContext context, CancellationToken cancellationToken = default) =>
            Task.FromResult(HealthCheckResult.Healthy("The context is not relational, so its results are not cached."));

        protected override Task ExecuteAsync(CancellationToken stoppingToken) => Task.CompletedTask;
    }
}
