using System.Data.Common;
using System.Reflection;

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>The members of Npgsql that accounting needs. This package does not reference that driver.</summary>
internal static class NpgsqlDriver
{
    private const string SideSettings = "Pooling=false;Enlist=false;Max Auto Prepare=0;Timeout=5;Command Timeout=5;"
        + "Application Name=pinyon-counters;Target Session Attributes=any";

    private static readonly Type? Connection = Type.GetType("Npgsql.NpgsqlConnection, Npgsql");

    private static readonly PropertyInfo? Settings = Type.GetType("Npgsql.NpgsqlConnection, Npgsql")
        ?.GetProperty("Settings", BindingFlags.Instance | BindingFlags.NonPublic);

    private static readonly PropertyInfo? Host =
        Type.GetType("Npgsql.NpgsqlConnectionStringBuilder, Npgsql")?.GetProperty("Host");

    private static readonly PropertyInfo? Target =
        Type.GetType("Npgsql.NpgsqlConnectionStringBuilder, Npgsql")?.GetProperty("TargetSessionAttributes");

    /// <summary>Returns whether a connection is Npgsql's own, and not wrapped.</summary>
    /// <remarks>A version of Npgsql that lacks the internal members that accounting reads counts as wrapped.</remarks>
    public static bool Owns(DbConnection connection) =>
        connection.GetType() == Connection && Settings is not null && NpgsqlLogin.IsSupported;

    /// <summary>
    /// Returns the settings <c>Host</c> and <c>Target Session Attributes</c>. An opened connection's string can lack
    /// the second one.
    /// </summary>
    public static (string? Hosts, string? Target) GetHosts(DbConnection connection)
    {
        object? settings = Settings!.GetValue(connection);
        return ((string?)Host!.GetValue(settings), (string?)Target!.GetValue(settings));
    }

    /// <summary>Opens a connection outside the application's pool, which logs in as the application does.</summary>
    /// <param name="template">A closed connection of the application.</param>
    /// <param name="host">The settings that select one server.</param>
    /// <param name="token">Cancels the login.</param>
    public static async Task<DbConnection> OpenSideConnectionAsync(
        DbConnection template, string host, CancellationToken token)
    {
        var connection = (DbConnection)((ICloneable)template).Clone();
        try
        {
            NpgsqlLogin login = await NpgsqlLogin.ReadAsync(template, token);
            connection.ConnectionString = $"{login.ConnectionString};{SideSettings};{host}";
            login.ApplyTo(connection);
            await connection.OpenAsync(token);
            return connection;
        }
        catch (Exception)
        {
            await connection.DisposeAsync();
            throw;
        }
    }
}
