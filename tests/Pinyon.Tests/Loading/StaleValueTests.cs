using Pinyon.Testing.InProcess;
using Pinyon.Tests.Migration;

namespace Pinyon.Tests.Loading;

/// <summary>
/// Tests stale-while-revalidate, soft purges and ETags in a cluster: copies, replicas, migration and running loads.
/// The member a owns the key, and b is its replica.
/// </summary>
public sealed class StaleValueTests
{
    private const int Lifetime = 10_000;

    private static readonly CacheKey Key = ChangingCluster.KeyInOrder("abc");
    private static readonly LoadResult Down = LoadResult.Failed("down");

    private LoadResult _result = ScriptedLoader.Text("old");
    private int _loads;

    [Theory]
    [InlineData(5, 20, 4, "Stale old")]
    [InlineData(5, 20, 19, "Stale old")]
    [InlineData(5, 20, 21, "LoadFailed")]
    [InlineData(20, 5, 19, "Stale old")]
    [InlineData(20, 5, 21, "LoadFailed")]
    [InlineData(20, 20, 21, "LoadFailed")]
    public void Both_stale_periods_count_from_the_expiration_and_survive_a_migration(
        int whileRevalidate, int ifError, int seconds, string expected) => Run(async cluster =>
    {
        _result = _result with
        {
            StaleWhileRevalidate = TimeSpan.FromSeconds(whileRevalidate),
            StaleIfError = TimeSpan.FromSeconds(ifError),
            Validator = "v1",
        };
        await ReadAsync(cluster);
        TimeSpan expiresAt = cluster.Time.Elapsed + TimeSpan.FromMilliseconds(Lifetime);
        _result = Down;
        await cluster.PassAsync(Lifetime + 1_000);

        await cluster['a'].LeaveAsync();
        await cluster.PassAsync((expiresAt - cluster.Time.Elapsed).TotalMilliseconds + (seconds * 1_000));

        (await ReadAsync(cluster)).ShouldBe(expected);
    });

    [Fact]
    public void After_the_stale_while_revalidate_period_a_caller_waits_for_the_load() => Run(async cluster =>
    {
        _result = _result with { StaleWhileRevalidate = TimeSpan.FromSeconds(5) };
        await ReadAsync(cluster);
        _result = ScriptedLoader.Text("new");

        await cluster.PassAsync(Lifetime + 5_000);

        (await ReadAsync(cluster)).ShouldBe("Loaded new");
    });

    [Theory]
    [InlineData("key")]
    [InlineData("tag")]
    [InlineData("purge")]
    public void A_removed_value_is_not_served_while_it_is_revalidated(string removal) => Run(async cluster =>
    {
        _result = _result with { StaleWhileRevalidate = TimeSpan.FromMinutes(10), Tags = ["tag"] };
        await ReadAsync(cluster);
        await cluster.PassAsync(Lifetime);
        (await ReadAsync(cluster)).ShouldBe("Stale old");
        _result = ScriptedLoader.Text("new");

        // The refresh is still running, and will return the old value.
        if (removal is "key") (await cluster.On('c').RemoveAsync(Key)).ShouldBeTrue();
        if (removal is "tag") await cluster.On('c').RemoveByTagAsync("tag");
        if (removal is "purge") (await cluster.On('c').SoftPurgeAsync(Key)).ShouldBeTrue();

        (await ReadAsync(cluster)).ShouldBe("Loaded new");
        await cluster.PassAsync(1_000);
        (await ReadAsync(cluster)).ShouldBe("Hit new");
    });

    [Theory]
    [InlineData(3)]
    [InlineData(200_000)]
    public void A_soft_purge_reaches_copies_and_replicas_and_leaves_a_fallback(int length) => Run(async cluster =>
    {
        string text = new('x', length);
        _result = ScriptedLoader.Text(text) with { Validator = "v1", ContentType = "text/plain", Flags = 7 };
        for (int i = 0; i < 5; i++) await ReadAsync(cluster);
        _result = Down;

        (await cluster.On('b').SoftPurgeAsync(Key)).ShouldBeTrue();

        foreach (char name in "abc") (await cluster.GetAsync(name, Key)).ShouldBeNull();
        cluster.StoredAt('b', Key).ShouldBeNull();
        await cluster.StopAsync('a');
        CacheEntry stale = (await cluster.On('c').GetAsync(Key)).ShouldNotBeNull();
        (stale.Status, stale.ContentType, stale.Flags).ShouldBe((CacheEntryStatus.Stale, "text/plain", 7U));
        ChangingCluster.TextOf(stale).ShouldBe(text);
    });

    [Fact]
    public void A_purged_value_does_not_return_with_an_owner_that_has_missed_the_purge() => Run(
        async cluster =>
        {
            _result = _result with { TimeToLive = Timeout.InfiniteTimeSpan };
            await ReadAsync(cluster);
            await cluster.IsolateAsync('a', "bc");
            await cluster.PassAsync(20_000);
            await ReadAsync(cluster);

            await cluster.On('c').SoftPurgeAsync(Key);
            await cluster.PassAsync(61_000);
            cluster.SetLinks("a", "bc", InProcessLinkState.Up);
            await cluster.PassAsync(10_000);

            foreach (char name in "abc") (await cluster.GetAsync(name, Key)).ShouldBeNull();
        },
        replicas: 0);

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_set_value_whose_expiration_is_postponed_is_not_reloaded_early(bool isForever) => Run(async cluster =>
    {
        await cluster.SetAsync('c', Key, "written");
        var change = new ExpirationChange { TimeToLive = isForever ? ExpirationChange.Never : TimeSpan.FromMinutes(1) };
        await cluster.On('c').ChangeExpirationAsync(Key, change);
        _result = Down;

        await cluster.PassAsync(2 * Lifetime);
        (await ReadAsync(cluster)).ShouldBe("Hit written");
        await cluster.PassAsync(60_000);

        _loads.ShouldBe(0);
        (await ReadAsync(cluster)).ShouldBe(isForever ? "Hit written" : "Stale written");
    });

    [Theory]
    [InlineData(true, "Stale ")]
    [InlineData(false, "LoadFailed")]
    public void An_import_has_a_fallback_but_a_conditional_update_has_none(bool isImport, string expected) => Run(
        async cluster =>
        {
            _result = Down;
            if (!isImport) await cluster.SetAsync('c', Key, "first");

            WriteCondition condition = isImport ? WriteCondition.IfAbsent : WriteCondition.IfPresent;
            await cluster.On('c').TrySetAsync(Key, default, condition);

            await cluster.PassAsync(Lifetime);
            (await ReadAsync(cluster)).ShouldBe(expected);
        });

    [Fact]
    public void A_further_soft_purge_does_not_extend_the_fallback() => Run(async cluster =>
    {
        await ReadAsync(cluster);
        _result = Down;
        await cluster.On('c').SoftPurgeAsync(Key);
        await cluster.PassAsync(59_000);

        (await cluster.On('c').SoftPurgeAsync(Key)).ShouldBeFalse();

        (await ReadAsync(cluster)).ShouldBe("Stale old");
        await cluster.PassAsync(1_000);
        (await ReadAsync(cluster)).ShouldBe("LoadFailed");
    });

    [Fact]
    public void A_soft_purge_deletes_a_value_whose_loader_forbids_a_fallback() => Run(async cluster =>
    {
        _result = _result with { StaleIfError = TimeSpan.Zero, StaleWhileRevalidate = TimeSpan.FromMinutes(10) };
        await ReadAsync(cluster);
        _result = Down;

        (await cluster.On('c').SoftPurgeAsync(Key)).ShouldBeTrue();

        (await ReadAsync(cluster)).ShouldBe("LoadFailed");
    });

    [Fact]
    public void A_soft_purge_keeps_the_tags_and_obeys_its_condition() => Run(async cluster =>
    {
        _result = _result with { Tags = ["tag"], TimeToLive = Timeout.InfiniteTimeSpan };
        ulong version = (await cluster.On('c').GetAsync(Key)).ShouldNotBeNull().Version;
        _result = Down;

        (await cluster.On('c').SoftPurgeAsync(Key, WriteCondition.IfVersion(version - 1))).ShouldBeFalse();
        (await ReadAsync(cluster)).ShouldBe("Hit old");
        (await cluster.On('c').SoftPurgeAsync(Key, WriteCondition.IfVersion(version))).ShouldBeTrue();
        (await ReadAsync(cluster)).ShouldBe("Stale old");
        await cluster.On('c').RemoveByTagAsync("tag");
        (await ReadAsync(cluster)).ShouldBe("LoadFailed");
    });

    [Theory]
    [InlineData(0, null)]
    [InlineData(1e9, null)]
    [InlineData(1e9, "text/plain")]
    public void A_revalidated_entry_has_its_ETag_in_copies_and_in_shared_frames(double hotReads, string? type) => Run(
        async cluster =>
        {
            _result = _result with { Validator = "v1", ContentType = type };
            ulong first = (await cluster.On('c').GetAsync(Key)).ShouldNotBeNull().Version;
            _result = LoadResult.NotModified;
            for (int i = 0; i < 2; i++)
            {
                await cluster.PassAsync(Lifetime);
                (await ReadAsync(cluster)).ShouldBe("Revalidated old");
            }

            for (int i = 0; i < 5; i++)
            {
                CacheEntry entry = (await cluster.On('c').GetManyAsync([Key, Key]))[1].Entry.ShouldNotBeNull();
                (entry.ETagVersion, entry.ContentType).ShouldBe((first, type));
                entry.Version.ShouldBeGreaterThan(first);
            }

            (cluster.On('c').Statistics.NearCache.Hits > 0).ShouldBe(hotReads == 0);
        },
        hotReads);

    [Theory]
    [InlineData("expire")]
    [InlineData("increment")]
    [InlineData("set")]
    public void Every_write_ends_the_ETag_of_a_revalidated_entry(string write) => Run(async cluster =>
    {
        CacheGroup group = cluster.On('c');
        _result = ScriptedLoader.Text("1") with { Validator = "v1" };
        var condition = WriteCondition.IfVersion((await group.GetAsync(Key)).ShouldNotBeNull().Version);
        _result = LoadResult.NotModified;
        await cluster.PassAsync(Lifetime);
        await ReadAsync(cluster);

        var change = new ExpirationChange { TimeToLive = TimeSpan.FromHours(1) };
        if (write is "expire") (await group.ChangeExpirationAsync(Key, change, condition)).IsStored.ShouldBeTrue();
        if (write is "increment") await group.IncrementAsync(Key);
        if (write is "set") (await group.TrySetAsync(Key, default, condition)).IsStored.ShouldBeTrue();

        CacheEntry entry = (await group.GetAsync(Key)).ShouldNotBeNull();
        entry.ETagVersion.ShouldBe(entry.Version);
        (await group.TrySetAsync(Key, default, condition)).IsStored.ShouldBeFalse();
    });

    [Theory]
    [InlineData(3)]
    [InlineData(200_000)]
    public void A_set_value_has_the_groups_fallback_but_a_counter_has_none(int length) => Run(async cluster =>
    {
        _result = Down;
        string text = new('x', length);
        await cluster.SetAsync('c', Key, text);
        await cluster.On('c').IncrementAsync("counter");

        await cluster.PassAsync(Lifetime);

        (await ReadAsync(cluster)).ShouldBe($"Stale {text}");
        Task counter = cluster.On('c').GetAsync("counter", TestContext.Current.CancellationToken).AsTask();
        await Assert.ThrowsAsync<CacheException>(() => counter);
    });

    [Fact]
    public void The_statistics_count_the_outcomes_of_loads_and_no_stale_answer_as_a_hit() => Run(async cluster =>
    {
        LoadResult[] results = [_result with { Validator = "v1" }, LoadResult.NotModified, Down];
        foreach (LoadResult result in results)
        {
            _result = result;
            await cluster.PassAsync(Lifetime);
            await ReadAsync(cluster);
        }

        (await ReadAsync(cluster)).ShouldBe("Stale old");

        GroupStatistics owner = cluster.On('a').Statistics;
        (owner.Gets, owner.Hits, owner.StaleAnswers).ShouldBe((4, 0, 2));
        owner.Loader.ShouldBe(new LoaderStatistics
        {
            Found = 1,
            NotModified = 1,
            Failed = 1,
            Bytes = 3,
            Duration = TimeSpan.FromMilliseconds(100 * _loads),
        });
    });

    [Theory]
    [InlineData(null, null, 60)]
    [InlineData(5, null, 5)]
    [InlineData(-1, null, null)]
    [InlineData(null, 5, null)]
    public void A_loaded_value_lives_for_a_minute_unless_its_group_says_otherwise(
        int? timeToLive, int? refreshAfter, int? expected)
    {
        GroupOptions group = ChangingCluster.Group();
        group.Loader = (_, _, _) => new(_result);
        group.LoadScheduler = new ImmediateScheduler();
        group.JitterRatio = 0;
        group.TimeToLive = timeToLive < 0 ? Timeout.InfiniteTimeSpan : timeToLive * TimeSpan.FromSeconds(1);
        group.RefreshAfter = refreshAfter * TimeSpan.FromSeconds(1);
        ChangingCluster.Run("a", group, async cluster =>
        {
            await cluster.SetAsync('a', "written", "value");

            (await cluster.On('a').GetAsync(Key)).ShouldNotBeNull().TimeToLive
                .ShouldBe(expected * TimeSpan.FromSeconds(1));
            (await cluster.On('a').GetAsync("written")).ShouldNotBeNull().TimeToLive.HasValue.ShouldBe(timeToLive > 0);
        });
    }

    private static async Task<string> ReadAsync(ChangingCluster cluster)
    {
        try
        {
            CacheEntry entry = (await cluster.On('c').GetAsync(Key)).ShouldNotBeNull();
            return $"{entry.Status} {ChangingCluster.TextOf(entry)}";
        }
        catch (CacheException exception)
        {
            return $"{exception.Failure}";
        }
    }

    private void Run(Func<ChangingCluster, Task> test, double hotReads = 0, int replicas = 1)
    {
        ChangingCluster? running = null;
        GroupOptions group = ChangingCluster.Group(replicas, hotReads);
        group.TimeToLive = TimeSpan.FromMilliseconds(Lifetime);
        group.StaleIfError = TimeSpan.FromMinutes(1);
        group.JitterRatio = 0;
        group.LoadScheduler = new ImmediateScheduler();
        group.Loader = async (_, _, _) =>
        {
            LoadResult result = _result;
            await running!.PassAsync(100);
            _loads++;
            return result;
        };
        ChangingCluster.Run("abc", group, cluster => test(running = cluster));
    }
}
