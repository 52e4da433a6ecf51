using Microsoft.Extensions.Logging.Abstractions;

namespace Pinyon.Server.Loaders.Sql;

/// <summary>
/// The settings of a cache group's SQL loader: the database connection, the query and the limits. This is not a record,
/// because a record's <c>ToString</c> would print the password.
/// </summary>
internal sealed class SqlLoaderOptions(
    DatabaseKind kind, string connection, SqlQuery query, int maxBytes, GroupOptions group)
{
    /// <summary>
    /// The maximum number of file descriptors that one load uses. SQLite opens the database, its write-ahead log and
    /// the log's index; other databases use one connection for the query and one to cancel it.
    /// </summary>
    public const int FileDescriptorsPerLoad = 3;

    public DatabaseKind Kind => kind;

    /// <summary>The connection string or URL or, for SQLite, the path of the database file.</summary>
    public string Connection => connection;

    public SqlQuery Query => query;

    public int MaxBytes => maxBytes;

    public int MaxConnections => group.MaxConcurrentLoads;

    /// <summary>
    /// The driver's command timeout in seconds. It is slightly longer than the group's load timeout, and takes effect
    /// only if the database does not even respond to cancellation.
    /// </summary>
    public int CommandTimeoutSeconds => (int)Math.Ceiling(group.LoadTimeout.TotalSeconds) + 1;

    /// <summary>
    /// Creates the loader for this kind of database. The loader does not connect until its first load.
    /// </summary>
    public SqlLoader CreateLoader(OriginLog log) => kind switch
    {
#if !WITHOUT_SQL
        DatabaseKind.Sqlite => new SqliteLoader(this, log),
        DatabaseKind.Postgres => new PostgresLoader(this, log),
        DatabaseKind.MySql => new MySqlLoader(this, log),
#endif
        _ => throw new DllNotFoundException(
            "needs a database driver, and this build has none; use one made without -p:PinyonSql=false"),
    };

    /// <summary>Checks that the driver is available, and accepts a connection string. Does not connect.</summary>
    /// <returns>Null on success. Otherwise, the rest of an error message that begins with the setting's name.</returns>
    public static string? FindConnectionError(DatabaseKind kind, string connection)
    {
        try
        {
            SqlQuery query = SqlQuery.Parse("SELECT @key", KeyTemplate.WholeKey).Value;
            var options = new SqlLoaderOptions(kind, connection, query, maxBytes: 1, new GroupOptions { Name = "" });
            options.CreateLoader(new OriginLog("", NullLogger.Instance)).Dispose();
            return null;
        }
        catch (Exception exception) when (exception is DllNotFoundException or UriFormatException)
        {
            return exception.Message;
        }
        catch (Exception)
        {
            // Do not use the exception's message. Drivers quote the text that they cannot parse, which may be part of
            // the password.
            return "has a connection string that the driver refuses; write "
                + "Host=HOST;Port=PORT;Database=NAME;Username=USER;Password='PASSWORD', or a URL in which the user "
                + "and the password are percent-encoded";
        }
    }
}

/// <summary>The database systems from which a cache group can load values.</summary>
internal enum DatabaseKind
{
    Sqlite,
    Postgres,

    /// <summary>MySQL or MariaDB, which use the same driver.</summary>
    MySql,
}
