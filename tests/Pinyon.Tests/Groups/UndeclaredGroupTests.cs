using Pinyon.Groups;
using Pinyon.Messages;
using Pinyon.Reports;
using Pinyon.TestKit;
using Pinyon.Tests.Migration;
using static Pinyon.Tests.Groups.Deployment;

namespace Pinyon.Tests.Groups;

/// <summary>Tests the groups that the servers a, b and c store for the clients X and Y.</summary>
public sealed class UndeclaredGroupTests
{
    [Fact]
    public void A_group_declared_by_a_client_survives_all_restarts_until_it_is_empty() => Run(async cluster =>
    {
        var client = new CheckedClient(seed: 1);
        await cluster.StartAsync('X', "abcX", UsersWith());
        await FillAsync(cluster, client, 'X');

        await StopAsync(cluster, 'X', milliseconds: 3 * GroupRegistry.RetentionTime);
        foreach (char name in "abc") await cluster.RestartAsync(name, "abc");
        await cluster.PassAsync(3 * GroupRegistry.RetentionTime);
        await cluster.StartAsync('Y', "abcY", UsersWith());
        await client.VerifyAsync(cluster.UsersOn('Y'));

        await cluster.UsersOn('Y').ClearAsync();
        await StopAsync(cluster, 'Y', GroupDirectory.UnlistedLifetime + GroupRegistry.RetentionTime + 10_000);
        "abc".ShouldAllBe(name => !cluster.StoredGroups(name).Contains(Users));
        await cluster.StartAsync('X', "abcX", UsersWith());
        (await cluster.UsersOn('X').CountAsync()).ShouldBe(0);
    });

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void A_group_removed_by_a_rolling_restart_is_dropped_after_the_retention_time(int replicas) =>
        Run(async cluster =>
        {
            GroupOptions users = UsersWith(group => group.ReplicaCount = replicas);
            foreach (char name in "abc") await cluster.RestartAsync(name, "abc", users);
            await FillAsync(cluster, new CheckedClient(seed: 1), 'a');

            foreach (char name in "abcab")
            {
                await cluster.PassAsync(20_000);
                await cluster.RestartAsync(name, "abc");
            }

            await cluster.PassAsync(GroupRegistry.RetentionTime + 2_000);
            "abc".ShouldAllBe(name => !cluster.StoredGroups(name).Contains(Users));
        });

    [Fact]
    public void An_existing_group_still_stores_large_values_after_groups_are_added() => Run(async cluster =>
    {
        GroupOptions[] added = [.. Enumerable.Range(0, 3).Select(i => new GroupOptions { Name = $"group-{i}" })];
        await cluster.StartAsync('X', "abcX", added);
        var small = new CacheValue(new byte[1]);
        foreach (GroupOptions group in added) await cluster['X'].GetGroup(group.Name).SetAsync("key", small);
        CacheGroup old = cluster['X'].GetGroup(ChangingCluster.Group().Name);

        await old.SetAsync("key", new CacheValue(new byte[12 << 20]));

        (await old.GetAsync("key"))!.Value.Bytes.Length.ShouldBe(12 << 20);
    });

    [Fact]
    public void The_group_of_an_idle_client_is_retained_and_migrates_between_servers() => Run(async cluster =>
    {
        var client = new CheckedClient(seed: 1);
        await cluster.StartAsync('X', "abcX", UsersWith());
        await FillAsync(cluster, client, 'X');

        foreach (char name in "abc") await cluster.RestartAsync(name, "abcX");

        // The new server receives the group from the other servers, before it has heard of the client.
        cluster.Start("d", "abcd");
        foreach (char name in "abcX") cluster.SetAt(name, "abcdX");
        await cluster.PassAsync(5_000);
        cluster.SetAt('d', "abcdX");
        await cluster.PassAsync(3 * GroupRegistry.RetentionTime);

        await client.VerifyAsync(cluster.UsersOn('X'));
    });

    [Theory]
    [InlineData(0, 1)]
    [InlineData(1, 0)]
    [InlineData(2, 1)]
    public void Servers_apply_the_replica_count_of_the_latest_client_deployment(int before, int after) =>
        Run(async cluster =>
        {
            var client = new CheckedClient(seed: 1);
            await cluster.StartAsync('X', "abcX", UsersWith(group => group.ReplicaCount = before));
            await FillAsync(cluster, client, 'X');
            await cluster.StartAsync('Y', "abcXY", UsersWith(group => group.ReplicaCount = after));
            for (int i = 0; i < 200; i++) await client.StepAsync([cluster.UsersOn('X'), cluster.UsersOn('Y')]);
            await cluster.PassAsync(3_000);
            for (int i = 0; i < 200; i++) await client.StepAsync([cluster.UsersOn('X'), cluster.UsersOn('Y')]);

            await cluster.StopAsync('a');
            cluster.Set("bcXY");
            await cluster.PassAsync(2_000);

            int missing = await client.CountMissingAsync(cluster.UsersOn('Y'));
            (missing == 0).ShouldBe(after > 0, $"{missing} keys are missing");
        });

    [Fact]
    public void Servers_apply_the_latest_client_options_or_report_the_difference() => Run(async cluster =>
    {
        await cluster.StartAsync('X', "abcX", UsersWith(group => group.TimeToLive = TimeSpan.FromHours(1)));
        await FillAsync(cluster, new CheckedClient(seed: 1), 'X');
        await StopAsync(cluster, 'X', milliseconds: 0);
        await cluster.StartAsync('Y', "abcY", UsersWith(group =>
        {
            group.TimeToLive = TimeSpan.FromMinutes(1);
            group.MaxEntries = 1_000;
        }));

        await FillAsync(cluster, new CheckedClient(seed: 1), 'Y');
        await cluster.PassAsync(2_000);

        (await cluster.UsersOn('Y').GetAsync("key-1"))!.Value.TimeToLive.ShouldBe(TimeSpan.FromSeconds(58));
        cluster['a'].FindProblem(HealthProblem.Groups)
            .ShouldNotBeNull().ShouldContain("MaxEntries is 0 here and 1000 there");
    });

    [Fact]
    public void Undeclared_groups_beyond_the_limit_are_refused_and_reported() => Run(async cluster =>
    {
        GroupOptions[] groups = [.. Enumerable.Range(0, GroupRegistry.MaxUndeclaredGroups + 1)
            .Select(i => new GroupOptions { Name = $"group-{i}", EnableNearCache = false })];
        await cluster.StartAsync('X', "abcX", groups);
        foreach (GroupOptions group in groups[..^1]) await cluster['X'].GetGroup(group.Name).GetAsync("key");

        CacheException refusal = await Assert.ThrowsAsync<CacheException>(
            () => cluster['X'].GetGroup(groups[^1].Name)
                .GetAsync("key", TestContext.Current.CancellationToken).AsTask());
        await cluster.PassAsync(2_000);

        refusal.Failure.ShouldBe(CacheFailure.NoSuchGroup);
        cluster[cluster['X'].GetOwner("key").Name[0]].FindProblem(HealthProblem.Groups)
            .ShouldNotBeNull().ShouldContain("stores 64 groups");
    });

    [Fact]
    public void Group_announcements_from_nonmembers_are_capped_and_expire() => Run(cluster =>
    {
        var directory = new GroupDirectory();
        var groups = new Dictionary<string, GroupDefinition> { [Users] = new(IsDeclared: true, []) };
        foreach (string name in Enumerable.Range(0, 200).Select(i => $"unlisted-{i}").Prepend("b"))
        {
            directory.Add(new GroupAnnouncement(name, 1, 1, groups), cluster['a'].Views, now: 0);
        }

        directory.GetDefinitions(Users).Count().ShouldBe(GroupDirectory.MaxUnlistedSenders + 1);
        directory.RemoveExpired(cluster['a'].Views, now: GroupDirectory.UnlistedLifetime + 1);
        directory.GetDefinitions(Users).ShouldHaveSingleItem().Sender.Member.ShouldBe("b");
        return Task.CompletedTask;
    });

    [Theory]
    [InlineData('d')]
    [InlineData('X')]
    public void A_node_with_a_different_hash_tag_setting_cannot_join_and_causes_no_loss(char newcomer) =>
        ChangingCluster.Run("abc", UsersWith(), async cluster =>
        {
            var client = new CheckedClient(seed: 1);
            await FillAsync(cluster, client, 'a');

            InvalidOperationException refusal = await Assert.ThrowsAsync<InvalidOperationException>(
                () => cluster.StartAsync(newcomer, $"abc{newcomer}", UsersWith(group => group.UseHashTags = true)));

            refusal.Message.ShouldContain("give the changed group a new name");
            await cluster.PassAsync(2_000);
            (await client.CountMissingAsync(cluster.UsersOn('b'))).ShouldBe(0);
            await StopAsync(cluster, newcomer, milliseconds: 2_000);
            await client.VerifyAsync(cluster.UsersOn('b'));
        });

    [Fact]
    public void A_node_with_a_different_placement_cannot_join() =>
        ChangingCluster.Run("abc", UsersWith(), async cluster =>
        {
            await FillAsync(cluster, new CheckedClient(seed: 1), 'a');
            GroupOptions changed = UsersWith(group => group.Placement = GroupPlacement.SingleOwner);

            InvalidOperationException refusal =
                await Assert.ThrowsAsync<InvalidOperationException>(() => cluster.StartAsync('d', "abcd", changed));

            refusal.Message.ShouldContain("single-owner");
        });

    [Fact]
    public void A_hash_tag_setting_conflict_disables_the_group_on_the_newer_member() =>
        ChangingCluster.Run("a", UsersWith(), async cluster =>
        {
            await cluster.PassAsync(1_000);
            cluster.Groups = [UsersWith(group => group.UseHashTags = true)];
            cluster.Start("b", "b", joins: false);

            await cluster.ChangeAsync("ab");
            await cluster.PassAsync(2_000);

            await Assert.ThrowsAsync<CacheException>(
                () => cluster.UsersOn('b').RemoveAsync("{shop}:1", TestContext.Current.CancellationToken).AsTask());
            cluster['b'].FindProblem(HealthProblem.Groups)
                .ShouldNotBeNull().ShouldContain("UseHashTags on here but off at a");
        });

    [Fact]
    public void Exchanged_settings_cover_every_shared_option_and_tolerate_invalid_values()
    {
        string[] local =
        [
            nameof(GroupOptions.Name), nameof(GroupOptions.BatchLoader), nameof(GroupOptions.IgnoreDependencies),
            nameof(GroupOptions.MergeLoadsBy),
            nameof(GroupOptions.LoaderHandlesQueryFilters),
        ];
        GroupSettings.Compared.Select(setting => setting.Name).Concat(local)
            .ShouldBe(typeof(GroupOptions).GetProperties().Select(property => property.Name), ignoreOrder: true);

        foreach (long value in new[] { long.MinValue, -1, 0, 1, long.MaxValue })
        {
            var definition = new GroupDefinition(IsDeclared: true, [.. GroupSettings.All.Select(_ => value)]);
            GroupSettings.ToOptions(Users, definition).Validate().ShouldBeEmpty();
        }
    }

    private static void Run(Func<ChangingCluster, Task> test) =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), test);

    private static async Task FillAsync(ChangingCluster cluster, CheckedClient client, char name)
    {
        foreach (CacheKey key in CheckedClient.Keys) await client.SetAsync(cluster.UsersOn(name), key);
    }

    private static async Task StopAsync(ChangingCluster cluster, char name, long milliseconds)
    {
        await cluster.StopAsync(name);
        cluster.Set("abc");
        await cluster.PassAsync(milliseconds);
    }
}
