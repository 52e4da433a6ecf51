using System.Security.Cryptography;
using Pinyon.TestKit.Hosts;

namespace Pinyon.Cluster.Tests.Applications;

/// <summary>Runs two instances of the Prices sample as clients, on a host that drops inbound connections.</summary>
[Collection(typeof(RunsAlone))]
[Trait("Tier", "full")]
public sealed class OutboundClientTests : IDisposable
{
    private const int Products = 10;
    private const string Writer = "http://127.0.0.1:5001";
    private const string Reader = "http://127.0.0.1:5002";

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("pinyon-outbound-");
    private int _amount;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private string SecretFile => Path.Combine(_folder.FullName, "secret");

    [Fact]
    public async Task Clients_survive_a_freeze_and_the_crash_or_restart_or_replacement_of_servers()
    {
        await File.WriteAllTextAsync(SecretFile, RandomNumberGenerator.GetHexString(64), Token);
        using var network = HostNetwork.Create(6);
        await using var cluster = LocalCluster.On(network);
        ServerNode[] servers = [.. cluster.Nodes.Take(3)], replacements = [cluster.Nodes[3], cluster.Nodes[4]];
        Host host = network.Hosts[5];
        network.DropInboundConnections(host);
        foreach (ServerNode server in servers) await StartAsync(server);
        await using RunningProcess writer = await StartClientAsync(host, Writer, servers[0]);
        await using RunningProcess reader = await StartClientAsync(host, Reader, servers[0]);
        using var handler = new SocketsHttpHandler
        {
            UseProxy = false,
            ConnectCallback = (context, token) => host.ConnectAsync(context.DnsEndPoint.Port, token),
        };
        using var http = new HttpClient(handler);

        await ChangePricesAsync(http, mustBeFresh: true);
        Signals.Freeze(reader.Id);
        (await http.PutAsync($"{Writer}/prices/0/frozen", null, Token)).EnsureSuccessStatusCode();
        Signals.Thaw(reader.Id);
        (await GetAsync(http, Reader, 0)).Amount.ShouldBe("frozen");
        Price untouched = await GetAsync(http, Writer, Products);

        await DuringAsync(async () =>
        {
            Signals.SendKill(servers[1].Process.Id);
            await cluster.SeesAsync(servers[0], 2);
            await StartAsync(servers[1]);
        });
        await DuringAsync(async () =>
        {
            foreach (ServerNode server in servers)
            {
                await StopAsync(server);
                await StartAsync(server);
            }
        });
        await DuringAsync(async () =>
        {
            foreach (ServerNode server in replacements) await StartAsync(server);
            foreach (ServerNode server in servers) await StopAsync(server);
        });

        (await GetAsync(http, Reader, Products)).ShouldBe(untouched, "the writer's load is still cached");

        async Task StartAsync(ServerNode server)
        {
            string seeds = string.Join(',', servers.Select(each => each.Peer));
            await server.StartAsync("--join", seeds, "--memory", "64MB", "--peer-secret-file", SecretFile);
        }

        // No request may fail. Just after a key has changed its owner, L1 may lag by one read lease.
        async Task DuringAsync(Func<Task> change)
        {
            Task changing = change();
            while (!changing.IsCompleted) await ChangePricesAsync(http, mustBeFresh: false);
            await changing;
            await ChangePricesAsync(http, mustBeFresh: false);
            await ChangePricesAsync(http, mustBeFresh: true);
        }
    }

    public void Dispose() => _folder.Delete(recursive: true);

    private static async Task StopAsync(ServerNode server)
    {
        Signals.SendTerminate(server.Process.Id);
        (await server.Process.ExitAsync(Token)).ShouldBe(0);
    }

    private static async Task<Price> GetAsync(HttpClient http, string instance, int product) =>
        (await http.GetFromJsonAsync<Price>($"{instance}/prices/{product}", Token))!;

    private async Task ChangePricesAsync(HttpClient http, bool mustBeFresh)
    {
        for (int product = 0; product < Products; product++)
        {
            string amount = $"{++_amount}";
            (await http.PutAsync($"{Writer}/prices/{product}/{amount}", null, Token)).EnsureSuccessStatusCode();
            long writtenAt = TimeProvider.System.GetTimestamp();
            for (int freshReads = 0; freshReads < 4;)
            {
                bool mayLag = !mustBeFresh && TimeProvider.System.GetElapsedTime(writtenAt).TotalSeconds < 1;
                if ((await GetAsync(http, Reader, product)).Amount == amount) freshReads++;
                else mayLag.ShouldBeTrue($"product {product} is stale");
            }
        }
    }

    private async Task<RunningProcess> StartClientAsync(Host host, string url, ServerNode server)
    {
        string folder = Path.Combine(RunScript.Root, "samples", "Prices", "bin", SamplesTests.Configuration, "net11.0");
        var client = RunningProcess.Start(host.Prefix[0], [
            .. host.Prefix.Skip(1), "dotnet", Path.Combine(folder, "Prices.dll"), $"Urls={url}", $"Data={_folder}",
            $"Pinyon:Servers={server.Peer}", $"Pinyon:PeerSecretFile={SecretFile}",
            "Pinyon:Groups:hybrid:ReplicaCount=1", "Logging:LogLevel:Microsoft.AspNetCore=Warning",
        ]);
        await client.LineAsync("Application started", Token);
        return client;
    }

    private sealed record Price(string? Amount, int LoadedBy);
}
