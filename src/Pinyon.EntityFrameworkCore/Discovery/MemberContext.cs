using System.Diagnostics.CodeAnalysis;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Migrations;
using Microsoft.EntityFrameworkCore.Migrations.Operations;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.AspNetCore.Discovery;

namespace Pinyon.EntityFrameworkCore.Discovery;

/// <summary>A private context for the member table, which connects as one of the application's contexts does.</summary>
/// <param name="application">The options of the application's context, which must be relational.</param>
/// <param name="table">The table's name.</param>
[RequiresUnreferencedCode(DynamicCodeWarning)]
[RequiresDynamicCode(DynamicCodeWarning)]
internal sealed class MemberContext(IDbContextOptions application, MemberTableName table)
    : DbContext(CopyOptions(application))
{
    public const string DynamicCodeWarning = "Database discovery builds an EF Core model and queries at run time.";

    /// <summary>The timeout of a command, in seconds. SQLite ignores cancellation while it waits for a lock.</summary>
    private const int CommandTimeoutSeconds = 5;

    /// <summary>The length of the columns for names and addresses.</summary>
    private const int MaxTextLength = 300;

    private MemberTableName Table => table;

    /// <summary>Returns the application's interceptors that can supply a connection's credentials.</summary>
    public static IEnumerable<IInterceptor> GetConnectionInterceptors(IDbContextOptions application) =>
        (application.FindExtension<CoreOptionsExtension>()?.Interceptors ?? []).OfType<IDbConnectionInterceptor>();

    /// <summary>Returns the commands that create the table and its schema.</summary>
    public IReadOnlyList<MigrationCommand> GenerateCreation()
    {
        // The provider's options can add the application's own objects, such as PostgreSQL's enums.
        IModel model = this.GetService<IDesignTimeModel>().Model;
        IEnumerable<MigrationOperation> operations = this.GetService<IMigrationsModelDiffer>()
            .GetDifferences(source: null, model.GetRelationalModel())
            .Where(operation => operation is CreateTableOperation
                || (operation is EnsureSchemaOperation schema && schema.Name == table.Schema));
        return this.GetService<IMigrationsSqlGenerator>().Generate([.. operations], model);
    }

    protected override void OnModelCreating(ModelBuilder modelBuilder) => modelBuilder.Entity<MemberRow>(row =>
    {
        row.ToTable(table.Name, table.Schema).HasKey(each => each.Id);
        row.Property(each => each.Id).HasColumnName("id").HasMaxLength(32);
        row.Property(each => each.Cluster).HasColumnName("cluster_name").HasMaxLength(MaxTextLength);
        row.Property(each => each.Name).HasColumnName("node_name").HasMaxLength(MaxTextLength);
        row.Property(each => each.Address).HasColumnName("address").HasMaxLength(MaxTextLength);
        row.Property(each => each.Fingerprint).HasColumnName("fingerprint").HasMaxLength(64);
        row.Property(each => each.Version).HasColumnName("version");
    });

    // The application's other options would bring its model, its naming conventions and its command interceptors.
    private static DbContextOptions<MemberContext> CopyOptions(IDbContextOptions application)
    {
        RelationalOptionsExtension provider =
            RelationalOptionsExtension.Extract(application).WithCommandTimeout(CommandTimeoutSeconds);
        var extensions = new Dictionary<Type, IDbContextOptionsExtension> { [provider.GetType()] = provider };
        IServiceProvider? services = application.FindExtension<CoreOptionsExtension>()?.ApplicationServiceProvider;
        return new DbContextOptionsBuilder<MemberContext>(new DbContextOptions<MemberContext>(extensions))
            .UseApplicationServiceProvider(services)
            .AddInterceptors(GetConnectionInterceptors(application))
            .UseLoggerFactory(NullLoggerFactory.Instance)
            .ConfigureWarnings(warnings => warnings.Ignore(CoreEventId.ManyServiceProvidersCreatedWarning))
            .ReplaceService<IModelCacheKeyFactory, ModelKeyFactory>()
            .Options;
    }

    /// <summary>Gives each table its own model, because EF Core caches one model for each context type.</summary>
    private sealed class ModelKeyFactory : IModelCacheKeyFactory
    {
        public object Create(DbContext context, bool designTime) => (((MemberContext)context).Table, designTime);
    }
}

/// <summary>The name of a member table, and its schema, which is null for the connection's default.</summary>
internal sealed record MemberTableName(string Name, string? Schema)
{
    public const string DefaultName = "pinyon_members";
}
