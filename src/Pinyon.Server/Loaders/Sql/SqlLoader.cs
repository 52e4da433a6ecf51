using System.Data;
using System.Data.Common;
using System.Globalization;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Text;
using System.Text.Unicode;

namespace Pinyon.Server.Loaders.Sql;

/// <summary>
/// The base class of loaders that run a SQL query to load the value of a key. Each database driver has its own
/// subclass.
/// </summary>
internal abstract class SqlLoader(SqlLoaderOptions source) : IDisposable
{
    // The query's result set determines the result of a load:
    //
    //   one row with one column       the value: binary data unchanged, any other type as UTF-8 text
    //   no row, or NULL               not found
    //   several rows or columns       the load fails, because picking one would cache an arbitrary value
    //
    // The query runs as a subquery with a row limit, because drivers read all remaining rows before they reuse a
    // connection. This also rejects statements other than SELECT. The key is always passed as a parameter.
    protected const int MaxRows = 2;

    /// <summary>Shorter than the default load timeout, so that the error can name the connection.</summary>
    protected const int ConnectTimeoutSeconds = 5;

    /// <summary>After a burst of loads, idle connections close, because a database allows only a few.</summary>
    protected const int IdleTimeoutSeconds = 60;

    private const int MaxErrorMessageLength = 300;

    protected static LoadResult TooManyColumns { get; } = LoadResult.Failed(
        "The query must return one column; join several with a JSON function of the database.");

    protected SqlLoaderOptions Source => source;

    protected LoadResult TooLarge =>
        LoadResult.Failed($"The query's value has more than {source.MaxBytes} bytes (max-value-size).");

    protected string LimitedQuery => $"SELECT * FROM {source.Subquery} AS pinyon_query LIMIT {MaxRows}";

    public abstract void Dispose();

    public async ValueTask<LoadResult> LoadAsync(CacheKey key, LoadContext context, CancellationToken cancellationToken)
    {
        if (!Utf8.IsValid(key.Bytes.Span) || key.Bytes.Span.Contains((byte)0)) return LoadResult.NotFound;
        string text = Encoding.UTF8.GetString(key.Bytes.Span);
        await LoadBufferAllocator.WaitForSpaceAsync(cancellationToken);

        // Retry on a broken connection, once for each pooled connection. The database may have closed all idle
        // connections, which is detected only when each one is used.
        for (int retries = 0; retries <= source.MaxConnections; retries++)
        {
            if (await TryLoadAsync(text, cancellationToken) is { } result) return result;
        }

        return LoadResult.Failed("The connection to the database broke during the query.");
    }

    protected abstract ValueTask<DbConnection> OpenAsync(CancellationToken cancellationToken);

    protected abstract DbCommand CreateCommand(string key);

    protected virtual Task PrepareAsync(DbCommand command, CancellationToken cancellationToken) => Task.CompletedTask;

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

    /// <summary>
    /// Reads the single, non-NULL column of the current row as the value. Returns a failed result if the value is too
    /// large.
    /// </summary>
    protected virtual ValueTask<LoadResult> ReadValueAsync(DbDataReader row, CancellationToken cancellationToken)
    {
        object value = row.GetValue(0);
        byte[] bytes = value as byte[]
            ?? Encoding.UTF8.GetBytes(Convert.ToString(value, CultureInfo.InvariantCulture) ?? "");
        return ValueTask.FromResult(bytes.Length > source.MaxBytes ? TooLarge : LoadResult.Found(bytes));
    }

    protected static LoadResult QueryFailed(string message) => LoadResult.Failed(
        "The query failed: "
        + $"{message[..Math.Min(message.Length, MaxErrorMessageLength)].ReplaceLineEndings(" ").TrimEnd('.')}.");

    /// <summary>Opens a connection and runs the query once.</summary>
    /// <returns>The result of the load, or null if the connection broke and the load should be retried.</returns>
    private async Task<LoadResult?> TryLoadAsync(string key, CancellationToken cancellationToken)
    {
        DbConnection? connection = null;
        try
        {
            connection = await OpenAsync(cancellationToken);
            return await QueryAsync(connection, key, cancellationToken);
        }
        catch (Exception exception)
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (connection is null)
            {
                return LoadResult.Failed($"The database cannot be opened: {DescribeConnectionError(exception)}.");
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
        DbConnection connection, string key, CancellationToken cancellationToken)
    {
        await using DbCommand command = CreateCommand(key);
        command.Connection = connection;
        await PrepareAsync(command, cancellationToken);
        await using DbDataReader rows = await command.ExecuteReaderAsync(
            CommandBehavior.SequentialAccess, cancellationToken);
        LoadResult result = LoadResult.NotFound;
        int count = 0;

        // Read all rows even if the result is already known. Otherwise, disposing the reader would wait for the
        // remaining rows, and that wait cannot be cancelled.
        while (await rows.ReadAsync(cancellationToken))
        {
            if (++count == 1 && rows.FieldCount == 1 && !await rows.IsDBNullAsync(0, cancellationToken))
            {
                result = await ReadValueAsync(rows, cancellationToken);
            }
        }

        // Discard the result if the load was cancelled. An interrupted SQL function can still return a value, as
        // MySQL's SLEEP does.
        cancellationToken.ThrowIfCancellationRequested();
        if (rows.FieldCount != 1) return TooManyColumns;
        return count > 1 ? LoadResult.Failed("The query returned more than one row for the key.") : result;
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
