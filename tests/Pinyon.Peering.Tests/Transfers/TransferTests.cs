using Pinyon.Messages;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Tests.Hosting;
using static Pinyon.Peering.Tests.Transfers.ConnectedPair;

namespace Pinyon.Peering.Tests.Transfers;

/// <summary>Tests large messages between healthy members. Each test ends with a check that no memory is held.</summary>
public sealed class TransferTests
{
    private static readonly PeerRequest Get = PeerRequests.Get("k"u8);

    [Theory]
    [InlineData(1)]
    [InlineData(64 << 10)]
    [InlineData((64 << 10) + 1)]
    [InlineData(FrameHeader.MaxSmallLength)]
    [InlineData(FrameWriter.MaxDataBytes)]
    [InlineData(IncomingTransfer.MinWindowBytes + 1)]
    [InlineData(IncomingTransfer.MaxWindowBytes + 1)]
    public void Concurrent_requests_from_both_sides_deliver_their_values_intact(int length) => Run(async pair =>
    {
        byte[] value = pair.Value = new byte[length];
        new Random(length).NextBytes(value);
        PeerRequest set = PeerRequests.Set("k"u8, value);
        PeerRequest[] requests =
            [set, set with { Items = [set.Items[0], set.Items[0]] }, Get, PeerRequests.Get([1], [2])];
        List<PeerResult> results = [];

        // Only the second round has early credit.
        for (int round = 0; round < 2; round++)
        {
            PeerReply[] replies = await Task.WhenAll(requests.SelectMany(
                request => new[] { pair.SendAsync(request), pair.SendAsync(request, fromAcceptor: true) }));
            results.AddRange(replies.SelectMany(reply => reply.Results));
        }

        results.Count(result => result.Value.Span.SequenceEqual(value)).ShouldBe(12);
        pair.Written.Count(written => written.AsSpan().SequenceEqual(value)).ShouldBe(12);
    });

    // A page needs more memory than its encoding has bytes, so the two pass the limit of one frame at different counts.
    [Theory]
    [InlineData(0)]
    [InlineData(8)]
    [InlineData(600)]
    public void A_scan_page_of_any_size_arrives_whole(int valueLength) => Run(async pair =>
    {
        var entry = new PeerScanEntry("key"u8.ToArray(), new byte[valueLength], valueLength, 1, 0, 0, 0, null, []);
        PeerRequest scan = Get with
        {
            Operation = PeerOperation.Scan,
            Items = [new PeerItem { Scan = new PeerScan(0, 10_000) { ReturnsEntries = true } }],
        };

        for (int count = 1; count < 4_000; count += 1 + (count / 20))
        {
            PeerScanEntry[] entries = [.. Enumerable.Repeat(entry, count)];
            pair.Detail = new PeerScanPage(0, count, []) { OwnershipHash = 1, Entries = entries };

            PeerReply reply = await pair.SendAsync(scan);

            reply.Results.ShouldHaveSingleItem().Page.ShouldNotBeNull().Entries.Count.ShouldBe(count);
        }
    });

    [Theory]
    [InlineData(1)]
    [InlineData(2 << 20)]
    public void A_request_to_a_side_without_a_request_handler_is_rejected(int length) => Run(async pair =>
    {
        pair.Client.Multiplexer.Responder = null;

        Task sent = pair.SendAsync(PeerRequests.Set("k"u8, new byte[length]), fromAcceptor: true);

        (await FailAsync(sent)).Message.ShouldContain("unsupported");
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Every_100_KB_transfer_after_the_first_takes_one_round_trip(bool isUpload) => Run(async pair =>
    {
        PeerRequest request = Prepare(pair, 100_000, isUpload);
        await pair.SendAsync(request);
        TimeSpan began = pair.Time.Elapsed;

        for (int i = 0; i < 20; i++) await pair.SendAsync(request);

        (pair.Time.Elapsed - began).TotalMilliseconds.ShouldBe(20 * 2);
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Pings_and_invalidations_overtake_a_50_MB_transfer(bool isUpload) => Run(async pair =>
    {
        Task transfer = pair.SendAsync(Prepare(pair, 50 << 20, isUpload));
        await pair.PassAsync(100);
        TimeSpan began = pair.Time.Elapsed;

        await Task.WhenAll(
            pair.Client.Multiplexer.WhenReadAsync(), pair.SendAsync(Get with { Operation = PeerOperation.Invalidate }));

        (pair.Time.Elapsed - began).TotalMilliseconds.ShouldBeLessThan(13, "a round trip, and one window in flight");
        transfer.IsCompleted.ShouldBeFalse();
        await transfer;
    }, bytesPerSecond: 100 << 20);

    // The pings wait behind the data that the network has buffered.
    [Theory]
    [InlineData(1, 1_000_000)]
    [InlineData(4, 1_000_000)]
    public void Uploads_over_a_slow_buffered_link_do_not_make_the_member_seem_down(int count, int length) => Run(
        pair => Task.WhenAll(
            Enumerable.Range(0, count).Select(_ => pair.SendAsync(Prepare(pair, length, isUpload: true)))),
        bytesPerSecond: count * 400_000);

    [Fact]
    public void An_unread_stream_holds_one_flow_control_window_and_delays_no_others() => Run(async pair =>
    {
        using PeerReply unread = await pair.OpenAsync(Prepare(pair, 3 << 20, isUpload: false));

        await pair.SendAsync(Get);

        pair.Budgets.RepliesReceived.Statistics.Bytes.ShouldBe(IncomingTransfer.MaxWindowBytes);
        pair.Server.Multiplexer.Writer.GetTransfers().ShouldHaveSingleItem().UnsentBytes.ShouldBe(2 << 20);
    });

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public void Cancelling_a_thousand_reads_frees_both_sides_at_once(int afterMilliseconds) => Run(async pair =>
    {
        await pair.SendAsync(Prepare(pair, 100_000, isUpload: false));
        using var leaving = new CancellationTokenSource(TimeSpan.FromMilliseconds(afterMilliseconds), pair.Time);
        Task[] reads = [.. Enumerable.Range(0, 1_150).Select(_ => pair.CallAsync(Get, false, leaving.Token))];

        await EndAsync(Task.WhenAll(reads));
        TimeSpan began = pair.Time.Elapsed;
        await pair.SendAsync(Get);

        reads.Count(read => read.IsCanceled).ShouldBeGreaterThan(1_100);
        (pair.Time.Elapsed - began).TotalMilliseconds.ShouldBeLessThanOrEqualTo(4);
    });

    [Fact]
    public void Draining_waits_until_a_large_reply_has_arrived() => Run(async pair =>
    {
        pair.Server.DrainAsync().IsCompleted.ShouldBeTrue();
        Task<PeerReply> read = pair.SendAsync(Prepare(pair, 3 << 20, isUpload: false));
        await pair.PassAsync(20);

        await pair.Server.DrainAsync();

        read.IsCompletedSuccessfully.ShouldBeTrue();
    }, bytesPerSecond: 10 << 20);

    [Fact]
    public void Draining_waits_for_reply_data_that_is_sent_but_still_in_flight() => Run(async pair =>
    {
        Task<PeerReply> read = pair.SendAsync(Prepare(pair, 1 << 20, isUpload: false));
        await pair.PassAsync(20);
        pair.Server.Multiplexer.Writer.GetTransfers().ShouldBeEmpty();

        await pair.Server.DrainAsync();

        read.IsCompletedSuccessfully.ShouldBeTrue();
    }, bytesPerSecond: 10 << 20);

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Draining_completes_even_if_the_client_disconnects_or_freezes(bool closes) => Run(async pair =>
    {
        using PeerReply unread = await pair.OpenAsync(Prepare(pair, 3 << 20, isUpload: false));
        Task drained = pair.Server.DrainAsync();

        if (closes) pair.Client.Close(PeerFailure.Unreachable, "closed");
        else pair.ClientsEnd.IsCut = true;
        await drained;

        pair.Time.Elapsed.TotalSeconds.ShouldBeLessThan(closes ? 1 : 24);
    });

    private static PeerRequest Prepare(ConnectedPair pair, int length, bool isUpload)
    {
        pair.Value = new byte[length];
        return isUpload ? PeerRequests.Set("k"u8, pair.Value) : Get;
    }
}
