using Pinyon.Messages;
using Pinyon.Replication;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;

namespace Pinyon.Tests.Migration;

/// <summary>A migration obeys its rate limit, reports its progress, and resumes after a failed call.</summary>
public sealed class MigrationThrottleTests
{
    private static readonly CacheKey[] Keys = [.. ChangingCluster.KeysOf(("abc", 'c')).Take(2_000)];

    private static readonly string Value = new('x', 1_000);

    private static GroupOptions WithoutWaitForReplicas =>
        ChangingCluster.Group(replicas: 1).With(group => group.WaitForReplicas = false);

    [Fact]
    public void A_leave_obeys_the_rate_limit_and_reports_progress() =>
        ChangingCluster.Run("ab", ChangingCluster.Group(), async cluster =>
        {
            cluster.MigrationBytesPerSecond = 200_000;
            cluster.Start("c", "abc");
            await cluster.ChangeAsync("abc");
            await cluster.PassAsync(5_000);
            foreach (CacheKey key in Keys) await cluster.SetAsync('c', key, Value);
            TimeSpan start = cluster.Time.Elapsed;

            Task leave = cluster['c'].LeaveAsync();
            await cluster.PassAsync(6_000);

            cluster['c'].Statistics.Migration.SlotsMigrating.ShouldBePositive();
            cluster['c'].Statistics.Migration.Bytes.ShouldBePositive();
            cluster.Log.Texts.ShouldContain(line => line.Contains("Sending to ") && line.Contains("KB so far"));
            await leave;
            (cluster.Time.Elapsed - start).TotalSeconds.ShouldBe(10, tolerance: 0.5);
            foreach (CacheKey key in Keys) (await cluster.GetAsync('a', key)).ShouldBe(Value);
        });

    [Fact]
    public void By_default_migration_is_throttled_for_a_join_but_not_for_a_leave() =>
        ChangingCluster.Run("ab", ChangingCluster.Group(), async cluster =>
        {
            await BeginJoinAsync(cluster);
            await cluster.PassAsync(400);
            cluster['a'].Statistics.Migration.Entries.ShouldBeInRange(3_000, 9_000);
            await cluster.PassAsync(10_000);

            Task leave = cluster['c'].LeaveAsync();
            await cluster.PassAsync(100);
            leave.IsCompletedSuccessfully.ShouldBeTrue();
        });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_join_continues_at_full_speed_once_another_member_is_lost(bool isOffTheList) =>
        ChangingCluster.Run("ab", ChangingCluster.Group(), async cluster =>
        {
            await BeginJoinAsync(cluster);
            await cluster.PassAsync(200);

            await cluster.StopAsync('b');
            await (isOffTheList ? cluster.ChangeAsync("ac") : cluster['a'].PingAsync("b"));
            await cluster.PassAsync(100);

            cluster['a'].Statistics.Migration.Entries.ShouldBe(10_000);
        });

    [Fact]
    public void A_node_that_is_a_member_before_it_starts_receives_each_entry_about_once() =>
        ChangingCluster.Run("ab", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            CacheKey[] keys = [.. ChangingCluster.KeysOf(("ab", 'a'), ("abc", 'c')).Take(1_000)];
            foreach (CacheKey key in keys) await cluster.SetAsync('a', key, "short");
            int migrated = 0;
            cluster.Transport.BeforeDelivery = (to, request) =>
            {
                if (request.Operation is PeerOperation.Replicate && to.Name is "c") migrated += request.Items.Length;
                return new(cluster.PassAsync(1));
            };

            await cluster.ChangeAsync("abc");
            cluster.Start("c", "abc");
            await cluster.PassAsync(10_000);

            migrated.ShouldBeInRange(1_000, 1_200); // a few hot keys are sent first, and again in the scan
        });

    [Fact]
    [Trait("Tier", "integration")]
    public void Slots_return_at_full_speed_to_a_member_that_missed_many_removals() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(hashTags: true), async cluster =>
        {
            CacheKey[] keys = [.. ChangingCluster.KeysOf(("ab", 'a'), ("abc", 'c')).Take(10_000)];
            await cluster.CutOffAsync('c', "ab");
            foreach (char name in "ab") cluster.SetAt(name, "ab");
            cluster.SetAt('c', "c");
            await cluster.PassAsync(70_000);
            foreach (CacheKey key in keys) await cluster.SetAsync('a', key, "short");
            CacheKey[] others = [.. ChangingCluster.KeysOf(("ab", 'a')).Take(40_000)];
            foreach (CacheKey key in others) await cluster.On('a').RemoveAsync($"{{{key}}}gone");

            cluster.SetLinks("c", "ab", InProcessLinkState.Up);
            await cluster.ChangeAsync("abc");
            await cluster.PassAsync(200);

            cluster.On('c').Statistics.Store.Entries.ShouldBe(10_000);
        });

    [Theory]
    [InlineData(0)]
    [InlineData(100)]
    [Trait("Tier", "integration")]
    public void A_join_that_replaces_a_dead_member_is_not_throttled(int millisecondsLater) =>
        ChangingCluster.Run("ab", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            foreach (CacheKey key in ChangingCluster.KeysOf(("ab", 'a'), ("ac", 'c')).Take(10_000))
            {
                await cluster.SetAsync('a', key, "short");
            }

            await cluster.StopAsync('b');
            if (millisecondsLater > 0) await cluster.ChangeAsync("a");
            await cluster.PassAsync(millisecondsLater);
            cluster.Start("c", "ac");
            await cluster.ChangeAsync("ac");
            await cluster.PassAsync(200);

            cluster['a'].Statistics.Migration.Entries.ShouldBe(10_000);
        });

    [Theory]
    [InlineData("c")]
    [InlineData("ac")]   // it was frozen, and has noticed nothing
    public void Slots_owned_by_both_sides_of_a_partition_migrate_at_full_speed(string listOfOwner) =>
        ChangingCluster.Run("ac", ChangingCluster.Group(), async cluster =>
        {
            await cluster.CutOffAsync('a', "c");
            cluster.SetAt('a', "a");
            if (listOfOwner != "ac") cluster.SetAt('c', listOfOwner);
            await cluster.PassAsync(70_000);
            foreach (CacheKey key in ChangingCluster.KeysOf(("ac", 'c')).Take(10_000))
            {
                await cluster.SetAsync('a', key, "short");
            }

            cluster.SetLinks("a", "c", InProcessLinkState.Up);
            cluster.SetAt('a', "ac");
            if (listOfOwner != "ac") cluster.SetAt('c', "ac");
            await cluster.PassAsync(listOfOwner == "ac" ? 700 : 200); // c first waits 500 ms for its earlier ping to a

            cluster.On('c').Statistics.Store.Entries.ShouldBe(10_000);
        });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Tier", "integration")]
    public void Slots_return_at_full_speed_to_a_restarted_node_that_remained_a_member(bool hasNewRunId) =>
        ChangingCluster.Run("ac", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            foreach (CacheKey key in ChangingCluster.KeysOf(("ac", 'c')).Take(10_000))
            {
                await cluster.SetAsync('c', key, "short");
            }

            await cluster['c'].LeaveAsync();
            await cluster.StopAsync('c');
            if (hasNewRunId) cluster.RenewRunId('c');
            await cluster.ChangeAsync("ac");
            await cluster.PassAsync(1);
            cluster.Start("c", "ac");
            await cluster.PassAsync(200);

            cluster['a'].Statistics.Migration.Entries.ShouldBe(10_000);
        });

    [Fact]
    public void A_write_with_asynchronous_replication_does_not_wait_during_a_join() =>
        ChangingCluster.Run("ab", WithoutWaitForReplicas, async cluster =>
        {
            await BeginJoinAsync(cluster);
            await cluster.PassAsync(200);
            cluster.Transport.BeforeDelivery = (to, _) => to.Name is "b" ? new(cluster.PassAsync(100)) : default;
            TimeSpan start = cluster.Time.Elapsed;

            await cluster.SetAsync('a', ChangingCluster.KeyInOrder("abc"), "at once");

            cluster.Time.Elapsed.ShouldBe(start);
            cluster['a'].Statistics.Migration.SlotsMigrating.ShouldBePositive();
        });

    [Fact]
    public void A_join_continues_at_full_speed_after_a_minute_of_throttling() =>
        ChangingCluster.Run("ab", ChangingCluster.Group(), async cluster =>
        {
            int largestCall = 0;
            cluster.Transport.BeforeDelivery = (_, request) =>
            {
                if (request.Operation is not PeerOperation.Replicate) return default;
                largestCall = Math.Max(largestCall, request.Items.Length);
                return new(cluster.PassAsync(1_000));
            };
            await BeginJoinAsync(cluster, valueLength: 800);

            await cluster.PassAsync(58_000);
            largestCall.ShouldBe(SendWindow.MaxThrottledEntries);
            await cluster.PassAsync(5_000);
            largestCall.ShouldBeGreaterThan(SendWindow.MaxThrottledEntries);
        });

    [Fact]
    public void A_joining_node_logs_the_progress_of_a_long_import() =>
        ChangingCluster.Run("ab", ChangingCluster.Group(), async cluster =>
        {
            cluster.Transport.BeforeDelivery = (_, request) =>
                request.Operation is PeerOperation.Replicate ? new(cluster.PassAsync(1_000)) : default;
            await BeginJoinAsync(cluster);

            await cluster.PassAsync(30_000);

            string[] lines = [.. cluster.Log.Texts.Where(line => line.Contains("stored entries: "))];
            lines[..^1].Length.ShouldBeInRange(2, 3);
            lines[..^1].ShouldAllBe(line => line.StartsWith("Importing "));
            lines[^1].ShouldBe("Finished importing slots (stored entries: 10,000).");
        });

    [Fact]
    public void A_leave_sends_at_most_one_window_of_data_to_an_unresponsive_member() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), async cluster =>
        {
            foreach (CacheKey key in Keys) await cluster.SetAsync('c', key, Value + Value + Value + Value);
            (long bytes, var answer) = (0, new TaskCompletionSource());
            cluster.Transport.BeforeDelivery = (to, request) =>
            {
                if (request.Operation is not PeerOperation.Replicate) return default;
                if (to.Name == "a") bytes += request.Items.Sum(item => item.Length);
                return new(answer.Task);
            };

            Task leave = cluster['c'].LeaveAsync();
            await cluster.PassAsync(500);

            bytes.ShouldBeInRange(1 << 20, 2 << 20);
            answer.SetResult();
            await leave;
        });

    [Fact]
    public void Large_hot_entries_respect_the_send_window_during_a_join() =>
        ChangingCluster.Run("ab", ChangingCluster.Group(), async cluster =>
        {
            foreach (CacheKey key in ChangingCluster.KeysOf(("ab", 'a'), ("abc", 'c')).Take(10))
            {
                await cluster.SetAsync('a', key, new string('x', 50_000));
                for (int i = 0; i < 1_000; i++) await cluster.On('a').GetIfPresentAsync(key);
            }

            long bytes = 0;
            var answer = new TaskCompletionSource();
            cluster.Transport.BeforeDelivery = (_, request) =>
            {
                if (request.Operation is not PeerOperation.Replicate) return default;
                bytes += request.Items.Sum(item => item.Length);
                return new(answer.Task);
            };

            cluster.Start("c", "abc");
            await cluster.ChangeAsync("abc");
            await cluster.PassAsync(500);

            bytes.ShouldBe(100_000);
            answer.SetResult();
            await cluster.PassAsync(1_000);
            cluster['a'].Statistics.Migration.Entries.ShouldBe(10);
        });

    [Fact]
    public void A_leave_resumes_where_it_stopped_after_a_connection_failure() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), async cluster =>
        {
            foreach (CacheKey key in Keys) await cluster.SetAsync('c', key, Value);
            (int calls, int arrived) = (0, 0);
            cluster.Transport.BeforeDelivery = (_, request) =>
            {
                if (request.Operation is not PeerOperation.Replicate) return default;
                if (++calls == 2) throw new PeerException(PeerFailure.Unreachable, "The connection was reset.");
                arrived += request.Items.Length;
                return default;
            };

            await cluster['c'].LeaveAsync();

            arrived.ShouldBe(Keys.Length);
            foreach (CacheKey key in Keys) (await cluster.GetAsync('a', key)).ShouldBe(Value);
        });

    /// <summary>Starts migrating 10,000 entries from <c>a</c> to <c>c</c>.</summary>
    private static async Task BeginJoinAsync(ChangingCluster cluster, int valueLength = 5)
    {
        foreach (CacheKey key in ChangingCluster.KeysOf(("ab", 'a'), ("abc", 'c')).Take(10_000))
        {
            await cluster.SetAsync('a', key, Value[..valueLength]);
        }

        cluster.Start("c", "abc");
        await cluster.ChangeAsync("abc");
    }
}
