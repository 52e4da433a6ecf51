using System.Text;
using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Groups;
using Pinyon.Tests.Migration;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.ClientNodes;

/// <summary>Tests the batch loader of the clients X and Y. The members a and b have no loader.</summary>
public sealed class ClientLoaderTests
{
    private const int RefreshAfter = 5_000;
    private const int TimeToLive = 20_000;
    private const int StaleIfError = 30_000;

    private static readonly CacheKey Key = ChangingCluster.KeyOf(("ab", 'a'));
    private static readonly CacheKey[] Keys = [.. ChangingCluster.KeysOf().Take(40)];
    private static readonly LoadResult Failure = LoadResult.Failed("The database is offline.");

    private readonly List<(int KeyCount, bool IsRefresh)> _calls = [];
    private LoadResult _result = Found("old");
    private int _loadMilliseconds = 100;

    public static TheoryData<string> Removals => ["key", "tag", "prefix", "clear"];

    [Fact]
    public void A_batch_needs_one_loader_call_and_one_lease_request_and_store_per_owner() => Run(async cluster =>
    {
        (await GetManyAsync(cluster, 'X', Keys)).ShouldAllBe(value => value == "old");
        (await GetManyAsync(cluster, 'Y', Keys)).ShouldAllBe(value => value == "old");

        _calls.ShouldBe([(Keys.Length, false)]);
        CountRequests(cluster, PeerOperation.AcquireLoadLease).ShouldBe(1);
        CountRequests(cluster, PeerOperation.SetWithLoadLease).ShouldBe(1);
    });

    [Fact]
    public void A_large_batch_is_loaded_in_calls_of_256_keys() => Run(async cluster =>
    {
        await GetManyAsync(cluster, 'X', [.. ChangingCluster.KeysOf().Take(300)]);

        _calls.ShouldBe([(256, false), (44, false)]);
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Overlapping_slow_batches_load_each_key_once(bool isConnected) => Run(async cluster =>
    {
        if (!isConnected) await DisconnectAsync(cluster);
        _loadMilliseconds = 2_500;

        string?[][] batches = await Task.WhenAll(
            GetManyAsync(cluster, 'X', [.. Keys[..30], Keys[0]]), GetManyAsync(cluster, 'X', Keys[10..]));

        batches.SelectMany(batch => batch).ShouldAllBe(value => value == "old");
        _calls.Count.ShouldBe(2);
        _calls.Sum(call => call.KeyCount).ShouldBe(Keys.Length);
    });

    [Fact]
    public void A_hanging_load_fails_only_its_own_key_in_the_batch_of_another_client() => Run(async cluster =>
    {
        _loadMilliseconds = 60_000;
        Task<string?> hanging = GetAsync(cluster, 'Y');
        await cluster.PassAsync(10);
        _loadMilliseconds = 100;
        TimeSpan start = cluster.Time.Elapsed;

        IReadOnlyList<BatchGetResult> results = await cluster.UsersOn('X').GetManyAsync(Keys);

        results.Count(result => result.Error is null && ChangingCluster.TextOf(result.Entry) == "old")
            .ShouldBe(Keys.Length - 1);
        (cluster.Time.Elapsed - start).ShouldBeLessThanOrEqualTo(Deployment.UsersWith().LoadTimeout);
        await Assert.ThrowsAsync<CacheException>(() => hanging);
    });

    [Theory]
    [InlineData(false, 1)]
    [InlineData(true, 4)]
    public void Disconnected_callers_share_a_load_unless_it_is_private(bool isPrivate, int loads) =>
        Run(async cluster =>
        {
            await DisconnectAsync(cluster);
            _result = _result with { IsPrivate = isPrivate };
            _loadMilliseconds = 1_700;

            await ShouldReadAsync(cluster, "XXXX", "old");

            _calls.Count.ShouldBe(loads);
        });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_read_after_a_removal_joins_no_load_of_an_earlier_outage(bool isConnected) => Run(async cluster =>
    {
        await DisconnectAsync(cluster);
        _loadMilliseconds = 9_000;
        Task<string?> earlier = GetAsync(cluster, 'X');
        await cluster.PassAsync(10);
        cluster.SetLinks("X", "ab", InProcessLinkState.Up);
        await cluster.PassAsync(2_990);

        _result = Found("new");
        _loadMilliseconds = 100;
        await RemoveAsync(cluster, "key");
        if (!isConnected) await DisconnectAsync(cluster);

        earlier.IsCompleted.ShouldBeFalse();
        await ShouldReadAsync(cluster, "X", "new");
        (await earlier).ShouldBe("old");
    });

    [Theory]
    [InlineData(1)]
    [InlineData(200_000)]
    public void One_client_refreshes_a_value_while_all_read_the_old_value(int length) => Run(async cluster =>
    {
        string old = new('o', length);
        _result = Found(old);
        await LoadAndAgeAsync(cluster, RefreshAfter, Found("new"));

        await ShouldReadAsync(cluster, "XYXY", old);
        await cluster.PassAsync(50);
        int leaseRequests = CountRequests(cluster, PeerOperation.AcquireLoadLease);
        await ShouldReadAsync(cluster, "XY", old);
        await cluster.PassAsync(100);

        await ShouldReadAsync(cluster, "XY", "new");
        _calls.ShouldBe([(1, true)]);
        CountRequests(cluster, PeerOperation.AcquireLoadLease).ShouldBe(leaseRequests);
    });

    [Fact]
    public void A_client_that_is_disconnected_while_it_requests_a_lease_still_loads() => Run(async cluster =>
    {
        cluster.Transport.BeforeDelivery = async (_, request) =>
        {
            if (request.Operation is not PeerOperation.AcquireLoadLease) return;
            await DisconnectAsync(cluster);
            throw new PeerException(PeerFailure.Unreachable, "The connection has closed.");
        };

        await ShouldReadAsync(cluster, "X", "old");
    });

    [Fact]
    public void A_batch_is_refreshed_in_one_call() => Run(async cluster =>
    {
        await GetManyAsync(cluster, 'X', Keys);
        await LoadAndAgeAsync(cluster, RefreshAfter, Found("new"));

        (await GetManyAsync(cluster, 'Y', Keys)).ShouldAllBe(value => value == "old");
        await cluster.PassAsync(200);

        (await GetManyAsync(cluster, 'X', Keys)).ShouldAllBe(value => value == "new");
        _calls.ShouldBe([(Keys.Length, true)]);
    });

    [Theory]
    [InlineData("not found")]
    [InlineData("uncacheable")]
    [InlineData("too large")]
    public void A_refresh_without_a_value_to_store_removes_the_old_value(string kind) => Run(async cluster =>
    {
        await LoadAndAgeAsync(cluster, RefreshAfter, kind switch
        {
            "not found" => LoadResult.NotFound,
            "uncacheable" => Found("new") with { IsCacheable = false },
            _ => LoadResult.Found(new byte[17 << 20]),
        });

        await ShouldReadAsync(cluster, "X", "old");
        await cluster.PassAsync(1_000);

        (await cluster.UsersOn('Y').GetIfPresentAsync(Key)).ShouldBeNull();
        await cluster.StopAsync('a');
        (await cluster.UsersOn('Y').GetIfPresentAsync(Key)).ShouldBeNull();
    });

    [Theory]
    [MemberData(nameof(Removals))]
    public void A_read_after_a_removal_does_not_get_the_result_of_an_earlier_refresh(string kind) =>
        Run(async cluster =>
        {
            await LoadAndAgeAsync(cluster, RefreshAfter, Found("old"));
            await GetAsync(cluster, 'X');
            await cluster.PassAsync(10);

            _result = Found("new");
            await RemoveAsync(cluster, kind);

            await ShouldReadAsync(cluster, "XY", "new");
        });

    [Theory]
    [InlineData(RefreshAfter)]
    [InlineData(TimeToLive)]
    public void Clients_back_off_together_and_read_the_old_value_until_the_origin_recovers(int age) =>
        Run(async cluster =>
        {
            await LoadAndAgeAsync(cluster, age, Failure);

            for (int i = 0; i < 5; i++)
            {
                await ShouldReadAsync(cluster, "XYXY", "old");
                await cluster.PassAsync(150);
            }

            _calls.Count.ShouldBe(1);
            await LoadAndAgeAsync(cluster, 1_000, Found("new"));
            await LoadAndAgeAsync(cluster, 200, Found("newer"));
            await ShouldReadAsync(cluster, "XY", "new");
            await cluster.PassAsync(TimeToLive);
            await ShouldReadAsync(cluster, "XY", "newer");
        });

    [Theory]
    [InlineData(1)]
    [InlineData(200_000)]
    public void An_expired_value_is_served_only_for_its_stale_period(int length) => Run(async cluster =>
    {
        _result = LoadResult.Found(new byte[length]);
        await LoadAndAgeAsync(cluster, TimeToLive, Failure);
        (await cluster.UsersOn('Y').GetIfPresentAsync(Key)).ShouldBeNull();

        CacheEntry entry = (await cluster.UsersOn('Y').GetAsync(Key)).ShouldNotBeNull();

        (entry.IsStale, entry.Bytes.Length).ShouldBe((true, length));
        (await cluster.UsersOn('Y').GetManyAsync([Key], maxBytes: 10))[0].OmittedLength
            .ShouldBe(length > 10 ? length : 0);
        await cluster.PassAsync(StaleIfError);
        await Assert.ThrowsAsync<CacheException>(() => GetAsync(cluster, 'X'));
    });

    [Theory]
    [InlineData(RefreshAfter)]
    [InlineData(TimeToLive)]
    public void A_refused_refresh_or_reload_removes_the_old_value(int age) => Run(async cluster =>
    {
        await LoadAndAgeAsync(cluster, age, LoadResult.Refused("forbidden"));
        if (age < TimeToLive) await ShouldReadAsync(cluster, "X", "old");
        else await Assert.ThrowsAsync<CacheException>(() => GetAsync(cluster, 'X'));
        await cluster.PassAsync(1_000);

        _result = Failure;

        await Assert.ThrowsAsync<CacheException>(() => GetAsync(cluster, 'Y'));
    });

    [Fact]
    public void Only_the_first_readers_of_stale_values_wait_for_a_hanging_origin() => Run(async cluster =>
    {
        await GetManyAsync(cluster, 'X', Keys);
        await LoadAndAgeAsync(cluster, TimeToLive, Found("new"));
        _loadMilliseconds = 60_000;

        string?[][] batches = await Task.WhenAll("XY".Select(name => GetManyAsync(cluster, name, Keys)));
        TimeSpan start = cluster.Time.Elapsed;
        await ShouldReadAsync(cluster, "XY", "old");

        batches.SelectMany(batch => batch).ShouldAllBe(value => value == "old");
        cluster.Time.Elapsed.ShouldBe(start);
    });

    [Theory]
    [MemberData(nameof(Removals))]
    public void A_value_that_is_removed_during_a_failing_load_is_not_served_stale(string kind) => Run(async cluster =>
    {
        await LoadAndAgeAsync(cluster, TimeToLive, Failure);
        Task<string?> read = GetAsync(cluster, 'Y');
        await cluster.PassAsync(10);

        await RemoveAsync(cluster, kind);

        (await Assert.ThrowsAsync<CacheException>(() => read)).Failure.ShouldBe(CacheFailure.LoadFailed);
        await Assert.ThrowsAsync<CacheException>(() => GetAsync(cluster, 'X'));
    });

    [Fact]
    public void A_value_that_expires_at_once_is_reloaded_concurrently_and_kept_for_errors() => Run(async cluster =>
    {
        _result = _result with { TimeToLive = TimeSpan.Zero, StaleIfError = TimeSpan.FromMinutes(1) };
        _loadMilliseconds = 1_000;
        await ShouldReadAsync(cluster, "XYXYXY", "old");
        _calls.Count.ShouldBe(6);

        _result = Failure;

        await ShouldReadAsync(cluster, "X", "old");
    });

    private static LoadResult Found(string text) =>
        LoadResult.Found(Encoding.ASCII.GetBytes(text)) with { Tags = ["tag"] };

    private static async Task<string?> GetAsync(ChangingCluster cluster, char name) =>
        ChangingCluster.TextOf(await cluster.UsersOn(name).GetAsync(Key));

    private static async Task<string?[]> GetManyAsync(ChangingCluster cluster, char name, CacheKey[] keys) =>
        [.. (await cluster.UsersOn(name).GetManyAsync(keys)).Select(result => ChangingCluster.TextOf(result.Entry))];

    private static async Task ShouldReadAsync(ChangingCluster cluster, string readers, string expected) =>
        (await Task.WhenAll(readers.Select(name => GetAsync(cluster, name)))).ShouldAllBe(value => value == expected);

    private static int CountRequests(ChangingCluster cluster, PeerOperation operation) =>
        cluster.Transport.GetRequestCount(TestCluster.MemberNamed("a"), operation);

    private static async Task DisconnectAsync(ChangingCluster cluster)
    {
        cluster.SetLinks("X", "ab", InProcessLinkState.Refused);
        await Assert.ThrowsAsync<CacheException>(() => cluster.GetAsync('X', Key));
    }

    private static Task RemoveAsync(ChangingCluster cluster, string kind) => kind switch
    {
        "key" => cluster.UsersOn('X').RemoveAsync(Key).AsTask(),
        "tag" => cluster.UsersOn('X').RemoveByTagAsync("tag").AsTask(),
        "prefix" => cluster.UsersOn('X').RemoveByPrefixAsync("key-").AsTask(),
        _ => cluster.UsersOn('X').ClearAsync().AsTask(),
    };

    private async Task LoadAndAgeAsync(ChangingCluster cluster, int milliseconds, LoadResult nextResult)
    {
        await GetAsync(cluster, 'X');
        await cluster.PassAsync(milliseconds);
        _result = nextResult;
        _calls.Clear();
    }

    private void Run(Func<ChangingCluster, Task> test) => ChangingCluster.Run(
        "ab",
        ChangingCluster.Group(),
        async cluster =>
        {
            GroupOptions users = Deployment.UsersWith();
            users.ReplicaCount = 1;
            users.RefreshAfter = TimeSpan.FromMilliseconds(RefreshAfter);
            users.TimeToLive = TimeSpan.FromMilliseconds(TimeToLive);
            users.StaleIfError = TimeSpan.FromMilliseconds(StaleIfError);
            users.BatchLoader = async (keys, context, _) =>
            {
                _calls.Add((keys.Count, context.IsRefresh));
                LoadResult[] results = [.. Enumerable.Repeat(_result, keys.Count)];
                await cluster.PassAsync(_loadMilliseconds);
                return results;
            };
            foreach (char name in "XY") await cluster.StartAsync(name, "ab", users);
            await test(cluster);
        });
}
