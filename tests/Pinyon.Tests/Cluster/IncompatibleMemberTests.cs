using Pinyon.Messages;
using Pinyon.Reports;
using Pinyon.Tests.Migration;
using Pinyon.Views;

namespace Pinyon.Tests.Cluster;

/// <summary>Tests nodes that share no protocol version, or cannot decode each other's slot status.</summary>
public sealed class IncompatibleMemberTests
{
    /// <summary>The nodes whose build differs from that of all others.</summary>
    private string _otherBuild = "x";

    private bool _sharesVersion;

    [Theory]
    [InlineData(true, "encodes the slot status differently")]
    [InlineData(false, "speaks protocol 7 to 8")]
    public void A_node_that_understands_no_member_does_not_serve_and_the_members_keep_every_key(
        bool sharesVersion, string cause) => Run("ab", sharesVersion, async cluster =>
        {
            CacheKey[] keys = [.. ChangingCluster.KeysOf(("abx", 'x')).Take(20)];
            foreach (CacheKey key in keys) await cluster.SetAsync('a', key, "value");

            cluster.Start("x", "abx", isReady: false);
            cluster.Set("abx");
            await cluster['x'].JoinAsync();
            await cluster.PassAsync(90_000);

            (await cluster['x'].Api.Health.IncompatibleCluster).ShouldContain(cause);
            cluster['x'].Api.Health.JoinObstacle.ShouldNotBeNull().ShouldContain("Upgrade one release at a time");
            cluster['x'].Api.Health.IsJoinOverdue.ShouldBeTrue("an application must not stay unready");
            cluster['x'].Views.Current.ServedSlots.IsEmpty.ShouldBeTrue();
            await Assert.ThrowsAsync<CacheException>(() => cluster.SetAsync('x', keys[0], "other"));
            foreach (CacheKey key in keys) (await cluster.GetAsync('b', key)).ShouldBe("value");
            await cluster.On('a').RemoveByTagAsync("tag");
            FindProblem(cluster['a']).ShouldNotBeNull().ShouldContain(cause);
        });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Waiting_nodes_found_a_cluster_when_the_incompatible_members_are_gone(bool sharesVersion) =>
        Run("ab", sharesVersion, async cluster =>
        {
            _otherBuild = "xy";
            foreach (char name in "xy") cluster.Start($"{name}", "abxy", isReady: false);
            await Task.WhenAll(cluster['x'].JoinAsync(), cluster['y'].JoinAsync());
            await cluster.StopAsync('a');
            await cluster.PassAsync(10_000);
            cluster['x'].Views.LocalState.StartGate.IsOpen.ShouldBeFalse();

            await cluster.StopAsync('b');
            await cluster.PassAsync(10_000);

            await cluster.SetAsync('x', "key", "value");
            (await cluster.GetAsync('y', "key")).ShouldBe("value");
            FindProblem(cluster['x']).ShouldBeNull();
        });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_node_joins_its_compatible_members_and_routes_around_an_incompatible_one(bool sharesVersion) =>
        Run("a", sharesVersion, async cluster =>
        {
            cluster.Start("x", "x");
            await cluster.PassAsync(1_000);
            cluster.Set("abx");
            await cluster.StartUntilReadyAsync('b', "abx");
            await cluster.PassAsync(10_000);
            CacheKey key = ChangingCluster.KeyOf(("abx", 'x'));

            await cluster.SetAsync('a', key, "value");

            (await cluster.GetAsync('b', key)).ShouldBe("value");
            cluster['a'].Views.Current.FindLink("x")!.State.ShouldBe(LinkState.Down);
            FindProblem(cluster['a']).ShouldNotBeNull();
            FindProblem(cluster['b']).ShouldNotBeNull();
        });

    [Fact]
    public void A_member_that_is_rolled_back_after_an_undecodable_status_gets_its_slots() =>
        Run("a", sharesVersion: true, async cluster =>
        {
            cluster.Start("x", "x");
            cluster.Set("ax");
            await cluster.PassAsync(5_000);
            FindProblem(cluster['a']).ShouldNotBeNull();
            await cluster.StopAsync('x');
            await cluster.PassAsync(2_000);

            _otherBuild = "";
            await cluster.StartUntilReadyAsync('x', "ax");
            await cluster.PassAsync(5_000);

            cluster.ShouldBeSettled("ax");
            FindProblem(cluster['a']).ShouldBeNull();
        });

    private static string? FindProblem(PinyonNode node) => node.Api.Health.FindProblems()
        .FirstOrDefault(problem => problem.Code is HealthProblem.IncompatibleMember)?.Message;

    private void Run(string running, bool sharesVersion, Func<ChangingCluster, Task> test) =>
        ChangingCluster.Run("", ChangingCluster.Group(), async cluster =>
        {
            _sharesVersion = sharesVersion;
            cluster.WrapTransport = transport => new BuildTransport(transport, this);
            await Task.WhenAll(running.Select(name => cluster.StartUntilReadyAsync(name, running)));
            await test(cluster);
        });

    /// <summary>Fails the requests between two builds as a real connection does.</summary>
    private sealed class BuildTransport(IPeerTransport inner, IncompatibleMemberTests test)
        : IPeerTransport, IAddressProbe
    {
        public IPeer Connect(Member member, IPeerObserver? observer = null) =>
            new BuildPeer(inner, member, observer, test);

        public Task<ProbedAddress[]> ProbeAddressesAsync(
            HostPort self,
            IEnumerable<HostPort> addresses,
            IEnumerable<HostPort> skipped,
            CancellationToken cancellationToken) => Task.FromResult<ProbedAddress[]>([]);
    }

    private sealed class BuildPeer(
        IPeerTransport transport, Member member, IPeerObserver? observer, IncompatibleMemberTests test) : IPeer
    {
        private readonly IPeer _peer = transport.Connect(member, observer);

        private bool HasOtherBuild =>
            test._otherBuild.Contains(member.Name) != test._otherBuild.Contains(observer?.Hello.Name ?? "");

        public async ValueTask<PeerReply> SendAsync(PeerRequest request, TimeSpan timeout, CancellationToken token)
        {
            bool isUnderstood = test._sharesVersion && request.Operation is not PeerOperation.ExchangeSlotStatus;
            if (!HasOtherBuild || isUnderstood) return await _peer.SendAsync(request, timeout, token);

            var mismatch = new ForeignNodeException("it speaks protocol 7 to 8") { IsIncompatible = true };
            PeerException failure = test._sharesVersion
                ? new(PeerFailure.InvalidMessage, "It is malformed.") { IsUndecodable = true }
                : new(PeerFailure.Unreachable, mismatch.Message, mismatch) { WasNeverSent = true };
            try
            {
                await transport.Connect(member).SendAsync(PeerRequest.CreatePing(0), timeout, token);
            }
            catch (PeerException notRunning)
            {
                failure = notRunning;
            }

            observer?.OnFailure(failure, request);
            throw failure;
        }
    }
}
