using static Pinyon.Etcd.Tests.EtcdMembers;

namespace Pinyon.Etcd.Tests;

/// <summary>Tests etcd outages and unreachable etcd endpoints.</summary>
public sealed class EtcdOutageTests : IAsyncLifetime
{
    private readonly EtcdMembers _members = new();
    private EtcdServer _etcd = null!;

    public async ValueTask InitializeAsync() => _etcd = await EtcdServer.StartAsync();

    public async ValueTask DisposeAsync()
    {
        await _members.DisposeAsync();
        await _etcd.DisposeAsync();
    }

    [Fact]
    public async Task Two_separate_etcd_outages_are_both_logged()
    {
        EtcdMembership a = _members.Join("a", _etcd.Endpoint);
        string[] names = ["a"];
        foreach (string[] nexts in (string[][])[["b", "c"], ["d", "e"]])
        {
            foreach (string next in nexts)   // the second one is seen by the watch
            {
                await _etcd.ControlAsync("put", KeyOf(next), $$"""{"address":"{{next}}.test:7946"}""");
                await ShowsAsync(a, names = [.. names, next]);
            }

            await _etcd.KillAsync();

            await _members.WaitForWarningAsync("Watching the members failed");
            await _etcd.RestartAsync();
        }
    }

    [Fact]
    public async Task A_member_that_starts_during_an_outage_may_found_a_cluster_only_after_it_has_registered()
    {
        await _etcd.KillAsync();
        EtcdMembership a = _members.Join("a", _etcd.Endpoint);

        await a.JoinAsync(TestContext.Current.CancellationToken);
        a.FoundingObstacle.ShouldNotBeNull().HasTimeout.ShouldBeFalse();
        await _etcd.RestartAsync();

        await TestKit.Wait.UntilAsync(() => a.FoundingObstacle is null);
        (await _etcd.ControlAsync("get", KeyOf("a"))).ShouldContain("address");
    }

    [Fact]
    public async Task A_full_etcd_database_is_logged_only_once()
    {
        await _etcd.KillAsync();
        await _etcd.RestartAsync("--quota-backend-bytes", "1"); // etcd now serves reads but rejects writes
        EtcdMembership a = _members.Join("a", _etcd.Endpoint);

        await a.JoinAsync(TestContext.Current.CancellationToken); // continues alone after a timeout

        IReadOnlyList<string> warnings = _members.Log.Texts;
        warnings.Count(warning => warning.Contains("space exceeded")).ShouldBe(1, string.Join('\n', warnings));
    }

    [Fact]
    public async Task A_node_fails_over_from_a_dead_or_frozen_etcd_endpoint()
    {
        await using EtcdServer frozen = await EtcdServer.StartAsync();
        Signals.Freeze(frozen.Id);
        Uri dead = new($"http://127.0.0.1:{Ports.Next()}");
        EtcdMembership a = _members.Join("a", dead, frozen.Endpoint, _etcd.Endpoint);

        EtcdMembership b = _members.Join("b", _etcd.Endpoint);

        await ShowsAsync(b, "a", "b");
        await ShowsAsync(a, "a", "b");
    }

    [Fact]
    public async Task A_leaving_member_is_removed_at_once_even_if_one_endpoint_is_dead()
    {
        EtcdMembership a = _members.Join("a", _etcd.Endpoint);
        Uri dead = new($"http://127.0.0.1:{Ports.Next()}");
        EtcdMembership[] others =
            [_members.Join("b", dead, _etcd.Endpoint), _members.Join("c", _etcd.Endpoint, dead)];
        await ShowsAsync(a, "a", "b", "c");

        foreach (EtcdMembership other in others) await other.LeaveAsync();

        await ShowsAsync(a, "a"); // they reply to probes, so they would be suspect if their registrations had expired
    }
}
