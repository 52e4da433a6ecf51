using System.Net;
using System.Net.Sockets;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Membership;
using static Pinyon.Etcd.Tests.EtcdMembers;

namespace Pinyon.Etcd.Tests;

/// <summary>
/// Runs the membership conformance tests against a real etcd, and tests members whose registration etcd drops.
/// </summary>
public sealed class EtcdMembershipTests : MembershipTests, IAsyncLifetime
{
    private readonly EtcdMembers _members = new();
    private readonly ManualTimeProvider _time = new();
    private readonly Dictionary<string, EtcdMembership> _others = [];
    private readonly TcpListener _silent = new(IPAddress.Loopback, 0);
    private EtcdServer _etcd = null!;

    public async ValueTask InitializeAsync() => _etcd = await EtcdServer.StartAsync();

    public async ValueTask DisposeAsync()
    {
        await _members.DisposeAsync();
        await _etcd.DisposeAsync();
        _silent.Dispose();
    }

    [Fact]
    public async Task Members_learn_the_run_IDs_of_their_peers()
    {
        EtcdMembership a = _members.Join("a", _etcd.Endpoint);
        EtcdMembership b = _members.Join("b", _etcd.Endpoint);

        MembershipSnapshot seen = await ShowsAsync(a, "a", "b");
        await ShowsAsync(b, "a", "b");

        seen.Members[1].ShouldBe(b.Current.Members[1]);
        seen.Members[1].RunId.ShouldNotBe(0u);
    }

    [Fact]
    public async Task An_unregistered_member_is_suspect_while_it_replies_and_is_then_removed()
    {
        EtcdMembership a = _members.Join("a", _etcd.Endpoint);
        await _etcd.ControlAsync("put", KeyOf("b"), """{"address":"b.test:7946","runId":"7"}""");
        await ShowsAsync(a, "a", "b");
        Member b = B with { RunId = 7 };
        _members.MarkAlive(b);

        await _etcd.ControlAsync("del", KeyOf("b"));

        MembershipSnapshot doubted = await ShowsAsync(a, members => members.Last().State is MemberState.Suspect);
        doubted.Members.Last().ShouldBe(b with { State = MemberState.Suspect });
        _members.MarkAlive(b with { RunId = 8 });   // another process is there now
        await ShowsAsync(a, "a");
    }

    [Fact]
    public async Task A_member_registers_again_after_its_registration_is_deleted()
    {
        var lease = TimeSpan.FromMinutes(1);
        EtcdMembership a = _members.Join("a", _etcd.Endpoint);
        _members.Join("b", new EtcdOptions { Endpoints = [_etcd.Endpoint], LeaseTime = lease }, _time);
        await ShowsAsync(a, "a", "b");

        await _etcd.ControlAsync("del", KeyOf("b"));

        // A watcher can miss a short state. This one lasts until b's clock moves.
        await ShowsAsync(a, members => members.Last().State is MemberState.Suspect);
        Task written = ShowsAsync(a, "a", "b");
        while (!written.IsCompleted)
        {
            _time.Advance(lease / 3);
            await Task.Delay(TimeSpan.FromMilliseconds(20), TimeProvider.System, Cancellation);
        }

        await written;
    }

    [Fact]
    public async Task A_member_is_not_registered_before_it_joins()
    {
        EtcdMembership a = _members.Create("a", new EtcdOptions { Endpoints = [_etcd.Endpoint] });
        await _members.Join("b", _etcd.Endpoint).JoinAsync(Cancellation);
        EtcdMembership c = _members.Join("c", _etcd.Endpoint);
        await c.JoinAsync(Cancellation);
        c.Current.Members.ShouldNotContain(member => member.Name == "a");

        await a.JoinAsync(Cancellation);

        await ShowsAsync(c, "a", "b", "c");
    }

    [Fact]
    public async Task Joining_with_the_name_of_a_live_member_is_a_conflict()
    {
        await _etcd.ControlAsync("put", KeyOf("a"), """{"address":"rival.test:7946","runId":"7"}""");
        _members.MarkAlive(new Member("a", "rival.test:7946") { RunId = 7 });

        EtcdMembership a = _members.Join("a", _etcd.Endpoint);

        await Should.ThrowAsync<NameConflictException>(a.JoinAsync(Cancellation));
    }

    [Fact]
    public async Task A_node_that_loses_a_race_for_its_name_separates_from_the_cluster()
    {
        EtcdMembership a = _members.Join("a", _etcd.Endpoint);
        await a.JoinAsync(Cancellation);
        await _members.Join("b", _etcd.Endpoint).JoinAsync(Cancellation);
        _members.MarkAlive(new Member("a", "rival.test:7946") { RunId = 7 });

        await _etcd.ControlAsync("put", KeyOf("a"), """{"address":"rival.test:7946","runId":"7"}""");

        string conflict = await _members.WaitForWarningAsync("This node's name is already registered in etcd");
        conflict.ShouldContain("Another node named 'a' is running");
        conflict.ShouldContain("rival.test:7946");
        a.Current.Members.ShouldHaveSingleItem().Name.ShouldBe("a");
        a.Problem.ShouldNotBeNull().ShouldContain("has separated from the cluster");
    }

    protected override async Task<IMembershipProvider> StartAsync(params Member[] members)
    {
        EtcdMembership source = _members.Join("a", _etcd.Endpoint);
        await TryChangeAsync(source, members);
        await SeesAsync(source, members);
        return source;
    }

    protected override async Task<bool> TryChangeAsync(IMembershipProvider source, params Member[] members)
    {
        string[] names = [.. members.Select(member => member.Name)];
        foreach (string gone in _others.Keys.Except(names))
        {
            await _others[gone].LeaveAsync();
            _others.Remove(gone);
        }

        foreach (string name in names.Except([.. _others.Keys, "a"]))
        {
            _others[name] = _members.Join(name, _etcd.Endpoint);
        }

        return true;
    }

    protected override IMembershipProvider StartUnanswered()
    {
        _silent.Start();
        return _members.Join("a", new EtcdOptions { Endpoints = [new Uri($"http://{_silent.LocalEndpoint}")] }, _time);
    }

    protected override async Task<bool> TryFailAsync(IMembershipProvider source)
    {
        await _etcd.KillAsync();
        await _members.WaitForWarningAsync("Watching the members failed");
        await _etcd.RestartAsync();
        return true;
    }

    protected override void Pass(TimeSpan time) => _time.Advance(time);
}
