using Pinyon.TestKit;
using static Pinyon.Etcd.Tests.EtcdMembers;

namespace Pinyon.Etcd.Tests;

/// <summary>Tests a three-member etcd cluster that loses one member, its leader or all members.</summary>
public sealed class EtcdFaultTests : IAsyncLifetime
{
    private readonly EtcdMembers _members = new();
    private EtcdServer[] _etcd = [];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private Uri[] Endpoints => [.. _etcd.Select(server => server.Endpoint)];

    public async ValueTask InitializeAsync() => _etcd = await EtcdServer.StartAsync(3);

    public async ValueTask DisposeAsync()
    {
        await _members.DisposeAsync();
        foreach (EtcdServer server in _etcd) await server.DisposeAsync();
    }

    [Fact]
    public async Task Members_remain_and_new_ones_can_join_after_the_etcd_leader_is_killed()
    {
        var (a, b, before) = await StartTwoAsync();

        await (await FindLeaderAsync()).KillAsync();
        _members.Join("c", Endpoints);

        (await ShowsAsync(a, "a", "b", "c")).Members[..2].ShouldBe(before.Members);
        (await ShowsAsync(b, "a", "b", "c")).Members[..2].ShouldBe(before.Members);
    }

    [Fact]
    public async Task Members_remain_when_the_etcd_leader_freezes_for_longer_than_a_lease()
    {
        var (a, b, before) = await StartTwoAsync();
        EtcdServer leader = await FindLeaderAsync();
        string lease = (await leader.ControlAsync("lease", "grant", "8")).Split(' ')[1];
        await leader.ControlAsync("put", KeyOf("gone"), """{"address":"gone.test:1"}""", "--lease", lease);
        await ShowsAsync(a, "a", "b", "gone");
        await ShowsAsync(b, "a", "b", "gone");

        Signals.Freeze(leader.Id);

        // By now the other etcd members would have expired an etcd lease that was not renewed.
        (await ShowsAsync(a, "a", "b")).Members.ShouldBe(before.Members);
        (await ShowsAsync(b, "a", "b")).Members.ShouldBe(before.Members);
        Signals.Thaw(leader.Id);
        _members.Join("c", leader.Endpoint);
        (await ShowsAsync(a, "a", "b", "c")).Members[..2].ShouldBe(before.Members);
    }

    [Fact]
    public async Task Members_remain_and_new_ones_can_join_after_all_etcd_servers_restart()
    {
        var (a, b, before) = await StartTwoAsync();

        foreach (EtcdServer server in _etcd) await server.KillAsync();
        await _members.WaitForWarningAsync("Watching the members failed");
        a.Current.Members.ShouldBe(before.Members);
        await Task.WhenAll(_etcd.Select(server => server.RestartAsync()));
        _members.Join("c", Endpoints);

        (await ShowsAsync(a, "a", "b", "c")).Members[..2].ShouldBe(before.Members);
        (await ShowsAsync(b, "a", "b", "c")).Members[..2].ShouldBe(before.Members);
    }

    [Fact]
    public async Task Compaction_while_a_node_is_disconnected_leaves_no_stale_member()
    {
        await _etcd[0].ControlAsync("put", KeyOf("b"), """{"address":"b.test:7946"}""");
        EtcdMembership a = _members.Join("a", Endpoints[2]);
        await ShowsAsync(a, "a", "b");

        await _etcd[2].KillAsync();
        await _etcd[0].ControlAsync("del", KeyOf("b"));
        await _etcd[0].CompactAsync();
        await _etcd[2].RestartAsync();

        await ShowsAsync(a, "a");
    }

    [Fact]
    public async Task The_watch_fails_on_an_etcd_endpoint_that_has_no_leader()
    {
        EtcdMembership a = _members.Join("a", Endpoints[2]);
        await a.JoinAsync(Cancellation);

        await _etcd[0].KillAsync();
        await _etcd[1].KillAsync();

        // The isolated endpoint replies to pings, but its member list may be stale for as long as it is isolated.
        (await _members.WaitForWarningAsync("Watching the members failed")).ShouldContain("no leader");
    }

    private async Task<EtcdServer> FindLeaderAsync()
    {
        // A stalled leader causes an election, during which no member leads.
        int index = -1;
        await Wait.UntilAsync(() => _etcd[++index % _etcd.Length].LeadsAsync(), "an etcd leader");
        return _etcd[index % _etcd.Length];
    }

    private async Task<(EtcdMembership A, EtcdMembership B, MembershipSnapshot Both)> StartTwoAsync()
    {
        EtcdMembership a = _members.Join("a", Endpoints);
        EtcdMembership b = _members.Join("b", Endpoints);
        await ShowsAsync(b, "a", "b");
        return (a, b, await ShowsAsync(a, "a", "b"));
    }
}
