using Pinyon.Reports;
using Pinyon.TestKit;
using Pinyon.Tests.Migration;

namespace Pinyon.Tests.Replication;

/// <summary>Tests that replicas never take the space of the only copy of an entry that may not be evicted.</summary>
[Trait("Tier", "integration")]
public sealed class OnlyCopyTests
{
    private const long MemoryBytes = 4 << 20;
    private const int SmallValue = 4_000;
    private const int StreamedValue = 70_000;
    private const int LaterWrites = 20;

    [Theory]
    [InlineData("abc", 60, 1, false)]
    [InlineData("abc", 60, 1, true)]
    [InlineData("abc", 55, 1, false)]
    [InlineData("abcde", 60, 1, false)]
    [InlineData("abcde", 45, 2, false)]
    public void Adding_replicas_that_do_not_fit_loses_no_key_and_is_reported(
        string members, int usedPercent, int replicas, bool hasReplicatedGroup) => Run(async cluster =>
    {
        if (hasReplicatedGroup) cluster.Groups.Add(new GroupOptions { Name = "sessions" });
        int count = await FillAsync(cluster, members, usedPercent, SmallValue);

        await RollAsync(cluster, members, replicas);

        (await cluster.On('a').CountAsync()).ShouldBe(count);
        cluster['a'].FindProblem(HealthProblem.MissingReplicas).ShouldNotBeNull().ShouldContain("do not fit");
        members.ShouldAllBe(name => cluster[name].FindProblem(HealthProblem.UnstoredCopies) == null);
        int writtenCount = await WriteMoreAsync(cluster);
        await cluster.PassAsync(10_000);
        (await cluster.On('a').CountAsync()).ShouldBe(count + writtenCount);
    });

    [Fact]
    public void Replicas_that_fit_are_added() => Run(async cluster =>
    {
        int count = await FillAsync(cluster, "abc", usedPercent: 40, SmallValue);

        await RollAsync(cluster, "abc", replicas: 1);

        "abc".Sum(name => cluster.On(name).Statistics.Entries).ShouldBe(2 * count);
        cluster['a'].FindProblem(HealthProblem.MissingReplicas).ShouldBeNull();
    });

    [Fact]
    public void Missing_replicas_are_added_once_they_fit() => Run(async cluster =>
    {
        int count = await FillAsync(cluster, "abc", usedPercent: 60, SmallValue);
        await RollAsync(cluster, "abc", replicas: 1);

        for (int i = 0; i < count / 2; i++) await cluster.On('a').RemoveAsync($"key{i}");
        await cluster.PassAsync(10_000);

        "abc".Sum(name => cluster.On(name).Statistics.Entries).ShouldBe(2 * (count - (count / 2)));
        cluster['a'].FindProblem(HealthProblem.MissingReplicas).ShouldBeNull();
        (await WriteMoreAsync(cluster)).ShouldBe(LaterWrites);
    });

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void A_quick_rolling_restart_frees_the_slots_that_have_moved_back(int replicas) => Run(async cluster =>
    {
        int count = await FillAsync(cluster, "abc", usedPercent: 70, SmallValue);

        await RollAsync(cluster, "abc", replicas);

        (await cluster.On('a').CountAsync()).ShouldBe(count);
    });

    [Theory]
    [InlineData(SmallValue)]
    [InlineData(StreamedValue)]
    public void A_shrinking_cluster_gives_up_replicas_for_the_entries_of_the_members_that_leave(int length) => Run(
        async cluster =>
        {
            cluster.MemoryBytes = length is SmallValue ? MemoryBytes : 8 * MemoryBytes;
            cluster.Groups.Add(CreateGroup(replicas: 3, "copied"));
            int count = await FillAsync(cluster, "abcd", usedPercent: 78, length);
            int copiedCount = await FillGroupAsync(cluster, "abcd", "copied", usedPercent: 95, SmallValue);

            await LeaveAsync(cluster, 'd');
            await LeaveAsync(cluster, 'c');
            await cluster.PassAsync(10_000);

            (await cluster.On('a').CountAsync()).ShouldBe(count);
            (await cluster['a'].GetGroup("copied").CountAsync()).ShouldBe(copiedCount);
            string.Concat("ab".Select(name => cluster[name].FindProblem(HealthProblem.MissingReplicas)))
                .ShouldContain("do not fit");
        });

    [Fact]
    public void A_replica_that_has_missed_entries_gets_them_before_it_becomes_their_owner() => Run(async cluster =>
    {
        cluster.Groups = [CreateGroup(replicas: 1)];
        cluster.Start("b", "ab", joins: false);
        cluster.MemoryBytes = 4 * MemoryBytes;
        cluster.Start("a", "ab", joins: false);
        CacheKey[] keys = [.. ChangingCluster.KeysOf(("ab", 'a')).Take(1_200)];
        var value = new CacheValue(new byte[SmallValue]);

        // The owner applies all writes before it learns that the replica is full. Removals then make space there.
        await Task.WhenAll(keys.Select(key => cluster.On('a').SetAsync(key, value).AsTask()));
        cluster.On('b').Statistics.UnstoredCopies.ShouldBePositive();
        foreach (CacheKey key in keys[..600]) await cluster.On('a').RemoveAsync(key);
        await LeaveAsync(cluster, 'a');

        (await cluster.On('b').CountAsync()).ShouldBe(600);
    });

    [Fact]
    public void A_leave_ends_if_the_entries_do_not_fit_even_without_replicas() => Run(async cluster =>
    {
        int count = await FillAsync(cluster, "ab", usedPercent: 80, SmallValue);

        await cluster['a'].LeaveAsync();

        cluster['a'].View.States.Served.IsEmpty.ShouldBeTrue();
        (await cluster.On('b').CountAsync()).ShouldBe(count - cluster.On('b').Statistics.UnstoredCopies);
        cluster['b'].FindProblem(HealthProblem.UnstoredCopies).ShouldNotBeNull();
    });

    private static void Run(Func<ChangingCluster, Task> test) =>
        ChangingCluster.Run("", CreateGroup(replicas: 0), cluster =>
        {
            cluster.MemoryBytes = MemoryBytes;
            return test(cluster);
        });

    private static GroupOptions CreateGroup(int replicas, string name = PinyonNodeOptions.DefaultGroup) => new()
    {
        Name = name,
        ReplicaCount = replicas,
        EvictionScope = EvictionScope.Volatile,
        CapacityShare = 20,
    };

    /// <summary>Starts the members, and fills their first group.</summary>
    private static Task<int> FillAsync(ChangingCluster cluster, string members, int usedPercent, int length)
    {
        foreach (char name in members) cluster.Start($"{name}", members, joins: false);
        return FillGroupAsync(cluster, members, PinyonNodeOptions.DefaultGroup, usedPercent, length);
    }

    /// <summary>Fills a part of a group's limit on unevictable entries, and returns the number of keys.</summary>
    private static async Task<int> FillGroupAsync(
        ChangingCluster cluster, string members, string group, int usedPercent, int length)
    {
        CacheGroup[] parts = [.. members.Select(name => cluster[name].GetGroup(group))];
        var value = new CacheValue(new byte[length]);
        long bytes = parts.Sum(part => part.Statistics.MaxUnevictableBytes) / 100 * usedPercent;
        int count = 0;
        while (parts.Sum(part => part.Statistics.UnevictableBytes) < bytes)
        {
            for (int i = 0; i < 5; i++) await parts[0].SetAsync($"key{count++}", value);
        }

        await cluster.PassAsync(2_000);
        return count;
    }

    /// <summary>Writes new keys, and returns how many were not refused for lack of memory.</summary>
    private static async Task<int> WriteMoreAsync(ChangingCluster cluster)
    {
        int count = LaterWrites;
        for (int i = 0; i < LaterWrites; i++)
        {
            try
            {
                await cluster.SetAsync('a', $"later{i}", "value");
            }
            catch (CacheException exception) when (exception.Failure is CacheFailure.OutOfMemory)
            {
                count--;
            }
        }

        return count;
    }

    private static async Task RollAsync(ChangingCluster cluster, string members, int replicas)
    {
        cluster.Groups = [CreateGroup(replicas), .. cluster.Groups.Skip(1)];
        foreach (char name in members)
        {
            await LeaveAsync(cluster, name);
            await cluster.StartUntilReadyAsync(name, members);
        }

        await cluster.PassAsync(10_000);
    }

    private static async Task LeaveAsync(ChangingCluster cluster, char name)
    {
        await cluster[name].LeaveAsync();
        await cluster.StopAsync(name);
        await cluster.PassAsync(100);
    }
}
