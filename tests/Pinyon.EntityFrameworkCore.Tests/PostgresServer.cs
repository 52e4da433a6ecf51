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

    private string? _latestConnectionString;

    /// <summary>The connection string of a database that exists once the server has started.</summary>
    public string Connection => _server.Connection;

    /// <summary>Returns the connection string of a database that does not exist yet.</summary>
    /// <param name="settings">Further settings of the connection string.</param>
    /// <remarks>
    /// Closes the idle connections to the previous database, because the server allows only 100. The other pools of
    /// this process belong to tests that run in parallel.
    /// </remarks>
    public async Task<string> NewDatabaseAsync(string settings = "")
    {
        await _server.StartAsync();
        if (_latestConnectionString is not null)
        {
            await using var connection = new NpgsqlConnection(_latestConnectionString);
            NpgsqlConnection.ClearPool(connection);
        }

        _latestConnectionString = $"{_server.Connection};Database=shop{Guid.NewGuid():N};{settings}".TrimEnd(';');
        return _latestConnectionString;
    }

    public ValueTask DisposeAsync() => _server.DisposeAsync();
}
