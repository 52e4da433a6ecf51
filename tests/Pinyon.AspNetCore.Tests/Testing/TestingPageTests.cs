using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Testing;

/// <summary>The samples of docs/dotnet/testing.md.</summary>
public sealed class TestingPageTests
{
    [Fact]
    public void The_loader_sample_of_the_testing_guide_passes()
    {
        var prices = new CountingLoader(name => name == "pine" ? "4.50" : null);
        var life = TimeSpan.FromMinutes(5);
        VirtualCluster.Run(
            nodes: 3,
            pinyon => pinyon.AddGroup("prices", group =>
            {
                group.Loader = prices.LoadAsync;
                group.TimeToLive = life;
            }),
            async cluster =>
            {
                foreach (VirtualNode node in cluster.Nodes) await node.GetGroup("prices").GetAsync("pine");
                Assert.Equal(1, prices.Count);

                await cluster.AdvanceAsync(2 * life);
                await cluster.Nodes[0].GetGroup("prices").GetAsync("pine");
                Assert.Equal(2, prices.Count);

                cluster.Kill(cluster.GetOwner("pine"));
                Assert.NotNull(await cluster.Nodes[0].GetGroup("prices").GetAsync("pine"));
                Assert.Equal(3, prices.GetCount("pine"));
            });
    }

    [Fact]
    public void The_single_node_sample_of_the_testing_guide_passes()
    {
        var clock = new FakeTimeProvider();
        var services = new ServiceCollection();
        services.AddSingleton<TimeProvider>(clock);
        services.AddPinyon(options => options.MemoryBytes = 64 << 20).AddDistributedCache();
        using ServiceProvider provider = services.BuildServiceProvider();
        var cache = provider.GetRequiredService<IDistributedCache>();

        cache.Set("cart", [7], new() { SlidingExpiration = TimeSpan.FromMinutes(20) });
        clock.Advance(TimeSpan.FromDays(30));
        Assert.Null(cache.Get("cart"));
    }

    [Fact]
    public void The_distributed_cache_sample_of_the_testing_guide_passes()
    {
        VirtualCluster.Run(nodes: 3, pinyon => pinyon.AddDistributedCache(), async cluster =>
        {
            var first = cluster.Nodes[0].Get<IDistributedCache>();
            var second = cluster.Nodes[1].Get<IDistributedCache>();
            await first.SetAsync("cart", [7], new() { SlidingExpiration = TimeSpan.FromMinutes(20) });
            Assert.NotNull(await second.GetAsync("cart"));

            await cluster.AdvanceAsync(TimeSpan.FromMinutes(21));
            Assert.Null(await second.GetAsync("cart"));
        });
    }

    [Fact]
    public void Every_sample_in_the_testing_guide_is_in_this_test_file()
    {
        string[] samples = [.. Read("testing").Split("```csharp").Skip(1).Select(part => part.Split("```")[0])];

        samples.ShouldNotBeEmpty();
        foreach (string sample in samples) Read(nameof(TestingPageTests)).ShouldContain(sample);
    }

    private static string Read(string name) => string.Concat(
        File.ReadLines(Path.Combine(AppContext.BaseDirectory, $"{name}.txt"))
            .Where(line => !line.StartsWith("using ", StringComparison.Ordinal) || line.Contains('='))
            .Select(line => line.Trim()));
}
