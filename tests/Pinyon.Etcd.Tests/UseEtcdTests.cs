using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace Pinyon.Etcd.Tests;

/// <summary>Applications that find each other through a real etcd.</summary>
public sealed class UseEtcdTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Nodes_with_etcd_endpoints_from_code_and_configuration_form_one_cluster()
    {
        await using EtcdServer etcd = await EtcdServer.StartAsync();
        using IHost a = Build("a", [$"{etcd.Endpoint}"]), b = Build("b", [], $"Pinyon:Etcd:Endpoints={etcd.Endpoint}");

        await a.StartAsync(Token);
        await b.StartAsync(Token);

        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        while (NodeOf(a).Members.Length < 2 || NodeOf(b).Members.Length < 2)
        {
            await Task.Delay(TimeSpan.FromMilliseconds(20), TimeProvider.System, limit.Token);
        }

        NodeOf(a).RingChecksum.ShouldBe(NodeOf(b).RingChecksum);
    }

    [Fact]
    public async Task Startup_names_every_invalid_etcd_setting()
    {
        using IHost host = Build(
            "a", ["etcd:2379", "http://localhost:1"], "Pinyon:Etcd:LeaseTime=00:00:01", "Pinyon:Etcd:Key=a");

        (await Should.ThrowAsync<OptionsValidationException>(host.StartAsync(Token))).Failures.ShouldBe(
        [
            "Pinyon:Etcd:Key is not a setting; did you mean KeyFile?",
            "Etcd cannot be used: 'etcd:2379' is not an address like http://10.0.0.5:2379, which has no user, "
                + "password or path.",
            "Etcd cannot be used: LeaseTime must be 2 s to 1 h, but is 00:00:01.",
        ]);
    }

    private static PinyonNode NodeOf(IHost host) => host.Services.GetRequiredService<PinyonNode>();

    private static IHost Build(string name, string[] endpoints, params string[] settings)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddCommandLine([$"Pinyon:PeerEndpoint=127.0.0.1:{Ports.Next()}", .. settings]);
        builder.AddPinyon(options => options.Name = name).UseEtcd(endpoints);
        return builder.Build();
    }
}
