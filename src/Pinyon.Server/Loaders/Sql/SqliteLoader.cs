using System.Data.Common;
using System.Runtime.InteropServices;
using Microsoft.Data.Sqlite;
using SQLitePCL;

namespace Pinyon.Server.Loaders.Sql;

/// <summary>Loads from a file of SQLite with the system's library. Every call blocks a thread of the group.</summary>
internal sealed class SqliteLoader : SqlLoader
{
    /// <summary>How long a query waits for a writer's lock; this wait cannot be cancelled.</summary>
    private const int LockSeconds = 2;

    /// <summary>Instructions of SQLite between two looks at the cancellation.</summary>
    private const int Instructions = 100;

    /// <summary>SQLite's limit of lengths also applies to the key and the schema.</summary>
    private const int LeastLength = 1 << 20;

    private static readonly string[] Libraries = ["libsqlite3.so.0", "libsqlite3.dylib", "winsqlite3.dll"];
    private static readonly Lazy<bool> HasLibrary = new(TryLoadLibrary);

    private readonly string _connection;

    public SqliteLoader(SqlSource source)
        : base(source)
    {
        if (!HasLibrary.Value)
        {
            throw new DllNotFoundException("needs the system's SQLite library; install it (Debian: libsqlite3-0)");
        }

        _connection = new SqliteConnectionStringBuilder
        {
            DataSource = Path.GetFullPath(source.Connection),
            Mode = SqliteOpenMode.ReadOnly,
            Pooling = false,   // a connection that stays open would go on reading a file that was replaced
        }.ConnectionString;
    }

    public override void Dispose()
    {
        // No connection outlives its load.
    }

    protected override async ValueTask<DbConnection> OpenAsync(CancellationToken cancellationToken)
    {
        var connection = new SqliteConnection(_connection);
        await connection.OpenAsync(cancellationToken);
        raw.sqlite3_limit(connection.Handle, raw.SQLITE_LIMIT_LENGTH, Math.Max(Source.MaxBytes, LeastLength));

        // The driver ignores cancellation once a query runs, and sqlite3_interrupt is lost if it comes just before.
        raw.sqlite3_progress_handler(
            connection.Handle, Instructions, _ => cancellationToken.IsCancellationRequested ? 1 : 0, null);
        return connection;
    }

    protected override DbCommand CommandFor(string key) => new SqliteCommand(LimitedQuery)
    {
        CommandTimeout = LockSeconds,
        Parameters = { new SqliteParameter("@key", key) },
    };

    protected override string RefusalOf(Exception fault) => "its file is missing or not readable";

    protected override LoadResult? ResultOf(Exception fault) =>
        fault is SqliteException { SqliteErrorCode: raw.SQLITE_TOOBIG } ? TooLarge : null;

    // The provider asks for libsqlite3.so, which only packages for developers have.
    private static bool TryLoadLibrary()
    {
        nint library = 0;
        if (!Array.Exists(Libraries, name => NativeLibrary.TryLoad(name, out library))) return false;
        NativeLibrary.SetDllImportResolver(typeof(SQLite3Provider_sqlite3).Assembly, (_, _, _) => library);
        raw.SetProvider(new SQLite3Provider_sqlite3());
        return true;
    }
}
