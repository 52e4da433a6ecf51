using System.Data;
using System.Data.Common;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Storage;

namespace Pinyon.EntityFrameworkCore.Drivers;

/// <summary>
/// Makes a factory depend on every table as soon as it takes or opens a context's connection, if the driver is that of
/// SQLite or MySql.Data. Pinyon does not see the commands that Dapper or ADO.NET send through those drivers. In a
/// transaction, such a factory's result is not cached.
/// </summary>
internal static class UntracedConnections
{
    [ThreadStatic]
    private static bool _isOwnAccess;

    /// <summary>Returns a context's connection for Pinyon's own use, which adds no dependency.</summary>
    public static DbConnection GetOwnConnection(this DbContext context)
    {
        _isOwnAccess = true;
        try
        {
            return context.Database.GetDbConnection();
        }
        finally
        {
            _isOwnAccess = false;
        }
    }

    /// <summary>Records that <see cref="DbContext.Database"/> is giving access to its connection.</summary>
    public static void OnAccess(IRelationalConnection connection)
    {
        if (_isOwnAccess || !ForeignCommandDetector.IsWatching) return;
        DbContext context = connection.Context;
        if (!IsUntraced(context)) return;

        DbConnection untraced = connection.DbConnection;
        bool isInTransaction = connection.CurrentTransaction is not null
            || OpenTransactions.FindAmbient(context) is not null
            || ConnectionInspector.HasTransaction(untraced);
        ForeignCommandDetector.AddUnseenCommands(untraced.Database, isInTransaction);
    }

    /// <summary>Watches a connection that the application may keep, and open inside a later factory.</summary>
    public static void Watch(DbConnection connection, DbContext context)
    {
        if (IsUntraced(context)) connection.StateChange += OnStateChange;
    }

    private static bool IsUntraced(DbContext context) =>
        ProviderNames.Of(context) is ProviderNames.Sqlite or ProviderNames.OracleMySql;

    // EF Core's own commands open the connection while the detector is suppressed.
    private static void OnStateChange(object sender, StateChangeEventArgs change)
    {
        if (change.CurrentState is not ConnectionState.Open || !ForeignCommandDetector.IsWatching) return;

        var connection = (DbConnection)sender;
        ForeignCommandDetector.AddUnseenCommands(connection.Database, ConnectionInspector.HasTransaction(connection));
    }
}
