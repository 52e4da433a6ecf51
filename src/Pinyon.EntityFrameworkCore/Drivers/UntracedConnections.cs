using System.Data.Common;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Storage;

namespace Pinyon.EntityFrameworkCore.Drivers;

/// <summary>
/// Makes a factory depend on every table as soon as it takes a context's connection, if the driver is that of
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
        if (ProviderNames.Of(context) is not (ProviderNames.Sqlite or ProviderNames.OracleMySql)) return;

        DbConnection untraced = connection.DbConnection;
        bool isInTransaction = connection.CurrentTransaction is not null
            || OpenTransactions.FindAmbient(context) is not null
            || ConnectionInspector.HasTransaction(untraced);
        ForeignCommandDetector.AddUnseenCommands(untraced.Database, isInTransaction);
    }
}
