using Pinyon.Configuration;
using Pinyon.Messages;

namespace Pinyon.Tests.Migration;

/// <summary>A leave lasts as long as it makes progress, and its speed hardly depends on the round trip.</summary>
public sealed class LeaveDurationTests
{
    private static readonly CacheKey[] Keys = [.. ChangingCluster.KeysOf(("ab", 'b')).Take(1_000)];

    private static readonly string Value = new('x', 1_000);

    private static readonly TimeSpan MigrationTimeout = TimeSpan.FromSeconds(3);

    [Fact]
    public void A_leave_that_makes_progress_outlasts_its_timeout_and_loses_nothing() =>
        RunSlowLeave(async (cluster, leave) =>
        {
            await leave;
            await cluster.StopAsync('b');

            foreach (CacheKey key in Keys) (await cluster.GetAsync('a', key)).ShouldBe(Value);
        });

    [Fact]
    public void A_leave_loses_nothing_when_throttling_delays_each_batch_beyond_the_timeout() => RunSlowLeave(
        async (cluster, leave) =>
        {
            await leave;
            await cluster.StopAsync('b');

            foreach (CacheKey key in Keys) (await cluster.GetAsync('a', key)).ShouldBe(Value);
        },
        bytesPerSecond: 15_000);

    [Fact]
    public void A_stalled_leave_times_out_even_while_clients_keep_writing() => RunSlowLeave(async (cluster, leave) =>
    {
        await cluster.PassAsync(5_000);
        RefuseEntries(cluster, request => request.Items.Length > 1);

        (await WriteUntilAsync(cluster, leave)).TotalSeconds.ShouldBeInRange(2.6, 3.7, "a batch also waits 0.6 s");
        cluster.Log.Texts.ShouldContain(line => line.Contains("It made no progress."));
    });

    [Fact]
    public void A_leave_whose_scan_keeps_restarting_ends_after_four_passes() => RunSlowLeave(async (cluster, leave) =>
    {
        // The flush of this write times out after every scan.
        await cluster.PassAsync(100);
        RefuseEntries(cluster, request => request.Items.Length == 1);
        await cluster.SetAsync('b', Keys[0], Value);

        await cluster.PassAsync(35_000);
        leave.IsCompleted.ShouldBeFalse();
        await cluster.PassAsync(15_000);
        leave.IsCompletedSuccessfully.ShouldBeTrue();
    });

    [Theory]
    [InlineData(0, 10_000)]
    [InlineData(1, 10_000)]
    [InlineData(1, 100_000)]
    [Trait("Tier", "integration")]
    public void A_tenfold_round_trip_time_slows_a_leave_by_less_than_50_percent(int replicas, int valueLength)
    {
        TimeSpan near = MeasureLeave(replicas, valueLength, TimeSpan.FromMilliseconds(2));
        TimeSpan far = MeasureLeave(replicas, valueLength, TimeSpan.FromMilliseconds(20));

        far.ShouldBeLessThan(1.5 * near);
    }

    [Fact]
    public void A_leaving_node_with_little_memory_shares_one_send_window_among_all_targets() =>
        ChangingCluster.Run("ab", ChangingCluster.Group(), async cluster =>
        {
            cluster.MemoryPlan = MemoryPlan.Largest with { WorkingBytes = MemoryPlan.MinWorkingBytes };
            await JoinAsync(cluster, "c", "abc");
            foreach (CacheKey key in ChangingCluster.KeysOf(("abc", 'c')).Take(5_000))
            {
                await cluster.SetAsync('c', key, Value);
            }

            long bytes = 0;
            cluster.Transport.BeforeDelivery = async (_, request) =>
            {
                bytes += request.Items.Sum(item => item.Length);
                await cluster.PassAsync(100);
                bytes -= request.Items.Sum(item => item.Length);
            };

            for (Task leave = cluster['c'].LeaveAsync(); !leave.IsCompleted; await cluster.PassAsync(50))
            {
                bytes.ShouldBeLessThan(cluster.MemoryPlan.QueueBytes + (120 << 10));
            }
        });

    // Three nodes have 60 MB of entries, and each can receive 20 MB per second.
    private static TimeSpan MeasureLeave(int replicas, int valueLength, TimeSpan roundTrip)
    {
        TimeSpan duration = default;
        ChangingCluster.Run("", ChangingCluster.Group(replicas), async cluster =>
        {
            cluster.MemoryBytes = 128 << 20;
            foreach (char name in "abc") cluster.Start($"{name}", "abc", joins: false);
            var value = new CacheValue(new byte[valueLength]);
            for (int i = 0; i < 60_000_000 / valueLength; i++) await cluster.On('a').SetAsync($"key-{i}", value);
            Dictionary<string, TimeSpan> busyUntil = [];
            cluster.Transport.BeforeDelivery = (to, request) =>
            {
                TimeSpan now = cluster.Time.Elapsed;
                TimeSpan start = busyUntil.GetValueOrDefault(to.Name) > now ? busyUntil[to.Name] : now;
                busyUntil[to.Name] = start + TimeSpan.FromSeconds(request.Items.Sum(item => item.Length) / 20e6);
                return new(Task.Delay(busyUntil[to.Name] - now + roundTrip, cluster.Time));
            };

            TimeSpan startedAt = cluster.Time.Elapsed;
            await cluster['c'].LeaveAsync();
            duration = cluster.Time.Elapsed - startedAt;
        });
        return duration;
    }

    // Starts a leave of b that needs ten seconds at the default rate.
    private static void RunSlowLeave(Func<ChangingCluster, Task, Task> test, long bytesPerSecond = 100_000) =>
        ChangingCluster.Run("a", ChangingCluster.Group(), async cluster =>
        {
            cluster.MigrationBytesPerSecond = bytesPerSecond;
            await JoinAsync(cluster, "b", "ab");
            foreach (CacheKey key in Keys) await cluster.SetAsync('b', key, Value);
            await test(cluster, cluster['b'].LeaveUntilStalledAsync(MigrationTimeout, CancellationToken.None));
        });

    private static async Task JoinAsync(ChangingCluster cluster, string name, string members)
    {
        cluster.Start(name, members);
        await cluster.ChangeAsync(members);
        await cluster.PassAsync(5_000);
    }

    private static void RefuseEntries(ChangingCluster cluster, Func<PeerRequest, bool> isRefused) =>
        cluster.Transport.BeforeDelivery = (_, request) =>
            request.Operation is PeerOperation.Replicate && isRefused(request)
                ? throw new PeerException(PeerFailure.Busy, "The member is busy.")
                : default;

    private static async Task<TimeSpan> WriteUntilAsync(ChangingCluster cluster, Task leave)
    {
        TimeSpan start = cluster.Time.Elapsed;
        while (!leave.IsCompleted)
        {
            await cluster.SetAsync('b', Keys[0], Value);
            await cluster.PassAsync(100);
        }

        return cluster.Time.Elapsed - start;
    }
}
