using System.Collections.Concurrent;
using System.Globalization;
using System.Text;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Typed;

/// <summary>Tests that typed groups serve hits from local memory, and never an outdated object.</summary>
[Collection(typeof(RunsAlone))]
public sealed class LocalHitTests
{
    private const int KeyCount = 12;

    /// <summary>The version of a row that the origin does not have.</summary>
    private const int Deleted = -2;

    private readonly ConcurrentDictionary<int, int> _origin = [];

    public static TheoryData<int> Seeds => [.. Enumerable.Range(1, 12)];

    [Fact]
    public void A_hit_of_an_immutable_object_is_shared_and_allocates_nothing() => Run(async cluster =>
    {
        ITypedGroup<int, Row> rows = Rows(cluster.Nodes[0]);
        for (int id = 1000; id < 1000 + KeyCount; id++)
        {
            await rows.GetAsync(id);
            Row? held = await rows.GetAsync(id);
            await rows.GetAsync(id);

            // The analysis allocates for the few hits that it samples.
            int freeHits = 0;
            for (int i = 0; i < 100; i++)
            {
                long before = Allocations.OnThisThread();
                ValueTask<Row?> hit = rows.GetAsync(id);
                if (Allocations.OnThisThread() == before && hit.IsCompleted) freeHits++;
                (await hit).ShouldBeSameAs(held);
            }

            freeHits.ShouldBeGreaterThan(90);
        }
    });

    [Fact]
    public void A_missing_row_is_a_local_hit_until_its_entry_expires() => Run(async cluster =>
    {
        ITypedGroup<int, Row> rows = Rows(cluster.Nodes[0]);
        int[] ids = [.. Enumerable.Range(0, KeyCount)];
        foreach (int id in ids) _origin[id] = Deleted;
        await rows.GetManyAsync(ids);
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(4));
        await rows.GetManyAsync(ids);
        foreach (int id in ids) _origin[id] = Deleted + 1;
        long earlierHits = cluster.Nodes[0].GetGroup("rows").Api.L2.Counters.L1Hits.Value;

        foreach (int id in ids) (await rows.GetAsync(id)).ShouldBeNull();
        cluster.Nodes[0].GetGroup("rows").Api.L2.Counters.L1Hits.Value.ShouldBe(earlierHits + KeyCount);

        await cluster.AdvanceAsync(TimeSpan.FromSeconds(1));
        foreach (int id in ids) (await rows.GetAsync(id)).ShouldBe(new Row(Deleted + 1));
    });

    [Fact]
    public void Equal_keys_with_different_texts_have_their_own_objects() => VirtualCluster.Run(
        nodes: 2,
        pinyon => pinyon
            .AddKeyFormat(key => $"{key:O}", text => DateTimeOffset.Parse(text, CultureInfo.InvariantCulture))
            .AddGroup("times", (DateTimeOffset time, CancellationToken _) => Task.FromResult($"{time.Offset}")),
        async cluster =>
        {
            var times = cluster.Nodes[0].Get<ITypedGroup<DateTimeOffset, string>>();
            for (int i = 0; i < 12; i++)
            {
                var offset = TimeSpan.FromHours(i % 3);
                (await times.GetAsync(DateTimeOffset.UnixEpoch.ToOffset(offset))).ShouldBe($"{offset}");
            }

            cluster.Nodes[0].GetGroup("times").Api.L2.Counters.L1Hits.Value.ShouldBeGreaterThanOrEqualTo(6);
        });

    [Fact]
    public void Callers_never_share_a_mutable_object() => VirtualCluster.Run(
        nodes: 2,
        pinyon => pinyon.AddGroup("lists", (int id, CancellationToken _) => Task.FromResult<List<int>>([id])),
        async cluster =>
        {
            foreach (var lists in cluster.Nodes.Select(node => node.Get<ITypedGroup<int, List<int>>>()))
            {
                for (int i = 0; i < 4; i++)
                {
                    List<int> list = (await lists.GetAsync(7))!;
                    list.ShouldBe([7]);
                    list.Add(i);
                }
            }
        });

    [Theory]
    [MemberData(nameof(Seeds))]
    public void Random_calls_on_random_nodes_agree_with_a_dictionary(int seed) => Run(async cluster =>
    {
        var random = new Random(seed);
        for (int step = 1; step <= 300; step++)
        {
            ITypedGroup<int, Row> rows = Rows(cluster.Nodes[random.Next(cluster.Nodes.Count)]);
            int id = random.Next(KeyCount);
            string context = $"seed {seed}, step {step}";
            switch (random.Next(20))
            {
                case < 9:
                    (await rows.GetAsync(id)).ShouldBe(Find(id), context);
                    break;
                case < 12:
                    int[] ids = [id, random.Next(KeyCount), random.Next(KeyCount)];
                    (await rows.GetManyAsync(ids)).Select(each => each.Value).ShouldBe(ids.Select(Find), context);
                    break;
                case < 14:
                    (await rows.GetIfPresentAsync(id) ?? Find(id)).ShouldBe(Find(id), context);
                    break;
                case 14:
                    await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(random.Next(3000)));
                    break;
                default:
                    bool deletes = random.Next(3) == 0;
                    _origin[id] = deletes ? Deleted : step;
                    await AnnounceAsync(rows, id, way: random.Next(deletes ? 2 : 0, 6));
                    break;
            }
        }
    });

    [Theory]
    [InlineData("kill")]
    [InlineData("freeze")]
    public void No_node_serves_an_object_that_was_removed_during_a_failure(string failure) => Run(async cluster =>
    {
        int[] ids = [.. Enumerable.Range(0, KeyCount)];
        VirtualNode[] nodes = [.. cluster.Nodes];
        foreach (int id in ids[(KeyCount / 2)..]) _origin[id] = Deleted;
        for (int i = 0; i < 3; i++) await ShouldBeFreshAsync(nodes);

        if (failure is "kill") cluster.Kill(nodes[0]);
        else cluster.Freeze(nodes[0]);
        foreach (int id in ids)
        {
            _origin[id] = 1;
            await Rows(nodes[1]).RemoveAsync(id);
        }

        for (int i = 0; i < 3; i++) await ShouldBeFreshAsync(nodes[1..]);
        await cluster.HealAsync();
        for (int i = 0; i < 3; i++) await ShouldBeFreshAsync(cluster.Nodes);

        async Task ShouldBeFreshAsync(IEnumerable<VirtualNode> readers)
        {
            foreach (VirtualNode node in readers)
            {
                foreach (int id in ids) (await Rows(node).GetAsync(id)).ShouldBe(Find(id), $"{id} at {node}");
            }
        }
    });

    private static ITypedGroup<int, Row> Rows(VirtualNode node) => node.Get<ITypedGroup<int, Row>>();

    private static TypedEntryOptions GetOptions(int id) => new() { Tags = [$"tag{id % 3}"] };

    // Tells the cache of a changed row in one of the ways that applications and other clients have. The first
    // two are sets.
    private async Task AnnounceAsync(ITypedGroup<int, Row> rows, int id, int way)
    {
        var json = new CacheValue(Encoding.UTF8.GetBytes($$"""{"Version":{{_origin[id]}}}"""));
        await (way switch
        {
            0 => rows.SetAsync(id, Find(id)!, GetOptions(id)).AsTask(),
            1 => rows.Untyped.SetAsync($"{id}", json with { Tags = GetOptions(id).Tags }).AsTask(),
            2 => rows.RemoveAsync(id).AsTask(),
            3 => rows.RemoveByTagAsync($"tag{id % 3}").AsTask(),
            4 => rows.Untyped.RemoveByPrefixAsync($"{id}").AsTask(),
            _ => rows.RemoveManyAsync([id]).AsTask(),
        });
    }

    private Row? Find(int id) => _origin.GetValueOrDefault(id) is not Deleted and var version ? new(version) : null;

    private void Run(Func<VirtualCluster, Task> test) => VirtualCluster.Run(
        nodes: 3,
        pinyon => pinyon.AddGroup(
            "rows", (int id, CancellationToken _) => Task.FromResult(Find(id)), null, (id, _) => GetOptions(id)),
        test);

    private sealed record Row(int Version);
}
