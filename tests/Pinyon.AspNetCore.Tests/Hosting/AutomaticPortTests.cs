using Microsoft.Extensions.Options;
using Pinyon.Reports;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;

namespace Pinyon.AspNetCore.Tests.Hosting;

/// <summary>Tests processes that overlap on one machine with the same configuration and peer port 0.</summary>
public sealed class AutomaticPortTests : IDisposable
{
    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("pinyon-app-");

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [Trait("Tier", "integration")]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_recycled_process_migrates_all_entries_with_or_without_seeds(bool hasSeed)
    {
        string seedAddress = $"127.0.0.1:{Ports.Next()}";
        using var seed = new Application(null, $"Pinyon:PeerEndpoint={seedAddress}");
        await seed.StartAsync();
        string[] settings = hasSeed ? [$"Pinyon:Seeds={seedAddress}"] : [];
        using Application old = Create(settings), next = Create(settings);
        await old.StartAsync();
        string[] keys = [.. Enumerable.Range(0, 100).Select(number => $"key{number}")];
        CacheGroup before = old.Node.GetGroup("default");
        foreach (string key in keys) await before.SetAsync(key, new CacheValue("nut"u8.ToArray()), Token);

        await next.StartAsync();
        await old.StopAsync();

        next.Node.Self.Name.ShouldBe($"web-{next.Node.Self.Address.Port}");
        foreach (string key in keys) (await next.Node.GetGroup("default").GetAsync(key, Token)).ShouldNotBeNull();
        next.Node.FindProblem(HealthProblem.Membership).ShouldBeNull();
    }

    [Fact]
    public async Task An_instance_of_another_application_does_not_join_the_cluster()
    {
        using Application shop = Create(), blog = Create($"contentRoot={_root.CreateSubdirectory("blog")}");

        await shop.StartAsync();
        await blog.StartAsync();

        blog.Node.Members.ShouldHaveSingleItem();
    }

    [Theory]
    [InlineData("Pinyon:Members=web=127.0.0.1:1", "Members lists each member's name and port")]
    [InlineData("Pinyon:Dns=localhost:1", "Dns needs the same port on all members")]
    [InlineData("Pinyon:AdvertisedEndpoint=127.0.0.1:1", "AdvertisedEndpoint has a fixed port")]
    [InlineData("Pinyon:PeerCertificate:Key=key.pem", "PeerCertificate must contain the node's name")]
    public async Task Startup_fails_if_a_setting_needs_a_fixed_port_or_name(string setting, string error)
    {
        using Application app = Create(setting);

        (await Should.ThrowAsync<OptionsValidationException>(app.StartAsync)).Message.ShouldContain(error);
    }

    public void Dispose() => _root.Delete(recursive: true);

    private Application Create(params string[] settings) =>
        new(null, ["Pinyon:PeerEndpoint=0", "Pinyon:Name=web", $"contentRoot={_root}", .. settings]);
}
