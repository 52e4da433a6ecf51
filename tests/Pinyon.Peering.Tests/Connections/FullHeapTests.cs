using Pinyon.Messages;
using Pinyon.Peering.Tests.Hosting;
using Pinyon.Peering.Tests.Transfers;

namespace Pinyon.Peering.Tests.Connections;

/// <summary>Tests that a node's own failed allocation does not count as a failure of the other member.</summary>
public sealed class FullHeapTests
{
    [Fact]
    public void A_request_fails_as_busy_and_may_have_been_executed() => ConnectedPair.Run(async pair =>
    {
        Task<PeerReply> reply = await SendAndRunOutOfMemoryAsync(pair, PeerRequests.Set("k"u8, [1]));

        PeerException failure = await Assert.ThrowsAsync<PeerException>(() => reply);
        (failure.Failure, failure.IsReplyFailure, failure.WasNeverSent).ShouldBe((PeerFailure.Busy, true, false));
    });

    [Fact]
    public void Replication_fails_with_an_error_that_skips_no_replica() => ConnectedPair.Run(async pair =>
    {
        PeerRequest request = PeerRequests.Replicate("k"u8, version: 1);

        Task<PeerReply> pending = await SendAndRunOutOfMemoryAsync(pair, request);
        Task<PeerReply> later = pair.SendAsync(request);

        await Assert.ThrowsAsync<InsufficientMemoryException>(() => pending);
        await Assert.ThrowsAsync<InsufficientMemoryException>(() => later);
    });

    private static async Task<Task<PeerReply>> SendAndRunOutOfMemoryAsync(ConnectedPair pair, PeerRequest request)
    {
        pair.OnRequest = token => Task.Delay(Timeout.InfiniteTimeSpan, pair.Time, token);
        Task<PeerReply> reply = pair.SendAsync(request);
        await pair.PassAsync(10);

        // The driver passes on what its read has thrown. A TLS stream wraps the cause.
        pair.Client.Close(new IOException("The read failed.", new InsufficientMemoryException()));
        await pair.PassAsync(10);
        return reply;
    }
}
