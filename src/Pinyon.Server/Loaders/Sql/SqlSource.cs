namespace Pinyon.Server.Loaders.Sql;

/// <summary>A database, the query of a group, and its limits. Not a record, which would print the password.</summary>
internal sealed class SqlSource(SqlKind kind, string connection, string query, int maxBytes, GroupOptions group)
{
    /// <summary>The file of SQLite, its log and the log's index; or a connection and the one that cancels it.</summary>
    public const int FilesPerLoad = 3;

    /// <summary>The connection string, or the file of SQLite.</summary>
    public string Connection => connection;

    /// <summary>The query in parentheses; it may end with a comment.</summary>
    public string Subquery => $"({query}\n)";

    public int MaxBytes => maxBytes;

    public int MaxConnections => group.MaxConcurrentLoads;

    /// <summary>The time limit of the driver, for a server that does not even answer the cancellation.</summary>
    public int TimeoutSeconds => (int)Math.Ceiling(group.LoadTimeout.TotalSeconds) + 1;

    /// <summary>Makes the loader, which connects at its first load.</summary>
    public SqlLoader CreateLoader() => kind switch
    {
#if !WITHOUT_SQL
        SqlKind.Sqlite => new SqliteLoader(this),
        SqlKind.Postgres => new PostgresLoader(this),
        SqlKind.MySql => new MySqlLoader(this),
#endif
        _ => throw new DllNotFoundException(
            "needs a database driver, and this build has none; use one made without -p:PinyonSql=false"),
    };

    /// <summary>Why there can be no loader, as the end of a sentence about the group; null if there can.</summary>
    public string? FindProblem()
    {
        try
        {
            CreateLoader().Dispose();
            return null;
        }
        catch (DllNotFoundException missing)
        {
            return missing.Message;
        }
        catch (Exception)
        {
            // Drivers quote what they cannot parse, which may be a part of the password.
            return "has a connection string that the driver refuses; write "
                + "Host=HOST;Port=PORT;Database=NAME;Username=USER;Password='PASSWORD'";
        }
    }
}
