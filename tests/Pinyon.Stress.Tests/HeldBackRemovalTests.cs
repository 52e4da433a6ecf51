using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Pinyon.AspNetCore.Hybrid.Calls;

namespace Pinyon.Stress.Tests;

/// <summary>
/// Holds back one client's link to a server process during a tag removal, and then tests the fail-safe of another
/// client after the server has been killed.
/// </summary>
public sealed class HeldBackRemovalTests : IAsyncLifetime
{
    private const string Removed = "removed";
    private const string Unrelated = "unrelated";

    private static readonly PinyonEntryOptions FailSafe =
        new() { IsFailSafeEnabled = true, Expiration = TimeSpan.FromMinutes(10) };

    private readonly Relay _relay = new(TimeSpan.Zero);
    private readonly ServerNode _server = ServerNode.WithFreePorts("server");
    private readonly List<IHost> _hosts = [];
    private int _senderLink;
    private ClusterHybridCache _sender = null!;
    private ClusterHybridCache _reader = null!;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private bool IsAnnounced =>
        _reader.Group.Router.LocalGroup.NearCache!.Removals.IsAnnounced(StableHash.OfName(Removed));

    public async ValueTask InitializeAsync()
    {
        // The advertised address does not answer, so each client keeps to its own link.
        int advertised = _relay.Add(_server.PeerPort);
        _relay.Reset(advertised);
        await _server.StartAsync("--advertise", $"127.0.0.1:{advertised}");
        _senderLink = _relay.Add(_server.PeerPort);
        _sender = await StartClientAsync(_senderLink);
        _reader = await StartClientAsync(_server.PeerPort);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Fail_safe_works_after_the_removal_has_been_repeated(bool isReplayed)
    {
        await InterruptAsync(() => isReplayed
            ? _sender.RemoveByTagAsync(Removed, Token)
            : _sender.Group.RemoveByTagAsync(Removed, Token));
        await WarmAsync(_sender, Unrelated);
        if (!isReplayed) await _sender.Group.RemoveByTagAsync(Removed, Token);
        await Wait.UntilAsync(() => !_sender.Group.Api.Removals.HasPending);
        for (int i = 0; i < 4; i++) await GetAsync(_reader, Removed, () => "cached");

        Signals.SendKill(_server.Process.Id);
        await Wait.UntilAsync(() => _reader.Group.Api.L2.IsDisconnected);

        (await GetAsync(_reader, Removed, Fail)).ShouldBe("cached");
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task Fail_safe_works_for_other_tags_after_the_announcement_has_expired()
    {
        await InterruptAsync(() => _sender.Group.RemoveByTagAsync(Removed, Token));
        await Wait.UntilAsync(() => IsAnnounced);
        await WarmAsync(_sender, Unrelated);
        await WarmAsync(_reader, Unrelated);

        Signals.SendKill(_server.Process.Id);
        await Wait.UntilAsync(() => !IsAnnounced);

        (await GetAsync(_reader, Unrelated, Fail)).ShouldBe("cached");
    }

    public async ValueTask DisposeAsync()
    {
        foreach (IHost host in _hosts) await ((IAsyncDisposable)host).DisposeAsync();
        await _server.DisposeAsync();
        _relay.Dispose();
    }

    private static string Fail() => throw new IOException("The database is down.");

    private static ValueTask<string> GetAsync(ClusterHybridCache cache, string tag, Func<string> load) =>
        cache.GetOrCreateAsync($"key:{tag}", _ => new ValueTask<string>(load()), FailSafe, [tag], Token);

    // Reads an entry until the client is connected, and serves the entry from L1.
    private static Task WarmAsync(ClusterHybridCache cache, string tag) => Wait.UntilAsync(async () =>
    {
        long hits = cache.Group.Api.L2.Counters.L1Hits.Value;
        await GetAsync(cache, tag, () => "cached");
        return !cache.Group.Api.L2.IsDisconnected && cache.Group.Api.L2.Counters.L1Hits.Value > hits;
    });

    private async Task InterruptAsync(Func<ValueTask> remove)
    {
        _relay.Cut(_senderLink);
        await Assert.ThrowsAsync<CacheException>(async () => await remove());

        // The sender keeps trying to deliver its last round for one request timeout.
        await Task.Delay(TimeSpan.FromSeconds(4), TimeProvider.System, Token);
        _relay.Heal(_senderLink);
    }

    private async Task<ClusterHybridCache> StartClientAsync(int port)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new() { ApplicationName = "shop" });
        builder.AddPinyon(options => options.Servers = $"127.0.0.1:{port}").AddHybridCache();
        IHost host = builder.Build();
        _hosts.Add(host);
        await host.StartAsync(Token);
        var cache = (ClusterHybridCache)host.Services.GetRequiredService<PinyonHybridCache>();
        await WarmAsync(cache, Unrelated);
        return cache;
    }
}
