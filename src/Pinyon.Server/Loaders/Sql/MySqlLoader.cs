using System.Data.Common;
using MySqlConnector;
using Pinyon.Values;

namespace Pinyon.Server.Loaders.Sql;

/// <summary>Loads values from a MySQL or MariaDB database with a SQL query.</summary>
internal sealed class MySqlLoader(SqlLoaderOptions source) : SqlLoader(source)
{
    // The error codes that MySQL and MariaDB return when a WITH clause names fewer columns than its query returns.
    private const int MySqlColumnCountError = 1353;
    private const int MariaDbColumnCountError = 4002;

    private static readonly LoadResult AmbiguousMatch = LoadResult.Failed(
        "The database converted text to a number or a date with a loss, so the row may belong to another key. "
        + "Make the query compare text with text, as in CONCAT(id) = @key.");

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

    // To compare the key with a number or a date, the database converts as much of it as it can, so that "7abc" finds
    // row 7 and "Tom" finds row 0. No setting turns that into an error for a SELECT, but it leaves a warning.
    protected override async Task<LoadResult> QueryAsync(
        DbConnection connection, string key, CancellationToken cancellationToken)
    {
        LoadResult result = await base.QueryAsync(connection, key, cancellationToken);
        if (result.Status is LoadStatus.NotFound) return result;

        // If the query uses the key several times, another comparison may have found the row rightly.
        List<MySqlConversionWarning> warnings = await ReadConversionWarningsAsync(connection, cancellationToken);
        if (warnings.Exists(warning => warning.Quotes(key)))
        {
            return Source.Subquery.AsSpan().Count("@key") == 1 ? LoadResult.NotFound : AmbiguousMatch;
        }

        return warnings.Exists(warning => warning.QuotesPartOf(key)) ? AmbiguousMatch : result;
    }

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

    private static async Task<List<MySqlConversionWarning>> ReadConversionWarningsAsync(
        DbConnection connection, CancellationToken cancellationToken)
    {
        await using DbCommand command = connection.CreateCommand();
        command.CommandText = "SHOW WARNINGS";
        await using DbDataReader rows = await command.ExecuteReaderAsync(cancellationToken);
        List<MySqlConversionWarning> warnings = [];
        while (await rows.ReadAsync(cancellationToken))
        {
            // The columns are the level, the code and the message.
            if (rows.GetInt32(1) == MySqlConversionWarning.Code) warnings.Add(new(rows.GetString(2)));
        }

        return warnings;
    }
}
