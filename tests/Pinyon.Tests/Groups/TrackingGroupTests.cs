using Pinyon.Configuration;
using Pinyon.Groups;
using Pinyon.Tests.Migration;

namespace Pinyon.Tests.Groups;

/// <summary>Tests how a writer learns of the groups in which other applications track its database.</summary>
public sealed class TrackingGroupTests
{
    private const string Pages = "shop.output";

    [Fact]
    public void A_client_knows_another_client_s_group_when_its_next_removal_returns() => Run(async cluster =>
    {
        await cluster['R'].GetGroup(Pages).SetAsync("page", new CacheValue("old"u8.ToArray()));

        await cluster.On('W').RemoveByTagAsync("tag");

        cluster['W'].LocalGroups.TrackingGroups[Pages].ShouldBe(DependencyTracking.Pages);
    });

    [Fact]
    public void A_group_stays_known_while_it_has_entries_and_removals_do_not_keep_an_empty_one_alive() =>
        Run(async cluster =>
        {
            await cluster['R'].GetGroup(Pages).SetAsync("page", new CacheValue("old"u8.ToArray()));
            await cluster.StopAsync('R');
            await CommitForAsync(cluster, 3 * GroupRegistry.RetentionTime);

            await cluster['W'].Api.Groups.OpenTracking().Keys.ShouldHaveSingleItem().ClearAsync();
            await CommitForAsync(cluster, 5 * GroupRegistry.RetentionTime);

            cluster['W'].LocalGroups.TrackingGroups.ShouldBeEmpty();
            cluster['a'].LocalGroups.Find(Pages).ShouldBeNull();
        });

    private static async Task CommitForAsync(ChangingCluster cluster, long milliseconds)
    {
        for (long passed = 0; passed < milliseconds; passed += 5_000)
        {
            foreach (CacheGroup group in cluster['W'].Api.Groups.OpenTracking().Keys) await group.RemoveByTagAsync("a");
            await cluster.PassAsync(5_000);
        }
    }

    private static void Run(Func<ChangingCluster, Task> test) =>
        ChangingCluster.Run("ab", ChangingCluster.Group(), async cluster =>
        {
            await cluster.StartUntilReadyAsync('W', "ab");
            cluster.Groups = [new GroupOptions { Name = Pages, Tracking = DependencyTracking.Pages }];
            await cluster.StartUntilReadyAsync('R', "ab");
            await test(cluster);
        });
}
