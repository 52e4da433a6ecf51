using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.DependencyInjection;

namespace Pinyon.AspNetCore.Tests.Hosting;

/// <summary>Tests that an application's startup errors are one line with the fix, and no stack trace.</summary>
public sealed class StartupErrorTests
{
    [Theory]
    [InlineData("Development", true)]
    [InlineData("Production", false)]
    public async Task A_missing_secret_file_in_Development_points_to_the_production_settings(
        string environment, bool advises)
    {
        using var app = new Application(
            null, $"environment={environment}", "Pinyon:Dns=shop:7946", "Pinyon:AdvertisedEndpoint=10.0.0.1:7946",
            "Pinyon:PeerSecretFile=/no/such/secret");

        string error = await GetErrorAsync(app.StartAsync);

        error.ShouldContain("/no/such/secret");
        error.Contains("appsettings.Production.json").ShouldBe(advises);
    }

    [Theory]
    [InlineData("Pinyon:PeerEndpoint=", "give PeerEndpoint another port.")]
    [InlineData("Pinyon:Members=b=127.0.0.1:1,a=", "give this node's entry in Members another port.")]
    public async Task A_peer_port_in_use_fails_both_the_first_request_and_startup(string setting, string fix)
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var app = new Application(null, "Pinyon:Name=a", $"{setting}{listener.LocalEndpoint}");

        string error = await GetErrorAsync(
            () => app.Node.GetGroup("default").GetAsync("k", TestContext.Current.CancellationToken).AsTask());

        error.ShouldContain($"{listener.LocalEndpoint} is already in use");
        error.ShouldEndWith(fix);
        (await GetErrorAsync(app.StartAsync)).ShouldBe(error);
    }

    [Fact]
    public async Task The_error_for_a_remote_PeerEndpoint_asks_for_a_local_address()
    {
        using var app = new Application(null, "Pinyon:PeerEndpoint=192.0.2.1:7946", "Pinyon:InsecurePeers=true");

        (await GetErrorAsync(app.StartAsync)).ShouldContain("give PeerEndpoint a local address");
    }

    [Fact]
    public async Task The_error_asks_for_a_listed_name_if_a_custom_provider_omits_the_node()
    {
        var members = new MutableMembership([new Member("other", "127.0.0.1:1")]);
        using var app = new Application(pinyon => pinyon.Services.AddSingleton<IMembershipProvider>(members));

        (await GetErrorAsync(app.StartAsync)).ShouldContain("set Name to a listed name");
    }

    private static async Task<string> GetErrorAsync(Func<Task> start)
    {
        string error = (await Should.ThrowAsync<Exception>(start)).ToString();
        error.ShouldStartWith("Pinyon cannot start: ");
        error.ShouldNotContain("\n");
        error.ShouldNotContain("--");
        return error;
    }
}
