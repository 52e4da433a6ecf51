using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Npgsql;
using Pinyon.EntityFrameworkCore.Discovery;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore.PostgreSql;

/// <summary>The database whose changes a listener follows.</summary>
internal sealed class FollowedDatabase
{
    // The server ends a session whose client is frozen or gone, which drops its slot. Creating a slot waits for running
    // transactions without noticing the client, so that wait has its own timeout.
    private const string SessionSettings = "-c wal_sender_timeout=30s -c lock_timeout=10s";

    /// <summary>The name by which the context knows the database, and which the tags contain.</summary>
    public required string Name { get; init; }

    public required string ContextName { get; init; }

    /// <summary>The cache key of the lease, which is equal for all instances that would do the same work.</summary>
    public required string LeaseKey { get; init; }

    public required string ConnectionString { get; init; }

    /// <summary>The tables of the context's model.</summary>
    public required ITable[] Tables { get; init; }

    /// <summary>The names of the tables of database discovery, whose changes invalidate nothing.</summary>
    public required string[] MemberTables { get; init; }

    public required PostgreSqlListenerOptions Options { get; init; }

    /// <summary>Returns null for a provider that is not relational, whose results are never cached.</summary>
    /// <exception cref="InvalidOperationException">The context uses another relational provider.</exception>
    public static FollowedDatabase? Describe<TContext>(IServiceProvider services, PostgreSqlListenerOptions options)
        where TContext : DbContext
    {
        using IServiceScope scope = services.CreateScope();
        TContext context = scope.ServiceProvider.GetRequiredService<TContext>();
        if (!context.Database.IsRelational()) return null;
        if (context.Database.GetDbConnection() is not NpgsqlConnection connection)
        {
            throw new InvalidOperationException(
                $"{typeof(TContext).Name} does not use PostgreSQL. Call AddEntityFrameworkCore instead of "
                + "AddPostgreSqlListener.");
        }

        var settings = new NpgsqlConnectionStringBuilder(
            options.ConnectionString ?? context.Database.GetConnectionString())
        {
            ApplicationName = "pinyon",
            Pooling = true,
            MinPoolSize = 0,
            NoResetOnClose = true,
        };
        settings.Options = $"{settings.Options} {SessionSettings}";

        // Tenants on different servers can have databases of the same name.
        bool hasOwnSettings = options.ConnectionString is not null;
        string followed = hasOwnSettings ? settings.Database ?? settings.Username ?? "" : connection.Database;
        string name = options.DatabaseName ?? followed;
        string server = hasOwnSettings ? $"{settings.Host}:{settings.Port}" : "";
        string groups = string.Join(',', services.GetRequiredService<ChangeInvalidator>().GroupNames);
        return new FollowedDatabase
        {
            Name = name,
            ContextName = typeof(TContext).Name,
            LeaseKey = $"{server}/{name}/{options.Publication}/{typeof(TContext).FullName}/{groups}",
            ConnectionString = settings.ConnectionString,
            Tables = [.. context.Model.GetRelationalModel().Tables],
            MemberTables =
                [MemberTableName.DefaultName, .. services.GetServices<MemberTableName>().Select(table => table.Name)],
            Options = options,
        };
    }
}
