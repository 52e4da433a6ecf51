using System.Data.Common;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Storage;

namespace Pinyon.EntityFrameworkCore.Drivers;

/// <summary>
/// Makes a factory depend on every table as soon as it takes a context's connection to SQLite, because that driver does
/// not report the commands that Dapper or ADO.NET then send.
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
        if (connection.Context.Database.ProviderName is not ProviderNames.Sqlite) return;

        ForeignCommandDetector.AddUnseenCommands(connection.DbConnection.Database);
    }
}
