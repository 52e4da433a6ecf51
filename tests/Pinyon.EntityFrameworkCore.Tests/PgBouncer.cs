using System.Data.Common;
using Pinyon.TestKit.Processes;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>A pooler in transaction mode.</summary>
/// <param name="server">The connection string of the database.</param>
/// <param name="commitMode">The sessions' <c>synchronous_commit</c>.</param>
internal sealed class PgBouncer(DbConnectionStringBuilder server, string commitMode = "on") : IAsyncDisposable
{
    private const string Program = "/usr/sbin/pgbouncer";

    private readonly string _file = Path.GetTempFileName();
    private RunningProcess? _process;

    /// <summary>Returns the connection string of the pooler.</summary>
    public async Task<string> StartAsync()
    {
        Tier.RequireProgram(Program);
        int port = Ports.Next();
        string target = $"host=127.0.0.1 port={server["Port"]} user=jay password={TestDatabase.Password}";
        await File.WriteAllTextAsync(_file, $"""
            [databases]
            {server["Database"]} = {target} connect_query='SET synchronous_commit = {commitMode}'
            [pgbouncer]
            listen_addr = 127.0.0.1
            listen_port = {port}
            unix_socket_dir =
            auth_type = any
            pool_mode = transaction
            {(Environment.IsPrivilegedProcess ? "user = nobody" : "")}
            """);
        _process = RunningProcess.Start(Program, _file);
        await _process.LineAsync("process up", TestContext.Current.CancellationToken);
        return $"Host=127.0.0.1;Port={port};Database={server["Database"]};Username=jay;Pooling=false";
    }

    public async ValueTask DisposeAsync()
    {
        if (_process is not null) await _process.DisposeAsync();
        File.Delete(_file);
    }
}
