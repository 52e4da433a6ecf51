using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Replication;

/// <summary>Replication still works after an unknown member has advanced the clock of one member.</summary>
public sealed class MovedClockTests : IAsyncDisposable
{
    private const int Keys = 100;

    private static readonly Member[] Members = [TestCluster.MemberNamed("a"), TestCluster.MemberNamed("b")];

    private readonly TestCluster _cluster = new() { Groups = [ReplicaCluster.Group] };

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory]
    [InlineData(0)]
    [InlineData(50)] // a clock value at the limit of one member is past the limit of the other
    [InlineData(50_000)]
    public async Task Replication_works_after_an_unknown_member_advances_a_clock_by_a_day(int behind)
    {
        await StartAsync(behind);

        await SetAllAsync(TestCluster.KeysOf(_cluster["a"], "a").Take(Keys));
        await SetAllAsync(TestCluster.KeysOf(_cluster["a"], "b").Take(Keys));

        foreach (string name in (string[])["a", "b"])
        {
            ReplicaStatistics replicas = Statistics(name);
            (replicas.Replicated, replicas.Skipped).ShouldBe((Keys, 0), name);
        }
    }

    [Fact]
    public async Task Replication_works_when_the_replica_clock_is_too_far_ahead_to_follow()
    {
        await StartAsync(behind: 600_000);

        await SetAllAsync(TestCluster.KeysOf(_cluster["a"], "b").Take(Keys));

        (Statistics("b").Replicated, Statistics("b").Skipped).ShouldBe((Keys, 0));
    }

    private async Task StartAsync(int behind)
    {
        _cluster.Start("a", Members, new NodeTimeProvider(_cluster.Time));
        _cluster.Start("b", Members, new NodeTimeProvider(_cluster.Time, TimeSpan.FromMilliseconds(-behind)));

        // The unknown member requests a tiny key from both, with the highest clock value that a accepts.
        var wall = (ulong)_cluster.Time.GetUtcNow().ToUnixTimeMilliseconds() << 16;
        foreach (Member member in Members)
        {
            for (int past = 0; past <= 60_000; past += 30_000)
            {
                TimeSpan ahead = TimeSpan.FromDays(1) + TimeSpan.FromMilliseconds(past);
                var header = new PeerHeader(1, HybridClock.Add(wall, ahead), IsRedirected: true, NotAfter: 0);
                await _cluster[member.Name].Handler.HandleAsync(
                    new PeerRequest(PeerOperation.Get, ReplicaCluster.Group.Name, header, [new PeerItem("tiny")]),
                    Cancellation);
            }
        }
    }

    private async Task SetAllAsync(IEnumerable<CacheKey> keys)
    {
        foreach (CacheKey key in keys)
        {
            await _cluster[_cluster["a"].GetOwner(key).Name].GetGroup(ReplicaCluster.Group.Name)
                .SetAsync(key, new CacheValue("nut"u8.ToArray()), Cancellation);
        }
    }

    private ReplicaStatistics Statistics(string name) =>
        _cluster[name].GetGroup(ReplicaCluster.Group.Name).Statistics.Replicas;
}
