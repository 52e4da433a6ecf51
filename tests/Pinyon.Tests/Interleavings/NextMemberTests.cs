using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Replication;

namespace Pinyon.Tests.Interleavings;

/// <summary>Tests the next member in a slot's preference list while that member is missing a write.</summary>
public sealed class NextMemberTests : IAsyncDisposable
{
    private readonly ReplicaCluster _cluster = new();

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public void A_replica_that_returns_before_the_owner_receives_the_fallback_writes() => _cluster.Run(async () =>
    {
        await _cluster.SetAsync(_cluster.Other, "old");
        _cluster.Set(_cluster.Owner, InProcessLinkState.Refused);
        _cluster.Set(_cluster.Replica, InProcessLinkState.Refused);
        await _cluster.SetAsync(_cluster.Other, "new");

        _cluster.Set(_cluster.Replica, InProcessLinkState.Up);
        await Task.Delay(TimeSpan.FromSeconds(3), _cluster.Time, TestContext.Current.CancellationToken);

        (await _cluster.GetAsync(_cluster.Other)).ShouldBe("new");
    });

    [Fact]
    public void A_large_write_to_a_frozen_owner_fails_over_and_undoes_no_later_write() => _cluster.Run(async () =>
    {
        await _cluster.SetAsync(_cluster.Replica, "old");
        _cluster.Set(_cluster.Owner, InProcessLinkState.Held);

        await _cluster.SetAsync(_cluster.Replica, new string('x', 2 << 20));
        await _cluster.SetAsync(_cluster.Replica, "later");
        _cluster.Set(_cluster.Owner, InProcessLinkState.Up);
        await Task.Delay(TimeSpan.FromSeconds(3), _cluster.Time, TestContext.Current.CancellationToken);

        (await _cluster.GetAsync(_cluster.Owner)).ShouldBe("later");
    });

    [Fact]
    public void A_request_redirected_to_a_nonowner_is_redirected_back_to_the_owner() => _cluster.Run(async () =>
    {
        PinyonNode next = _cluster[_cluster.Replica];
        var header = new PeerHeader(next.RingChecksum, Clock: 0, IsRedirected: true, NotAfter: 0);
        var get = new PeerRequest(PeerOperation.Get, ReplicaCluster.Group.Name, header, [new PeerItem(_cluster.Key)]);

        PeerReply reply = await next.Handler.HandleAsync(get, TestContext.Current.CancellationToken);

        (reply.Results[0].Status, reply.Results[0].Owner?.Name).ShouldBe((PeerStatus.Moved, _cluster.Owner));
    });
}
