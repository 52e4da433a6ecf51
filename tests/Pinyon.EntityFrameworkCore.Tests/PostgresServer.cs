using Npgsql;
using Pinyon.TestKit.Processes;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>A PostgreSQL server with logical replication, which starts when a test of its class needs it.</summary>
public sealed class PostgresServer : IAsyncDisposable
{
    // The standby never connects, so a session that asks for a synchronous commit waits with its commit logged.
    private readonly TestDatabase _server = new("postgres")
    {
        PostgresOptions = "--wal_level=logical --synchronous_standby_names=absent --synchronous_commit=local",
    };

    /// <summary>Returns the connection string of a database that does not exist yet.</summary>
    public async Task<string> NewDatabaseAsync()
    {
        await _server.StartAsync();
        NpgsqlConnection.ClearAllPools();
        return $"{_server.Connection};Database=shop{Guid.NewGuid():N}";
    }

    public ValueTask DisposeAsync() => _server.DisposeAsync();
}
