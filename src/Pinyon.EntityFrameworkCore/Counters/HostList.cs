using System.Data.Common;

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>The servers among which a connection string such as <c>Host=a,b</c> lets Npgsql choose.</summary>
/// <param name="Names">The value of <c>Host</c>.</param>
/// <param name="Target">The value of <c>Target Session Attributes</c>, or null.</param>
internal sealed record HostList(string Names, string? Target)
{
    /// <summary>
    /// The SQL for whether an application that needs a primary, or a server that it can write to, would pass over the
    /// current one. Its command needs <see cref="AddParameter"/>.
    /// </summary>
    public const string IsPassedOverSql =
        "pg_is_in_recovery() OR @writes AND current_setting('default_transaction_read_only')::bool";

    private bool NeedsPrimary => Target is "primary" or "read-write";

    /// <summary>Returns the hosts of one of Npgsql's connections, or null if it has only one.</summary>
    public static HostList? Find(DbConnection connection) =>
        connection.ConnectionString.Contains(',', StringComparison.Ordinal)
        && NpgsqlDriver.GetHosts(connection) is ({ } names, var target)
        && names.Contains(',', StringComparison.Ordinal)
            ? new HostList(names, target)
            : null;

    /// <summary>Gives a command the parameter of <see cref="IsPassedOverSql"/>.</summary>
    public static void AddParameter(DbCommand command, HostList? hosts)
    {
        DbParameter writes = command.CreateParameter();
        writes.ParameterName = "writes";
        writes.Value = hosts?.Target is "read-write";
        command.Parameters.Add(writes);
    }

    /// <summary>Returns whether any of the servers would answer the application. Never throws.</summary>
    /// <param name="template">A closed connection of the application.</param>
    /// <param name="token">Cancels the attempts.</param>
    public async Task<bool> IsAnyAnsweringAsync(DbConnection template, CancellationToken token)
    {
        string[] hosts = Names.Split(',', StringSplitOptions.TrimEntries);
        Task<bool>[] attempts = Array.ConvertAll(hosts, host => IsAnsweringAsync(template, host, token));
        await foreach (Task<bool> attempt in Task.WhenEach(attempts))
        {
            if (await attempt) return true;
        }

        return false;
    }

    private async Task<bool> IsAnsweringAsync(DbConnection template, string host, CancellationToken token)
    {
        try
        {
            await using DbConnection connection =
                await NpgsqlDriver.OpenSideConnectionAsync(template, $"Host={host}", token);
            await using DbCommand command = connection.CreateCommand();
            command.CommandText = $"SELECT {IsPassedOverSql}";
            AddParameter(command, this);
            return await command.ExecuteScalarAsync(token) is false || !NeedsPrimary;
        }
        catch (Exception error)
        {
            return !DatabaseLink.IsSilence(error);
        }
    }
}
