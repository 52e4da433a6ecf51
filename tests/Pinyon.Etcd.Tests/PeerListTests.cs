using static Pinyon.Etcd.Tests.EtcdMembers;

namespace Pinyon.Etcd.Tests;

/// <summary>Tests which of the nodes in one etcd form a cluster, if nodes list their peers.</summary>
public sealed class PeerListTests : IAsyncLifetime
{
    private readonly EtcdMembers _members = new();
    private EtcdServer _etcd = null!;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync() => _etcd = await EtcdServer.StartAsync();

    public async ValueTask DisposeAsync()
    {
        await _members.DisposeAsync();
        await _etcd.DisposeAsync();
    }

    [Fact]
    public async Task Nodes_that_are_connected_through_their_lists_agree_on_the_members()
    {
        EtcdMembership[] others = [await JoinAsync("x", "x"), await JoinAsync("y"), await JoinAsync("z")];

        EtcdMembership a = await JoinAsync("a", "a", "b");
        EtcdMembership b = await JoinAsync("b", "b");
        EtcdMembership c = await JoinAsync("c", "b", "c");

        foreach (EtcdMembership node in (EtcdMembership[])[a, b, c]) await ShowsAsync(node, "a", "b", "c");
        await ShowsAsync(others[0], "x");
        await ShowsAsync(others[1], "y", "z");
        await b.LeaveAsync();
        await ShowsAsync(a, "a", "c");
        await ShowsAsync(c, "a", "c");
    }

    [Fact]
    public async Task A_cluster_does_not_split_while_etcd_has_lost_the_only_list_that_connects_it()
    {
        EtcdMembership a = await JoinAsync("a", "a");
        await JoinAsync("c", "c");
        _members.MarkAlive(new Member("b", "b.test:1") { RunId = 1 });
        await _etcd.ControlAsync("put", KeyOf("b"), """{"address":"b.test:1","runId":"1","peers":["a","b","c"]}""");
        await ShowsAsync(a, "a", "b", "c");

        await _etcd.ControlAsync("del", KeyOf("b"));

        MembershipSnapshot snapshot =
            await ShowsAsync(a, members => members.Any(member => member.State is MemberState.Suspect));
        snapshot.Members.Count(member => member.IsLive).ShouldBe(3);
    }

    [Fact]
    public async Task A_grown_cluster_does_not_split_when_the_node_that_connected_it_restarts()
    {
        EtcdMembership a = await JoinAsync("a", "a", "b");
        await JoinAsync("b", "a", "b");
        EtcdMembership c = await JoinAsync("c", "c", "a");
        EtcdMembership d = await JoinAsync("d", "d", "c");
        await ShowsAsync(d, "a", "b", "c", "d");
        await ShowsAsync(a, "a", "b", "c", "d");

        await c.LeaveAsync();

        await ShowsAsync(d, "a", "b", "d");
        await ShowsAsync(a, "a", "b", "d");
        await ShowsAsync(await JoinAsync("c", "c", "a"), "a", "b", "c", "d");
    }

    [Fact]
    public async Task A_node_that_has_added_a_peer_returns_to_the_merged_cluster_after_a_restart()
    {
        EtcdMembership a = await JoinAsync("a", "a");
        EtcdMembership b = await JoinAsync("b", "b");
        b.TryAddPeer("a").ShouldBeTrue();
        await ShowsAsync(a, "a", "b");

        await b.LeaveAsync();
        await ShowsAsync(a, "a");

        await ShowsAsync(await JoinAsync("b", "b"), "a", "b");
    }

    private async Task<EtcdMembership> JoinAsync(string name, params string[] peers)
    {
        EtcdMembership node = _members.Create(name, new EtcdOptions { Endpoints = [_etcd.Endpoint], Peers = peers });
        await node.JoinAsync(Cancellation);
        return node;
    }
}
