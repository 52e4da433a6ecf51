using Pinyon.Peering.Tests.Hosting;

namespace Pinyon.Peering.Tests;

/// <summary>Tests large values that are streamed from another member over real connections.</summary>
/// <remarks>The tests measure the allocations of the process, so they run alone.</remarks>
[Collection(typeof(RunsAlone))]
public sealed class LargeValueTests : IAsyncDisposable
{
    /// <summary>A value size that exceeds the flow-control windows and buffers of a connection.</summary>
    private const int LargeLength = 12 << 20;

    /// <summary>A group whose entries are stored on two members.</summary>
    private const string Replicated = "replicated";

    private static readonly Member A = new("a", "127.0.0.1:1");

    private readonly List<IAsyncDisposable> _started = [];
    private PeeringOptions _options = TestPeering.Untimed;

    private PeerTransport Transport => field ??= new(_options);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask DisposeAsync()
    {
        foreach (IAsyncDisposable started in Enumerable.Reverse(_started)) await started.DisposeAsync();
        Transport.Dispose();
    }

    [Fact]
    public async Task A_large_read_follows_a_redirect_to_a_previously_unknown_owner()
    {
        (PinyonNode ownerNode, Member owner) = await StartAsync("c");
        (PinyonNode askedNode, Member asked) = await StartAsync("b", owner);
        PinyonNode node = Start("a", A, asked);
        CacheKey key = Keys().First(key => node.GetOwner(key).Name == "b" && askedNode.GetOwner(key).Name == "c");
        await ownerNode.GetGroup(PinyonNodeOptions.DefaultGroup).SetAsync(
            key, new CacheValue(new byte[LargeLength]), Token);

        CacheEntry? entry = await node.GetGroup(PinyonNodeOptions.DefaultGroup).GetAsync(key, Token);

        entry.ShouldNotBeNull().Bytes.Length.ShouldBe(LargeLength);
    }

    [Fact]
    public async Task Reading_a_value_stream_throws_when_the_caller_cancels_midway()
    {
        (PinyonNode ownerNode, Member owner) = await StartAsync("b");
        PinyonNode node = Start("a", A, owner);
        CacheKey key = Keys().First(key => node.GetOwner(key).Name == "b");
        await ownerNode.GetGroup(PinyonNodeOptions.DefaultGroup).SetAsync(
            key, new CacheValue(new byte[LargeLength]), Token);
        CacheEntry? entry = await node.GetGroup(PinyonNodeOptions.DefaultGroup).Api.OpenAsync(key, load: true, Token);
        await using Stream stream = entry.ShouldNotBeNull().Stream.ShouldNotBeNull();
        using var leaving = new CancellationTokenSource();
        await stream.ReadExactlyAsync(new byte[100_000], leaving.Token);

        await leaving.CancelAsync();

        await Should.ThrowAsync<OperationCanceledException>(
            stream.ReadExactlyAsync(new byte[1 << 20], leaving.Token).AsTask());
    }

    [Fact]
    public async Task A_large_remote_value_counts_against_the_budget_until_it_is_returned()
    {
        (PinyonNode ownerNode, Member owner) = await StartAsync("b");
        PinyonNode node = Start("a", A, owner);
        CacheKey key = Keys().First(key => node.GetOwner(key).Name == "b");
        await ownerNode.GetGroup(PinyonNodeOptions.DefaultGroup).SetAsync(
            key, new CacheValue(new byte[LargeLength]), Token);

        await node.GetGroup(PinyonNodeOptions.DefaultGroup).GetAsync(key, Token);

        BudgetStatistics reassembly = node.Budgets.Reassembly.Statistics;
        (reassembly.PeakBytes, reassembly.Bytes).ShouldBe((LargeLength, 0));
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Replicating_a_large_value_allocates_no_full_copy_on_the_heap()
    {
        (PinyonNode replicaNode, Member replica) = await StartAsync("b", A);
        PinyonNode node = Start("a", A, replica);
        CacheKey key = Keys().First(key => node.GetOwner(key).Name == "a");
        byte[] value = new byte[LargeLength];
        new Random(1).NextBytes(value);
        await node.GetGroup(Replicated).SetAsync(key, new CacheValue(value), Token); // warms up connections and pools

        // Repeats the write, because pools grow only occasionally, but a copy of the value would be allocated every
        // time.
        const int Times = 5;
        long least = long.MaxValue;
        for (int i = 0; i < Times; i++)
        {
            long before = Allocations.InThisProcess();
            await node.GetGroup(Replicated).SetAsync(key, new CacheValue(value), Token);
            least = Math.Min(least, Allocations.InThisProcess() - before);
        }

        least.ShouldBeLessThan(LargeLength);
        node.GetGroup(Replicated).Statistics.Replicas.Replicated.ShouldBe(1 + Times);
        replicaNode.GetGroup(Replicated).Statistics.Store.Entries.ShouldBe(1);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(100_000)]
    [Trait("Tier", "integration")]
    public async Task A_read_reclaims_the_memory_budget_held_by_stalled_readers(int read)
    {
        const int Slow = 40;   // 32 of them fit into the budget
        _options = TestPeering.RealTime;
        using var transport = new PeerTransport(
            _options with { MaxMessageBytes = 32 << 20, MaxInFlightBytes = 32 << 20 });
        (PinyonNode ownerNode, Member owner) = await StartAsync("b");
        PinyonNode node = Start("a", transport, A, owner);
        CacheKey[] keys = [.. Keys().Where(key => node.GetOwner(key).Name == "b").Take(2)];
        CacheGroup owned = ownerNode.GetGroup(PinyonNodeOptions.DefaultGroup);
        await owned.SetAsync(keys[0], new CacheValue(new byte[LargeLength]), Token);
        await owned.SetAsync(keys[1], new CacheValue(new byte[100_000]), Token);
        CacheGroup group = node.GetGroup(PinyonNodeOptions.DefaultGroup);
        Task[] slow = [.. Enumerable.Range(0, Slow).Select(async _ =>
        {
            CacheEntry? entry = await group.Api.OpenAsync(keys[0], load: true, Token);
            await entry.ShouldNotBeNull().Stream.ShouldNotBeNull().ReadExactlyAsync(new byte[read], Token);
        })];
        await Task.WhenAll(slow.Take(1));

        (await group.GetAsync(keys[1], Token)).ShouldNotBeNull().Length.ShouldBe(100_000);

        await Task.WhenAll(slow);
        transport.Budgets.RepliesReceived.Statistics.Waited.ShouldBeGreaterThan(0);
    }

    [Fact]
    public async Task A_value_that_exceeds_64_KB_only_with_its_metadata_is_replicated()
    {
        (PinyonNode replicaNode, Member replica) = await StartAsync("b", A);
        PinyonNode node = Start("a", A, replica);
        CacheKey key = Keys().First(key => node.GetOwner(key).Name == "a");

        await node.GetGroup(Replicated).SetAsync(key, new CacheValue(new byte[64 << 10]) { Tags = ["t"] }, Token);

        replicaNode.GetGroup(Replicated).Statistics.Store.Entries.ShouldBe(1);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(10)]
    [InlineData(100_000)]
    public async Task Reading_the_tail_of_a_large_value_transfers_only_the_tail(int count)
    {
        (PinyonNode ownerNode, Member owner) = await StartAsync("b");
        PinyonNode node = Start("a", A, owner);
        CacheKey key = Keys().First(key => node.GetOwner(key).Name == "b");
        byte[] value = new byte[LargeLength];
        new Random(1).NextBytes(value);
        await ownerNode.GetGroup(Replicated).SetAsync(key, new CacheValue(value) { ContentType = "video/mp4" }, Token);

        await using CacheEntryStream stream =
            (await node.GetGroup(Replicated).OpenReadAsync(key, ^count, Token)).ShouldNotBeNull();
        using var rest = new MemoryStream();
        await stream.CopyToAsync(rest, Token);

        (stream.Length, stream.ContentType).ShouldBe((LargeLength, "video/mp4"));
        rest.ToArray().AsSpan().SequenceEqual(value.AsSpan(^count..)).ShouldBeTrue();
        node.Budgets.RepliesReceived.Statistics.Bytes.ShouldBeLessThanOrEqualTo(count + 1000);
    }

    private static IEnumerable<CacheKey> Keys() => Enumerable.Range(0, 10_000).Select(i => new CacheKey($"key-{i}"));

    private async Task<(PinyonNode Node, Member Member)> StartAsync(string name, params Member[] others)
    {
        PinyonNode node = Start(name, [new Member(name, "127.0.0.1:1"), .. others]);
        PeerHost host = await PeerHost.StartAsync(node.Handler, _options);
        _started.Add(host);
        return (node, new Member(name, $"127.0.0.1:{host.Address.Port}"));
    }

    private PinyonNode Start(string name, params Member[] members) => Start(name, Transport, members);

    private PinyonNode Start(string name, PeerTransport transport, params Member[] members)
    {
        var node = new PinyonNode(new PinyonNodeOptions
        {
            Name = name,
            Membership = new StaticMembership(members),
            Transport = transport,
            MemoryBytes = 128 << 20,
            TimeProvider = _options.TimeProvider,
            RequestTimeout = TimeSpan.FromSeconds(20),
            Groups =
            [
                new GroupOptions { Name = PinyonNodeOptions.DefaultGroup },
                new GroupOptions { Name = Replicated, ReplicaCount = 1 },
            ],
        });
        _started.Add(node);
        return node;
    }
}
