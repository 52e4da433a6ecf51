using System.Data.Common;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using MySqlConnector;
using Pinyon.Values;

namespace Pinyon.Server.Loaders.Sql;

/// <summary>Loads values from a MySQL or MariaDB database with a SQL query.</summary>
internal sealed class MySqlLoader : SqlLoader
{
    // The error codes that MySQL and MariaDB return when a WITH clause and its query have different column counts.
    private const int MySqlColumnCountError = 1353;
    private const int MariaDbColumnCountError = 4002;

    private static readonly LoadResult AmbiguousMatch = LoadResult.Failed(
        "The database converted text to a number or a date with a loss, so the row may belong to another key. "
        + "Make the query compare text with text, as in CONCAT(id) = @key.");

    private readonly MySqlDataSource _pool;

    /// <summary>The columns of the query, or null until a load has asked for them.</summary>
    private volatile Columns? _columns;

    public MySqlLoader(SqlLoaderOptions source, OriginLog log)
        : base(source, log)
    {
        var builder = new MySqlDataSourceBuilder();
        MySqlConnectionStringBuilder settings = builder.ConnectionStringBuilder;
        DatabaseUrl.Apply(source.Connection, source.Kind, settings);
        settings.Pooling = true;
        settings.MinimumPoolSize = 0;
        settings.MaximumPoolSize = (uint)source.MaxConnections;
        if (settings.ShouldSerialize("Connection Timeout")) ConnectTimeoutSeconds = (int)settings.ConnectionTimeout;
        settings.ConnectionTimeout = (uint)ConnectTimeoutSeconds;
        settings.DefaultCommandTimeout = (uint)source.CommandTimeoutSeconds;
        settings.ConnectionIdleTimeout = IdleTimeoutSeconds;
        settings.ConnectionReset = false;
        settings.IgnorePrepare = false;
        settings.GuidFormat = MySqlGuidFormat.None;
        Files = [settings.SslCa, settings.SslCert, settings.SslKey, settings.CertificateFile];
        if (settings.SslCa.Length > 0) RequireNamedAuthority(builder);
        Location = $"{settings.Server}:{settings.Port}/{settings.Database}";
        _pool = builder.UseConnectionOpenedCallback(ConfigureSessionAsync).Build();
    }

    protected override string Location { get; }

    public override void Dispose() => _pool.Dispose();

    protected override async ValueTask<DbConnection> OpenAsync(CancellationToken cancellationToken) =>
        await _pool.OpenConnectionAsync(cancellationToken);

    // Wraps the query so that the database truncates each column just above its size limit, because the driver always
    // reads a whole row into memory. LEFT counts characters, so a text value can still take up to four times the limit
    // in bytes.
    protected override ValueTask<DbCommand> CreateCommandAsync(
        DbConnection connection, SqlArgument[] arguments, CancellationToken cancellationToken)
    {
        (string names, string tags) = _columns is { HasTags: true }
            ? ("v, t", $", LEFT(t, {OriginTags.MaxColumnBytes + 1}) AS tags")
            : ("v", "");
        string text = $"WITH pinyon_query ({names}) AS {Source.Query.Subquery} "
            + $"SELECT LEFT(v, {Source.MaxBytes + 1}){tags} FROM pinyon_query LIMIT {MaxRows}";
        return PrepareAsync(connection, text, arguments, cancellationToken);
    }

    protected override bool IsJson(DbDataReader rows) => _columns is { IsJson: true };

    // To compare the key with a number or a date, the database converts as much of it as it can, so that "7abc" finds
    // row 7 and "Tom" finds row 0. No setting turns that into an error for a SELECT, but it leaves a warning.
    protected override async Task<LoadResult> QueryAsync(
        DbConnection connection, SqlArgument[] arguments, CancellationToken cancellationToken)
    {
        _columns ??= await ReadColumnsAsync(connection, arguments, cancellationToken);
        if (_columns is null) return TooManyColumns;

        LoadResult result = await base.QueryAsync(connection, arguments, cancellationToken);
        if (result.Status is LoadStatus.NotFound) return result;

        // If the query uses the key several times, another comparison may have found the row rightly.
        List<MySqlConversionWarning> warnings = await ReadConversionWarningsAsync(connection, cancellationToken);
        if (warnings.Exists(warning => Array.Exists(arguments, each => warning.Quotes(each.Value))))
        {
            return Source.Query.HasSingleUse ? LoadResult.NotFound : AmbiguousMatch;
        }

        bool isPartConverted =
            warnings.Exists(warning => Array.Exists(arguments, each => warning.QuotesPartOf(each.Value)));
        return isPartConverted ? AmbiguousMatch : result;
    }

    protected override string? DescribeRefusal(Exception exception) => (exception as MySqlException)?.ErrorCode switch
    {
        null or MySqlErrorCode.None => null,
        MySqlErrorCode.AccessDenied => WrongCredentials,
        MySqlErrorCode.UnknownDatabase => "the server has no database of that name",
        MySqlErrorCode.ConnectionCountError => "it has too many connections",
        MySqlErrorCode.UnableToConnectToHost => "it is not reachable, or not with these TLS settings",
        MySqlErrorCode code => $"it refuses the connection with error {(int)code}",
    };

    protected override LoadResult? MapQueryError(Exception exception)
    {
        if (exception is not MySqlException { Number: MySqlColumnCountError or MariaDbColumnCountError }) return null;

        // The table behind a SELECT * has changed, so the next load asks for the columns again.
        _columns = null;
        return TooManyColumns;
    }

    // The driver ignores a CA in the modes that verify nothing. In the others it also trusts the CAs of the system, so
    // that any public certificate passes VerifyCA. It uses a callback instead only without a CA, in the mode Required.
    private static void RequireNamedAuthority(MySqlDataSourceBuilder builder)
    {
        MySqlConnectionStringBuilder settings = builder.ConnectionStringBuilder;
        string file = settings.SslCa;
        bool checksName = settings.SslMode is MySqlSslMode.VerifyFull;
        bool checksRevocation = checksName && !settings.SkipCertificateRevocationCheck;
        settings.SslCa = "";
        settings.SslMode = MySqlSslMode.Required;
        settings.SkipCertificateRevocationCheck = false;
        builder.UseRemoteCertificateValidationCallback((_, certificate, chain, errors) =>
        {
            if (certificate is not X509Certificate2 server || chain is null) return false;
            if (checksName && errors.HasFlag(SslPolicyErrors.RemoteCertificateNameMismatch)) return false;

            X509ChainPolicy policy = chain.ChainPolicy;
            policy.TrustMode = X509ChainTrustMode.CustomRootTrust;
            policy.CustomTrustStore.ImportFromPemFile(file);
            policy.RevocationMode = checksRevocation ? X509RevocationMode.Online : X509RevocationMode.NoCheck;

            // Few private CAs publish revocations.
            policy.VerificationFlags = X509VerificationFlags.IgnoreEndRevocationUnknown
                | X509VerificationFlags.IgnoreCertificateAuthorityRevocationUnknown;
            return chain.Build(server);
        });
    }

    // A server's defaults could leave a transaction open after a query. Its snapshot would hide all later changes, and
    // its locks would block ALTER TABLE. They could also allow reading changes that are rolled back later.
    private static async ValueTask ConfigureSessionAsync(
        MySqlConnectionOpenedContext context, CancellationToken cancellationToken)
    {
        if (context.Conditions is MySqlConnectionOpenedConditions.None) return;
        await using var command = new MySqlCommand(
            "SET autocommit = 1; SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED", context.Connection);
        await command.ExecuteNonQueryAsync(cancellationToken);
    }

    // Uses a server-side prepared statement. Otherwise the driver inlines the key into the SQL text, with escapes that
    // are not valid in every sql_mode.
    private static async ValueTask<DbCommand> PrepareAsync(
        DbConnection connection, string text, SqlArgument[] arguments, CancellationToken cancellationToken)
    {
        var command = new MySqlCommand(text, (MySqlConnection)connection);
        foreach ((string name, string value) in arguments) command.Parameters.AddWithValue($"@{name}", value);
        await command.PrepareAsync(cancellationToken);
        return command;
    }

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

    // The command of a load replaces the names and types of the query's columns, so they are read separately. Returns
    // null if the query has other columns than a value and its tags.
    private async Task<Columns?> ReadColumnsAsync(
        DbConnection connection, SqlArgument[] arguments, CancellationToken cancellationToken)
    {
        string text = $"SELECT * FROM {Source.Query.Subquery} AS pinyon_query LIMIT 0";
        await using DbCommand command = await PrepareAsync(connection, text, arguments, cancellationToken);
        await using DbDataReader rows = await command.ExecuteReaderAsync(cancellationToken);
        return HasExpectedColumns(rows) ? new Columns(base.IsJson(rows), HasTags: rows.FieldCount == 2) : null;
    }

    private sealed record Columns(bool IsJson, bool HasTags);
}
