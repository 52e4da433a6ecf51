using Pinyon.Messages;
using Pinyon.Peering.Tests.Hosting;
using Pinyon.Peering.Transfers;
using Pinyon.TestKit;
using Pinyon.Values;
using static Pinyon.Peering.Tests.Transfers.ConnectedPair;

namespace Pinyon.Peering.Tests.Transfers;

/// <summary>Tests a streamed value whose receiver passes it on to a slow client.</summary>
public sealed class SlowConsumerTests
{
    private const int Length = 3 << 20;
    private const int StepBytes = 16 << 10;

    [Fact]
    public void A_value_that_is_read_steadily_arrives_long_after_the_transfer_timeout() => Run(async pair =>
    {
        using PeerReply reply = await OpenAsync(pair);

        await ReadAsync(pair, reply, steps: Length / StepBytes, pauseMilliseconds: 2_000);

        pair.Time.Elapsed.ShouldBeGreaterThan(TransferStart.GetTimeout(Length) + TransferStart.OverdueInterval);
    });

    [Fact]
    public void An_overdue_value_loses_its_memory_to_a_waiting_transfer() => Run(async pair =>
    {
        using PeerReply reply = await OpenAsync(pair);
        await ReadAsync(pair, reply, steps: 50, pauseMilliseconds: 500);

        Task<BudgetReservation?> waiting = pair.Budgets.RepliesReceived
            .ReserveAsync(BudgetBytes, ConnectedPair.Timeout, CancellationToken.None).AsTask();
        Task reading = ReadAsync(pair, reply, steps: 2, pauseMilliseconds: 500);
        await EndAsync(reading);

        reading.IsFaulted.ShouldBeTrue();
        (await waiting).ShouldNotBeNull().Dispose();
    });

    [Fact]
    public void A_value_that_is_abandoned_halfway_is_released() => Run(async pair =>
    {
        await ReadAsync(pair, await OpenAsync(pair), steps: 1, pauseMilliseconds: 0);

        await Task.Delay(TransferStart.GetTimeout(Length) + TransferStart.OverdueInterval, pair.Time);
    });

    [Fact]
    public void Reads_that_are_cancelled_while_bytes_arrive_lose_none_of_them() => Run(
        async pair =>
        {
            pair.Value = Segments.Bytes(1 << 20);
            using PeerReply reply = await pair.OpenAsync(PeerRequests.Get("k"u8));
            ValueStream value = reply.Results[0].Stream.ShouldNotBeNull();
            byte[] received = new byte[value.Length];
            int cancelled = 0;

            while (value.Position < value.Length)
            {
                using var timeout = new CancellationTokenSource(TimeSpan.FromMilliseconds(7), pair.Time);
                Task<int> read = value.ReadAsync(received.AsMemory((int)value.Position), timeout.Token).AsTask();
                await EndAsync(read);
                read.IsFaulted.ShouldBeFalse();
                if (timeout.IsCancellationRequested) cancelled++;
            }

            cancelled.ShouldBeGreaterThan(10);
            received.AsSpan().SequenceEqual(pair.Value).ShouldBeTrue();
        },
        bytesPerSecond: 1 << 20);

    private static Task<PeerReply> OpenAsync(ConnectedPair pair)
    {
        pair.Value = new byte[Length];
        return pair.OpenAsync(PeerRequests.Get("k"u8));
    }

    private static async Task ReadAsync(ConnectedPair pair, PeerReply reply, int steps, int pauseMilliseconds)
    {
        ValueStream value = reply.Results[0].Stream.ShouldNotBeNull();
        byte[] buffer = new byte[StepBytes];
        for (int i = 0; i < steps; i++)
        {
            await value.FillAsync(buffer, CancellationToken.None);
            await pair.PassAsync(pauseMilliseconds);
        }
    }
}
