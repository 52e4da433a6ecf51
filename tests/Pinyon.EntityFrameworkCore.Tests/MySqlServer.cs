using Dapper;
using MySqlConnector;
using Pinyon.TestKit.Processes;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>A MySQL server that all test classes share, and that starts when the first test needs it.</summary>
public sealed class MySqlServer : IAsyncDisposable
{
    private readonly TestDatabase _server = new("mysql");
    private readonly Lazy<Task> _start;

    public MySqlServer() => _start = new(StartAsync);

    /// <summary>Returns whether a connection string comes from <see cref="NewDatabaseAsync"/>.</summary>
    public static bool Owns(string connection) => connection.Contains("Database=my", StringComparison.Ordinal);

    public static void Use(DbContextOptionsBuilder options, string connection) => options.UseMySQL(connection);

    /// <summary>Returns the connection string of a database that does not exist yet.</summary>
    /// <param name="settings">Further settings of the connection string.</param>
    public async Task<string> NewDatabaseAsync(string settings = "")
    {
        await _start.Value;
        return $"{_server.Connection};Database=my{Guid.NewGuid():N};{settings}".TrimEnd(';');
    }

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    // With ANSI_QUOTES, the tests' raw SQL can quote names as for the other databases.
    private async Task StartAsync()
    {
        await _server.StartAsync();
        await using var connection = new MySqlConnection(_server.Connection);
        await connection.ExecuteAsync("SET GLOBAL sql_mode = CONCAT(@@sql_mode, ',ANSI_QUOTES')");
    }
}
