using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Migration;

namespace Pinyon.Tests.Cluster;

/// <summary>Tests when new nodes found a cluster although they do not reach all listed members.</summary>
public sealed class FoundingTests
{
    private int _probeCount;
    private AddressState _others;

    [Theory]
    [InlineData(AddressState.Vacant, "abcxy", 2, true)]
    [InlineData(AddressState.Silent, "axy", 2, false)]
    [InlineData(AddressState.Vacant, "abcxy", 1, true)]
    [InlineData(AddressState.Silent, "abcxy", 1, false)]
    [InlineData(AddressState.Unresolved, "axy", 2, true)]
    [InlineData(AddressState.Unresolved, "axy", 1, false)]
    [InlineData(AddressState.Answers, "axy", 1, false)]
    [InlineData(AddressState.Answers, "axy", 2, false)]
    [InlineData(AddressState.RefusesCredentials, "axy", 2, true)]
    [InlineData(AddressState.RefusesCredentials, "abxy", 2, false)]
    [InlineData(AddressState.RefusesCredentials, "abxy", 1, false)]
    internal void The_other_addresses_decide_whether_two_new_nodes_found_a_cluster_at_once(
        AddressState others, string members, int minMembers, bool founds) => Run("", others, async cluster =>
    {
        cluster.MinMembers = minMembers;

        await StartPairAsync(cluster, members);

        cluster['x'].Views.LocalState.StartGate.IsOpen.ShouldBe(founds);
        cluster['y'].Views.LocalState.StartGate.IsOpen.ShouldBe(founds);
    });

    [Theory]
    [InlineData(AddressState.Silent, 2)]
    [InlineData(AddressState.Silent, 1)]
    [InlineData(AddressState.Unresolved, 1)]
    internal void The_wait_for_an_address_is_bounded_and_logged(AddressState others, int minMembers) =>
        Run("", others, async cluster =>
        {
            cluster.MinMembers = minMembers;
            await StartPairAsync(cluster, "axy");
            cluster.Log.Texts.ShouldContain(line => line.Contains("waits up to 60 s"));

            await cluster['x'].Views.LocalState.StartGate.Opened;

            cluster.Time.Elapsed.TotalSeconds.ShouldBeInRange(60, 70);
            cluster.Log.Texts.ShouldContain(line => line.Contains("founds a new cluster"));
        });

    [Theory]
    [InlineData(true, 1, true, true)]
    [InlineData(false, 1, false, true)]
    [InlineData(true, 2, false, false)]
    [InlineData(false, 2, false, false)]
    public void An_obstacle_from_discovery_keeps_an_application_unready_for_a_minute_unless_members_are_missing(
        bool hasTimeout, int minMembers, bool founds, bool isReady) => Run("", AddressState.Vacant, async cluster =>
    {
        var discovery = new ScriptedDiscovery { FoundingObstacle = new("it is down", "") { HasTimeout = hasTimeout } };
        cluster.MinMembers = minMembers;
        cluster.WrapMembership = discovery.Wrap;
        cluster.Start("x", "x");

        await cluster.PassAsync(59_000);
        cluster['x'].Api.Health.JoinObstacle.ShouldNotBeNull();
        cluster['x'].Api.Health.IsJoinOverdue.ShouldBeFalse();

        await cluster.PassAsync(2_000);
        cluster['x'].Views.LocalState.StartGate.IsOpen.ShouldBe(founds);
        cluster['x'].Api.Health.IsJoinOverdue.ShouldBe(isReady);
    });

    [Fact]
    public void An_obstacle_from_discovery_does_not_keep_a_node_from_a_cluster_that_it_reaches() =>
        Run("a", AddressState.Vacant, async cluster =>
        {
            cluster.MinMembers = 1;
            cluster.WrapMembership = new ScriptedDiscovery { FoundingObstacle = new("it is down", "") }.Wrap;
            cluster.Start("x", "ax", isReady: false);

            await cluster['x'].JoinAsync();

            cluster['x'].Views.LocalState.StartGate.IsOpen.ShouldBeTrue();
        });

    [Fact]
    public void New_nodes_get_the_entries_of_a_cluster_that_was_silent() =>
        Run("abc", AddressState.Silent, async cluster =>
        {
            CacheKey key = ChangingCluster.KeyOf(("abcxy", 'x'));
            await cluster.On('a').IncrementAsync(key, 1_000);
            await StartPairAsync(cluster, "abcxy");
            await cluster.PassAsync(20_000);
            Task refused = cluster.On('x').IncrementAsync(key, 1).AsTask();
            await Assert.ThrowsAsync<CacheException>(() => refused);

            cluster.SetLinks("abc", "xy", InProcessLinkState.Up);
            cluster.Set("abcxy");
            await cluster.PassAsync(5_000);

            (await cluster.On('x').IncrementAsync(key, 1)).ShouldBe(1_001);
        });

    [Fact]
    public void Refused_credentials_keep_a_minority_unready_for_as_long_as_they_are_refused() =>
        Run("", AddressState.RefusesCredentials, async cluster =>
        {
            await StartPairAsync(cluster, "abxy");
            await cluster.PassAsync(90_000);
            cluster['x'].Api.Health.JoinObstacle.ShouldNotBeNull().ShouldContain("peer credentials");

            _others = AddressState.Vacant;
            await cluster.PassAsync(10_000);

            cluster['x'].Api.Health.JoinObstacle.ShouldBeNull();
        });

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void A_node_that_reaches_an_established_member_joins_without_probes(int minMembers) =>
        Run("a", AddressState.RefusesCredentials, async cluster =>
        {
            cluster.MinMembers = minMembers;
            cluster.Start("x", "abcdx", isReady: false);

            await cluster['x'].JoinAsync();

            cluster['x'].Views.LocalState.StartGate.IsOpen.ShouldBeTrue();
            _probeCount.ShouldBe(0);
        });

    [Fact]
    public void A_waiting_node_pings_each_of_twenty_members_only_once_per_second() =>
        Run("", AddressState.Vacant, async cluster =>
        {
            cluster.MinMembers = 3;
            cluster.Start("a", "a", isReady: false);
            cluster.Start("b", "abcdefghijklmnopqrst");

            await cluster.PassAsync(9_500);

            cluster.Transport.GetRequestCount(cluster['a'].Self).ShouldBeInRange(5, 12);
            _probeCount.ShouldBe(1);
        });

    private static Task StartPairAsync(ChangingCluster cluster, string members)
    {
        cluster.SetLinks("abc", "xy", InProcessLinkState.Silent);
        foreach (char name in "xy") cluster.Start($"{name}", members, isReady: false);
        return Task.WhenAll(cluster['x'].JoinAsync(), cluster['y'].JoinAsync());
    }

    private void Run(string running, AddressState others, Func<ChangingCluster, Task> test) =>
        ChangingCluster.Run(running, ChangingCluster.Group(), cluster =>
        {
            _others = others;
            cluster.MinMembers = 2;
            cluster.WrapTransport = transport => new ProbingTransport(transport, this);
            return test(cluster);
        });

    private sealed class ProbingTransport(IPeerTransport inner, FoundingTests test) : IPeerTransport, IAddressProbe
    {
        public IPeer Connect(Member member, IPeerObserver? observer = null) => inner.Connect(member, observer);

        public Task<ProbedAddress[]> ProbeAddressesAsync(
            HostPort self,
            IEnumerable<HostPort> addresses,
            IEnumerable<HostPort> skipped,
            CancellationToken cancellationToken)
        {
            test._probeCount++;
            return Task.FromResult<ProbedAddress[]>(
                [.. addresses.Except(skipped).Select(address => new ProbedAddress(address, test._others))]);
        }
    }
}
