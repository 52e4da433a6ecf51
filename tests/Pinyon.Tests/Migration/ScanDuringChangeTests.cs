using Pinyon.Scans;
using Pinyon.TestKit;

namespace Pinyon.Tests.Migration;

/// <summary>Scans and counts find every key while members join, leave and restart.</summary>
public sealed class ScanDuringChangeTests
{
    private static readonly CacheKey[] Keys = [.. Enumerable.Range(0, 900).Select(i => new CacheKey($"nut-{i}"))];

    public static TheoryData<int> Seeds => [.. Enumerable.Range(1, Tier.Size(6, 200))];

    [Theory]
    [MemberData(nameof(Seeds))]
    [Trait("Tier", "integration")]
    public void Scans_and_counts_find_every_key_during_random_membership_changes(int seed) =>
        ChangingCluster.Run("Lacd", ChangingCluster.Group(replicas: seed % 2), async cluster =>
        {
            await FillAsync(cluster);
            var random = new Random(seed);
            cluster.Transport.Latency = () => TimeSpan.FromMilliseconds(random.Next(1, 5));
            Task changes = ChangeAsync(cluster, random);

            await Task.WhenAll(changes, KeepScanningAsync("c"), KeepScanningAsync("Lc"), KeepCountingAsync());

            (await ScanAsync(cluster, "Lc", default)).Count.ShouldBe(Keys.Length, "the cluster is stable again");

            async Task KeepScanningAsync(string nodes)
            {
                while (!changes.IsCompleted)
                {
                    List<CacheKey> listed = await ScanAsync(cluster, nodes, default, pauseMs: random.Next(100));
                    Keys.Except(listed).Count().ShouldBe(0);
                }
            }

            async Task KeepCountingAsync()
            {
                while (!changes.IsCompleted)
                {
                    (await cluster.On("Lc"[random.Next(2)]).CountAsync()).ShouldBe(Keys.Length);
                    await cluster.PassAsync(random.Next(100));
                }
            }
        });

    // All nodes of a test share one hash order, so only the repetition shows that the old position was discarded.
    [Theory]
    [InlineData("L")]
    [InlineData("M")]
    public void A_scan_lists_the_keys_of_a_member_again_if_it_restarts_between_pages(string continuingNode) =>
        ChangingCluster.Run("LMab", ChangingCluster.Group(), async cluster =>
        {
            await FillAsync(cluster);
            ScanPage first = await cluster.On('L').Api.Scanner.ListAsync(default, count: 1);
            char owner = cluster['L'].GetOwner(first.Keys[0]).Name[0];
            await cluster[owner].LeaveAsync();
            await cluster.StopAsync(owner);
            await cluster.PassAsync(100);
            cluster.Start($"{owner}", "LMab");
            await cluster.PassAsync(5_000);

            Keys.Except(await ScanAsync(cluster, continuingNode, first.Next)).Count().ShouldBe(0);
        });

    [Fact]
    public void A_count_may_take_longer_than_the_request_timeout() =>
        ChangingCluster.Run("La", ChangingCluster.Group(), async cluster =>
        {
            await FillAsync(cluster);
            cluster.Transport.BeforeDelivery = async (_, request) =>
            {
                if (request.Items is not [{ Scan: { } scan } item]) return;
                request.Items[0] = item with { Scan = scan with { Count = 100 } };
                await cluster.PassAsync(1_000);
            };

            (await cluster.On('L').CountAsync()).ShouldBe(Keys.Length);
        });

    // Starts and stops members other than c. A member is removed from the list before or after it leaves, or never.
    private static async Task ChangeAsync(ChangingCluster cluster, Random random)
    {
        SortedSet<char> listed = [.. "Lacd"];
        HashSet<char> running = [.. listed];
        for (int i = 0; i < 5; i++)
        {
            await cluster.PassAsync(random.Next(1, 600));
            char name = "abd"[random.Next(3)];
            if (running.Add(name))
            {
                listed.Add(name);
                cluster.RenewRunId(name);
                cluster.Start($"{name}", string.Concat(listed));
            }
            else
            {
                if (random.Next(3) > 0) listed.Remove(name);
                if (random.Next(2) > 0) cluster.Set(string.Concat(listed));
                await cluster[name].LeaveAsync();
                await cluster.StopAsync(name);
                running.Remove(name);
            }

            cluster.Set(string.Concat(listed));
        }

        await cluster.PassAsync(1_500);
    }

    private static async Task FillAsync(ChangingCluster cluster)
    {
        foreach (CacheKey key in Keys) await cluster.SetAsync('a', key, "value");
    }

    /// <summary>Scans to the end, and requests the pages from the given nodes in turn.</summary>
    private static async Task<List<CacheKey>> ScanAsync(
        ChangingCluster cluster, string nodes, ScanCursor cursor, int pauseMs = 0)
    {
        List<CacheKey> keys = [];
        for (int i = 0; i == 0 || cursor != default; i++)
        {
            i.ShouldBeLessThan(2_000, "the scan must end");
            ScanPage page = await cluster.On(nodes[i % nodes.Length]).Api.Scanner.ListAsync(cursor, count: 1);
            keys.AddRange(page.Keys);
            cursor = page.Next;
            await cluster.PassAsync(pauseMs + 1);
        }

        return keys;
    }
}
