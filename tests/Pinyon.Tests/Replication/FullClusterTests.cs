using Pinyon.Tests.Migration;
using Pinyon.Tests.Procedures;

namespace Pinyon.Tests.Replication;

/// <summary>Fills groups that have a replica and evict nothing, and checks that acknowledged keys survive.</summary>
[Trait("Tier", "integration")]
public sealed class FullClusterTests
{
    private const string Members = "abc";
    private const int MemoryBytes = 4 << 20;

    private static readonly CacheValue Value = new(new byte[1_000]);

    public static TheoryData<string, bool> Layouts => new MatrixTheoryData<string, bool>(
        ["sharded", "single", "sharded sharded", "single single", "sharded single", "single sharded"], [false, true]);

    [Theory]
    [MemberData(nameof(Layouts))]
    public void A_full_cluster_loses_no_key_when_a_node_is_killed(string placements, bool fillsInTurn)
    {
        foreach (char victim in Members)
        {
            Run(placements, async cluster =>
            {
                long count = await FillAsync(cluster, fillsInTurn);

                await cluster.StopAsync(victim);
                await cluster.PassAsync(15_000);

                (await CountAsync(cluster, Members.First(name => name != victim))).ShouldBe(count);
            });
        }
    }

    [Theory]
    [MemberData(nameof(Layouts))]
    public void A_full_cluster_loses_no_key_when_each_node_restarts_in_turn(string placements, bool fillsInTurn) =>
        Run(placements, async cluster =>
        {
            long count = await FillAsync(cluster, fillsInTurn);

            foreach (char name in Members + Members)
            {
                await cluster[name].LeaveAsync();
                await cluster.StopAsync(name);
                await cluster.PassAsync(100);
                await cluster.StartUntilReadyAsync(name, Members);
            }

            (await CountAsync(cluster, 'a')).ShouldBe(count);
            await cluster.StopAsync('a');
            await cluster.PassAsync(15_000);
            (await CountAsync(cluster, 'b')).ShouldBe(count);
        });

    [Theory]
    [InlineData("abc")]
    [InlineData("abcdefg")]
    public void Clients_that_keep_writing_do_not_take_the_space_of_a_restarted_nodes_replicas(string members) => Run(
        "sharded",
        async cluster =>
        {
            long count = await FillAsync(cluster, fillsInTurn: true);
            var largeValue = new CacheValue(new byte[10_000]);
            int next = 0;

            foreach (char name in members)
            {
                await cluster[name].LeaveAsync();
                await cluster.StopAsync(name);
                CacheGroup group = cluster.On(members.First(other => other != name));
                for (Task ready = cluster.StartUntilReadyAsync(name, members); !ready.IsCompleted;)
                {
                    if (await TrySetAsync(group, $"later{next++}", largeValue)) count++;
                    await cluster.PassAsync(1);
                }
            }

            (await CountAsync(cluster, 'a')).ShouldBe(count);
        },
        members);

    [Fact]
    public void A_clear_makes_the_slots_of_a_full_replica_writable_again() => RunWithSmallReplica(async cluster =>
    {
        await FillSlotAsync(cluster, Value);

        await cluster.On('a').ClearAsync();
        await cluster.PassAsync(200);

        (await TrySetAsync(cluster.On('a'), KeyOnB(0), Value)).ShouldBeTrue();
    });

    [Theory]
    [InlineData(1)]
    [InlineData(100)]
    [InlineData(70_000)]
    public void A_smaller_replica_has_every_acknowledged_value(int length) => RunWithSmallReplica(async cluster =>
    {
        int count = await FillSlotAsync(cluster, new CacheValue(new byte[length]));

        cluster.On('b').Statistics.Entries.ShouldBe(count);
        cluster.On('a').Statistics.Entries.ShouldBe(count);
    });

    [Fact]
    public void A_full_replica_stops_only_the_growth_of_its_own_slots() => RunWithSmallReplica(async cluster =>
    {
        await FillSlotAsync(cluster, Value);
        CacheGroup group = cluster.On('a');

        (await TrySetAsync(group, KeyOnB(0), new CacheValue(new byte[2_000]))).ShouldBeFalse();
        (await group.GetIfPresentAsync(KeyOnB(0))).ShouldNotBeNull().Bytes.Length.ShouldBe(1_000);
        (await TrySetAsync(group, KeyOnB(0), Value)).ShouldBeTrue();
        (await TrySetAsync(group, ChangingCluster.KeyInOrder("acb"), Value)).ShouldBeTrue();
    });

    [Fact]
    public void A_full_replica_stops_a_procedure_from_growing_a_value() => RunWithSmallReplica(async cluster =>
    {
        await FillSlotAsync(cluster, Value);
        Script.Register(cluster['a']);
        CacheKey key = KeyOnB(0);

        string results = await cluster.On('a').RunAsync($"patch {key} 5000; expire {key} 60000; remove {key}");

        results.ShouldBe("OutOfMemory Stored True");
    });

    [Fact]
    public void Deletes_make_the_slots_of_a_full_replica_writable_again() => RunWithSmallReplica(async cluster =>
    {
        int count = await FillSlotAsync(cluster, Value);

        for (int i = 0; i < 10; i++) await cluster.On('a').RemoveAsync(KeyOnB(i));
        await cluster.PassAsync(200);

        (await TrySetAsync(cluster.On('a'), KeyOnB(count), Value)).ShouldBeTrue();
    });

    [Fact]
    public void The_slots_of_a_full_replica_are_writable_while_it_is_down() => RunWithSmallReplica(async cluster =>
    {
        int count = await FillSlotAsync(cluster, Value);

        await cluster.CutOffAsync('b', "ac");
        await cluster.PassAsync(200);

        (await TrySetAsync(cluster.On('a'), KeyOnB(count), Value)).ShouldBeTrue();
    });

    private static string TagOnB { get; } = $"{{{ChangingCluster.KeyInOrder("abc")}}}";

    /// <summary>Returns a key that a owns, and whose replica is b.</summary>
    private static CacheKey KeyOnB(int number) => new($"{TagOnB}{number}");

    private static void Run(string placements, Func<ChangingCluster, Task> test, string members = Members) =>
        ChangingCluster.Run("", ChangingCluster.Group(), async cluster =>
        {
            cluster.MemoryBytes = MemoryBytes;
            cluster.MigrationBytesPerSecond = 200_000;
            cluster.Groups = [.. placements.Split(' ').Select((placement, number) => new GroupOptions
            {
                Name = number == 0 ? PinyonNodeOptions.DefaultGroup : $"db{number}",
                ReplicaCount = 1,
                EvictionScope = EvictionScope.None,
                Placement = placement is "single" ? GroupPlacement.SingleOwner : GroupPlacement.Sharded,
            })];
            foreach (char name in members) cluster.Start($"{name}", members, joins: false);
            await test(cluster);
        });

    private static void RunWithSmallReplica(Func<ChangingCluster, Task> test)
    {
        GroupOptions group = ChangingCluster.Group(replicas: 1, hashTags: true);
        group.EvictionScope = EvictionScope.None;
        ChangingCluster.Run("", group, async cluster =>
        {
            foreach (char name in Members)
            {
                cluster.MemoryBytes = name is 'b' ? MemoryBytes : 4 * MemoryBytes;
                cluster.Start($"{name}", Members, joins: false);
            }

            await test(cluster);
        });
    }

    /// <summary>Fills the groups one after the other or together, and returns the number of stored keys.</summary>
    private static async Task<long> FillAsync(ChangingCluster cluster, bool fillsInTurn)
    {
        CacheGroup[] groups = [.. cluster.Groups.Select(group => cluster['a'].GetGroup(group.Name))];
        long count = 0;
        foreach (CacheGroup[] filled in groups.Chunk(fillsInTurn ? 1 : groups.Length))
        {
            for (int i = 0, refusals = 0; refusals < 100; i++)
            {
                bool isStored = await TrySetAsync(filled[i % filled.Length], $"key{i}", Value);
                refusals = isStored ? 0 : refusals + 1;
                if (isStored) count++;
                await cluster.PassAsync(1);
            }
        }

        await cluster.PassAsync(2_000);
        return count;
    }

    private static async Task<int> FillSlotAsync(ChangingCluster cluster, CacheValue value)
    {
        int count = 0;
        while (await TrySetAsync(cluster.On('a'), KeyOnB(count), value))
        {
            count++;
            await cluster.PassAsync(1); // A write in one process completes without letting the nodes exchange a status.
        }

        return count;
    }

    private static async Task<bool> TrySetAsync(CacheGroup group, CacheKey key, CacheValue value)
    {
        try
        {
            await group.SetAsync(key, value);
            return true;
        }
        catch (CacheException exception) when (exception.Failure is CacheFailure.OutOfMemory)
        {
            return false;
        }
    }

    private static async Task<long> CountAsync(ChangingCluster cluster, char name)
    {
        long count = 0;
        foreach (GroupOptions group in cluster.Groups) count += await cluster[name].GetGroup(group.Name).CountAsync();
        return count;
    }
}
