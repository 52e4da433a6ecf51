using System.Net;
using System.Net.Sockets;
using System.Reflection;
using Microsoft.Data.Sqlite;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Pinyon.TestKit.Processes;

namespace Pinyon.AspNetCore.Tests.Released;

/// <summary>Uses the member tables in tests/released, which a released version has created.</summary>
public sealed class ReleasedMemberTableTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("pinyon-released-");

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private string Connection => $"Data Source={Path.Combine(_folder.FullName, "shop.db")};Pooling=false";

    // SQLite accepts the SQL for PostgreSQL too. The upgrade tests run it on a real server.
    [Theory]
    [InlineData("members-sqlite.sql")]
    [InlineData("members-postgresql.sql")]
    [InlineData("members-sqlite-0.2.0.sql")]
    [InlineData("members-postgresql-0.2.0.sql")]
    [InlineData("members-sqlite-0.3.0.sql")]
    [InlineData("members-postgresql-0.3.0.sql")]
    public async Task An_instance_registers_beside_the_released_row_and_contacts_its_address(string file)
    {
        using var member = new TcpListener(IPAddress.Loopback, 0);
        member.Start();
        string sample = Path.Combine(AppContext.BaseDirectory, "released", file);
        await ExecuteAsync(await File.ReadAllTextAsync(sample, Token));
        await ExecuteAsync($"UPDATE pinyon_members SET address = '{member.LocalEndpoint}'");
        var endpoint = new IPEndPoint(IPAddress.Loopback, Ports.Next());
        using IHost host = Build(endpoint);
        using var stopping = CancellationTokenSource.CreateLinkedTokenSource(Token);

        Task starting = host.StartAsync(stopping.Token);
        using Socket contact = await member.AcceptSocketAsync(Token).AsTask().WaitAsync(TimeSpan.FromMinutes(1), Token);

        object? registered = await ExecuteAsync($"""
            SELECT count(*) FROM pinyon_members
            WHERE length(id) = 32 AND cluster_name = 'Shop' AND node_name = 'new' AND address = '{endpoint}'
                AND length(fingerprint) = 64 AND version > 0
            """);
        await stopping.CancelAsync();
        await Task.WhenAny(starting);
        registered.ShouldBe(1L);
    }

    public void Dispose() => _folder.Delete(recursive: true);

    private IHost Build(IPEndPoint endpoint)
    {
        HostApplicationBuilder builder =
            Host.CreateEmptyApplicationBuilder(new() { ApplicationName = Assembly.GetEntryAssembly()!.GetName().Name });
        builder.Services.AddDbContext<DbContext>(options => options.UseSqlite(Connection));
        builder.AddPinyon(options =>
        {
            options.Name = "new";
            options.ClusterName = "Shop";
            options.MemoryBytes = 16 << 20;
            options.PeerEndpoint = endpoint;
        }).AddHybridCache().UseDatabaseDiscovery<DbContext>();
        return builder.Build();
    }

    private async Task<object?> ExecuteAsync(string sql)
    {
        await using var connection = new SqliteConnection(Connection);
        await connection.OpenAsync(Token);
        await using var command = new SqliteCommand(sql, connection);
        return await command.ExecuteScalarAsync(Token);
    }
}
