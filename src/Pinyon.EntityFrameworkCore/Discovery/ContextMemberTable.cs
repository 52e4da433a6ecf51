using System.Data;
using System.Data.Common;
using System.Diagnostics.CodeAnalysis;
using System.Text.RegularExpressions;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Migrations;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.AspNetCore.Discovery;
using Pinyon.AspNetCore.Hosting;
using Pinyon.EntityFrameworkCore.Drivers;

namespace Pinyon.EntityFrameworkCore.Discovery;

/// <summary>The member table in the database of one of the application's contexts.</summary>
/// <param name="services">The application's root services.</param>
/// <param name="contextType">The type of the application's context.</param>
/// <param name="table">The table's name.</param>
[RequiresUnreferencedCode(MemberContext.DynamicCodeWarning)]
[RequiresDynamicCode(MemberContext.DynamicCodeWarning)]
internal sealed partial class ContextMemberTable(IServiceProvider services, Type contextType, MemberTableName table)
    : IMemberTable
{
    private const string NoConnectionString = "has no connection string outside a request";
    private const string Rights = "Let the application's account select, insert, update and delete its rows.";

    // The context outlives the polls, so that the row can be deleted while the application's services are being
    // disposed. It opens its connection only for each command.
    private AsyncServiceScope? _scope;
    private MemberContext? _context;

    public string Name => table.Schema is null ? table.Name : $"{table.Schema}.{table.Name}";

    private DbSet<MemberRow> Rows => _context!.Set<MemberRow>();

    private bool HasConnectionString => _context!.Database.GetDbConnection().ConnectionString is [_, ..];

    /// <summary>Matches the host in data sources such as <c>tcp://db:5432</c> and <c>tcp:db\first,1433</c>.</summary>
    [GeneratedRegex(
        @"^(?:tcp:(?://)?)?(?:\[(?<host>[^\]]+)\]|(?<host>[\w.-]+)(?:$|[,\\]|:\d+$))",
        RegexOptions.None,
        matchTimeoutMilliseconds: 1000)]
    private static partial Regex HostPattern { get; }

    public DatabaseLocation? Locate()
    {
        if (!TryCreateContext()) return null;
        if (_context!.Database.ProviderName is ProviderNames.Sqlite) return new(Host: "", IsFile: true);
        return new(HostPattern.Match($"{_context.Database.GetDbConnection().DataSource}").Groups["host"].Value);
    }

    public async Task PrepareAsync(CancellationToken cancellationToken)
    {
        BackgroundQueries.Begin();

        // 1. Never create the database, which connecting to SQLite would do.
        if (!TryCreateContext()) throw new InvalidOperationException($"{contextType.Name} is not relational.");
        var database = _context!.GetService<IRelationalDatabaseCreator>();
        if (!await ExistsAsync(database, cancellationToken))
        {
            throw new InvalidOperationException("The database does not exist yet.");
        }

        // 2. EnsureCreated skips the application's tables if it finds any table.
        if (await FindReadErrorAsync(cancellationToken) is null) return;
        if (!await database.HasTablesAsync(cancellationToken))
        {
            throw new InvalidOperationException("The application has not created its own tables yet.");
        }

        // 3. Create the table. That fails if another process has just done so.
        IReadOnlyList<MigrationCommand> commands = _context!.GenerateCreation();
        try
        {
            await _context.GetService<IMigrationCommandExecutor>()
                .ExecuteNonQueryAsync(commands, _context.GetService<IRelationalConnection>(), cancellationToken);
        }
        catch (DbException refusal)
        {
            if (await FindReadErrorAsync(cancellationToken) is not { } error) return;
            string sql = string.Concat(commands.Select(command => command.CommandText.ReplaceLineEndings(" "))).Trim();
            throw new InvalidOperationException(
                $"It cannot be read ({GetFirstLine(error)}) or created ({GetFirstLine(refusal)}). {Rights} "
                + $"If it is missing, run: {sql}",
                refusal);
        }
    }

    public async Task WriteAsync(MemberRow row, CancellationToken cancellationToken)
    {
        BackgroundQueries.Begin();
        int count = await Rows.Where(each => each.Id == row.Id).ExecuteUpdateAsync(
            update => update
                .SetProperty(each => each.Version, row.Version)
                .SetProperty(each => each.Fingerprint, row.Fingerprint),
            cancellationToken);
        if (count > 0) return;

        _context!.ChangeTracker.Clear();
        Rows.Add(row);
        await _context.SaveChangesAsync(cancellationToken);
    }

    public async Task<MemberRow[]> ReadAsync(string cluster, int limit, CancellationToken cancellationToken)
    {
        BackgroundQueries.Begin();
        return await Rows.AsNoTracking().OrderBy(row => row.Cluster == cluster ? 0 : 1).Take(limit)
            .ToArrayAsync(cancellationToken);
    }

    public async Task<bool> DeleteAsync(MemberRow row, CancellationToken cancellationToken)
    {
        BackgroundQueries.Begin();
        try
        {
            return await Rows.Where(each => each.Id == row.Id && each.Version <= row.Version)
                .ExecuteDeleteAsync(cancellationToken) > 0;
        }
        catch (DbException error)
        {
            throw new InvalidOperationException($"A row cannot be deleted ({GetFirstLine(error)}). {Rights}", error);
        }
    }

    public void Dispose()
    {
        _context?.Dispose();
        if (_scope is { } scope) BlockingCall.Dispose(scope);
    }

    private static string GetFirstLine(Exception exception) => exception.Message.Split('\n')[0].TrimEnd('\r', '.');

    private async Task<bool> ExistsAsync(IRelationalDatabaseCreator database, CancellationToken cancellationToken)
    {
        try
        {
            return await database.ExistsAsync(cancellationToken);
        }
        catch (Exception exception) when (!HasConnectionString)
        {
            throw Refuse(NoConnectionString, exception);
        }
    }

    private async Task<DbException?> FindReadErrorAsync(CancellationToken cancellationToken)
    {
        try
        {
            await ReadAsync(cluster: "", limit: 1, cancellationToken);
            return null;
        }
        catch (DbException exception)
        {
            return exception;
        }
    }

    // Returns false if the application's context is not relational.
    private bool TryCreateContext()
    {
        Dispose();
        _scope = services.CreateAsyncScope();
        IDbContextOptions options = ResolveOptions(_scope);
        if (options.Extensions.OfType<RelationalOptionsExtension>().FirstOrDefault() is not { } provider) return false;

        if (provider.Connection is { } connection)
        {
            using IServiceScope other = services.CreateScope();
            bool isShared = RelationalOptionsExtension.Extract(ResolveOptions(other)).Connection == connection;
            isShared |= connection.State is not ConnectionState.Closed;
            if (isShared) throw Refuse("shares one DbConnection, on which polling would disturb its queries");
        }

        _context = new MemberContext(options, table);
        if (HasConnectionString || MemberContext.GetConnectionInterceptors(options).Any()) return true;
        throw Refuse(NoConnectionString);
    }

    private IDbContextOptions ResolveOptions(IServiceScope scope)
    {
        try
        {
            return ((DbContext)scope.ServiceProvider.GetRequiredService(contextType)).GetService<IDbContextOptions>();
        }
        catch (InvalidOperationException cycle) when (cycle.Message.Contains(nameof(NodeSetup)))
        {
            // The container has found a circular dependency on the service that is calling this method.
            throw Refuse("or one of its interceptors depends on the cache, which needs its connection", cycle);
        }
        catch (Exception exception) when (exception is not StartupException)
        {
            throw Refuse($"cannot be created outside a request ({GetFirstLine(exception)})", exception);
        }
    }

    private StartupException Refuse(string reason, Exception? cause = null) => new(
        $"{contextType.Name} {reason}. Register an empty context with its own connection string for "
        + "UseDatabaseDiscovery.",
        cause);
}
