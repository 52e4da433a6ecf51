using System.Data.Common;
using Npgsql;
using NpgsqlTypes;

namespace Pinyon.Server.Loaders.Sql;

/// <summary>Loads from PostgreSQL. Keys and values travel as text, so the server converts every type.</summary>
internal sealed class PostgresLoader : SqlLoader
{
    private const uint ByteaType = 17;

    private readonly NpgsqlDataSource _pool;

    public PostgresLoader(SqlSource source)
        : base(source)
    {
        var builder = new NpgsqlSlimDataSourceBuilder(source.Connection);
        NpgsqlConnectionStringBuilder settings = builder.ConnectionStringBuilder;
        settings.Pooling = true;
        settings.MinPoolSize = 0;
        settings.MaxPoolSize = source.MaxConnections;
        settings.Timeout = ConnectSeconds;
        settings.CommandTimeout = source.TimeoutSeconds;
        settings.ConnectionIdleLifetime = IdleSeconds;
        settings.NoResetOnClose = true;
        settings.ApplicationName ??= "pinyon";
        if (settings.GssEncryptionMode == GssEncryptionMode.Prefer)
        {
            settings.GssEncryptionMode = GssEncryptionMode.Disable;   // not built in: trying it costs a connection
        }

        _pool = builder.EnableTransportSecurity().ConfigureTypeLoading(types => types.EnableTypeLoading(false)).Build();
    }

    public override void Dispose() => _pool.Dispose();

    protected override async ValueTask<DbConnection> OpenAsync(CancellationToken cancellationToken) =>
        await _pool.OpenConnectionAsync(cancellationToken);

    protected override DbCommand CommandFor(string key) => new NpgsqlCommand(LimitedQuery)
    {
        AllResultTypesAreUnknown = true,
        Parameters = { new NpgsqlParameter("key", NpgsqlDbType.Unknown) { Value = key } },
    };

    // The length comes before the value, so one that is too large takes no memory. Binary is \x and two digits a byte.
    protected override async ValueTask<LoadResult> ReadValueAsync(DbDataReader row, CancellationToken cancellationToken)
    {
        var reader = (NpgsqlDataReader)row;
        bool isBinary = reader.GetDataTypeOID(0) == ByteaType;
        await using Stream value = await reader.GetStreamAsync(0, cancellationToken);
        if ((isBinary ? (value.Length - 2) / 2 : value.Length) > Source.MaxBytes) return TooLarge;

        byte[] text = new byte[value.Length];
        await value.ReadExactlyAsync(text, cancellationToken);
        return !isBinary ? LoadResult.Found(text)
            : text.AsSpan().StartsWith("\\x"u8) ? LoadResult.Found(Convert.FromHexString(text.AsSpan(2)))
            : QueryFailed("binary values need bytea_output = hex");
    }

    protected override string? RefusalOf(Exception fault) => (fault as PostgresException)?.SqlState switch
    {
        null => null,
        ['2', '8', ..] => "it refuses the user or the password",
        PostgresErrorCodes.InvalidCatalogName => "the server has no database of that name",
        PostgresErrorCodes.TooManyConnections => "it has too many connections",
        string code => $"it refuses the connection with SQLSTATE {code}",
    };

    // A data error (class 22) in the parameter itself: the key is no value of the column's type, so no row has it.
    // The context is in the server's language; that of a statement within a function has several lines.
    protected override LoadResult? ResultOf(Exception fault) => fault switch
    {
        PostgresException { SqlState: ['2', '2', ..], Where: { } where }
            when where.Contains("$1", StringComparison.Ordinal) && !where.Contains('\n') => LoadResult.NotFound,
        PostgresException error => QueryFailed(error.MessageText),
        _ => null,
    };
}
