using Reply = Pinyon.Tests.Loading.VirtualOrigin.Reply;

namespace Pinyon.Tests.Loading;

/// <summary>Beyond the origin's capacity, successes stay near that capacity, and the excess fails early.</summary>
public sealed class OverloadTests
{
    private const int Limit = 16;

    private readonly Random _random = new(1);
    private int _keys;

    [Theory]
    [InlineData(200, 1.5)]
    [InlineData(200, 10)]
    [InlineData(1000, 1.5)]
    [InlineData(2000, 3)]
    public void Under_overload_loads_succeed_at_capacity_and_the_rest_fail_early(int latency, double load) =>
        Run(async origin =>
        {
            origin.Latency = _ => latency;
            double capacity = Limit * 1000.0 / latency;

            Reply[] replies = await OfferAsync(origin, load * capacity, seconds: 12);

            int successes = replies.Count(reply => reply.Text == "nut");
            successes.ShouldBeGreaterThan((int)(0.9 * capacity * 12));
            (origin.Requests, origin.PeakConcurrency).ShouldBe((successes, Limit));
            Reply[] failures = [.. replies.Where(reply => reply.Text != "nut")];
            failures.ShouldAllBe(reply => reply.Text == "Busy");
            failures.Average(reply => reply.Milliseconds).ShouldBeLessThan(latency / 2);
        });

    [Theory]
    [InlineData(1000)]
    [InlineData(Timeout.Infinite)] // the node does not learn that a client has given up
    public void Loads_still_succeed_at_capacity_when_clients_give_up_after_a_second(int patience) => Run(async origin =>
    {
        origin.Latency = _ => _random.Next(50, 350);

        Reply[] replies = await OfferAsync(origin, perSecond: 120, seconds: 20, patience);

        replies[^1200..].Count(reply => reply is { Text: "nut", Milliseconds: < 1000 }).ShouldBeGreaterThan(720);
        origin.PeakConcurrency.ShouldBe(Limit);
    });

    [Theory]
    [InlineData(0)]
    [InlineData(200)]
    [InlineData(60_000)]
    public void A_burst_that_fits_the_deadline_succeeds_regardless_of_earlier_latency(int earlierLatency) =>
        Run(async origin =>
        {
            origin.Latency = _ => earlierLatency;
            await OfferAsync(origin, perSecond: 200, seconds: 3);
            origin.Latency = _ => 200;
            await origin.PassAsync(10_000);

            (await BurstAsync(origin, 14 * Limit)).ShouldAllBe(reply => reply.Text == "nut");
        });

    [Fact]
    public void A_burst_succeeds_even_if_its_first_loads_are_slow() => Run(async origin =>
    {
        origin.Latency = _ => origin.Requests <= Limit ? 700 : 10;

        (await BurstAsync(origin, 1000)).ShouldAllBe(reply => reply.Text == "nut");
    });

    [Fact]
    public void A_long_queue_fails_no_load_that_fits_the_deadline() => Run(origin =>
        Task.WhenAll(Enumerable.Range(0, 100).Select(async _ =>
        {
            for (int i = 0; i < 10; i++) (await origin.GetAsync($"{_keys++}")).Text.ShouldBe("nut");
        })));

    [Fact]
    public void A_load_that_outlasts_its_caller_serves_the_next_caller() => Run(async origin =>
    {
        origin.Latency = _ => 4000;

        (await origin.GetAsync("pine", patience: 3000)).Text.ShouldBe("Cancelled");

        (await origin.GetAsync("pine")).ShouldBe(new Reply("nut", 1000));
        origin.Requests.ShouldBe(1);
    });

    [Fact]
    public void A_miss_is_loaded_ahead_of_queued_refreshes() => Run(async origin =>
    {
        await OfferAsync(origin, perSecond: 50, seconds: 10);
        await origin.PassAsync(60_000);
        for (int i = 0; i < _keys; i++) await origin.GetAsync($"{i}");

        (await origin.GetAsync("pine")).ShouldBe(new Reply("nut", 400));
    });

    private static void Run(Func<VirtualOrigin, Task> test) => VirtualOrigin.Run(
        nodes: 1, group => (group.MaxConcurrentLoads, group.RefreshAfter) = (Limit, TimeSpan.FromMinutes(1)), test);

    private Task<Reply[]> BurstAsync(VirtualOrigin origin, int count) =>
        Task.WhenAll(Enumerable.Range(0, count).Select(_ => origin.GetAsync($"{_keys++}")));

    private async Task<Reply[]> OfferAsync(
        VirtualOrigin origin, double perSecond, int seconds, int patience = Timeout.Infinite)
    {
        List<Task<Reply>> replies = [];
        for (int elapsed = 0; elapsed < 1000 * seconds; elapsed += 10)
        {
            while (replies.Count < perSecond * elapsed / 1000) replies.Add(origin.GetAsync($"{_keys++}", 0, patience));
            await origin.PassAsync(10);
        }

        return await Task.WhenAll(replies);
    }
}
