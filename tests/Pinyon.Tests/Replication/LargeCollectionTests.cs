using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Operations;
using Pinyon.Tests.Procedures;

namespace Pinyon.Tests.Replication;

/// <summary>Tests collections that exceed the largest string, or whose transfer takes longer than a write.</summary>
public sealed class LargeCollectionTests
{
    private const int SmallLength = 3 << 20;
    private const int OversizedLength = 70 << 20;
    private const int MemoryBytes = 320 << 20;

    private ReplicaCluster _cluster = null!;
    private int _transfers;

    private CacheGroup Owner => _cluster.On(_cluster.Owner);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Writes_during_a_slow_transfer_follow_as_patches_without_a_second_transfer(bool waits) =>
        Run(waits, async () =>
        {
            OnTransfer(() => PassAsync(2500));
            await ChangeAsync($"hash pine; patch pine {SmallLength}");

            // Unless they are slowed down, these writers produce more patches during the transfer than can be sent.
            await Task.WhenAll(Enumerable.Range(0, 4).Select(async writer =>
            {
                for (int i = 0; i < 100; i++)
                {
                    await PassAsync(10);
                    await ChangeAsync($"write pine {(writer * 100_000) + i} {i}{new string('a', 10_000)}");
                }
            }));

            await AssertReplicatedAsync();
            _transfers.ShouldBe(1);
        });

    [Fact]
    public void A_broken_transfer_leaves_the_old_replica_state_and_is_retried() => Run(waits: true, async () =>
    {
        await ChangeAsync("hash pine");
        OnTransfer(async () =>
        {
            await PassAsync(400);
            if (_transfers < 5) throw new PeerException(PeerFailure.Busy, "The transfer has broken off.");
        });

        await ChangeAsync($"patch pine {SmallLength} 0 a; write pine 1 b");
        (await _cluster.TextAtAsync(_cluster.Replica)).ShouldBe("x");

        await AssertReplicatedAsync();
        _transfers.ShouldBe(5);
    });

    [Fact]
    public void A_transfer_overtaken_by_a_removal_does_not_restore_the_collection() => Run(waits: true, async () =>
    {
        OnTransfer(() => PassAsync(2500));
        await ChangeAsync($"hash pine; patch pine {SmallLength}");

        await _cluster.RemoveAsync(_cluster.Owner);
        await PassAsync(5000);

        _transfers.ShouldBe(1);
        (await _cluster.TextAtAsync(_cluster.Replica)).ShouldBeNull();
    });

    [Fact]
    [Trait("Tier", "integration")]
    public void A_collection_above_the_string_size_limit_is_replicated_and_survives_failover() =>
        Run(waits: true, async () =>
        {
            OnTransfer(() => Task.CompletedTask);
            await ChangeAsync($"hash pine; patch pine {OversizedLength} {OversizedLength - 1} a");
            await ChangeAsync($"patch pine {OversizedLength + 1} {OversizedLength} b");
            foreach (string node in new[] { _cluster.Owner, _cluster.Other })
            {
                CacheException error = await Assert.ThrowsAsync<CacheException>(() => _cluster.GetAsync(node));
                error.Failure.ShouldBe(CacheFailure.WrongType);
            }

            _transfers.ShouldBe(1);
            _cluster.Set(_cluster.Owner, InProcessLinkState.Refused);

            (await _cluster.On(_cluster.Other).RunAsync($"range pine {OversizedLength - 1} 9")).ShouldBe("ab");
        });

    [Fact]
    public async Task A_patch_that_grows_a_collection_beyond_a_quarter_of_memory_is_refused()
    {
        await using var cluster = new TestCluster { MemoryBytes = MemoryBytes };
        CacheGroup group = StartNode(cluster);

        (await group.RunAsync($"hash pine; patch pine {(MemoryBytes / 4) + 1} 0 a; get pine"))
            .ShouldBe("Stored TooLarge x");
        (await group.RunAsync($"set text x; patch text {OversizedLength}")).ShouldBe("Stored TooLarge");
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task An_active_collection_larger_than_a_shard_grows_in_a_full_cache_without_eviction()
    {
        await using var cluster = new TestCluster { MemoryBytes = MemoryBytes };
        CacheGroup group = StartNode(cluster);
        var filler = new CacheValue(new byte[10_000]);
        int fillers = 0;
        await FillAsync(40_000, readsCollection: false);
        await group.RunAsync("hash pine");

        foreach (int megabytes in new[] { 2, 20, 50, 70, 79 })
        {
            (await group.RunAsync($"patch pine {megabytes << 20} {megabytes} a")).ShouldBe("Stored", $"{megabytes} MB");
            await FillAsync(megabytes < 79 ? 2_000 : 60_000, readsCollection: true);
        }

        async Task FillAsync(int count, bool readsCollection)
        {
            for (int i = 0; i < count; i++)
            {
                await group.SetAsync($"filler{fillers++}", filler, Cancellation);
                if (i % 100 != 0) continue;
                cluster.Time.Advance(TimeSpan.FromMilliseconds(100));
                if (readsCollection) (await group.RunAsync("range pine 2 1")).ShouldBe("a", $"after {fillers} writes");
            }
        }
    }

    private static CacheGroup StartNode(TestCluster cluster)
    {
        PinyonNode node = cluster.Start("a", [TestCluster.MemberNamed("a")]);
        Script.Register(node);
        return node.GetGroup(PinyonNodeOptions.DefaultGroup);
    }

    private void Run(bool waits, Func<Task> test)
    {
        var group =
            new GroupOptions { Name = PinyonNodeOptions.DefaultGroup, ReplicaCount = 1, WaitForReplicas = waits };
        var cluster = new ReplicaCluster(group, memoryBytes: MemoryBytes);
        _cluster = cluster;
        cluster.Run(async () =>
        {
            await using ReplicaCluster disposal = cluster;
            foreach (char name in "abc") Script.Register(cluster[$"{name}"]);
            await test();
        });
    }

    // Counts the transfers of whole values, and runs an action before each one is delivered.
    private void OnTransfer(Func<Task> action) => _cluster.Transport.BeforeDelivery = async (_, request) =>
    {
        if (request is not { Operation: PeerOperation.Replicate, Items: [{ Stream: not null }] }) return;
        _transfers++;
        await action();
    };

    private async Task ChangeAsync(string script) =>
        (await Owner.RunAsync(script)).Split(' ').ShouldAllBe(status => status == "Stored");

    private Task PassAsync(int milliseconds) =>
        Task.Delay(TimeSpan.FromMilliseconds(milliseconds), _cluster.Time, Cancellation);

    private async Task AssertReplicatedAsync()
    {
        await PassAsync(5000);
        PeerResult owned = await _cluster.StoredAtAsync(_cluster.Owner);
        PeerResult stored = await _cluster.StoredAtAsync(_cluster.Replica);
        (stored.Version, stored.Value.Length).ShouldBe((owned.Version, SmallLength));
        stored.Value.Span.SequenceEqual(owned.Value.Span).ShouldBeTrue();
    }
}
