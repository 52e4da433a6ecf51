using Pinyon.Messages;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Tests.Hosting;
using Pinyon.Peering.Transfers;
using Pinyon.Values;
using static Pinyon.Peering.Tests.Transfers.ConnectedPair;

namespace Pinyon.Peering.Tests.Transfers;

/// <summary>Tests large messages that fail. Each test ends with a check that no memory is held.</summary>
public sealed class TransferFaultTests
{
    private const uint FirstId = 1;

    private static readonly byte[] Large = new byte[3 << 20];
    private static readonly PeerRequest Get = PeerRequests.Get("k"u8);
    private static readonly PeerRequest Set = PeerRequests.Set("k"u8, Large);
    private static readonly PeerRequest SetMany = Set with { Items = [Set.Items[0], new PeerItem("other")] };

    [Theory]
    [InlineData("cancel")]
    [InlineData("client closes")]
    [InlineData("server closes")]
    public void An_interrupted_transfer_is_reported_as_unsent_only_if_it_was_not_executed(string how)
    {
        foreach (PeerRequest request in new[] { Set, SetMany, Get, PeerRequests.Get([1], [2]) })
        {
            for (int moment = 1; moment <= 8; moment++) Run(pair => InterruptAsync(pair, request, moment));
        }

        async Task InterruptAsync(ConnectedPair pair, PeerRequest request, int moment)
        {
            pair.Value = Large;
            using var leaving =
                new CancellationTokenSource(TimeSpan.FromMilliseconds(how is "cancel" ? moment : -1), pair.Time);
            Task sent = pair.CallAsync(request, fromAcceptor: false, leaving.Token);
            await pair.PassAsync(moment);
            if (how is "client closes") pair.Client.Close(PeerFailure.Unreachable, "closed");
            if (how is "server closes") pair.Server.Dispose();
            await pair.PassAsync(5);

            sent.IsCompleted.ShouldBeTrue();
            pair.Log.DetailedLines.ShouldBeEmpty();
            if (!sent.IsFaulted) return;
            PeerException failure = await FailAsync(sent);
            failure.Failure.ShouldBe(PeerFailure.Unreachable);
            if (failure.WasNeverSent) pair.Written.ShouldBeEmpty();
        }
    }

    // Otherwise each transfer in a standing queue starts just before its deadline, and none completes.
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_transfer_without_budget_fails_as_busy_after_two_thirds_of_its_timeout(bool isUpload) =>
        Run(async pair =>
        {
            pair.Value = Large;
            MemoryBudget budget = isUpload ? pair.Budgets.RequestsReceived : pair.Budgets.RepliesReceived;
            using BudgetReservation? all = budget.ReserveNow(BudgetBytes);
            PeerRequest request = isUpload ? Set with { Header = Set.Header with { WaitMilliseconds = 3_000 } } : Get;

            PeerException failure = await FailAsync(SendAsync());

            (failure.Failure, failure.IsReplyFailure).ShouldBe((PeerFailure.Busy, !isUpload));
            pair.Time.Elapsed.TotalSeconds.ShouldBe(2, tolerance: 0.1);

            async Task SendAsync() =>
                await pair.Client.SendAsync(request, TimeSpan.FromSeconds(3), CancellationToken.None);
        });

    [Fact]
    public void An_upload_waiting_for_budget_delays_no_replication_and_ends_on_disconnect() => Run(async pair =>
    {
        await pair.SendAsync(Set);
        using BudgetReservation? all = pair.Budgets.RequestsReceived.ReserveNow(BudgetBytes);
        var waiting = Task.WhenAll(Enumerable.Range(0, 10).Select(_ => pair.SendAsync(Set)));
        PeerRequest replicate = PeerRequests.Replicate("k"u8, version: 1);

        await pair.SendAsync(replicate with { Items = [replicate.Items[0] with { Value = Large }] });

        pair.Server.Multiplexer.BufferedBytes.ShouldBe(WindowBytes);
        pair.Client.Close(PeerFailure.Unreachable, "closed");
        (await FailAsync(waiting)).WasNeverSent.ShouldBeTrue();
        await pair.PassAsync(5);
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_transfer_whose_sender_stalls_fails_long_before_its_deadline(bool isUpload) => Run(async pair =>
    {
        pair.OnRequest = token => isUpload ? Task.CompletedTask : Task.Delay(TimeSpan.FromHours(1), pair.Time, token);
        Task sent = pair.SendAsync(isUpload ? SetMany : Get);

        if (isUpload) pair.Client.Writer.EndTransfer(FirstId);
        else Forge(pair.Server.Multiplexer, FirstId, FrameType.LargeReply, Encode(new(default, Large.Length, 0)));

        (await FailAsync(sent)).Message.ShouldContain("less than 65536 bytes arrived in 5 s");
        pair.Time.Elapsed.TotalSeconds.ShouldBeLessThan(5.1);
    });

    [Fact]
    public void An_abandoned_stream_is_released_at_the_transfer_timeout() => Run(async pair =>
    {
        pair.Value = Large;
        await pair.OpenAsync(Get);

        await Task.Delay(TransferStart.GetTimeout(Large.Length), pair.Time);
    });

    [Fact]
    public void Replacing_a_value_during_its_transfer_fails_only_that_reply() => Run(async pair =>
    {
        pair.Stream = new ReplacedValue();

        PeerException failure = await FailAsync(pair.SendAsync(Get));

        (failure.Failure, failure.IsReplyFailure).ShouldBe((PeerFailure.Busy, true));
        await pair.SendAsync(Set);
    });

    [Fact]
    public void An_overdue_handler_is_cancelled_and_holds_its_budget_until_it_returns() => Run(async pair =>
    {
        var released = new TaskCompletionSource();
        CancellationToken handlersToken = default;
        pair.OnRequest = token =>
        {
            handlersToken = token;
            return released.Task;
        };

        PeerException failure = await FailAsync(pair.SendAsync(SetMany));
        await pair.PassAsync(5);

        (failure.Failure, failure.WasNeverSent).ShouldBe((PeerFailure.TimedOut, false));
        handlersToken.IsCancellationRequested.ShouldBeTrue();
        pair.Budgets.RequestsReceived.Statistics.Bytes.ShouldBeGreaterThan(Large.Length);
        released.SetResult();
    });

    [Fact]
    public void A_handler_exception_is_logged_but_not_revealed_to_the_caller() => Run(async pair =>
    {
        pair.OnRequest = _ => throw new InvalidOperationException("secret");

        (await FailAsync(pair.SendAsync(Set))).Message.ShouldNotContain("secret");

        pair.Log.DetailedLines.ShouldHaveSingleItem().ShouldContain("secret");
    });

    [Theory]
    [InlineData(MaxMessageBytes, 0, false)]
    [InlineData(int.MaxValue, 0, false)]
    [InlineData(0, 0, true)]
    [InlineData(-1, 0, true)]
    [InlineData(100_000, 1, true)]
    [InlineData(100_000, -1, true)]
    public void An_oversized_or_invalid_transfer_header_reserves_no_memory(int length, int earlyBytes, bool closes) =>
        Run(async pair =>
        {
            var start = new TransferStart(OutgoingTransfer.Create(Set).Head, length, earlyBytes);

            Forge(pair.Client.Multiplexer, FirstId, FrameType.LargeRequest, Encode(start));
            await pair.PassAsync(5);

            pair.Client.IsClosed.ShouldBe(closes);
            pair.Budgets.RequestsReceived.Statistics.PeakBytes.ShouldBe(0);
        });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Data_beyond_the_flow_control_credit_closes_the_connection(bool fromAcceptor) => Run(async pair =>
    {
        using BudgetReservation? all = pair.Budgets.RequestsReceived.ReserveNow(BudgetBytes);
        Task sent = pair.SendAsync(Set, fromAcceptor);

        if (fromAcceptor) Forge(pair.Server.Multiplexer, FrameHeader.AcceptorIdBit | FirstId, FrameType.Data, [1]);
        else Forge(pair.Client.Multiplexer, FirstId, FrameType.Data, [1]);

        (await FailAsync(sent)).Failure.ShouldBe(PeerFailure.Unreachable);
    });

    private sealed class ReplacedValue() : ValueStream(Large.Length)
    {
        protected override ValueTask<int> ReadNextAsync(
            Memory<byte> destination, CancellationToken cancellationToken) =>
            Position < Length / 2 ? new(destination.Length) : throw new IOException("The value was replaced.");
    }
}
