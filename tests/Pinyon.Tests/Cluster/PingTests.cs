using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Operations;
using Pinyon.Tests.Replication;

namespace Pinyon.Tests.Cluster;

public sealed class PingTests : IAsyncDisposable
{
    private readonly ReplicaCluster _cluster = new();

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public void Pinging_a_recovered_member_reopens_its_link_immediately() => _cluster.Run(async () =>
    {
        long began = _cluster.Time.GetTimestamp();
        _cluster.Set("b", InProcessLinkState.Refused);
        (await PingAsync("b"), _cluster["a"].Statistics.LinksDown).ShouldBe((false, 1));

        _cluster.Set("b", InProcessLinkState.Up);

        (await PingAsync("b"), _cluster["a"].Statistics.LinksDown).ShouldBe((true, 0));
        (await PingAsync("a"), await PingAsync("stranger")).ShouldBe((true, false));
        _cluster.Time.GetElapsedTime(began).ShouldBe(TimeSpan.Zero);
    });

    [Fact]
    public void Concurrent_callers_share_pings_to_the_same_member() => _cluster.Run(async () =>
    {
        bool[] answers = await Task.WhenAll(Enumerable.Range(0, 1000).Select(_ => PingAsync("b")));

        answers.ShouldNotContain(false);
        _cluster.Transport.GetRequestCount(TestCluster.MemberNamed("b"), PeerOperation.RenewReadLease)
            .ShouldBeInRange(1, 2);
    });

    private Task<bool> PingAsync(string name) => _cluster["a"].PingAsync(name, TestContext.Current.CancellationToken);
}
