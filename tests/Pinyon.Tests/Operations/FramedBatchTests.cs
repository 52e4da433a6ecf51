using System.Runtime.CompilerServices;
using Pinyon.Messages;
using Pinyon.Requests;

namespace Pinyon.Tests.Operations;

/// <summary>Tests a batch that ends while its owner detaches some of its items from the frame.</summary>
public sealed class FramedBatchTests : IAsyncDisposable
{
    private static readonly PeerRequestSender.SentRequest Frame =
        new(PeerRequest.CreatePing(1), NearCacheRequest: default, Attempts: 1, WritesExpireAt: 0);

    private readonly TestCluster _cluster = TestCluster.Of("a");
    private readonly PeerException _timeout = new(PeerFailure.TimedOut, "The frame has timed out.");
    private readonly TaskCompletionSource<PeerReply> _detachedReply = new();
    private readonly MemoryBudget _replyMemory = new(1);
    private readonly FramedBatch _batch;

    public FramedBatchTests()
    {
        RequestRouter router = _cluster["a"].GetGroup(PinyonNodeOptions.DefaultGroup).Router;
        var call = new FramedCall(router, PeerOperation.Load, new BatchItem[2], [0, 1])
        {
            Deadline = router.CreateDeadline(),
            Token = CancellationToken.None,
        };

        // Count the batch as a call does when it sends one. Otherwise its end would resume a caller that is not there.
        GetPendingCount(call)++;
        _batch = new FramedBatch(call, owner: null, replicas: 0);
        _batch.Add(0);
        _batch.Add(1);
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task A_batch_that_fails_after_a_detachment_reports_its_error_after_the_detached_reply()
    {
        _batch.Detach(1, Frame, (_, _, _) => new(_detachedReply.Task));
        _batch.Fail(_timeout, Frame);
        Task<PeerReply> reply = _batch.GetRest().Started.ShouldNotBeNull().Reply.AsTask();

        reply.IsCompleted.ShouldBeFalse();
        _detachedReply.SetResult(CreateReply());

        (await Should.ThrowAsync<PeerException>(reply)).ShouldBeSameAs(_timeout);
        _replyMemory.TryReserve(1).ShouldBeTrue();
    }

    [Fact]
    public async Task A_batch_that_fails_during_a_detachment_reports_its_error_and_frees_the_detached_reply()
    {
        _batch.Detach(1, Frame, (_, _, _) =>
        {
            // A connection that cannot await the reply reports that to its link, which can log and fail the frame.
            LockOrder.AssertNoneHeld();
            _batch.Fail(_timeout, Frame);
            return new(CreateReply());
        });
        Task<PeerReply> reply = _batch.GetRest().Started.ShouldNotBeNull().Reply.AsTask();

        _batch.FramedCount.ShouldBe(0);
        (await Should.ThrowAsync<PeerException>(reply)).ShouldBeSameAs(_timeout);
        _replyMemory.TryReserve(1).ShouldBeTrue();
    }

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_pending")]
    private static extern ref int GetPendingCount(FramedCall call);

    private PeerReply CreateReply()
    {
        _replyMemory.TryReserve(1).ShouldBeTrue();
        return new PeerReply(RingChecksum: 1, Clock: 1, Results: []) { Reservation = new(_replyMemory, 1) };
    }
}
