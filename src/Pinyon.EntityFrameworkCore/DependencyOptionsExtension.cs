using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Internal;
using Microsoft.EntityFrameworkCore.Metadata.Conventions.Infrastructure;
using Microsoft.EntityFrameworkCore.Query;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.EntityFrameworkCore.Update;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Pinyon.EntityFrameworkCore.Commits;
using Pinyon.EntityFrameworkCore.Contexts;
using Pinyon.EntityFrameworkCore.Counters;
using Pinyon.EntityFrameworkCore.Entities;
using Pinyon.EntityFrameworkCore.Filters;
using Pinyon.EntityFrameworkCore.Queries;

namespace Pinyon.EntityFrameworkCore;

/// <summary>Installs the services that observe queries and saves in EF Core's internal service provider.</summary>
/// <param name="transactions">The application's transaction tracker.</param>
/// <param name="entities">The application's entity inspector.</param>
/// <param name="accountant">The application's accountant.</param>
internal sealed class DependencyOptionsExtension(
    TransactionTracker transactions, EntityInspector entities, TableAccountant accountant)
    : IDbContextOptionsExtension
{
    /// <summary>The database provider. EF Core always validates the options before it applies their services.</summary>
    private IDbContextOptionsExtension? _provider;

    public DbContextOptionsExtensionInfo Info => field ??= new ExtensionInfo(this);

    private TransactionTracker Transactions => transactions;

    private EntityInspector Entities => entities;

    private TableAccountant Accountant => accountant;

    public void Validate(IDbContextOptions options)
    {
        _provider = options.Extensions.FirstOrDefault(extension => extension.Info.IsDatabaseProvider);
        CoreOptionsExtension? core = options.FindExtension<CoreOptionsExtension>();
        IEnumerable<Type> replaced = core?.ReplacedServices?.Keys.Select(key => key.Item1) ?? [];
        Type[] needed =
            [typeof(IBatchExecutor), typeof(IRelationalCommandBuilderFactory), TrackedEntityDetector.ServiceType];
        if (replaced.Intersect(needed).FirstOrDefault() is { } conflict)
        {
            throw CreateConflict($"it calls ReplaceService for {conflict.Name}");
        }

        if (core?.InternalServiceProvider is not null) throw CreateConflict("it calls UseInternalServiceProvider");
    }

    public void ApplyServices(IServiceCollection services)
    {
        // Services must exist before they can be decorated. Adding them twice has no effect. A context's constructor
        // sees no provider if OnConfiguring chooses it.
        if (_provider is null) new EntityFrameworkServicesBuilder(services).TryAddCoreServices();
        else _provider.ApplyServices(services);
#pragma warning disable EF1001 // No public API reports that a context has been constructed.
        Decorate<IDbSetInitializer>(services, static (inner, _) => new ConstructionObserver(inner));
#pragma warning restore EF1001
        if (_provider is null) return;

        TrackedEntityDetector.AddTo(services);
        services.AddScoped<ContextLease.DisposalObserver>();
        Decorate<IQueryContextFactory>(services, static (inner, provider) =>
            new GuardedQueryContextFactory(inner, GetContext(provider)));
        Decorate<IConcurrencyDetector>(services, static (inner, provider) =>
            new GuardedConcurrencyDetector(inner, GetContext(provider)));
        Decorate<IQueryTranslationPreprocessorFactory>(services, static (inner, provider) =>
            new QueryFilterGuard(inner, provider.GetRequiredService<QueryTranslationPreprocessorDependencies>()));
        if (_provider is not RelationalOptionsExtension)
        {
            Decorate<IQueryContextFactory>(services, static (inner, _) => new UnobservedQueryDetector(inner));
            return;
        }

        ConnectionObserver.AddTo(services);
        services.AddScoped<IConventionSetPlugin, UnenforcedForeignKeys>();
        if (_provider.GetType().Name is "NpgsqlOptionsExtension") CommandObserver.AddTo(services);
        Decorate<IRelationalDatabaseFacadeDependencies>(services, static (inner, provider) => new GuardedDatabaseFacade(
            inner,
            GetContext(provider),
            provider.GetService<IRelationalConnectionDiagnosticsLogger>() as ConnectionObserver));
        Decorate<IQuerySqlGeneratorFactory>(services, static (inner, provider) =>
            new FootprintRecorder(inner, provider.GetRequiredService<QuerySqlGeneratorDependencies>()));
        Decorate<IBatchExecutor>(services, static (inner, provider) =>
            new SaveRecorder(inner, provider.GetRequiredService<TransactionTracker>()));
        Decorate<IRelationalCommandBuilderFactory>(services, static (inner, provider) =>
            inner.Create().GetType() == typeof(RelationalCommandBuilder)
                ? ActivatorUtilities.CreateInstance<ObservedCommand.BuilderFactory>(provider)
                : throw CreateConflict("its provider has its own command builder"));

        // All applications of a process share these services, so their own must come from each context's options.
        services.AddScoped(static provider => Find(provider).Transactions);
        services.AddScoped(static provider => Find(provider).Entities);
        services.AddScoped(static provider => Find(provider).Accountant);
    }

    private static DependencyOptionsExtension Find(IServiceProvider provider) =>
        provider.GetRequiredService<IDbContextOptions>().FindExtension<DependencyOptionsExtension>()!;

    private static DbContext GetContext(IServiceProvider provider) =>
        provider.GetRequiredService<ICurrentDbContext>().Context;

    private static InvalidOperationException CreateConflict(string reason) => new(
        $"AddEntityFrameworkCore cannot observe this context, because {reason}. Change that, or use your own tags.");

    private static void Decorate<T>(IServiceCollection services, Func<T, IServiceProvider, T> decorate)
        where T : class
    {
        ServiceDescriptor original = services.Last(service => service.ServiceType == typeof(T));
        services.Replace(ServiceDescriptor.Describe(typeof(T), Create, original.Lifetime));

        T Create(IServiceProvider provider)
        {
            object inner = original.ImplementationInstance
                ?? original.ImplementationFactory?.Invoke(provider)
                ?? ActivatorUtilities.CreateInstance(provider, original.ImplementationType!);
            return decorate((T)inner, provider);
        }
    }

    private sealed class ExtensionInfo(IDbContextOptionsExtension extension) : DbContextOptionsExtensionInfo(extension)
    {
        public override bool IsDatabaseProvider => false;

        public override string LogFragment => "using Pinyon ";

        public override int GetServiceProviderHashCode() => 0;

        public override bool ShouldUseSameServiceProvider(DbContextOptionsExtensionInfo other) =>
            other is ExtensionInfo;

        public override void PopulateDebugInfo(IDictionary<string, string> debugInfo) => debugInfo["Pinyon"] = "1";
    }
}
