using Pinyon.Messages;

namespace Pinyon.Tests.Operations;

/// <summary>A write is never retried while its first attempt may still arrive and overwrite later writes.</summary>
public sealed class UnansweredWriteTests : IAsyncDisposable
{
    private readonly TestCluster _cluster = TestCluster.Of("a", "b");
    private readonly CacheKey _key;

    public UnansweredWriteTests() => _key = TestCluster.KeysOf(_cluster["a"], "b").First();

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory]
    [InlineData(PeerOperation.Set)]
    [InlineData(PeerOperation.Delete)]
    [InlineData(PeerOperation.Clear)]
    [InlineData(PeerOperation.RemoveTag)]
    internal async Task A_write_whose_reply_is_lost_is_sent_only_once(PeerOperation operation)
    {
        _cluster.Transport.BeforeReply = (_, _) => throw new IOException("the connection was reset");

        CacheException error = await Should.ThrowAsync<CacheException>(() => WriteAsync(operation));

        error.Failure.ShouldBe(CacheFailure.InvalidReply);
        _cluster.Transport.GetRequestCount(TestCluster.MemberNamed("b"), operation).ShouldBe(1);
    }

    [Theory]
    [InlineData(PeerOperation.Set)]
    [InlineData(PeerOperation.Delete)]
    [InlineData(PeerOperation.Clear)]
    [InlineData(PeerOperation.RemoveTag)]
    internal async Task A_write_that_arrives_after_its_sender_has_given_up_undoes_nothing(PeerOperation operation)
    {
        int attempts = operation is PeerOperation.RemoveTag ? 2 : 1;
        int replies = 0;
        var onItsWay = new TaskCompletionSource();
        var arrived = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _cluster.Transport.BeforeDelivery =
            (_, request) => new ValueTask(request.Operation == operation ? onItsWay.Task : Task.CompletedTask);
        _cluster.Transport.BeforeReply = (_, request) =>
        {
            if (request.Operation == operation && Interlocked.Increment(ref replies) == attempts) arrived.SetResult();
            return ValueTask.CompletedTask;
        };
        Task write = WriteAsync(operation);
        _cluster.Time.Advance(TimeSpan.FromSeconds(operation is PeerOperation.RemoveTag ? 10.1 : 3.1));
        (await Should.ThrowAsync<CacheException>(write)).Failure.ShouldBe(CacheFailure.TimedOut);

        var later = new CacheValue("later"u8.ToArray()) { Tags = ["tag"] };
        await On("b").SetAsync(_key, later, Cancellation);
        onItsWay.SetResult();
        await arrived.Task.WaitAsync(Cancellation);

        (await On("b").GetIfPresentAsync(_key, Cancellation)).ShouldNotBeNull()
            .Bytes.ToArray().ShouldBe("later"u8.ToArray());
        _cluster.Transport.GetRequestCount(TestCluster.MemberNamed("b"), operation).ShouldBe(attempts);
        _cluster["b"].Statistics.WritesPastDeadline.ShouldBe(attempts);
    }

    [Fact]
    public async Task A_tag_removal_outlasts_the_request_timeout_for_a_member_that_is_slow()
    {
        PeerOperation operation = PeerOperation.RemoveTag;
        await On("b").SetAsync(_key, new CacheValue("old"u8.ToArray()) { Tags = ["tag"] }, Cancellation);
        var compiled = new TaskCompletionSource();
        _cluster.Transport.BeforeDelivery =
            (_, request) => new ValueTask(request.Operation == operation ? compiled.Task : Task.CompletedTask);

        Task write = WriteAsync(operation);
        _cluster.Time.Advance(TimeSpan.FromSeconds(5));
        compiled.SetResult();
        await write;

        (await On("b").GetIfPresentAsync(_key, Cancellation)).ShouldBeNull();
    }

    [Fact]
    public async Task A_large_write_that_arrives_late_is_retried_in_the_remaining_time()
    {
        List<PeerHeader> headers = [];
        _cluster.Transport.BeforeDelivery = (_, request) =>
        {
            if (request.Operation is not PeerOperation.Set) return ValueTask.CompletedTask;
            headers.Add(request.Header);
            if (headers.Count == 1) _cluster.Time.Advance(TimeSpan.FromSeconds(1.7));
            return ValueTask.CompletedTask;
        };

        await On("a").SetAsync(_key, new CacheValue(new byte[100_000]), Cancellation);

        headers.Count.ShouldBe(2);
        _cluster["b"].Statistics.WritesPastDeadline.ShouldBe(1);
    }

    [Fact]
    public async Task An_update_whose_reply_is_lost_is_applied_once_and_has_an_unknown_outcome()
    {
        _cluster.Transport.BeforeReply = (_, _) => throw new IOException("the connection was reset");

        CacheException error = await Should.ThrowAsync<CacheException>(
            On("a").IncrementAsync(_key, 7, cancellationToken: Cancellation).AsTask());

        error.Failure.ShouldBe(CacheFailure.OutcomeUnknown);
        _cluster.Transport.GetRequestCount(TestCluster.MemberNamed("b"), PeerOperation.Update).ShouldBe(1);
        (await On("b").GetIfPresentAsync(_key, Cancellation))!.Value.Bytes.ToArray().ShouldBe("7"u8.ToArray());
    }

    [Fact]
    public async Task An_update_that_arrives_after_its_sender_timed_out_changes_nothing()
    {
        var onItsWay = new TaskCompletionSource();
        var arrived = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _cluster.Transport.BeforeDelivery = (_, _) => new ValueTask(onItsWay.Task);
        _cluster.Transport.BeforeReply = (_, _) =>
        {
            arrived.SetResult();
            return ValueTask.CompletedTask;
        };
        Task increment = On("a").IncrementAsync(_key, cancellationToken: Cancellation).AsTask();
        _cluster.Time.Advance(TimeSpan.FromSeconds(3.1));
        (await Should.ThrowAsync<CacheException>(increment)).Failure.ShouldBe(CacheFailure.OutcomeUnknown);

        onItsWay.SetResult();
        await arrived.Task.WaitAsync(Cancellation);

        (await On("b").GetIfPresentAsync(_key, Cancellation)).ShouldBeNull();
        _cluster["b"].Statistics.WritesPastDeadline.ShouldBe(1);
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private Task WriteAsync(PeerOperation operation) => operation switch
    {
        PeerOperation.Set => On("a").SetAsync(_key, new CacheValue("early"u8.ToArray()), Cancellation).AsTask(),
        PeerOperation.Delete => On("a").RemoveAsync(_key, Cancellation).AsTask(),
        PeerOperation.Clear => On("a").ClearAsync(Cancellation).AsTask(),
        _ => On("a").RemoveByTagAsync("tag", Cancellation).AsTask(),
    };

    private CacheGroup On(string node) => _cluster[node].GetGroup("default");
}
