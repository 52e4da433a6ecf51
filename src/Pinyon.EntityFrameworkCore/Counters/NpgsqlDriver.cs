using System.Data.Common;
using System.Reflection;

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>The public members of Npgsql that accounting needs. This package does not reference that driver.</summary>
internal static class NpgsqlDriver
{
    private static readonly MethodInfo? CloneWith =
        Type.GetType("Npgsql.NpgsqlConnection, Npgsql")?.GetMethod("CloneWith", [typeof(string)]);

    /// <summary>Returns whether a connection is Npgsql's own, and not wrapped.</summary>
    public static bool Owns(DbConnection connection) => connection.GetType() == CloneWith?.DeclaringType;

    /// <summary>Returns a connection with the credentials of another one, and with further settings.</summary>
    public static DbConnection Clone(DbConnection connection, string settings) => (DbConnection)CloneWith!.Invoke(
        connection, BindingFlags.DoNotWrapExceptions, null, [$"{connection.ConnectionString};{settings}"], null)!;
}
