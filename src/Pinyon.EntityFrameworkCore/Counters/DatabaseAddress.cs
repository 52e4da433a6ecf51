using System.Data.Common;

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>The address at which this instance reaches a database. Other instances may use another one.</summary>
/// <param name="Server">The driver's data source: <c>tcp://host:port</c>, or the path of a socket.</param>
/// <param name="Name">The name of the database.</param>
internal readonly record struct DatabaseAddress(string Server, string Name)
{
    private const string TcpPrefix = "tcp://";

    /// <summary>The start of a socket's file name, which ends with the port.</summary>
    private const string SocketPrefix = ".s.PGSQL.";

    /// <summary>Whether the address names one server. That of a closed connection to several hosts does not.</summary>
    public bool IsDefinite => Server.Length > 0 && !Server.Contains(',', StringComparison.Ordinal);

    public static DatabaseAddress Of(DbConnection connection) => new(connection.DataSource, connection.Database);

    /// <summary>Returns the part of a connection string that selects this server among several hosts.</summary>
    public string GetHostSettings()
    {
        if (!Server.StartsWith(TcpPrefix, StringComparison.Ordinal))
        {
            int file = Server.LastIndexOf(SocketPrefix, StringComparison.Ordinal);
            return $"Host={Server[..file]};Port={Server[(file + SocketPrefix.Length)..]}";
        }

        int colon = Server.LastIndexOf(':');
        return $"Host={Server[TcpPrefix.Length..colon]};Port={Server[(colon + 1)..]}";
    }
}
