using System.Data.Common;
using MySqlConnector;

namespace Pinyon.Server.Loaders.Sql;

/// <summary>Loads values from a MySQL or MariaDB database with a SQL query.</summary>
internal sealed class MySqlLoader(SqlLoaderOptions source) : SqlLoader(source)
{
    // The error codes that MySQL and MariaDB return when a WITH clause names fewer columns than its query returns.
    private const int MySqlColumnCountError = 1353;
    private const int MariaDbColumnCountError = 4002;

    private readonly MySqlDataSource _pool = new(new MySqlConnectionStringBuilder(source.Connection)
    {
        Pooling = true,
        MinimumPoolSize = 0,
        MaximumPoolSize = (uint)source.MaxConnections,
        ConnectionTimeout = ConnectTimeoutSeconds,
        DefaultCommandTimeout = (uint)source.CommandTimeoutSeconds,
        ConnectionIdleTimeout = IdleTimeoutSeconds,
        ConnectionReset = false,
        IgnorePrepare = false,
        GuidFormat = MySqlGuidFormat.None,
    }.ConnectionString);

    public override void Dispose() => _pool.Dispose();

    protected override async ValueTask<DbConnection> OpenAsync(CancellationToken cancellationToken) =>
        await _pool.OpenConnectionAsync(cancellationToken);

    // Wraps the query so that the database truncates the value just above the size limit, because the driver always
    // reads a whole row into memory. LEFT counts characters, so a text value can still take up to four times the limit
    // in bytes.
    protected override DbCommand CreateCommand(string key) => new MySqlCommand(
        $"WITH pinyon_query (v) AS {Source.Subquery} "
            + $"SELECT LEFT(v, {Source.MaxBytes + 1}) FROM pinyon_query LIMIT {MaxRows}")
    {
        Parameters = { new MySqlParameter("@key", key) },
    };

    // Use a server-side prepared statement. Otherwise the driver inlines the key into the SQL text, with escapes that
    // are not valid in every sql_mode.
    protected override Task PrepareAsync(DbCommand command, CancellationToken cancellationToken) =>
        command.PrepareAsync(cancellationToken);

    protected override string? DescribeRefusal(Exception exception) => (exception as MySqlException)?.ErrorCode switch
    {
        null or MySqlErrorCode.None => null,
        MySqlErrorCode.AccessDenied => "it refuses the user or the password",
        MySqlErrorCode.UnknownDatabase => "the server has no database of that name",
        MySqlErrorCode.ConnectionCountError => "it has too many connections",
        MySqlErrorCode.UnableToConnectToHost => "it is not reachable, or not with these TLS settings",
        MySqlErrorCode code => $"it refuses the connection with error {(int)code}",
    };

    protected override LoadResult? MapQueryError(Exception exception) =>
        exception is MySqlException { Number: MySqlColumnCountError or MariaDbColumnCountError }
            ? TooManyColumns
            : null;
}
