using System.Text;

namespace Pinyon.Server.Tests.Loads;

/// <summary>Runs the cases of slow loads and large values through every front end.</summary>
public sealed class SlowAndLargeValueTests(LoadCluster cluster) : IClassFixture<LoadCluster>
{
    public static MatrixTheoryData<Route, int> RoutesAndLengths => new(Enum.GetValues<Route>(), [70_000, 200_000]);

    private CacheGroup Group => cluster.Node.GetGroup(LoadCluster.Group);

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Every_front_end_waits_for_a_load_that_outlasts_the_request_timeout()
    {
        int loads = 0;
        string key = cluster.AddKey(async _ =>
        {
            Interlocked.Increment(ref loads);
            await Task.Delay(TimeSpan.FromSeconds(4), TimeProvider.System);
            return LoadResult.Found("slow"u8.ToArray());
        });

        (string Value, CacheEntryStatus?)[] reads = await Task.WhenAll(
            Enum.GetValues<Route>().Select(route => new LoadClient(cluster, route).ReadAsync(key)));

        reads.ShouldAllBe(read => read.Value == "slow");
        loads.ShouldBe(1);
    }

    [Theory]
    [MemberData(nameof(RoutesAndLengths))]
    public async Task All_waiters_get_a_large_value_from_one_load(Route route, int length)
    {
        string value = CreateText(length, seed: 1);
        string key = cluster.AddKey(LoadResult.Found(Encoding.ASCII.GetBytes(value)), LoadResult.Failed("again"));
        var client = new LoadClient(cluster, route);

        (string Value, CacheEntryStatus?)[] reads =
            await Task.WhenAll(Enumerable.Range(0, 6).Select(_ => client.ReadAsync(key)));

        reads.Count(read => read.Value == value).ShouldBe(6);
    }

    [Theory]
    [MemberData(nameof(RoutesAndLengths))]
    public async Task A_hot_large_value_is_read_from_a_copy_until_it_is_written(Route route, int length)
    {
        var client = new LoadClient(cluster, route);
        string key = cluster.AddKey(LoadResult.NotFound);
        for (int seed = 0; seed < 2; seed++)
        {
            string value = CreateText(length, seed);
            var hot = new CacheValue(Encoding.ASCII.GetBytes(value)) { IsHot = true };
            await Group.SetAsync(key, hot, TestContext.Current.CancellationToken);

            await TestKit.Wait.UntilAsync(async () =>
            {
                long ownerReads = Group.Statistics.PeerLoads;
                ((await client.ReadAsync(key)).Value == value).ShouldBeTrue();
                return Group.Statistics.PeerLoads == ownerReads;
            });
        }
    }

    private static string CreateText(int length, int seed) => new Random(seed).GetHexString(length);
}
