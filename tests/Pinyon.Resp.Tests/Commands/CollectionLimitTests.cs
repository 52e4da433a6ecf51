using Pinyon.Configuration;
using Pinyon.Resp.Collections;
using Pinyon.Resp.Commands;

namespace Pinyon.Resp.Tests.Commands;

/// <summary>Tests that commands on large collections fail before they fill the heap of a small container.</summary>
[Collection(typeof(RunsAlone))]
public sealed class CollectionLimitTests
{
    private static readonly MemoryPlan SmallPlan = MemoryPlan.ForServer(limitBytes: 128 << 20, entryBytes: 64 << 20);

    [Theory]
    [InlineData("SUNIONSTORE result a b c d")]
    [InlineData("ZUNIONSTORE result 4 a b c d")]
    [InlineData("ZUNION 4 a b c d")]
    [Trait("Tier", "integration")]
    public void A_union_whose_result_exceeds_the_size_limit_is_refused(string command) => Run(async client =>
    {
        const int MemberLength = 20_000;
        int membersPerKey = SmallPlan.MaxProcedureResultBytes / 3 / MemberLength;
        foreach (string key in "a b c d".Split(' '))
        {
            for (int i = 0; i < membersPerKey; i++)
            {
                (await client.CallAsync("SADD", key, $"{key}{i}".PadRight(MemberLength))).ShouldBe(":1");
            }
        }

        (await client.CallAsync(command)).ShouldContain("The resulting set can have at most");
        (await client.CallAsync("EXISTS result")).ShouldBe(":0");
    });

    [Theory]
    [InlineData(3_000)]
    [InlineData(50_000)]
    [InlineData(100_000)]
    public void Picking_random_indexes_allocates_little_beyond_the_result(int count)
    {
        const int Size = 100_000;
        var heap = new HeapAccount { Budget = new MemoryBudget(long.MaxValue) };
        long before = Allocations.OnThisThread();

        int[] indexes = new RandomCount(count, WithValues: false).PickIndexes(Size, heap);

        (Allocations.OnThisThread() - before).ShouldBeLessThan((count * sizeof(int)) + Size);
        indexes.Distinct().Count(index => index is >= 0 and < Size).ShouldBe(count);
        indexes.Average().ShouldBe(Size / 2, tolerance: Size / 20);
    }

    private static void Run(Func<TestClient, Task> test) => RespCluster.Run(
        nodes: 1,
        cluster => test(cluster.Connect()),
        node => node.Configure(options => options.MemoryPlan = SmallPlan));
}
