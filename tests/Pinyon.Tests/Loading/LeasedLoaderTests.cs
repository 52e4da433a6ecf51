using Pinyon.Messages;
using Pinyon.Tests.Migration;
using static Pinyon.Tests.Groups.Deployment;

namespace Pinyon.Tests.Loading;

/// <summary>Tests loads by the callers b and c, for keys that a owns. Only b and c have a loader.</summary>
public sealed class LeasedLoaderTests
{
    private static readonly CacheKey[] Keys = [.. ChangingCluster.KeysOf(("abc", 'a')).Take(20)];

    private LoadResult _result = LoadResult.Found("loaded"u8.ToArray());
    private int _loadMilliseconds = 100;
    private int _loads;

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_key_requested_by_many_callers_is_loaded_once(bool exists) => Run(async cluster =>
    {
        if (!exists) _result = LoadResult.NotFound;

        string?[] values = await Task.WhenAll("bcbcbc".Select(name => GetAsync(cluster, name)));

        values.Append(await GetAsync(cluster, 'b')).ShouldAllBe(value => value == (exists ? "loaded" : null));
        _loads.ShouldBe(1);
        (await cluster.UsersOn('b').CountAsync()).ShouldBe(exists ? 1 : 0);
    });

    [Fact]
    public void Overlapping_batches_load_each_key_once() => Run(async cluster =>
    {
        _result = LoadResult.Found(new byte[100_000]);

        IReadOnlyList<BatchGetResult>[] batches = await Task.WhenAll(
            cluster.UsersOn('b').GetManyAsync(Keys).AsTask(),
            cluster.UsersOn('c').GetManyAsync([.. Enumerable.Reverse(Keys)]).AsTask());

        batches.SelectMany(batch => batch).ShouldAllBe(result => result.Entry!.Value.Bytes.Length == 100_000);
        _loads.ShouldBe(Keys.Length);
    });

    [Fact]
    public void A_large_batch_loads_at_most_256_keys_at_a_time() => Run(async cluster =>
    {
        CacheKey[] keys = [.. ChangingCluster.KeysOf(("abc", 'a')).Take(300)];

        Task batch = cluster.UsersOn('b').GetManyAsync(keys).AsTask();
        await cluster.PassAsync(_loadMilliseconds / 2);
        _loads.ShouldBe(256);

        await batch;
        _loads.ShouldBe(keys.Length);
    });

    [Fact]
    public void Range_reads_of_a_loading_key_get_their_range_and_the_content_type() => Run(async cluster =>
    {
        _result = LoadResult.Found(new byte[100_000]) with { ContentType = "image/png" };

        Task<CacheEntryStream?>[] opened =
            [.. "bc".Select(name => cluster.UsersOn(name).OpenReadAsync(Keys[0], ^10).AsTask())];
        IReadOnlyList<BatchGetResult> batch = await cluster.UsersOn('b').GetManyAsync([Keys[1]], maxBytes: 10);

        batch[0].OmittedLength.ShouldBe(100_000);
        foreach (CacheEntryStream? each in await Task.WhenAll(opened))
        {
            await using CacheEntryStream stream = each.ShouldNotBeNull();
            (stream.Position, stream.Length, stream.ContentType).ShouldBe((99_990, 100_000, "image/png"));
        }
    });

    [Fact]
    public void A_write_during_a_load_wins_over_the_loaded_value() => Run(async cluster =>
    {
        Task<string?> load = GetAsync(cluster, 'b');
        await cluster.PassAsync(10);

        await cluster.UsersOn('c').SetAsync(Keys[0], new CacheValue("written"u8.ToArray()));

        await load;
        (await GetAsync(cluster, 'b')).ShouldBe("written");
    });

    [Fact]
    public void All_callers_wait_for_a_load_that_outlasts_the_request_timeout() => Run(async cluster =>
    {
        _loadMilliseconds = 9_000;

        Task<string?[]> gets = Task.WhenAll("bcb".Select(name => GetAsync(cluster, name)));
        IReadOnlyList<BatchGetResult> batch = await cluster.UsersOn('c').GetManyAsync(Keys[..1]);

        (await gets).Append(ChangingCluster.TextOf(batch[0].Entry)).ShouldAllBe(value => value == "loaded");
        _loads.ShouldBe(1);
    });

    [Fact]
    public void A_caller_loads_a_key_itself_if_the_slow_value_of_another_has_vanished() => Run(async cluster =>
    {
        _loadMilliseconds = 4_000;
        cluster.Transport.BeforeDelivery = async (_, request) =>
        {
            if (request is not { Operation: PeerOperation.Load, Items: [{ IsRepeated: true }] }) return;
            await cluster.UsersOn('b').RemoveAsync(Keys[0]);
        };

        string?[] values = await Task.WhenAll("bc".Select(name => GetAsync(cluster, name)));

        values.ShouldBe(["loaded", "loaded"]);
        _loads.ShouldBe(2);
    });

    [Fact]
    public void The_callers_of_a_hanging_load_fail_at_the_load_timeout() => Run(async cluster =>
    {
        _loadMilliseconds = 60_000;
        long start = cluster.Time.GetTimestamp();

        CacheException[] errors = await Task.WhenAll("bc".Select(name => FailAsync(cluster, name)));

        errors.ShouldAllBe(error => error.Failure == CacheFailure.TimedOut);
        cluster.Time.GetElapsedTime(start).TotalSeconds.ShouldBe(10, tolerance: 0.2);
    });

    [Fact]
    public void A_failed_load_is_reported_and_not_cached() => Run(async cluster =>
    {
        _result = LoadResult.Failed("The database is offline.");
        (await FailAsync(cluster, 'b')).Message.ShouldBe("The database is offline.");

        _result = LoadResult.Found("loaded"u8.ToArray()) with { IsCacheable = false };
        (await GetAsync(cluster, 'c')).ShouldBe("loaded");
        (await cluster.UsersOn('c').GetIfPresentAsync(Keys[0])).ShouldBeNull();
    });

    [Fact]
    public void A_private_result_from_a_slow_origin_is_loaded_for_every_caller() => Run(async cluster =>
    {
        _loadMilliseconds = 7_000;
        _result = _result with { IsPrivate = true };

        await Task.WhenAll("bcbc".Select(name => GetAsync(cluster, name)));

        _loads.ShouldBe(4);
    });

    [Fact]
    public void A_value_that_is_due_for_a_refresh_is_reloaded_in_the_background() => Run(
        async cluster =>
        {
            await GetAsync(cluster, 'b');
            _result = LoadResult.Found("new"u8.ToArray());
            await cluster.PassAsync(2_100);

            (await GetAsync(cluster, 'b')).ShouldBe("loaded");
            await cluster.PassAsync(2 * _loadMilliseconds);
            (await GetAsync(cluster, 'b')).ShouldBe("new");
        },
        refreshAfter: TimeSpan.FromSeconds(2));

    private static async Task<string?> GetAsync(ChangingCluster cluster, char name) =>
        ChangingCluster.TextOf(await cluster.UsersOn(name).GetAsync(Keys[0]));

    private static Task<CacheException> FailAsync(ChangingCluster cluster, char name) =>
        Assert.ThrowsAsync<CacheException>(() => GetAsync(cluster, name));

    private void Run(Func<ChangingCluster, Task> test, TimeSpan? refreshAfter = null) => ChangingCluster.Run(
        "abc",
        ChangingCluster.Group(),
        async cluster =>
        {
            GroupOptions users = UsersWith(group => group.Loader = async (_, _, _) =>
            {
                _loads++;
                await cluster.PassAsync(_loadMilliseconds);
                return _result;
            });
            users.RefreshAfter = refreshAfter;
            foreach (char name in "bc") await cluster.RestartAsync(name, "abc", users);
            await test(cluster);
        });
}
