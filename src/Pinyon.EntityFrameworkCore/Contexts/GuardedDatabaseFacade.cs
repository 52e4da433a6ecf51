using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Query;
using Microsoft.EntityFrameworkCore.Storage;
using Pinyon.EntityFrameworkCore.Drivers;

namespace Pinyon.EntityFrameworkCore.Contexts;

/// <summary>
/// Decorates the services behind <see cref="DbContext.Database"/>, so that a factory reaches the connection and the
/// transactions of a borrowed context only while its caller waits.
/// </summary>
internal sealed class GuardedDatabaseFacade(
    IRelationalDatabaseFacadeDependencies inner, DbContext context, ConnectionObserver? connections)
    : IRelationalDatabaseFacadeDependencies
{
    public IRelationalConnection RelationalConnection
    {
        get
        {
            ContextLease.BeginUnobserved(context);
            connections?.Expose();
            UntracedConnections.OnAccess(inner.RelationalConnection);
            return inner.RelationalConnection;
        }
    }

    public IDbContextTransactionManager TransactionManager
    {
        get
        {
            using (ContextLease.BeginAccess(context)) return inner.TransactionManager;
        }
    }

    public IRawSqlCommandBuilder RawSqlCommandBuilder => inner.RawSqlCommandBuilder;

    public IRelationalCommandDiagnosticsLogger CommandLogger => inner.CommandLogger;

    public IDatabaseCreator DatabaseCreator => inner.DatabaseCreator;

    public IExecutionStrategy ExecutionStrategy => inner.ExecutionStrategy;

    public IExecutionStrategyFactory ExecutionStrategyFactory => inner.ExecutionStrategyFactory;

    public IEnumerable<IDatabaseProvider> DatabaseProviders => inner.DatabaseProviders;

    public IConcurrencyDetector ConcurrencyDetector => inner.ConcurrencyDetector;

    public ICoreSingletonOptions CoreOptions => inner.CoreOptions;

    public IAsyncQueryProvider QueryProvider => inner.QueryProvider;

    public IAdHocMapper AdHocMapper => inner.AdHocMapper;

    public ITypeMappingSource TypeMappingSource => inner.TypeMappingSource;

    IDiagnosticsLogger<DbLoggerCategory.Database.Command> IDatabaseFacadeDependencies.CommandLogger => CommandLogger;
}
