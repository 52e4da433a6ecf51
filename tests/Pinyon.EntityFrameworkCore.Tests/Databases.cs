namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Gives a test class new databases of every kind.</summary>
public sealed class Databases(MySqlServer mySql) : IAsyncDisposable
{
    public static TheoryData<DatabaseKind> Kinds => [.. Enum.GetValues<DatabaseKind>()];

    public PostgresServer Postgres { get; } = new();

    /// <summary>Returns the argument of <see cref="Shop.StartAsync"/> for a database that does not exist yet.</summary>
    /// <param name="kind">The kind of database.</param>
    /// <param name="settings">Further settings of a server's connection string.</param>
    public async Task<string?> NewAsync(DatabaseKind kind, string settings = "") => kind switch
    {
        DatabaseKind.PostgreSql => await Postgres.NewDatabaseAsync(settings),
        DatabaseKind.MySql => await mySql.NewDatabaseAsync(settings),
        _ => null,
    };

    public ValueTask DisposeAsync() => Postgres.DisposeAsync();
}

public enum DatabaseKind
{
    Sqlite,
    PostgreSql,
    MySql,
}
