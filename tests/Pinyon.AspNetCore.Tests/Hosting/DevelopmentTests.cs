using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.AspNetCore.Hosting;

namespace Pinyon.AspNetCore.Tests.Hosting;

/// <summary>Tests how a node finds other members when no membership is configured.</summary>
public sealed class DevelopmentTests : IDisposable
{
    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("pinyon-app-");

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Instances_of_one_application_started_at_once_cluster_on_loopback()
    {
        using Application a = Developed(), b = Developed(), c = Developed();

        await Application.ShouldFormAClusterAsync(a, b, c);

        a.Services.GetRequiredService<NodeHostedService>().Server!.EndPoint.Address.ShouldBe(IPAddress.Loopback);
    }

    [Fact]
    public async Task An_instance_of_another_application_does_not_join_the_cluster()
    {
        using Application shop = Developed(), blog = Developed($"contentRoot={_root.CreateSubdirectory("blog")}");

        await shop.StartAsync();
        await blog.StartAsync();

        blog.Log.Lines.ShouldContain(line => line.EndsWith("Other instances on this machine: 0."));
        blog.Node.Members.ShouldHaveSingleItem();
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Applications_with_the_same_local_cluster_name_join_in_any_environment()
    {
        string[] settings = ["Pinyon:JoinLocal=true", $"Pinyon:ClusterName={_root.Name}"];
        using Application shop = new(null, settings), blog = new(null, [.. settings, "applicationName=Blog"]);

        await Application.ShouldFormAClusterAsync(shop, blog);
    }

    [Theory]
    [InlineData(true, "hybird", true)]
    [InlineData(true, "hybrid", false)]
    [InlineData(false, "users", false)]
    public async Task A_group_defined_only_in_configuration_is_logged_if_code_adds_others(
        bool adds, string group, bool warns)
    {
        using var app = new Application(
            adds ? pinyon => pinyon.AddHybridCache() : null, $"Pinyon:Groups:{group}:ReplicaCount=1");

        await app.StartAsync();

        app.Log.Lines.Any(line => line.Contains($"The group '{group}' is defined in the configuration but not in code"))
            .ShouldBe(warns);
    }

    [Theory]
    [InlineData("environment=Production")]
    [InlineData("environment=Staging")]
    [InlineData("Pinyon:JoinLocal=false")]
    [InlineData("applicationName=HostedByATest")]
    public async Task A_test_starts_a_node_without_a_cluster_or_a_peer_port(string setting)
    {
        using Application app = Developed(setting);

        await app.StartAsync();

        app.Services.GetRequiredService<NodeHostedService>().Server.ShouldBeNull();
        app.Log.Lines.ShouldNotContain(line => line.Contains("Warning"));
    }

    [Fact]
    public void The_registration_file_of_a_killed_instance_is_skipped_and_deleted()
    {
        using TcpListener living = new(IPAddress.Loopback, 0);
        living.Start();
        int port = ((IPEndPoint)living.LocalEndpoint).Port;
        using var first = new LocalInstanceRegistry(_root.FullName, "shop", port);
        first.Register();
        new LocalInstanceRegistry(_root.FullName, "shop", port: 0).Register();   // a port that can always be bound

        using (var next = new LocalInstanceRegistry(_root.FullName, "shop", port: 1)) next.Register().ShouldBe([port]);

        _root.GetFiles().ShouldHaveSingleItem().Extension.ShouldBe($".{port}");
    }

    public void Dispose() => _root.Delete(recursive: true);

    private Application Developed(params string[] settings) =>
        new(null, ["environment=Development", $"contentRoot={_root}", .. settings]);
}
