using Pinyon.Messages;
using Pinyon.Peering.Tests.Hosting;
using Pinyon.Peering.Transfers;
using static Pinyon.Peering.Tests.Transfers.ConnectedPair;

namespace Pinyon.Peering.Tests.Transfers;

/// <summary>Tests which large replies their sender gives up when the transfer timeout has passed.</summary>
public sealed class OverdueReplyTests
{
    private const int Length = 3 << 20;

    private static readonly TimeSpan Overdue = TransferStart.GetTimeout(Length) + TimeSpan.FromSeconds(1);

    [Fact]
    public void A_value_whose_receiver_grants_no_credit_is_given_up() => Run(async pair =>
    {
        pair.Value = new byte[Length];

        // With little free memory, the receiver's window is no larger than the early credit.
        using BudgetReservation most = pair.Budgets.RepliesReceived.ReserveNow(BudgetBytes - Length).ShouldNotBeNull();
        using PeerReply unread = await pair.OpenAsync(PeerRequests.Get("k"u8));
        await pair.PassAsync(100);
        pair.Server.Multiplexer.Writer.GetTransfers().ShouldHaveSingleItem();
        pair.ClientsEnd.IsCut = true;

        await Task.Delay(Overdue, pair.Time);

        pair.Server.Multiplexer.Writer.GetTransfers().ShouldBeEmpty();
    });

    [Fact]
    public void A_reply_that_is_not_a_stream_gets_no_more_time() => Run(
        async pair =>
        {
            pair.Value = new byte[Length / 2];
            PeerRequest single = PeerRequests.Get("k"u8);
            Task reading = pair.SendAsync(single with { Items = [single.Items[0], single.Items[0]] });
            await pair.PassAsync(10_000);
            pair.Server.Multiplexer.Writer.GetTransfers().ShouldHaveSingleItem();
            pair.ClientsEnd.IsCut = true;

            await Task.Delay(Overdue - TimeSpan.FromSeconds(10), pair.Time);

            pair.Budgets.RepliesSent.Statistics.Bytes.ShouldBe(0);
            await EndAsync(reading);
        },
        bytesPerSecond: 100_000);

    [Theory]
    [InlineData(1)]
    [InlineData(30)]
    public void Draining_does_not_wait_for_a_slow_reader_beyond_the_transfer_timeout(int seconds) => Run(async pair =>
    {
        pair.Value = new byte[Length];
        using PeerReply reply = await pair.OpenAsync(PeerRequests.Get("k"u8));
        await reply.Results[0].Stream!.FillAsync(new byte[Length / 3], CancellationToken.None);
        await pair.PassAsync(1_000 * seconds);

        await pair.Server.DrainAsync();

        pair.Time.Elapsed.TotalSeconds.ShouldBeLessThan(Math.Max(Overdue.TotalSeconds, seconds + 1));
    });
}
