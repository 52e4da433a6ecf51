using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Query;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.EntityFrameworkCore.Update;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Pinyon.EntityFrameworkCore.Commits;
using Pinyon.EntityFrameworkCore.Queries;

namespace Pinyon.EntityFrameworkCore;

/// <summary>Installs the services that observe queries and saves in EF Core's internal service provider.</summary>
/// <param name="transactions">The application's transaction tracker.</param>
internal sealed class DependencyOptionsExtension(TransactionTracker transactions) : IDbContextOptionsExtension
{
    /// <summary>The database provider. EF Core always validates the options before it applies their services.</summary>
    private IDbContextOptionsExtension? _provider;

    public DbContextOptionsExtensionInfo Info => field ??= new ExtensionInfo(this);

    private TransactionTracker Transactions => transactions;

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
        if (_provider is null) return; // EF Core reports that itself.

        // The provider's services must exist before they can be decorated. Adding them twice has no effect.
        _provider.ApplyServices(services);
        TrackedEntityDetector.AddTo(services);
        if (_provider is not RelationalOptionsExtension)
        {
            Decorate<IQueryContextFactory>(services, static (inner, _) => new UnobservedQueryDetector(inner));
            return;
        }

        Decorate<IQuerySqlGeneratorFactory>(services, static (inner, provider) =>
            new FootprintRecorder(inner, provider.GetRequiredService<QuerySqlGeneratorDependencies>()));
        Decorate<IBatchExecutor>(services, static (inner, provider) =>
            new SaveRecorder(inner, provider.GetRequiredService<TransactionTracker>()));
        Decorate<IRelationalCommandBuilderFactory>(services, static (inner, provider) =>
            inner.Create().GetType() == typeof(RelationalCommandBuilder)
                ? ActivatorUtilities.CreateInstance<ObservedCommand.BuilderFactory>(provider)
                : throw CreateConflict("its provider has its own command builder"));

        // All applications of a process share these services, so the tracker must come from each context's options.
        services.AddScoped(static provider =>
            provider.GetRequiredService<IDbContextOptions>().FindExtension<DependencyOptionsExtension>()!.Transactions);
    }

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
