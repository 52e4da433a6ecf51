using Pinyon.Messages;

namespace Pinyon.Tests.Migration;

/// <summary>Tests the entry counts that a node reports for its migrations.</summary>
public sealed class MigrationCountTests
{
    private const int Count = 2_000;

    [Fact]
    public void Entries_scanned_but_not_yet_accepted_are_reported_as_remaining() => ChangingCluster.Run(
        "ab", ChangingCluster.Group(), async cluster =>
        {
            await FillAsync(cluster);
            cluster.Transport.BeforeDelivery = async (_, request) =>
                await cluster.PassAsync(request.Operation is PeerOperation.Replicate ? 2_000 : 0);
            using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(1), cluster.Time);

            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cluster['a'].LeaveAsync(limit.Token));

            long all = cluster.On('a').Statistics.Store.Entries;
            cluster.Log.Texts.ShouldContain(text => text.Contains($"entries left: up to {all:N0} of {all:N0})"));
        });

    [Fact]
    public void Migrated_tombstones_are_not_counted_as_entries() => Run(async cluster =>
    {
        CacheKey[] keys = await FillAsync(cluster);
        foreach (CacheKey key in keys[..^10]) await cluster.On('a').RemoveAsync(key);

        cluster.Start("b", "ab");
        cluster.Set("ab");
        await cluster.PassAsync(10_000);

        cluster['a'].Statistics.Migration.Entries.ShouldBe(
            keys[^10..].Count(key => cluster['a'].GetOwner(key).Name == "b"));
    });

    private static void Run(Func<ChangingCluster, Task> test) =>
        ChangingCluster.Run("a", ChangingCluster.Group(), test);

    private static async Task<CacheKey[]> FillAsync(ChangingCluster cluster)
    {
        CacheKey[] keys = [.. Enumerable.Range(0, Count).Select(i => new CacheKey($"entry-{i}"))];
        foreach (CacheKey key in keys) await cluster.SetAsync('a', key, "value");
        return keys;
    }
}
