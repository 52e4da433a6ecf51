using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Operations;
using Pinyon.Values;

namespace Pinyon.Tests.Replication;

/// <summary>
/// Tests the replication of large values, which the owner pins while sending and the replica receives directly into its
/// store.
/// </summary>
public sealed class LargeValueReplicationTests : IAsyncDisposable
{
    /// <summary>A 16 MB node can pin one value of this size and receive another at the same time.</summary>
    private const int Large = 1_500_000;

    private readonly ReplicaCluster _cluster = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_replica_stores_an_identical_copy_of_a_large_value(bool isTagged)
    {
        await SetAsync(_cluster.Owner, _cluster.Key, 7, isTagged ? ["tag"] : []);

        PeerResult owned = await _cluster.StoredAtAsync(_cluster.Owner);
        PeerResult stored = await _cluster.StoredAtAsync(_cluster.Replica);

        (stored.Status, stored.Version, stored.Flags).ShouldBe((PeerStatus.Found, owned.Version, owned.Flags));
        stored.Value.Span.SequenceEqual(Value(7)).ShouldBeTrue();
        if (!isTagged) return;
        await _cluster.On(_cluster.Other).RemoveByTagAsync("tag", Cancellation);
        (await _cluster.StoredAtAsync(_cluster.Replica)).Status.ShouldBe(PeerStatus.NotFound);
    }

    [Fact]
    public async Task SetMany_replicates_all_entries_when_one_value_is_large()
    {
        CacheKey[] keys = [.. TestCluster.KeysOf(_cluster["a"], _cluster.Owner).Take(5)];
        await _cluster.On(_cluster.Other).SetManyAsync(
            [.. keys.Select((key, i) => new BatchWrite(key, new CacheValue(i == 2 ? Value(7) : [1])))],
            Cancellation);

        _cluster.On(_cluster.Owner).Statistics.Replicas.Replicated.ShouldBe(5);
    }

    [Fact]
    public async Task Two_owners_replicating_large_values_to_each_other_do_not_deadlock()
    {
        // A node's store cannot pin one value of this size and receive another at the same time.
        const int Larger = 3 * Large;
        await using var cluster = new TestCluster { Groups = [ReplicaCluster.Group] };
        Member[] members = [TestCluster.MemberNamed("a"), TestCluster.MemberNamed("b")];
        foreach (Member member in members) cluster.Start(member.Name, members);
        cluster.Transport.Latency = static () => TimeSpan.FromMilliseconds(1);
        TimeSpan began = cluster.Time.Elapsed;

        VirtualTimeContext.Run(cluster.Time, TimeSpan.FromMinutes(1), () => Task.WhenAll(members.Select(owner =>
        {
            CacheKey key = TestCluster.KeysOf(cluster["a"], owner.Name).First();
            var value = new CacheValue(new byte[Larger]);
            return cluster[owner.Name].GetGroup("default").SetAsync(key, value, Cancellation).AsTask();
        })));

        (cluster.Time.Elapsed - began).ShouldBeLessThan(TimeSpan.FromSeconds(1), "a write waits a second at most");
        foreach (Member member in members)
        {
            ReplicaStatistics replicas = cluster[member.Name].GetGroup("default").Statistics.Replicas;
            (replicas.Replicated, replicas.Skipped).ShouldBe((1, 0));
        }
    }

    [Fact]
    public void A_set_frees_its_receive_space_while_it_waits_for_the_replica()
    {
        int sent = 0;
        var bothSent = new TaskCompletionSource();
        var gate = new TaskCompletionSource();
        _cluster.Transport.BeforeDelivery = async (_, request) =>
        {
            if (request.Operation is not PeerOperation.Replicate) return;
            if (++sent == 2) bothSent.SetResult();
            await gate.Task;
        };
        CacheKey[] keys = [.. TestCluster.KeysOf(_cluster["a"], _cluster.Owner).Take(2)];
        var slow = new ChunkedValueStream(Value(1), 60_000) { Next = new TaskCompletionSource() };

        _cluster.Run(async () =>
        {
            Task first = ReceiveAsync(keys[0], slow);
            Task second =
                ReceiveAsync(keys[1], new ChunkedValueStream(Value(2), 60_000)); // both values do not fit at once
            slow.Next.SetResult();

            await bothSent.Task;
            _cluster.On(_cluster.Owner).Statistics.Store.Entries.ShouldBe(2);
            gate.SetResult();
            await Task.WhenAll(first, second);
        });
    }

    private Task<PeerReply> ReceiveAsync(CacheKey key, ValueStream value)
    {
        var header = new PeerHeader(_cluster["a"].RingChecksum, 0, IsRedirected: false, NotAfter: ulong.MaxValue);
        var request = new PeerRequest(PeerOperation.Set, "default", header, [new PeerItem(key) { Stream = value }])
        {
            BudgetTimeout = TimeSpan.FromSeconds(3),
        };
        return _cluster[_cluster.Owner].Handler.HandleAsync(request, Cancellation).AsTask();
    }

    private static byte[] Value(byte seed)
    {
        byte[] value = new byte[Large];
        new Random(seed).NextBytes(value);
        return value;
    }

    private Task SetAsync(string node, CacheKey key, byte seed, string[] tags) =>
        _cluster.On(node).SetAsync(key, new CacheValue(Value(seed)) { Tags = tags }, Cancellation).AsTask();
}
