using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Pinyon.Cluster.Tests.Applications;

/// <summary>Tests a client whose open connection to a server is dropped silently, while new connections work.</summary>
[Collection(typeof(RunsAlone))]
public sealed class ClientBehindNatTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_reads_and_sets_of_sessions_succeed_on_a_new_connection()
    {
        using var relay = new Relay(TimeSpan.Zero);
        await using var server = ServerNode.WithFreePorts("server");
        int link = relay.Add(server.PeerPort);
        await server.StartAsync("--memory", "64MB", "--advertise", $"127.0.0.1:{link}");
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.AddPinyon(options => options.RequestTimeout = TimeSpan.FromMinutes(1))
            .Configure(options => options.Servers = $"127.0.0.1:{link}")
            .AddDistributedCache();
        using IHost client = builder.Build();
        await client.StartAsync(Token);
        var cache = client.Services.GetRequiredService<IDistributedCache>();
        await cache.SetStringAsync("read", "kept", Token);

        relay.Forget(link);
        Task set = cache.SetStringAsync("written", "new", Token);
        Task<string?> read = cache.GetStringAsync("read", Token);

        (await read).ShouldBe("kept");
        await set;
        (await cache.GetStringAsync("written", Token)).ShouldBe("new");
    }
}
