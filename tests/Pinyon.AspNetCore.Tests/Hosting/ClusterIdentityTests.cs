using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Pinyon.Reports;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;

namespace Pinyon.AspNetCore.Tests.Hosting;

/// <summary>Tests that hosted clusters stay apart, and that no membership option is ignored.</summary>
public sealed class ClusterIdentityTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_node_that_only_another_cluster_answers_does_not_serve()
    {
        string reused = $"n3=127.0.0.1:{Ports.Next()}";
        await using PinyonHost foreign = await StartAsync("billing", "n3", $"n1=127.0.0.1:{Ports.Next()}", reused);
        await using PinyonHost own = await StartAsync("shop", "n1", $"n1=127.0.0.1:{Ports.Next()}", reused);

        CacheException error = await Should.ThrowAsync<CacheException>(
            () => own.Node.GetGroup("default").SetAsync("key", new CacheValue("own"u8.ToArray()), Token).AsTask());

        error.Message.ShouldContain("belongs to cluster 'billing', not 'shop'");
    }

    [Theory]
    [Trait("Tier", "integration")]
    [InlineData("billing", "belongs to cluster 'billing', not 'shop'")]
    [InlineData("shop", "belongs to another cluster with the same name")]
    public async Task A_listed_address_that_another_cluster_takes_over_is_bypassed(string otherCluster, string reason)
    {
        string reused = $"n3=127.0.0.1:{Ports.Next()}";
        await using PinyonHost own = await StartAsync("shop", "n1", $"n1=127.0.0.1:{Ports.Next()}", reused);
        await using PinyonHost foreign = await StartAsync(otherCluster, "n3", $"n1=127.0.0.1:{Ports.Next()}", reused);
        await Wait.UntilAsync(() => own.Node.FindProblem(HealthProblem.ForeignNode) is not null);
        string key = Enumerable.Range(0, 100).Select(number => $"key{number}")
            .First(candidate => own.Node.GetOwner(candidate).Name == "n3");
        CacheGroup ownGroup = own.Node.GetGroup("default");
        CacheGroup foreignGroup = foreign.Node.GetGroup("default");
        await foreignGroup.SetAsync(key, new CacheValue("foreign"u8.ToArray()), Token);

        (await ownGroup.GetAsync(key, Token)).ShouldBeNull();
        await ownGroup.SetAsync(key, new CacheValue(new byte[200_000]), Token);

        (await foreignGroup.GetAsync(key, Token)).ShouldNotBeNull().Bytes.ToArray().ShouldBe("foreign"u8.ToArray());
        own.Node.FindProblem(HealthProblem.ForeignNode).ShouldNotBeNull().ShouldContain(reason);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_listed_address_that_belongs_to_a_gossip_node_is_bypassed()
    {
        string reused = $"127.0.0.1:{Ports.Next()}";
        using var foreign = new Application(
            _ => { }, "Pinyon:Name=n3", "Pinyon:ClusterName=shop", $"Pinyon:PeerEndpoint={reused}");
        await foreign.StartAsync();
        await using PinyonHost own = await StartAsync("shop", "n1", $"n1=127.0.0.1:{Ports.Next()}", $"n3={reused}");
        string key = Enumerable.Range(0, 100).Select(number => $"key{number}")
            .First(candidate => own.Node.GetOwner(candidate).Name == "n3");

        await own.Node.GetGroup("default").SetAsync(key, new CacheValue("own"u8.ToArray()), Token);

        own.Node.FindProblem(HealthProblem.ForeignNode)
            .ShouldNotBeNull().ShouldContain("belongs to another cluster with the same name");
    }

    [Theory]
    [InlineData("Pinyon:Seeds:0=127.0.0.1:1", "Seeds and IMembershipProvider each select a membership provider")]
    [InlineData("Pinyon:Dns=localhost:1", "Dns and IMembershipProvider each select a membership provider")]
    [InlineData("Pinyon:Weight=2", "Weight must be 1")]
    [InlineData("Pinyon:AdvertisedEndpoint=127.0.0.1:2", "the membership provider puts this node, 'n1', at")]
    [InlineData("Pinyon:ClusterName=\uFFFD", "ClusterName must have 1 to 255 characters")]
    public async Task Startup_fails_on_an_option_that_a_custom_provider_would_ignore(string setting, string error)
    {
        var membership = new StaticMembership([new Member("n1", "127.0.0.1:1")]);
        using var app = new Application(
            pinyon => pinyon.Services.AddSingleton<IMembershipProvider>(membership), "Pinyon:Name=n1", setting);

        (await Should.ThrowAsync<OptionsValidationException>(app.StartAsync)).Message.ShouldContain(error);
    }

    private static Task<PinyonHost> StartAsync(string cluster, string name, params string[] members) =>
        PinyonHost.StartAsync(
            pinyon => pinyon.UseStatic(members).Configure(options =>
            {
                options.Name = name;
                options.ClusterName = cluster;
                options.MemoryBytes = 16 << 20;
                options.MigrationTimeout = TimeSpan.Zero;
            }),
            Token);
}
