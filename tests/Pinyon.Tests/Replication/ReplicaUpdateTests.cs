using System.Text;
using Pinyon.Messages;

namespace Pinyon.Tests.Replication;

/// <summary>Replicas receive the entry that an update produced, not the update itself.</summary>
public sealed class ReplicaUpdateTests : IAsyncDisposable
{
    private readonly ReplicaCluster _cluster = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory]
    [InlineData("a")]
    [InlineData("b")]
    [InlineData("c")]
    public async Task An_update_through_any_node_leaves_the_replica_identical_to_the_owner(string writer)
    {
        var created = new CacheValue("40"u8.ToArray(), flags: 7, TimeSpan.FromSeconds(60));
        await _cluster.On(writer).IncrementAsync(_cluster.Key, 1, created, Cancellation);
        await _cluster.On(writer).IncrementAsync(_cluster.Key, 369, cancellationToken: Cancellation);
        await _cluster.On(writer).IncrementAsync(_cluster.Key, 5, cancellationToken: Cancellation);

        PeerResult owner = await _cluster.StoredAtAsync(_cluster.Owner);
        PeerResult replica = await _cluster.StoredAtAsync(_cluster.Replica);

        (await _cluster.TextAtAsync(_cluster.Replica)).ShouldBe("415");
        (replica.Version, replica.Flags, replica.TimeToLive).ShouldBe((owner.Version, 7U, 60_000));
        _cluster.Sent(_cluster.Replica).ShouldBe(3);
    }

    [Fact]
    public async Task Setting_and_removing_an_expiration_are_replicated()
    {
        await _cluster.SetAsync("a", "nut");

        await _cluster.On("b").ExpireAsync(_cluster.Key, TimeSpan.FromSeconds(9), Cancellation);
        (await _cluster.StoredAtAsync(_cluster.Replica)).TimeToLive.ShouldBe(9_000);
        await _cluster.On("b").ExpireAsync(_cluster.Key, ExpirationChange.Never, Cancellation);

        PeerResult replica = await _cluster.StoredAtAsync(_cluster.Replica);
        (replica.Status, replica.TimeToLive).ShouldBe((PeerStatus.Found, 0));
    }

    [Fact]
    public async Task An_update_that_changes_nothing_is_not_replicated()
    {
        await _cluster.SetAsync("a", "nut");
        int before = _cluster.Sent(_cluster.Replica);

        await Should.ThrowAsync<CacheException>(
            _cluster.On("b").IncrementAsync(_cluster.Key, cancellationToken: Cancellation).AsTask());
        await _cluster.On("b").ExpireAsync("nothing", ExpirationChange.Never, Cancellation);

        _cluster.Sent(_cluster.Replica).ShouldBe(before);
    }

    [Fact]
    public async Task An_update_is_reissued_above_a_higher_version_at_the_replica()
    {
        await _cluster.SetAsync("a", "41");
        ulong higher = (await _cluster.StoredAtAsync(_cluster.Owner)).Version + (1UL << 30);
        await _cluster.SendAsync(_cluster.Replica, higher, "astray");

        (await _cluster.On("b").IncrementAsync(_cluster.Key, cancellationToken: Cancellation)).ShouldBe(42);

        PeerResult replica = await _cluster.StoredAtAsync(_cluster.Replica);
        replica.Version.ShouldBeGreaterThan(higher);
        Encoding.ASCII.GetString(replica.Value.Span).ShouldBe("42");
        (await _cluster.StoredAtAsync(_cluster.Owner)).Version.ShouldBe(replica.Version);
    }
}
