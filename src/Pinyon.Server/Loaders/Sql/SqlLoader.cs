using System.Data;
using System.Data.Common;
using System.Globalization;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Text;
using System.Text.Unicode;

namespace Pinyon.Server.Loaders.Sql;

/// <summary>Loads values with a query; a class for each driver adds what differs.</summary>
internal abstract class SqlLoader(SqlSource source) : IDisposable
{
    // Answer of the database       result
    //
    //   one row of one column      the value: binary as it is, anything else as text in UTF-8
    //   no row, or NULL            not found
    //   more rows or columns       the load fails: any choice among them would be cached as the truth
    //
    // The query runs as a subquery with a limit, because drivers read all rows before they reuse a connection. That
    // also refuses statements that are no SELECT. The key is always a parameter.
    protected const int MaxRows = 2;
    protected const int ConnectSeconds = 5;
    protected const int IdleSeconds = 60;

    private const int MaxMessage = 300;

    protected static LoadResult ManyColumns { get; } = LoadResult.Failed(
        "The query must return one column; join several with a JSON function of the database.");

    protected SqlSource Source => source;

    protected LoadResult TooLarge =>
        LoadResult.Failed($"The query's value has more than {source.MaxBytes} bytes (max-value-size).");

    protected string LimitedQuery => $"SELECT * FROM {source.Subquery} AS pinyon_query LIMIT {MaxRows}";

    public abstract void Dispose();

    public async ValueTask<LoadResult> LoadAsync(CacheKey key, LoadContext context, CancellationToken cancellationToken)
    {
        if (!Utf8.IsValid(key.Bytes.Span) || key.Bytes.Span.Contains((byte)0)) return LoadResult.NotFound;
        string text = Encoding.UTF8.GetString(key.Bytes.Span);

        // The server may have closed every connection of the pool while it was idle, which only shows when it is used.
        for (int broken = 0; broken <= source.MaxConnections; broken++)
        {
            if (await TryLoadAsync(text, cancellationToken) is { } result) return result;
        }

        return LoadResult.Failed("The connection to the database broke during the query.");
    }

    protected abstract ValueTask<DbConnection> OpenAsync(CancellationToken cancellationToken);

    protected abstract DbCommand CommandFor(string key);

    protected virtual Task PrepareAsync(DbCommand command, CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Why the database refused a connection, without any text of the driver; null if it did not.</summary>
    protected abstract string? RefusalOf(Exception fault);

    /// <summary>What an error of the query means; null: what its message says.</summary>
    protected abstract LoadResult? ResultOf(Exception fault);

    /// <summary>Reads the column of the current row, which is not NULL.</summary>
    protected virtual ValueTask<LoadResult> ReadValueAsync(DbDataReader row, CancellationToken cancellationToken)
    {
        object value = row.GetValue(0);
        byte[] bytes = value as byte[]
            ?? Encoding.UTF8.GetBytes(Convert.ToString(value, CultureInfo.InvariantCulture) ?? "");
        return ValueTask.FromResult(bytes.Length > source.MaxBytes ? TooLarge : LoadResult.Found(bytes));
    }

    protected static LoadResult QueryFailed(string message) => LoadResult.Failed(
        $"The query failed: {message[..Math.Min(message.Length, MaxMessage)].ReplaceLineEndings(" ").TrimEnd('.')}.");

    /// <returns>Null if the connection broke.</returns>
    private async Task<LoadResult?> TryLoadAsync(string key, CancellationToken cancellationToken)
    {
        DbConnection? connection = null;
        try
        {
            connection = await OpenAsync(cancellationToken);
            return await QueryAsync(connection, key, cancellationToken);
        }
        catch (Exception fault)
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (connection is null) return LoadResult.Failed($"The database cannot be opened: {ReasonOf(fault)}.");
            return connection.State == ConnectionState.Open ? ResultOf(fault) ?? QueryFailed(fault.Message) : null;
        }
        finally
        {
            if (connection is not null) await connection.DisposeAsync();
        }
    }

    private async Task<LoadResult> QueryAsync(DbConnection connection, string key, CancellationToken cancellationToken)
    {
        await using DbCommand command = CommandFor(key);
        command.Connection = connection;
        await PrepareAsync(command, cancellationToken);
        await using DbDataReader rows = await command.ExecuteReaderAsync(
            CommandBehavior.SequentialAccess, cancellationToken);
        LoadResult result = LoadResult.NotFound;
        int count = 0;

        // To the end, whatever the result: disposing the reader would wait for the rest, and cannot be cancelled.
        while (await rows.ReadAsync(cancellationToken))
        {
            if (++count == 1 && rows.FieldCount == 1 && !await rows.IsDBNullAsync(0, cancellationToken))
            {
                result = await ReadValueAsync(rows, cancellationToken);
            }
        }

        // An interrupted function may return a value, as SLEEP of MySQL does.
        cancellationToken.ThrowIfCancellationRequested();
        return rows.FieldCount != 1 ? ManyColumns
            : count > 1 ? LoadResult.Failed("The query returned more than one row for the key.")
            : result;
    }

    // Never the driver's message: it names host, user or database, and after a lost semicolon the password is in them.
    private string ReasonOf(Exception fault) => fault.GetBaseException() switch
    {
        SocketException socket => $"it is not reachable ({socket.SocketErrorCode})",
        TimeoutException => $"there was no connection within {ConnectSeconds} s",
        AuthenticationException => "TLS failed; check its certificate",
        Exception cause => RefusalOf(fault)
            ?? $"the driver gave up ({cause.GetType().Name}); check the port, the password and the TLS settings",
    };
}
