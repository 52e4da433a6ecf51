using Pinyon.Messages;

namespace Pinyon.Tests.Operations;

/// <summary>
/// Members with different lists redirect requests to the member that serves the slot, and never forward them.
/// </summary>
public sealed class RingMismatchTests : IAsyncDisposable
{
    private readonly TestCluster _cluster = new();

    public RingMismatchTests()
    {
        // Each member gives the other the larger weight, and each knows a third member that the other does not know.
        _cluster.Start("a", [Of("a", 1), Of("b", 4), Of("x", 1)]);
        _cluster.Start("b", [Of("a", 4), Of("b", 1), Of("y", 1)]);
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task A_request_follows_a_redirect_to_an_unknown_member()
    {
        // a considers b the owner of the key, and b considers y the owner. a does not know y.
        _cluster.Start("y", [Of("a", 4), Of("b", 1), Of("y", 1)]);
        CacheKey key = TestCluster.KeysOf(_cluster["a"], "b").First(key => _cluster["b"].GetOwner(key).Name == "y");

        await On("a").SetAsync(key, Value, Cancellation);

        On("y").Statistics.Store.Entries.ShouldBe(1);
        (await On("b").GetIfPresentAsync(key, Cancellation)).ShouldNotBeNull();
    }

    [Fact]
    public async Task A_redirected_request_keeps_its_original_deadline()
    {
        // The first reply takes two of the three seconds, so the second call carries a deadline of one second.
        _cluster.Start("y", [Of("a", 4), Of("b", 1), Of("y", 1)]);
        CacheKey key = TestCluster.KeysOf(_cluster["a"], "b").First(key => _cluster["b"].GetOwner(key).Name == "y");
        List<ulong> limits = [];
        _cluster.Transport.BeforeDelivery = (_, request) =>
        {
            limits.Add(request.Header.NotAfter >> 16);
            _cluster.Time.Advance(TimeSpan.FromSeconds(limits.Count == 1 ? 2 : 0));
            return ValueTask.CompletedTask;
        };

        ulong deadline = (ulong)_cluster.Time.GetUtcNow().AddSeconds(3).ToUnixTimeMilliseconds();
        await On("a").TrySetAsync(key, Value, WriteCondition.IfAbsent, Cancellation);

        limits.Count.ShouldBe(2);
        limits[1].ShouldBeInRange(deadline - 1, deadline);
    }

    [Fact]
    public async Task An_unanswered_redirected_request_times_out_at_the_original_deadline()
    {
        _cluster.Start("y", [Of("a", 4), Of("b", 1), Of("y", 1)]);
        CacheKey key = TestCluster.KeysOf(_cluster["a"], "b").First(key => _cluster["b"].GetOwner(key).Name == "y");
        var second = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _cluster.Transport.BeforeDelivery = (member, _) =>
        {
            if (member.Name == "b")
            {
                _cluster.Time.Advance(TimeSpan.FromSeconds(2));
                return ValueTask.CompletedTask;
            }

            second.SetResult();
            return new ValueTask(new TaskCompletionSource().Task);
        };
        Task<CacheEntry?> asked = On("a").GetIfPresentAsync(key, Cancellation).AsTask();
        await second.Task.WaitAsync(Cancellation);

        _cluster.Time.Advance(TimeSpan.FromSeconds(1.1));

        (await Should.ThrowAsync<CacheException>(asked.WaitAsync(TimeSpan.FromSeconds(20), Cancellation)))
            .Failure.ShouldBe(CacheFailure.TimedOut);
    }

    [Fact]
    public async Task A_request_from_a_member_with_a_different_ring_counts_as_a_mismatch()
    {
        CacheKey key = TestCluster.KeysOf(_cluster["a"], "b").First(key => _cluster["b"].GetOwner(key).Name == "b");

        await On("a").GetIfPresentAsync(key, Cancellation);

        _cluster["b"].Statistics.RingMismatches.ShouldBe(1);
    }

    [Fact]
    public async Task A_partly_redirected_batch_returns_all_results()
    {
        _cluster.Start("y", [Of("a", 4), Of("b", 1), Of("y", 1)]);
        CacheKey[] keys = [.. TestCluster.KeysOf(_cluster["a"], "b").Take(300)
            .Where(key => _cluster["b"].GetOwner(key).Name != "a")];

        BatchWrite[] values = [.. keys.Select(key => new BatchWrite(key, Value))];
        (await On("a").SetManyAsync(values, Cancellation)).ShouldAllBe(result => result.IsStored);
        IReadOnlyList<BatchGetResult> found = await On("a").GetManyAsync(keys, Cancellation);

        found.ShouldAllBe(result => result.Entry != null);
        _cluster["b"].Statistics.Redirects.ShouldBeGreaterThan(0);
        Calls("b").ShouldBe(2);
    }

    [Fact]
    public async Task A_node_that_does_not_own_the_slot_replies_Moved_and_writes_nothing()
    {
        CacheKey key = TestCluster.KeysOf(_cluster["b"], "a").First();
        var header = new PeerHeader(_cluster["a"].RingChecksum, 0, IsRedirected: false, NotAfter: ulong.MaxValue);
        var request = new PeerRequest(PeerOperation.Set, "default", header, [new PeerItem(key, "v"u8.ToArray())]);

        PeerReply reply = await _cluster["b"].Handler.HandleAsync(request, Cancellation);

        reply.Results[0].ShouldBe(new PeerResult(PeerStatus.Moved, Owner: Of("a", 4)));
        reply.RingChecksum.ShouldBe(_cluster["b"].RingChecksum);
        reply.RingChecksum.ShouldNotBe(_cluster["a"].RingChecksum);
        On("b").Statistics.Store.Writes.ShouldBe(0);

        PeerRequest redirected = request with { Header = header with { IsRedirected = true } };
        reply = await _cluster["b"].Handler.HandleAsync(redirected, Cancellation);
        reply.Results[0].Status.ShouldBe(PeerStatus.Moved);
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private static CacheValue Value => new("nut"u8.ToArray());

    private static Member Of(string name, int weight) =>
        new(name, TestCluster.MemberNamed(name).Address.ToString(), weight);

    private CacheGroup On(string node) => _cluster[node].GetGroup("default");

    private int Calls(string node) => _cluster.Transport.GetRequestCount(TestCluster.MemberNamed(node));
}
