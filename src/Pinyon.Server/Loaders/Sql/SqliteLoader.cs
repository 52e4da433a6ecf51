using System.Data.Common;
using System.Runtime.InteropServices;
using Microsoft.Data.Sqlite;
using SQLitePCL;

namespace Pinyon.Server.Loaders.Sql;

/// <summary>
/// Loads values from a SQLite database file, using the system's SQLite library. Each load blocks one of the group's
/// dedicated load threads.
/// </summary>
internal sealed class SqliteLoader : SqlLoader
{
    /// <summary>
    /// How long a query waits for a writer to release its lock on the database, in seconds. This wait cannot be
    /// cancelled.
    /// </summary>
    private const int LockTimeoutSeconds = 2;

    /// <summary>
    /// The number of SQLite virtual machine instructions between two checks of the cancellation token.
    /// </summary>
    private const int InstructionsPerCancellationCheck = 100;

    /// <summary>
    /// The lowest value, in bytes, to which SQLite's limit on string and blob length is set. That limit is normally the
    /// group's maximum value size, but it must not be very small because it also applies to the key and the schema.
    /// </summary>
    private const int MinLengthLimit = 1 << 20;

    private static readonly string[] Libraries = ["libsqlite3.so.0", "libsqlite3.dylib", "winsqlite3.dll"];
    private static readonly Lazy<bool> HasLibrary = new(TryLoadLibrary);

    private readonly string _connection;

    public SqliteLoader(SqlLoaderOptions source, OriginLog log)
        : base(source, log)
    {
        if (!HasLibrary.Value)
        {
            throw new DllNotFoundException("needs the system's SQLite library; install it (Debian: libsqlite3-0)");
        }

        Location = Path.GetFullPath(source.Connection);
        Files = [Location, $"{Location}-wal", $"{Location}-journal"];
        _connection = new SqliteConnectionStringBuilder
        {
            DataSource = Location,
            Mode = SqliteOpenMode.ReadOnly,
            // Open a new connection for each load. A pooled connection would keep reading the old file after the
            // database file has been replaced.
            Pooling = false,
        }.ConnectionString;
    }

    protected override string Location { get; }

    public override void Dispose()
    {
        // There is nothing to dispose, because each load opens and closes its own connection.
    }

    protected override async ValueTask<DbConnection> OpenAsync(CancellationToken cancellationToken)
    {
        var connection = new SqliteConnection(_connection);
        await connection.OpenAsync(cancellationToken);
        raw.sqlite3_limit(connection.Handle, raw.SQLITE_LIMIT_LENGTH, Math.Max(Source.MaxBytes, MinLengthLimit));

        // Use a progress handler for cancellation. The driver ignores the token once a query is running, and
        // sqlite3_interrupt has no effect if it is called just before the query starts.
        raw.sqlite3_progress_handler(
            connection.Handle,
            InstructionsPerCancellationCheck,
            _ => cancellationToken.IsCancellationRequested ? 1 : 0,
            null);
        return connection;
    }

    protected override ValueTask<DbCommand> CreateCommandAsync(
        DbConnection connection, SqlArgument[] arguments, CancellationToken cancellationToken)
    {
        var command = new SqliteCommand(LimitedQuery, (SqliteConnection)connection);
        command.CommandTimeout = LockTimeoutSeconds;
        foreach ((string name, string value) in arguments) command.Parameters.AddWithValue($"@{name}", value);
        return new(command);
    }

    protected override string DescribeRefusal(Exception exception) => "its file is missing or not readable";

    protected override LoadResult? MapQueryError(Exception exception) =>
        exception is SqliteException { SqliteErrorCode: raw.SQLITE_TOOBIG } ? TooLarge : null;

    // Loads the system's SQLite library by its versioned name, such as libsqlite3.so.0. By default the driver looks for
    // libsqlite3.so, which only development packages install.
    private static bool TryLoadLibrary()
    {
        nint library = 0;
        if (!Array.Exists(Libraries, name => NativeLibrary.TryLoad(name, out library))) return false;
        NativeLibrary.SetDllImportResolver(typeof(SQLite3Provider_sqlite3).Assembly, (_, _, _) => library);
        raw.SetProvider(new SQLite3Provider_sqlite3());
        return true;
    }
}
