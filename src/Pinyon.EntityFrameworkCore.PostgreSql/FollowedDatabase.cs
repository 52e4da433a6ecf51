using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Npgsql;
using Pinyon.EntityFrameworkCore.Counters;
using Pinyon.EntityFrameworkCore.Discovery;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore.PostgreSql;

/// <summary>The database whose changes a listener follows.</summary>
internal sealed class FollowedDatabase
{
    /// <summary>The name by which the context knows the database, and which the tags contain.</summary>
    public required string Name { get; init; }

    public required string ContextName { get; init; }

    /// <summary>The cache key of the lease, which is equal for all instances that would do the same work.</summary>
    public required string LeaseKey { get; init; }

    /// <summary>Returns the current login, whose password can be an access token that expires.</summary>
    public required Func<CancellationToken, Task<NpgsqlLogin>> GetLoginAsync { get; init; }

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

        // Tenants on different servers can have databases of the same name.
        var settings = new NpgsqlConnectionStringBuilder(options.ConnectionString);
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
            GetLoginAsync = token => hasOwnSettings
                ? Task.FromResult(
                    new NpgsqlLogin { ConnectionString = settings.ConnectionString, Password = settings.Password })
                : GetContextLoginAsync<TContext>(services, token),
            Tables = [.. context.Model.GetRelationalModel().Tables],
            MemberTables =
                [MemberTableName.DefaultName, .. services.GetServices<MemberTableName>().Select(table => table.Name)],
            Options = options,
        };
    }

    private static async Task<NpgsqlLogin> GetContextLoginAsync<TContext>(
        IServiceProvider services, CancellationToken token)
        where TContext : DbContext
    {
        await using AsyncServiceScope scope = services.CreateAsyncScope();
        TContext context = scope.ServiceProvider.GetRequiredService<TContext>();

        // An interceptor can supply the credentials when the connection is opened.
        CoreOptionsExtension? core = context.GetService<IDbContextOptions>().FindExtension<CoreOptionsExtension>();
        if (core?.Interceptors?.OfType<IDbConnectionInterceptor>().Any() is true)
        {
            await context.Database.OpenConnectionAsync(token);
            await context.Database.CloseConnectionAsync();
        }

        return await NpgsqlLogin.ReadAsync(context.Database.GetDbConnection(), token);
    }
}
