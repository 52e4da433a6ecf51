using System.Data.Common;
using Npgsql;
using NpgsqlTypes;

namespace Pinyon.Server.Loaders.Sql;

/// <summary>
/// Loads values from a PostgreSQL database with a SQL query. Keys and values are transferred as text, so the server
/// performs the conversions for every column type.
/// </summary>
internal sealed class PostgresLoader : SqlLoader
{
    private const uint ByteaTypeOid = 17;
    private const uint JsonTypeOid = 114;
    private const uint JsonbTypeOid = 3802;

    private readonly NpgsqlDataSource _pool;

    public PostgresLoader(SqlLoaderOptions source, OriginLog log)
        : base(source, log)
    {
        var builder = new NpgsqlSlimDataSourceBuilder();
        NpgsqlConnectionStringBuilder settings = builder.ConnectionStringBuilder;
        DatabaseUrl.Apply(source.Connection, source.Kind, settings);
        settings.Pooling = true;
        settings.MinPoolSize = 0;
        settings.MaxPoolSize = source.MaxConnections;
        if (settings.ShouldSerialize("Timeout")) ConnectTimeoutSeconds = settings.Timeout;
        settings.Timeout = ConnectTimeoutSeconds;
        settings.CommandTimeout = source.CommandTimeoutSeconds;
        settings.ConnectionIdleLifetime = IdleTimeoutSeconds;
        settings.NoResetOnClose = true;
        settings.ApplicationName ??= "pinyon";
        if (settings.GssEncryptionMode == GssEncryptionMode.Prefer)
        {
            // Turn off GSS (Kerberos) encryption instead of trying it first. This build does not support it, and each
            // failed attempt would waste a connection.
            settings.GssEncryptionMode = GssEncryptionMode.Disable;
        }

        RequireNamedAuthority(settings);
        Files = [settings.RootCertificate, settings.SslCertificate, settings.SslKey, settings.Passfile];

        // The default database has the user's name, and the options can set a search path too.
        string? database = settings.Database ?? settings.Username;
        Location = $"{settings.Host}:{settings.Port}/{database}/{settings.SearchPath}/{settings.Options}";

        // The driver checks the role of a server only if it has a list of hosts.
        bool needsRole = settings.TargetSessionAttributes is not (null or "any");
        if (needsRole && settings.Host?.Contains(',') is false) settings.Host += $",{settings.Host}";
        _pool = builder.EnableTransportSecurity().ConfigureTypeLoading(types => types.EnableTypeLoading(false)).Build();
    }

    protected override string Location { get; }

    public override void Dispose() => _pool.Dispose();

    protected override async ValueTask<DbConnection> OpenAsync(CancellationToken cancellationToken) =>
        await _pool.OpenConnectionAsync(cancellationToken);

    protected override ValueTask<DbCommand> CreateCommandAsync(
        DbConnection connection, SqlArgument[] arguments, CancellationToken cancellationToken)
    {
        var command = new NpgsqlCommand(LimitedQuery, (NpgsqlConnection)connection) { AllResultTypesAreUnknown = true };
        foreach ((string name, string value) in arguments)
        {
            command.Parameters.Add(new NpgsqlParameter(name, NpgsqlDbType.Unknown) { Value = value });
        }

        return new(command);
    }

    protected override bool IsJson(DbDataReader rows) =>
        ((NpgsqlDataReader)rows).GetDataTypeOID(0) is JsonTypeOid or JsonbTypeOid;

    // Checks the column's length first, so that an oversized value takes no memory. A binary (bytea) value arrives as
    // text: \x followed by two hexadecimal digits per byte.
    protected override async ValueTask<byte[]?> ReadColumnAsync(
        DbDataReader row, int column, int maxBytes, CancellationToken cancellationToken)
    {
        var reader = (NpgsqlDataReader)row;
        bool isBinary = reader.GetDataTypeOID(column) == ByteaTypeOid;
        await using Stream value = await reader.GetStreamAsync(column, cancellationToken);
        if ((isBinary ? (value.Length - 2) / 2 : value.Length) > maxBytes) return null;

        byte[] text = ByteArrays.Allocate((int)value.Length);
        await value.ReadExactlyAsync(text, cancellationToken);
        if (!isBinary) return text;
        return text.AsSpan().StartsWith("\\x"u8)
            ? Convert.FromHexString(text.AsSpan(2))
            : throw new InvalidDataException("binary values need bytea_output = hex");
    }

    protected override string? DescribeRefusal(Exception exception) => (exception as PostgresException)?.SqlState switch
    {
        null when exception.Message.StartsWith("SSL connection requested", StringComparison.Ordinal) =>
            "it offers no TLS, which sslmode or sslrootcert requires",
        null => null,
        ['2', '8', ..] => WrongCredentials,
        PostgresErrorCodes.InvalidCatalogName => "the server has no database of that name",
        PostgresErrorCodes.TooManyConnections => "it has too many connections",
        string code => $"it refuses the connection with SQLSTATE {code}",
    };

    // Returns "not found" if PostgreSQL cannot convert the key to the column's type, such as "abc" for an integer,
    // because no row can match such a key. PostgreSQL reports this as a data exception (SQLSTATE class 22) whose
    // context names a parameter, such as $1. The context is localized, so only "$" is matched. A context with several
    // lines is excluded, because it comes from a statement inside a function.
    protected override LoadResult? MapQueryError(Exception exception) => exception switch
    {
        PostgresException { SqlState: ['2', '2', ..], Where: { } where }
            when where.Contains('$', StringComparison.Ordinal) && !where.Contains('\n') => LoadResult.NotFound,
        PostgresException error => QueryFailed(error.MessageText),
        _ => null,
    };

    // The driver ignores a CA in the modes that verify nothing. As in libpq, "system" stands for the CAs of the system,
    // which prove nothing without the host's name.
    private static void RequireNamedAuthority(NpgsqlConnectionStringBuilder settings)
    {
        // The variable applies to all databases, so it must not require TLS from one that needs none.
        string? file = Environment.GetEnvironmentVariable("PGSSLROOTCERT");
        if (settings.SslMode >= SslMode.Require && file is [_, ..]) settings.RootCertificate ??= file;
        if (settings.RootCertificate is "system")
        {
            settings.RootCertificate = null;
            settings.SslMode = SslMode.VerifyFull;
        }
        else if (settings is { RootCertificate.Length: > 0, SslMode: not SslMode.VerifyFull })
        {
            settings.SslMode = SslMode.VerifyCA;
        }
    }
}
