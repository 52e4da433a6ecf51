using Pinyon.Reports;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Migration;

namespace Pinyon.Tests.Loading;

/// <summary>
/// A deployment changes the origin from blue to green. Each origin confirms any validator, as two servers do whose
/// files have the same age and length.
/// </summary>
public sealed class OriginChangeTests
{
    private static readonly CacheKey[] Keys = [.. ChangingCluster.KeysOf().Take(30)];
    private static readonly CacheKey Key = ChangingCluster.KeyOf(("ab", 'a'));

    private readonly List<(string Origin, string? Validator)> _loads = [];
    private LoadResult? _result;

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void A_rolling_restart_leaves_no_value_of_the_old_origin(int replicas) =>
        ChangingCluster.Run("abc", CreateGroup("blue", replicas: replicas), async cluster =>
        {
            for (int i = 0; i < 3; i++) (await ReadAllAsync(cluster, 'b')).ShouldAllBe(value => value == "blue");

            foreach (char name in "abc")
            {
                await RestartAsync(cluster, name, "abc", CreateGroup("green", replicas: replicas));

                // Members with different origins do not replace each other's values.
                foreach (char reader in "abc") await ReadAllAsync(cluster, reader);
                _loads.Clear();
                foreach (char reader in "abc") await ReadAllAsync(cluster, reader);
                _loads.ShouldBeEmpty();
            }

            foreach (char name in "abc") (await ReadAllAsync(cluster, name)).ShouldAllBe(value => value == "green");
        });

    [Fact]
    public void Another_origins_entry_is_neither_a_fallback_nor_listed_nor_revalidated() =>
        ChangingCluster.Run("ab", CreateGroup("blue"), async cluster =>
        {
            await cluster.On('b').GetAsync(Key);
            await RestartAsync(cluster, 'a', "ab", CreateGroup("green"));
            _result = LoadResult.Failed("down");

            Task read = cluster.On('b').GetAsync(Key, TestContext.Current.CancellationToken).AsTask();
            await Assert.ThrowsAsync<CacheException>(() => read);

            _loads[^1].ShouldBe(("green", null));
            (await cluster.GetAsync('b', Key)).ShouldBeNull();
            (await cluster.On('b').CountAsync()).ShouldBe(0);
            (await cluster.On('b').ScanAllAsync().ToListAsync()).ShouldBeEmpty();
        });

    [Fact]
    public void Another_origins_entry_is_not_passed_on_to_a_member_that_would_serve_it() =>
        ChangingCluster.Run("ab", CreateGroup("blue"), async cluster =>
        {
            await cluster.On('b').GetAsync(Key);
            await RestartAsync(cluster, 'a', "ab", CreateGroup("green"));

            await cluster['a'].LeaveAsync();

            cluster.StoredAt('b', Key).ShouldBeNull();
        });

    [Fact]
    public void Another_origins_not_found_is_a_miss() => ChangingCluster.Run("ab", CreateGroup("blue"), async cluster =>
    {
        _result = LoadResult.NotFound with { TimeToLive = TimeSpan.FromHours(1) };
        await cluster.On('b').GetAsync(Key);
        _result = null;

        await RestartAsync(cluster, 'a', "ab", CreateGroup("green"));

        ChangingCluster.TextOf(await cluster.On('b').GetAsync(Key)).ShouldBe("green");
    });

    [Fact]
    public void An_entry_without_a_stamp_is_served_until_it_expires_and_then_loaded_without_a_validator() =>
        ChangingCluster.Run("ab", CreateGroup("blue", hasVersion: false), async cluster =>
        {
            await cluster.On('b').GetAsync(Key);
            await RestartAsync(cluster, 'a', "ab", CreateGroup("green"));
            ChangingCluster.TextOf(await cluster.On('b').GetAsync(Key)).ShouldBe("blue");

            await cluster.PassAsync(600_000);

            ChangingCluster.TextOf(await cluster.On('b').GetAsync(Key)).ShouldBe("green");
            _loads.ShouldBe([("blue", null), ("green", null)]);
        });

    [Fact]
    public void A_restart_with_the_same_origin_keeps_the_entry_its_validator_and_its_ETag() =>
        ChangingCluster.Run("ab", CreateGroup("blue"), async cluster =>
        {
            CacheEntry first = (await cluster.On('b').GetAsync(Key)).ShouldNotBeNull();
            await cluster.PassAsync(600_000);
            await cluster.On('b').GetAsync(Key);

            await RestartAsync(cluster, 'a', "ab", CreateGroup("blue"));

            CacheEntry moved = (await cluster.On('b').GetAsync(Key)).ShouldNotBeNull();
            (moved.Status, moved.ETagVersion).ShouldBe((CacheEntryStatus.Hit, first.Version));
            await cluster.PassAsync(600_000);
            (await cluster.On('b').GetAsync(Key)).ShouldNotBeNull().Status.ShouldBe(CacheEntryStatus.Revalidated);
        });

    [Fact]
    public void Members_with_different_origins_report_the_difference() =>
        ChangingCluster.Run("ab", CreateGroup("blue"), async cluster =>
        {
            await RestartAsync(cluster, 'a', "ab", CreateGroup("green"));
            await cluster.PassAsync(2_000);

            string problem = cluster['b'].FindProblem(HealthProblem.Groups).ShouldNotBeNull();
            problem.ShouldContain(nameof(GroupOptions.OriginVersion));
            problem.ShouldNotContain("green", customMessage: "members never see each other's identities");
        });

    [Fact]
    public void Servers_without_a_loader_follow_the_origin_of_the_latest_client() =>
        ChangingCluster.Run("ab", ChangingCluster.Group(), async cluster =>
        {
            CacheGroup blue = await ConnectAsync(cluster, 'X', "blue");
            ChangingCluster.TextOf(await blue.GetAsync(Key)).ShouldBe("blue");

            CacheGroup green = await ConnectAsync(cluster, 'Y', "green");

            // The old client's values are useless now, so its callers must not wait for each other in turn.
            CacheEntry?[] old = await Task.WhenAll(Enumerable.Range(0, 50).Select(_ => blue.GetAsync(Key).AsTask()));
            old.ShouldAllBe(entry => ChangingCluster.TextOf(entry) == "blue");
            ChangingCluster.TextOf(await green.GetAsync(Key)).ShouldBe("green");
            (await green.GetAsync(Key)).ShouldNotBeNull().Status.ShouldBe(CacheEntryStatus.Hit);
        });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Servers_invalidate_the_local_copies_when_a_client_or_a_reload_changes_the_origin(bool isReload) =>
        ChangingCluster.Run("ab", ChangingCluster.Group(), async cluster =>
        {
            CacheGroup blue = await ConnectAsync(cluster, 'X', "blue");
            for (int i = 0; i < 5; i++) await blue.GetAsync(Key);
            blue.Statistics.NearCache.Hits.ShouldBeGreaterThan(0);

            if (isReload)
            {
                GroupOptions green = CreateGroup("green");
                green.Name = blue.Name;
                foreach (char server in "ab") cluster[server].Api.Groups.Declare(green).ShouldBeEmpty();
                await cluster.PassAsync(2_000);
            }
            else
            {
                await ConnectAsync(cluster, 'Y', "green");
            }

            // The first read renews the read lease, under which the later ones could use a copy.
            for (int i = 0; i < 5; i++)
            {
                (await blue.GetIfPresentAsync(Key)).ShouldBeNull();
                await cluster.PassAsync(100);
            }
        });

    private async Task<CacheGroup> ConnectAsync(ChangingCluster cluster, char name, string origin)
    {
        GroupOptions group = CreateGroup(origin);
        CacheLoader load = group.Loader!;
        group.Name = "loaded";
        group.Loader = async (key, context, token) =>
        {
            await cluster.PassAsync(200);
            return await load(key, context, token);
        };
        cluster.Groups = [group];
        cluster.Start($"{name}", "ab");
        await cluster[name].JoinAsync();
        await cluster.PassAsync(2_000);
        return cluster[name].GetGroup(group.Name);
    }

    private static async Task RestartAsync(ChangingCluster cluster, char name, string members, GroupOptions group)
    {
        await cluster[name].LeaveAsync();
        await cluster.StopAsync(name);
        cluster.Groups = [group];
        await cluster.StartUntilReadyAsync(name, members);
    }

    private static async Task<string?[]> ReadAllAsync(ChangingCluster cluster, char name) =>
        [.. (await cluster.On(name).GetManyAsync(Keys)).Select(result => ChangingCluster.TextOf(result.Entry))];

    private GroupOptions CreateGroup(string origin, bool hasVersion = true, int replicas = 0)
    {
        GroupOptions group = ChangingCluster.Group(replicas, hotReads: 0);
        group.LoadScheduler = new ImmediateScheduler();
        group.OriginVersion = hasVersion ? origin : null;
        group.TimeToLive = TimeSpan.FromMinutes(10);
        group.StaleIfError = TimeSpan.FromHours(1);
        group.Loader = (_, context, _) =>
        {
            _loads.Add((origin, context.Validator));
            LoadResult found = ScriptedLoader.Text(origin) with { Validator = "v1" };
            return new(_result ?? (context.Validator is null ? found : LoadResult.NotModified));
        };
        return group;
    }
}
