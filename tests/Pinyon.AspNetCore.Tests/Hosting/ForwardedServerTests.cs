using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.Peering;
using Pinyon.Reports;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;

namespace Pinyon.AspNetCore.Tests.Hosting;

/// <summary>Tests clients of servers that are behind port forwards, over real sockets.</summary>
[Trait("Tier", "integration")]
public sealed class ForwardedServerTests : IDisposable
{
    private const string Secret = "Pinyon:PeerSecret=3f9c1e7b52d8046af1c9e37b5d20864a";

    private readonly Stack<IDisposable> _owned = [];
    private readonly int _portOfA = Ports.Next();
    private readonly int _portOfB = Ports.Next();
    private readonly int _advertisedPort = Ports.Next();

    /// <summary>Whether the client reaches the servers' private network, for which "localhost" stands.</summary>
    private volatile bool _reachesPrivateNetwork;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private string ByGossip => $"Pinyon:AdvertisedEndpoint=127.0.0.1:{_advertisedPort}";

    private string ByList => $"Pinyon:Members=a=127.0.0.1:{_advertisedPort}";

    [Theory]
    [InlineData(false, "Other=")]
    [InlineData(true, "Other=")]
    [InlineData(false, Secret)]
    public async Task A_client_uses_the_forward_if_the_advertised_address_is_unreachable(bool isSilent, string secret)
    {
        Application server = await StartServerAsync("a", _portOfA, ByGossip, secret);
        if (isSilent) Own(new TcpListener(IPAddress.Loopback, _advertisedPort)).Start();

        Application client = await StartClientAsync(Forward(_portOfA).Address, secret);

        await ShouldWriteToAsync(client, server);
        client.Log.Lines.ShouldContain(line => line.Contains($"advertises 127.0.0.1:{_advertisedPort}"));
    }

    [Theory]
    [InlineData("a", "pinyon")]
    [InlineData("b", "pinyon")]
    [InlineData("a", "other")]
    public async Task Another_process_at_the_advertised_address_receives_no_entries(string name, string cluster)
    {
        Application server = await StartServerAsync("a", _portOfA, ByList);
        Application other = await StartServerAsync(name, _advertisedPort, $"Pinyon:ClusterName={cluster}");

        await ShouldWriteToAsync(await StartClientAsync(Forward(_portOfA).Address), server);

        GroupOf(other).Statistics.Entries.ShouldBe(0);
    }

    [Theory]
    [InlineData("a", false)]
    [InlineData("a", true)]
    [InlineData("renamed", false)]
    public async Task A_client_follows_a_restart_behind_the_forward(string nextName, bool isListed)
    {
        Application server = await StartServerAsync("a", _portOfA, isListed ? ByList : ByGossip);
        Application client = await StartClientAsync(Forward(_portOfA).Address);
        await ShouldWriteToAsync(client, server);

        server.Dispose();
        await Wait.UntilAsync(() => client.Node.FindProblem(HealthProblem.Membership) is not null);
        server = await StartServerAsync(nextName, _portOfA, isListed ? ByList : ByGossip);

        await WaitUntilReachedAsync(client, nextName);
        await ShouldWriteToAsync(client, server);
    }

    [Fact]
    public async Task A_client_prefers_the_advertised_address()
    {
        Application server = await StartServerAsync("a", _portOfA);
        PortForward forward = Forward(_portOfA);
        Application client = await StartClientAsync(forward.Address);

        forward.Dispose();

        await ShouldWriteToAsync(client, server);
    }

    [Fact]
    public async Task A_client_uses_one_forward_for_each_member()
    {
        (Application a, Application b) = await StartPrivateClusterAsync();

        Application client = await StartClientAsync($"{Forward(_portOfA).Address},{Forward(_portOfB).Address}");

        await ShouldWriteToAsync(client, a);
        await ShouldWriteToAsync(client, b);
    }

    [Fact]
    public async Task The_log_and_the_health_check_name_the_fix_for_a_member_without_a_forward()
    {
        (Application a, Application b) = await StartPrivateClusterAsync();

        Application client = await StartClientAsync(Forward(_portOfA).Address);

        await ShouldWriteToAsync(client, a);
        await Assert.ThrowsAsync<CacheException>(() => ShouldWriteToAsync(client, b));
        client.Log.Lines.ShouldContain(line => line.Contains("server b at localhost") && line.Contains("--advertise"));
        client.Node.FindProblem(HealthProblem.UnreachableMembers).ShouldNotBeNull().ShouldContain("--advertise");
    }

    [Fact]
    public async Task A_forward_that_leads_to_another_member_carries_only_the_requests_for_that_member()
    {
        (Application a, Application b) = await StartPrivateClusterAsync();
        PortForward forward = Forward(_portOfA);
        Application client = await StartClientAsync(forward.Address);
        await ShouldWriteToAsync(client, a);

        forward.SwitchTo(_portOfB);

        await WaitUntilReachedAsync(client, "b");
        await ShouldWriteToAsync(client, b);
        (await client.Node.PingAsync("a", Token)).ShouldBeFalse();
        client.Log.Lines.ShouldContain(line => line.Contains("is named 'b', not 'a'"));

        // A write in doubt would be repeated at once if its member counted as exited.
        client.Node.Views.Current.FindLink("a")!.HasExited.ShouldBeFalse();

        _reachesPrivateNetwork = true;
        await WaitUntilReachedAsync(client, "a");
        await ShouldWriteToAsync(client, a);
    }

    public void Dispose()
    {
        foreach (IDisposable owned in _owned) owned.Dispose();
    }

    private static CacheGroup GroupOf(Application app) => app.Node.GetGroup("default");

    private static Task WaitUntilReachedAsync(Application client, string member) => Wait.UntilAsync(async () =>
        await client.Node.PingAsync(member, Token) && client.Node.FindProblem(HealthProblem.Membership) is null);

    private static async Task ShouldWriteToAsync(Application client, Application owner)
    {
        string key = Enumerable.Range(0, 1_000).Select(i => $"key-{i}")
            .First(each => owner.Node.GetOwner(each).Name == owner.Node.Self.Name);

        await GroupOf(client).SetAsync(key, new CacheValue(new byte[1]), Token);

        (await GroupOf(owner).RemoveAsync(key, Token)).ShouldBeTrue();
    }

    private T Own<T>(T owned)
        where T : IDisposable
    {
        _owned.Push(owned);
        return owned;
    }

    private PortForward Forward(int port) => Own(new PortForward(port));

    private async Task<(Application A, Application B)> StartPrivateClusterAsync()
    {
        Application a = await StartServerAsync("a", _portOfA, $"Pinyon:AdvertisedEndpoint=localhost:{_portOfA}");
        Application b = await StartServerAsync(
            "b", _portOfB, $"Pinyon:AdvertisedEndpoint=localhost:{_portOfB}", $"Pinyon:Seeds=localhost:{_portOfA}");
        await Wait.UntilAsync(() => a.Node.Members.Length == 2 && b.Node.Api.Health.HasFinishedJoining());
        return (a, b);
    }

    private async Task<Application> StartServerAsync(string name, int port, params string[] settings)
    {
        Application server =
            Own(new Application(null, [$"Pinyon:Name={name}", $"Pinyon:PeerEndpoint=127.0.0.1:{port}", .. settings]));
        await server.StartAsync();
        return server;
    }

    private async Task<Application> StartClientAsync(string servers, params string[] settings)
    {
        var resolver = new HostResolver(LookUpAsync, TimeProvider.System);
        Application client = Own(new Application(
            pinyon => pinyon.Services.AddSingleton(services =>
                new PeerTransport(services.GetRequiredService<PeeringOptions>() with { Resolver = resolver })),
            [$"Pinyon:Servers={servers}", .. settings]));
        await client.StartAsync();
        return client;

        Task<IPAddress[]> LookUpAsync(string host) => _reachesPrivateNetwork
            ? Task.FromResult<IPAddress[]>([IPAddress.Loopback])
            : Task.FromException<IPAddress[]>(new SocketException((int)SocketError.HostNotFound));
    }
}
