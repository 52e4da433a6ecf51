using Pinyon.Testing.InProcess;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Migration;

/// <summary>A member that becomes a replica receives the entries that were written earlier.</summary>
public sealed class ReplicaResyncTests
{
    private const int Count = 500;

    [Theory]
    [InlineData('a')]
    [InlineData('b')]
    [InlineData('c')]
    [InlineData('d')]
    public void Losing_a_member_after_another_has_joined_loses_no_entries(char lost) => Run("abc", async cluster =>
    {
        await FillAsync(cluster);
        cluster.Start("d", "abcd");
        await cluster.ChangeAsync("abcd");
        await cluster.PassAsync(10_000);

        await cluster.StopAsync(lost);

        await ShouldHaveAllAsync(cluster, "abcd".Replace($"{lost}", "")[0]);
    });

    [Fact]
    public void Killing_and_restarting_members_one_at_a_time_loses_nothing() => Run("abc", async cluster =>
    {
        await FillAsync(cluster);

        foreach (char name in "abcab")
        {
            await cluster.StopAsync(name);
            await ShouldHaveAllAsync(cluster, "abc".Replace($"{name}", "")[1]);
            cluster.Start($"{name}", "abc");
            await cluster.PassAsync(10_000);
            foreach (char each in "abc") await ShouldHaveAllAsync(cluster, each);
        }
    });

    [Fact]
    [Trait("Tier", "integration")]
    public void A_replica_that_misses_more_than_the_hint_queue_holds_is_fully_resynced() => Run("ab", async cluster =>
    {
        foreach (char name in "ab") await cluster[name].JoinAsync(TestContext.Current.CancellationToken);
        cluster.Transport.SetLink(TestCluster.MemberNamed("b"), InProcessLinkState.Refused);
        CacheKey[] keys = [.. Enumerable.Range(0, 200_000)
            .Select(i => new CacheKey($"{i}"))
            .Where(key => cluster['a'].GetOwner(key).Name == "a")
            .Take(70_000)];
        foreach (CacheKey[] some in keys.Chunk(1_000))
        {
            await cluster.On('a').SetManyAsync(
                [.. some.Select(key => new BatchWrite(key, new CacheValue("x"u8.ToArray())))],
                TestContext.Current.CancellationToken);
        }

        cluster.Transport.SetLink(TestCluster.MemberNamed("b"), InProcessLinkState.Up);
        await cluster.PassAsync(20_000);
        await cluster.StopAsync('a');

        foreach (CacheKey[] some in keys.Chunk(1_000))
        {
            IReadOnlyList<BatchGetResult> found = await cluster.On('b').GetManyAsync(
                some, TestContext.Current.CancellationToken);
            found.Count(result => result.Entry is null).ShouldBe(0);
        }
    });

    private static void Run(string names, Func<ChangingCluster, Task> test) =>
        ChangingCluster.Run(names, ChangingCluster.Group(replicas: 1), test);

    private static async Task FillAsync(ChangingCluster cluster)
    {
        for (int i = 0; i < Count; i++) await cluster.SetAsync('a', new CacheKey($"entry-{i}"), $"{i}");
    }

    private static async Task ShouldHaveAllAsync(ChangingCluster cluster, char name)
    {
        IReadOnlyList<BatchGetResult> found = await cluster.On(name).GetManyAsync(
            [.. Enumerable.Range(0, Count).Select(i => new CacheKey($"entry-{i}"))],
            TestContext.Current.CancellationToken);
        found.Where(result => result.Entry is null).Select(result => result.Key).ShouldBeEmpty($"through {name}");
    }
}
