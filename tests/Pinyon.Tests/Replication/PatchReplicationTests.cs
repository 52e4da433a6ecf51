using System.Buffers;
using Pinyon.Messages;
using Pinyon.Peering.Codecs;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Procedures;

namespace Pinyon.Tests.Replication;

/// <summary>Tests that replicas receive the changes to a large value as patches.</summary>
public sealed class PatchReplicationTests
{
    private const int Length = 1 << 20;
    private const int MaxChangeBytes = 16 << 10;

    private ReplicaCluster _cluster = null!;
    private long _sentBytes;
    private bool _losesMessages;

    private CacheGroup Owner => _cluster.On(_cluster.Owner);

    [Theory]
    [InlineData(true, "patch pine 10000000 5 a 9999999 b")]
    [InlineData(false, "patch pine 10000000 5 a 9999999 b")]
    [InlineData(true, "patch pine 11000000 10500000 a")]
    [InlineData(true, "write pine 5 a; expire pine 90000; patch pine 10000001 5 b")]
    [InlineData(false, "expire pine 90000")]
    [InlineData(true, "write pine 77 abc")]
    [Trait("Tier", "integration")]
    public void A_small_change_to_a_10_MB_value_sends_few_bytes_to_each_replica(bool waits, string script) => Run(
        CreateGroup(waits, replicaCount: 2),
        length: 10_000_000,
        async () =>
        {
            await ChangeAsync(script);
            await ChangeAsync(script);

            await AssertReplicatedAsync(_cluster.Replica);
            await AssertReplicatedAsync(_cluster.Other);
            _sentBytes.ShouldBeInRange(1, 1000);
        });

    [Theory]
    [InlineData(1_300_000, false)]
    [InlineData(PeerPatchChain.MaxBytes - 100, false)]
    [InlineData(PeerPatchChain.MaxBytes, true)]
    [Trait("Tier", "integration")]
    public void A_large_change_is_sent_as_a_patch_if_it_fits_in_a_message(int length, bool sendsValue) => Run(
        ReplicaCluster.Group,
        length: 10_000_000,
        async () =>
        {
            await ChangeAsync($"write pine 1 {new string('a', length)}");
            await ChangeAsync($"write pine 2 {new string('b', length)}");

            await AssertReplicatedAsync(_cluster.Replica);
            (_sentBytes > 2 * (length + MaxChangeBytes)).ShouldBe(sendsValue);
        });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Reordered_patches_from_concurrent_writers_never_resend_the_whole_value(bool waits) => Run(
        CreateGroup(waits, replicaCount: 1),
        Length,
        async () =>
        {
            var random = new Random(1);
            _cluster.Transport.Latency = () => TimeSpan.FromMilliseconds(random.Next(1, 20));

            await Task.WhenAll(Enumerable.Range(0, 20).Select(async writer =>
            {
                for (int i = 0; i < 10; i++)
                {
                    await ChangeAsync($"patch pine {Length} 0 {writer} {random.Next(9, Length - 9)} {i}");
                    await PassAsync(random.Next(5));
                }
            }));

            await AssertReplicatedAsync(_cluster.Replica);
            _sentBytes.ShouldBeLessThan(Length / 2);
            Owner.Statistics.Replicas.Skipped.ShouldBe(0);
        });

    [Theory]
    [InlineData(5, false)]
    [InlineData(100, true)]
    public void A_replica_gets_missed_patches_or_the_whole_value_if_they_were_dropped(int count, bool sendsValue) =>
        Run(async () =>
        {
            _losesMessages = true;
            for (int i = 0; i < count; i++) await ChangeAsync($"write pine {i * 1000} {i}{new string('a', 100_000)}");
            _losesMessages = false;

            await AssertReplicatedAsync(_cluster.Replica);
            (_sentBytes > Length).ShouldBe(sendsValue);
        });

    [Fact]
    public void Patching_an_entry_that_the_replica_evicted_sends_the_whole_value_once() => Run(async () =>
    {
        // A removal without a time to live leaves no tombstone, like an eviction.
        await _cluster.SendAsync(_cluster.Replica, (await _cluster.StoredAtAsync(_cluster.Owner)).Version, value: null);
        (await _cluster.TextAtAsync(_cluster.Replica)).ShouldBeNull();

        await ChangeAsync("write pine 1 a");
        await ChangeAsync("write pine 2 b");

        await AssertReplicatedAsync(_cluster.Replica);
        _sentBytes.ShouldBeInRange(Length, Length + MaxChangeBytes);
    });

    [Theory]
    [InlineData(0)]
    [InlineData(1_000_000_000)]
    public void A_patch_is_not_applied_on_top_of_a_diverged_replica_value(ulong lead) => Run(async () =>
    {
        ulong version = (await _cluster.StoredAtAsync(_cluster.Owner)).Version;
        await _cluster.SendAsync(_cluster.Replica, version + lead, new string('x', Length - 1) + "y");
        (await _cluster.TextAtAsync(_cluster.Replica))![^1].ShouldBe('y');

        await ChangeAsync("write pine 1 a");

        await AssertReplicatedAsync(_cluster.Replica);
    });

    [Fact]
    public void Patches_before_and_after_a_lost_version_tie_are_not_combined() => Run(async () =>
    {
        _losesMessages = true;
        await ChangeAsync("write pine 1 a");
        ulong version = (await _cluster.StoredAtAsync(_cluster.Owner)).Version;
        await _cluster.SendAsync(_cluster.Owner, version, new string('y', Length));
        await ChangeAsync("write pine 2 b");
        _losesMessages = false;

        await AssertReplicatedAsync(_cluster.Replica);
        (await _cluster.TextAtAsync(_cluster.Replica))![..4].ShouldBe("yyby");
    });

    [Fact]
    public void Patches_continue_at_the_replica_after_failover_and_return_to_the_owner() => Run(async () =>
    {
        await ChangeAsync("write pine 1 a");
        _cluster.Set(_cluster.Owner, InProcessLinkState.Refused);

        (await _cluster.On(_cluster.Other).RunAsync("write pine 2 b; range pine 0 4")).ShouldBe("Stored xabx");
        _cluster.Set(_cluster.Owner, InProcessLinkState.Up);
        await _cluster.PingAsync();
        await PassAsync(5000);

        (await Owner.RunAsync("write pine 3 c; range pine 0 5")).ShouldBe("Stored xabcx");
        await AssertReplicatedAsync(_cluster.Replica);
    });

    private static GroupOptions CreateGroup(bool waits, int replicaCount) =>
        new() { Name = PinyonNodeOptions.DefaultGroup, ReplicaCount = replicaCount, WaitForReplicas = waits };

    private void Run(Func<Task> test) => Run(ReplicaCluster.Group, Length, test);

    // Runs a test in a cluster whose key has a replicated value of the given length.
    private void Run(GroupOptions group, int length, Func<Task> test)
    {
        var cluster = new ReplicaCluster(group, memoryBytes: 256 << 20);
        _cluster = cluster;
        cluster.Run(async () =>
        {
            await using ReplicaCluster disposed = cluster;
            foreach (char name in "abc") Script.Register(cluster[$"{name}"]);
            await ChangeAsync($"fill pine {length}");
            await AssertReplicatedAsync(cluster.Replica);
            cluster.Transport.BeforeDelivery = (_, request) =>
            {
                if (request.Operation is not PeerOperation.Replicate) return default;
                if (_losesMessages) throw new PeerException(PeerFailure.Busy, "The message is lost.");
                _sentBytes += GetEncodedLength(request);
                return default;
            };
            await test();
        });
    }

    private static long GetEncodedLength(PeerRequest request)
    {
        if (request.Items is [{ Stream: { } stream }]) return stream.Length;
        var message = new ArrayBufferWriter<byte>();
        RequestCodec.Write(request, message);
        return message.WrittenCount;
    }

    private async Task ChangeAsync(string script) =>
        (await Owner.RunAsync(script)).Split(' ').ShouldAllBe(status => status == "Stored");

    private Task PassAsync(int milliseconds) =>
        Task.Delay(TimeSpan.FromMilliseconds(milliseconds), _cluster.Time, TestContext.Current.CancellationToken);

    private async Task AssertReplicatedAsync(string replica)
    {
        await PassAsync(3000);
        PeerResult owned = await _cluster.StoredAtAsync(_cluster.Owner);
        PeerResult stored = await _cluster.StoredAtAsync(replica);
        (stored.Status, stored.Version).ShouldBe((PeerStatus.Found, owned.Version));
        stored.TimeToLive.ShouldBe(owned.TimeToLive);
        stored.Value.Span.SequenceEqual(owned.Value.Span).ShouldBeTrue();
    }
}
