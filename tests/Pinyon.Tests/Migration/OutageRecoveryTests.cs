using Pinyon.Testing.InProcess;
using Pinyon.TestKit;

namespace Pinyon.Tests.Migration;

/// <summary>The cluster restores its replicas after a failure, and an owner that returns loses no write.</summary>
public sealed class OutageRecoveryTests
{
    private static readonly CacheKey[] Keys =
    [
        ChangingCluster.KeyOf(("abc", 'c'), ("ac", 'c')),
        .. Enumerable.Range(0, 1_000).Select(i => new CacheKey($"entry-{i}")),
    ];

    [Theory]
    [InlineData(0)]
    [InlineData(10)]
    [InlineData(30)]
    [InlineData(100)]
    [Trait("Tier", "integration")]
    public void A_leave_loses_nothing_when_another_node_is_killed_meanwhile(int killAfterMilliseconds) =>
        ChangingCluster.Run("abcd", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            foreach (CacheKey key in Keys) await cluster.SetAsync('a', key, "kept");
            cluster.Transport.Latency = () => TimeSpan.FromMilliseconds(5);
            Task leave = cluster['c'].LeaveAsync();
            await cluster.PassAsync(killAfterMilliseconds);

            await cluster.StopAsync('d');
            await leave;
            await cluster.StopAsync('c');

            foreach (CacheKey key in Keys) (await cluster.GetAsync('a', key)).ShouldBe("kept", $"{key}");
        });

    [Theory]
    [InlineData(true, 1_000, true)]
    [InlineData(false, 15_000, true)]
    [InlineData(true, 21_000, false)]
    [InlineData(false, 35_000, false)]
    public void A_member_that_stays_down_in_a_static_list_is_replaced_as_a_replica(
        bool hasExited, int milliseconds, bool isCalled) =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            foreach (CacheKey key in Keys) await cluster.SetAsync('a', key, "kept");
            cluster.SetLinks("c", "ab", hasExited ? InProcessLinkState.Refused : InProcessLinkState.Silent);
            if (isCalled) await Task.WhenAll("ab".Select(name => cluster[name].PingAsync("c")));

            await cluster.PassAsync(milliseconds);

            Keys.ShouldAllBe(key => cluster.StoredAt('a', key) == "kept" && cluster.StoredAt('b', key) == "kept");
        });

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void An_increment_at_a_resumed_owner_builds_on_the_write_of_its_fallback(int replicas) =>
        ChangingCluster.Run("ab", ChangingCluster.Group(replicas), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("ab");
            await cluster.On('a').IncrementAsync(key, 5);
            cluster.Transport.Latency = () => TimeSpan.FromMilliseconds(5);
            cluster.Freeze('a');
            await cluster.SetAsync('b', key, "0");
            await cluster.PassAsync(3_000);

            cluster.Thaw('a');

            (await cluster.On('a').IncrementAsync(key, 1)).ShouldBe(1);
        });

    [Fact]
    public void An_increment_at_a_resumed_owner_waits_only_until_a_frozen_fallback_is_found_down() =>
        ChangingCluster.Run("ab", ChangingCluster.Group(), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("ab");
            cluster.Freeze('a');
            await cluster.PassAsync(3_000);
            cluster.Thaw('a');
            cluster.Freeze('b');
            TimeSpan start = cluster.Time.Elapsed;

            await cluster.On('a').IncrementAsync(key, 1);

            (cluster.Time.Elapsed - start).ShouldBeLessThan(TimeSpan.FromSeconds(1.6));
        });

    [Theory]
    [InlineData("abc")]
    [InlineData("ab")]
    [Trait("Tier", "integration")]
    public void Tombstone_overflow_while_a_member_is_frozen_loses_no_other_key(string listOfOthers) =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), async cluster =>
        {
            await RemoveDuringFreezeAsync(cluster, listOfOthers, removals: 20_000);

            Keys[1..].ShouldAllBe(key => cluster.StoredAt(cluster['a'].GetOwner(key).Name[0], key) == "kept");
            cluster['c'].Statistics.Migration.EntriesDropped.ShouldBe(0);
        });

    [Fact]
    [Trait("Tier", "integration")]
    public void Entries_dropped_after_the_queue_for_a_frozen_member_overflows_are_reported() =>
        ChangingCluster.Run("ac", ChangingCluster.Group(), async cluster =>
        {
            await RemoveDuringFreezeAsync(cluster, "ac", removals: 150_000);

            int lost = Keys.Count(key => cluster.StoredAt(cluster['a'].GetOwner(key).Name[0], key) is null);
            cluster['c'].Statistics.Migration.EntriesDropped.ShouldBe(lost);
            cluster.Log.Texts.ShouldContain(line => line.Contains($"after a member's outage: {lost:N0}."));
        });

    [Fact]
    public void Fallback_writes_survive_a_partition_in_which_the_owner_evicts_tombstones() =>
        ChangingCluster.Run("", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            cluster.MigrationBytesPerSecond = 100_000;
            foreach (char name in "ab") cluster.Start($"{name}", "ab", joins: false);
            CacheKey[] keys = [.. ChangingCluster.KeysOf(("ab", 'a')).Take(1_000)];
            string written = new('n', 1_000);
            foreach (CacheKey key in keys) await cluster.SetAsync('a', key, "old");

            // After a refused connection, both members scan all entries instead of queuing keys.
            cluster.SetLinks("a", "b", InProcessLinkState.Refused);
            foreach (CacheKey key in keys) await cluster.SetAsync('b', key, written);
            await cluster.PassAsync(100);
            for (int i = 0; i < 20_000; i++) await cluster.On('a').RemoveAsync($"gone-{i}");
            cluster.On('a').Statistics.Store.TombstonesDroppedEarly.ShouldBePositive();

            cluster.SetLinks("a", "b", InProcessLinkState.Up);
            await cluster.PassAsync(60_000);

            foreach (char name in "ab") keys.Count(key => cluster.StoredAt(name, key) != written).ShouldBe(0);
        });

    [Theory]
    [InlineData(1_200)]
    [InlineData(3_000)]
    public void A_local_pause_during_a_ping_does_not_mark_the_peer_as_down(int milliseconds) =>
        ChangingCluster.Run("ab", ChangingCluster.Group(), async cluster =>
        {
            cluster.Transport.Latency = () => TimeSpan.FromMilliseconds(5);
            Task<bool> ping = cluster['a'].View.Links.Single().ProbeAsync();
            await cluster.PassAsync(1);
            cluster.Freeze('a');
            await cluster.PassAsync(milliseconds);

            cluster.Thaw('a');

            (await ping).ShouldBeTrue();
        });

    [Fact]
    [Trait("Tier", "integration")]
    public void A_crash_after_an_earlier_freeze_and_many_removals_loses_nothing() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas: 2), async cluster =>
        {
            foreach (CacheKey key in Keys) await cluster.SetAsync('a', key, "kept");
            cluster.Freeze('b');
            await Task.WhenAll("ac".Select(name => cluster[name].PingAsync("b")));
            cluster.Thaw('b');
            await cluster.PassAsync(5_000);
            for (int i = 0; i < 10_000; i++) await cluster.On('a').RemoveAsync($"gone-{i}");
            cluster.On('a').Statistics.Store.TombstonesDroppedEarly.ShouldBePositive();

            await cluster.StopAsync('c');
            await cluster.PassAsync(10_000);

            Keys.Count(key => cluster.StoredAt('a', key) is null || cluster.StoredAt('b', key) is null).ShouldBe(0);
        });

    [Fact]
    public void A_node_that_has_not_joined_does_not_log_that_it_is_importing() =>
        ChangingCluster.Run("a", ChangingCluster.Group(), async cluster =>
        {
            cluster.Start("b", "b", isReady: false);

            await cluster.PassAsync(5_000);

            cluster.Log.Texts.ShouldNotContain(line => line.Contains("importing"));
        });

    [Fact]
    public void A_leaving_node_logs_the_frozen_member_that_it_waits_for() =>
        ChangingCluster.Run("ab", ChangingCluster.Group(), async cluster =>
        {
            cluster.Freeze('b');

            await cluster['a'].LeaveAsync();

            cluster.Log.Texts.ShouldContain(line => line.StartsWith("Member b at b.test:7946 is down"));
            cluster.Thaw('b');
        });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void An_unresponsive_leaving_member_is_logged_only_if_it_still_owns_slots(bool hasHandedOver) =>
        ChangingCluster.Run("a", ChangingCluster.Group(), async cluster =>
        {
            cluster.MigrationBytesPerSecond = 10_000;
            cluster.Start("b", "ab");
            await cluster.ChangeAsync("ab");
            await cluster.PassAsync(3_000);
            foreach (CacheKey key in Keys) await cluster.SetAsync('a', key, new string('x', 1_000));
            Task leave = cluster['b'].LeaveAsync();
            await (hasHandedOver ? leave : cluster.PassAsync(1_000));

            cluster.Freeze('b');
            await cluster['a'].PingAsync("b");

            cluster.Log.Texts.Any(line => line.Contains("b.test:7946 is down")).ShouldBe(!hasHandedOver);
            cluster.Thaw('b');
            await leave;
        });

    // Removes the first key and many others while c is frozen, and checks that the first key stays removed.
    private static async Task RemoveDuringFreezeAsync(ChangingCluster cluster, string listOfOthers, int removals)
    {
        string members = string.Concat(cluster['a'].Members.Select(member => member.Name));
        foreach (CacheKey key in Keys) await cluster.SetAsync('a', key, "kept");
        cluster.Freeze('c');
        foreach (char name in members.Trim('c')) await cluster[name].PingAsync("c");
        foreach (char name in members.Trim('c')) cluster.SetAt(name, listOfOthers);
        await cluster.On('a').RemoveAsync(Keys[0]);
        for (int i = 0; i < removals; i++) await cluster.On('a').RemoveAsync($"gone-{i}");
        cluster.On('a').Statistics.Store.TombstonesDroppedEarly.ShouldBePositive();
        await cluster.PassAsync(8_000);

        cluster.Thaw('c');
        await cluster.ChangeAsync(members);
        await cluster.PassAsync(10_000);

        (await cluster.GetAsync('a', Keys[0])).ShouldBeNull();
    }
}
