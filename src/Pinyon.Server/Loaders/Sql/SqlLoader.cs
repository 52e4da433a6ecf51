using System.Data;
using System.Data.Common;
using System.Globalization;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Text;
using Pinyon.Values;

namespace Pinyon.Server.Loaders.Sql;

/// <summary>
/// The base class of loaders that run a SQL query to load the value of a key. Each database driver has its own
/// subclass.
/// </summary>
internal abstract class SqlLoader(SqlLoaderOptions source, OriginLog log) : IOriginLoader
{
    // The query's result set determines the result of a load:
    //
    //   one row with one column       the value: binary data unchanged, any other type as UTF-8 text
    //   a second column named tags    the value's tags
    //   no row, or NULL               not found
    //   further rows or columns       the load fails, because picking one would cache an arbitrary value
    //
    // The query runs as a subquery with a row limit, because drivers read all remaining rows before they reuse a
    // connection. This also rejects statements other than SELECT. The key is always passed in parameters.
    protected const int MaxRows = 2;

    /// <summary>After a burst of loads, idle connections close, because a database allows only a few.</summary>
    protected const int IdleTimeoutSeconds = 60;

    /// <summary>The result of <see cref="DescribeRefusal"/> for credentials that the database rejects.</summary>
    protected const string WrongCredentials = "it refuses the user or the password";

    /// <summary>Shorter than the default load timeout, so that the error can name the connection.</summary>
    private const int DefaultConnectTimeoutSeconds = 5;

    private const int MaxErrorMessageLength = 300;

    public string Name => $"{source.Kind}";

    public string Identity => $"{source.Kind} {Location} {source.Query.Identity}";

    /// <summary>The files that the connection uses, such as a client's key. Unset ones are null or empty.</summary>
    public string?[] Files { get; protected init; } = [];

    protected int ConnectTimeoutSeconds { get; init; } = DefaultConnectTimeoutSeconds;

    protected static LoadResult TooManyColumns { get; } = LoadResult.Failed(
        "The query must return one column, and optionally a second one named tags; join several values with a JSON "
        + "function of the database.");

    /// <summary>Identifies the database without the user and the password.</summary>
    protected abstract string Location { get; }

    protected SqlLoaderOptions Source => source;

    protected LoadResult TooLarge =>
        LoadResult.Failed($"The query's value has more than {source.MaxBytes} bytes (max-value-size).");

    protected string LimitedQuery => $"SELECT * FROM {source.Query.Subquery} AS pinyon_query LIMIT {MaxRows}";

    public abstract void Dispose();

    public async ValueTask<LoadResult> LoadAsync(CacheKey key, LoadContext context, CancellationToken cancellationToken)
    {
        if (source.Query.Bind(key) is not { } arguments) return LoadResult.NotFound;
        await LoadBufferAllocator.WaitForSpaceAsync(cancellationToken);

        // Retry on a broken connection, once for each pooled connection. The database may have closed all idle
        // connections, which is detected only when each one is used.
        for (int retries = 0; retries <= source.MaxConnections; retries++)
        {
            if (await TryLoadAsync(arguments, cancellationToken) is { } result) return result;
        }

        return LoadResult.Failed("The connection to the database broke during the query.");
    }

    protected abstract ValueTask<DbConnection> OpenAsync(CancellationToken cancellationToken);

    /// <summary>Returns the query's command, ready to be executed on <paramref name="connection"/>.</summary>
    protected abstract ValueTask<DbCommand> CreateCommandAsync(
        DbConnection connection, SqlArgument[] arguments, CancellationToken cancellationToken);

    /// <summary>Returns whether the value's column has a JSON type.</summary>
    protected virtual bool IsJson(DbDataReader rows) =>
        rows.GetDataTypeName(0).Equals("JSON", StringComparison.OrdinalIgnoreCase);

    protected static bool HasExpectedColumns(DbDataReader rows) => rows.FieldCount == 1
        || (rows.FieldCount == 2 && rows.GetName(1).Equals("tags", StringComparison.OrdinalIgnoreCase));

    /// <summary>
    /// Describes why the database refused a connection, without quoting the driver's message. Returns null if the
    /// exception does not indicate a refusal.
    /// </summary>
    protected abstract string? DescribeRefusal(Exception exception);

    /// <summary>
    /// Maps a driver-specific query error to a load result. Returns null if the error needs no special handling, in
    /// which case the load fails with the exception's message.
    /// </summary>
    protected abstract LoadResult? MapQueryError(Exception exception);

    /// <summary>Reads a column of the current row that is not NULL. Returns null if it is too large.</summary>
    protected virtual ValueTask<byte[]?> ReadColumnAsync(
        DbDataReader row, int column, int maxBytes, CancellationToken cancellationToken)
    {
        object value = row.GetValue(column);
        byte[] bytes = value as byte[]
            ?? Encoding.UTF8.GetBytes(Convert.ToString(value, CultureInfo.InvariantCulture) ?? "");
        return ValueTask.FromResult(bytes.Length > maxBytes ? null : bytes);
    }

    protected static LoadResult QueryFailed(string message) => LoadResult.Failed(
        "The query failed: "
        + $"{message[..Math.Min(message.Length, MaxErrorMessageLength)].ReplaceLineEndings(" ").TrimEnd('.')}.");

    /// <summary>Opens a connection and runs the query once.</summary>
    /// <returns>The result of the load, or null if the connection broke and the load should be retried.</returns>
    private async Task<LoadResult?> TryLoadAsync(SqlArgument[] arguments, CancellationToken cancellationToken)
    {
        DbConnection? connection = null;
        try
        {
            connection = await OpenAsync(cancellationToken);
            return await QueryAsync(connection, arguments, cancellationToken);
        }
        catch (Exception exception)
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (connection is null)
            {
                string cause = DescribeConnectionError(exception);
                OriginFault fault = cause is WrongCredentials ? OriginFault.Denied : OriginFault.Unreachable;
                return LoadResult.Failed($"The database cannot be opened: {cause}.") with { Fault = fault };
            }

            return connection.State == ConnectionState.Open
                ? MapQueryError(exception) ?? QueryFailed(exception.Message)
                : null;
        }
        finally
        {
            if (connection is not null) await connection.DisposeAsync();
        }
    }

    /// <summary>Runs the query on an open connection, and maps its rows to a result.</summary>
    protected virtual async Task<LoadResult> QueryAsync(
        DbConnection connection, SqlArgument[] arguments, CancellationToken cancellationToken)
    {
        await using DbCommand command = await CreateCommandAsync(connection, arguments, cancellationToken);
        await using DbDataReader rows = await command.ExecuteReaderAsync(
            CommandBehavior.SequentialAccess, cancellationToken);
        LoadResult result = LoadResult.NotFound;
        bool hasExpectedColumns = HasExpectedColumns(rows);
        int count = 0;

        // Read all rows even if the result is already known. Otherwise, disposing the reader would wait for the
        // remaining rows, and that wait cannot be cancelled.
        while (await rows.ReadAsync(cancellationToken))
        {
            if (++count == 1 && hasExpectedColumns) result = await ReadRowAsync(rows, cancellationToken);
        }

        // Discard the result if the load was cancelled. An interrupted SQL function can still return a value, as
        // MySQL's SLEEP does.
        cancellationToken.ThrowIfCancellationRequested();
        if (!hasExpectedColumns) return TooManyColumns;
        return count > 1 ? LoadResult.Failed("The query returned more than one row for the key.") : result;
    }

    private async ValueTask<LoadResult> ReadRowAsync(DbDataReader row, CancellationToken cancellationToken)
    {
        LoadResult result = LoadResult.NotFound;
        if (!await row.IsDBNullAsync(0, cancellationToken))
        {
            if (await ReadColumnAsync(row, 0, source.MaxBytes, cancellationToken) is not { } value) return TooLarge;
            result = LoadResult.Found(value) with { ContentType = IsJson(row) ? "application/json" : null };
        }

        if (row.FieldCount == 1 || await row.IsDBNullAsync(1, cancellationToken)) return result;
        byte[]? tags = await ReadColumnAsync(row, 1, OriginTags.MaxColumnBytes, cancellationToken);
        return OriginTags.Apply(result, tags is null ? [OriginTags.Unreadable] : OriginTags.FromColumn(tags), log);
    }

    // Describes why a connection could not be opened. Never includes the driver's message: it names the host, user or
    // database, and one of those contains the password if the connection string lacks a semicolon.
    private string DescribeConnectionError(Exception exception) => exception.GetBaseException() switch
    {
        SocketException socket => $"it is not reachable ({socket.SocketErrorCode})",
        TimeoutException => $"there was no connection within {ConnectTimeoutSeconds} s",
        AuthenticationException => "TLS failed; check its certificate",
        Exception cause => DescribeRefusal(exception)
            ?? $"the driver gave up ({cause.GetType().Name}); check the port, the password and the TLS settings",
    };
}
