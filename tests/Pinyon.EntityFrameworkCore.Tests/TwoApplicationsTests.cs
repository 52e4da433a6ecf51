using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Pinyon.EntityFrameworkCore.Tags;
using Pinyon.Invalidation;
using Pinyon.TestKit.Processes;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests a storefront and an API that share a database and a cluster, but not their caches.</summary>
public sealed class TwoApplicationsTests : IAsyncLifetime
{
    private readonly HttpClient _client = new(new SocketsHttpHandler { UseProxy = false });
    private readonly Member _storefront = new("storefront", $"127.0.0.1:{Ports.Next()}");
    private readonly Member _api = new("api", $"127.0.0.1:{Ports.Next()}");
    private Shop _shop = null!;
    private int _queries;

    public async ValueTask InitializeAsync() => _shop = await Shop.StartAsync(instances: 0);

    public ValueTask DisposeAsync()
    {
        _client.Dispose();
        return _shop.DisposeAsync();
    }

    [Theory]
    [InlineData("storefront", "api")]
    [InlineData("", "")]
    public async Task A_commit_removes_the_affected_entries_and_pages_of_another_application(
        string storefrontPrefix, string apiPrefix)
    {
        WebApplication storefront = BuildStorefront(node => Join(node, _storefront, storefrontPrefix));
        IHost api = BuildApi(node => Join(node, _api, apiPrefix));
        await Task.WhenAll(storefront.StartAsync(), api.StartAsync());

        await ShouldFollowCommitsAsync(storefront, api);
    }

    [Fact]
    public async Task A_commit_reaches_a_client_that_has_connected_to_the_servers_after_the_writer()
    {
        HostApplicationBuilder server = Host.CreateEmptyApplicationBuilder(new());
        server.AddPinyon(node =>
        {
            node.Name = "server";
            node.MemoryBytes = 64 << 20;
            node.PeerEndpoint = IPEndPoint.Parse($"{_api.Address}");
        });
        _shop.Instances.Add(server.Build());
        await _shop.Instances[0].StartAsync();
        IHost api = BuildApi(node => Connect(node, "api"));
        await api.StartAsync();
        await SetPriceAsync(api, 2, 1);
        WebApplication storefront = BuildStorefront(node => Connect(node, "storefront"));
        await storefront.StartAsync();

        await ShouldFollowCommitsAsync(storefront, api);
    }

    [Fact]
    public async Task A_commit_from_before_the_writer_has_joined_reaches_the_other_application_with_its_replay()
    {
        // The writer's only seed is down, so it cannot learn the storefront's groups before its commit.
        Member seed = new("seed", $"127.0.0.1:{Ports.Next()}");
        WebApplication storefront = BuildStorefront(node => Gossip(node, _storefront, "storefront"));
        await storefront.StartAsync();
        (await GetAsync(storefront)).ShouldBe(0);
        IHost api = BuildApi(node =>
        {
            Gossip(node, _api, "api", seed);
            node.MinMembers = 2;
        });
        await SetPriceAsync(api, 1, 7);
        (await GetAsync(storefront)).ShouldBe(0);

        await BuildApi(node => Gossip(node, seed, "api", _storefront)).StartAsync();

        await Wait.UntilAsync(async () => await GetAsync(storefront) == 7);
    }

    [Fact]
    public async Task A_delivered_commit_adds_no_replay_while_another_removal_is_pending()
    {
        IHost api = BuildApi(node => Gossip(node, _api, "api"));
        await api.StartAsync();
        await SetPriceAsync(api, 1, 1);
        RemovalReplayer removals = api.Services.GetRequiredService<DependentCaches>().OwnGroups.Single().Api.Removals;
        var committed = new TaskCompletionSource();
        int replays = 0;
        removals.TagsReplayed += (_, _) =>
        {
            if (!committed.Task.IsCompleted) throw new IOException("The replay fails, so the removal stays pending.");
            Interlocked.Increment(ref replays);
        };
        removals.RemoveTagLater("other");

        await SetPriceAsync(api, 1, 2);
        committed.SetResult();

        await Wait.UntilAsync(() => !removals.HasPending);
        replays.ShouldBe(1);
    }

    private static async Task SetPriceAsync(IHost writer, int id, int cents)
    {
        await using ShopContext db =
            await writer.Services.GetRequiredService<IDbContextFactory<ShopContext>>().CreateDbContextAsync();
        Workload.Changes["price"](db, id, cents);
        await db.SaveChangesAsync();
    }

    private static void Gossip(PinyonOptions node, Member self, string prefix, params Member[] seeds)
    {
        node.Name = self.Name;
        node.GroupPrefix = prefix;
        node.MemoryBytes = 64 << 20;
        node.PeerEndpoint = IPEndPoint.Parse($"{self.Address}");
        foreach (Member seed in seeds) node.Seeds.Add(seed.Address);
    }

    private async Task ShouldFollowCommitsAsync(WebApplication storefront, IHost api)
    {
        for (int cents = 1; cents <= 5; cents++)
        {
            await GetAsync(storefront);
            await SetPriceAsync(api, 1, cents);
            (await GetAsync(storefront)).ShouldBe(cents);
        }

        await Wait.UntilAsync(async () =>
        {
            int queries = _queries;
            await SetPriceAsync(api, 2, queries);
            return await GetAsync(storefront) == 5 && _queries == queries;
        });
    }

    private Task<int> GetAsync(WebApplication storefront) =>
        _client.GetFromJsonAsync<int>($"{storefront.Urls.Single()}/page");

    private void Join(PinyonOptions node, Member self, string prefix)
    {
        node.Name = self.Name;
        node.GroupPrefix = prefix;
        node.MemoryBytes = 64 << 20;
        node.RequestTimeout = TimeSpan.FromSeconds(30);
        node.Members.Add(_storefront);
        node.Members.Add(_api);
    }

    private void Connect(PinyonOptions node, string prefix)
    {
        node.Servers = $"{_api.Address}";
        node.GroupPrefix = prefix;
        node.RequestTimeout = TimeSpan.FromSeconds(30);
    }

    private IHost BuildApi(Action<PinyonOptions> configure)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new());
        builder.Services.AddDbContextFactory<ShopContext>(_shop.UseDatabase);
        builder.AddPinyon(configure).AddHybridCache().AddEntityFrameworkCore<ShopContext>();
        _shop.Instances.Add(builder.Build());
        return _shop.Instances[^1];
    }

    private WebApplication BuildStorefront(Action<PinyonOptions> configure)
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        builder.Logging.ClearProviders();
        builder.Services.AddDbContextFactory<ShopContext>(_shop.UseDatabase);
        builder.AddPinyon(configure).AddHybridCache().AddOutputCache().AddEntityFrameworkCore<ShopContext>();

        WebApplication app = builder.Build();
        _shop.Instances.Add(app);
        app.UseOutputCache();
        app.MapGet("/page", (PinyonHybridCache cache, ShopContext db) => cache.GetOrCreateAsync("price", async token =>
        {
            Interlocked.Increment(ref _queries);
            return (await db.Products.FindAsync([1], token))!.Cents;
        })).CacheOutput(policy => policy.Expire(TimeSpan.FromHours(1)));
        return app;
    }
}
