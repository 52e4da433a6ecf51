using System.Runtime.CompilerServices;
using Npgsql;
using Npgsql.Replication;
using Pinyon.EntityFrameworkCore.Counters;

namespace Pinyon.EntityFrameworkCore.PostgreSql;

/// <summary>Creates a listener's connections, which all reach one server, and log in as the context does.</summary>
/// <remarks>A replication connection refuses several hosts, and must reach the server that is inspected.</remarks>
internal sealed class PrimaryServer
{
    // The server ends a session whose client is frozen or gone, which drops its slot. Creating a slot waits for running
    // transactions without noticing the client, so that wait has its own timeout.
    private const string SessionSettings = "-c wal_sender_timeout=30s -c lock_timeout=10s";

    private readonly FollowedDatabase _database;
    private readonly NpgsqlLogin _login;
    private readonly NpgsqlConnectionStringBuilder _settings;

    private PrimaryServer(FollowedDatabase database, NpgsqlLogin login)
    {
        _database = database;
        _login = login;
        _settings = new NpgsqlConnectionStringBuilder(login.ConnectionString)
        {
            ApplicationName = "pinyon",
            Password = null,
            Pooling = true,
            MinPoolSize = 0,
            NoResetOnClose = true,
        };
        _settings.Options = $"{_settings.Options} {SessionSettings}";
        _settings.Remove("Target Session Attributes");
    }

    /// <summary>Selects the primary among a database's hosts.</summary>
    public static async Task<PrimaryServer> SelectAsync(FollowedDatabase database, CancellationToken token)
    {
        var server = new PrimaryServer(database, await database.GetLoginAsync(token));
        if (server._settings.Host?.Contains(',', StringComparison.Ordinal) is not true) return server;

        await using NpgsqlDataSource hosts =
            server.CreateDataSource(settings => settings.TargetSessionAttributes = "primary");
        await using NpgsqlConnection connection = await hosts.OpenConnectionAsync(token);
        server._settings.Host = connection.Host;
        server._settings.Port = connection.Port;
        return server;
    }

    /// <summary>Creates a pool of ordinary connections, each of which asks for the current password.</summary>
    public NpgsqlDataSource CreateDataSource(Action<NpgsqlConnectionStringBuilder> configure)
    {
        var builder = new NpgsqlDataSourceBuilder(_settings.ConnectionString);
        configure(builder.ConnectionStringBuilder);
        builder.UseSslClientAuthenticationOptionsCallback(_login.ConfigureTls);
        builder.UseRootCertificatesCallback(_login.GetRootCertificates);
        if (_login.Password is null) return builder.Build();

        builder.ConnectionStringBuilder.Passfile = null;
        builder.UsePasswordProvider(
            _ => throw new NotSupportedException("The listener opens its connections asynchronously."),
            async (_, token) => (await _database.GetLoginAsync(token)).Password!);
        return builder.Build();
    }

    /// <summary>Creates a replication connection, which is not open yet.</summary>
    public LogicalReplicationConnection CreateReplicationConnection()
    {
        var connection = new LogicalReplicationConnection(_settings.ConnectionString);
        _login.ApplyTo(GetInnerConnection(connection));
        return connection;
    }

    // A replication connection has no public way to configure its TLS.
    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_npgsqlConnection")]
    private static extern ref NpgsqlConnection GetInnerConnection(ReplicationConnection connection);
}
