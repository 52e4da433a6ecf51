using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Typed;

/// <summary>Tests which keys of a typed group share a call of its batch loader.</summary>
public sealed class MergedKeyTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public void Equal_keys_with_different_texts_get_their_own_values() => VirtualCluster.Run(
        nodes: 1,
        pinyon => pinyon.AddBatchGroup<DateTimeOffset, int?>("days", (DateTimeOffset[] times) =>
            times.DistinctBy(time => time).ToDictionary(time => time, time => time.Day)),
        async cluster =>
        {
            var midnight = new DateTimeOffset(2027, 1, 2, 0, 0, 0, TimeSpan.Zero);
            var days = cluster.Nodes[0].Get<ITypedGroup<DateTimeOffset, int?>>();

            var results = await days.GetManyAsync([midnight, midnight.ToOffset(TimeSpan.FromHours(-1))], Cancellation);

            results.Select(each => each.Value).ShouldBe([2, 1]);
        });

    [Fact]
    public void A_loader_does_not_replace_the_applications_choice_of_partitions() => VirtualCluster.Run(
        nodes: 1,
        pinyon => pinyon
            .AddGroup("rows", group => group.MergeLoadsBy = null)
            .AddBatchGroup<int, string>("rows", (int[] ids) => ids.ToDictionary(id => id, id => $"{id}")),
        cluster =>
        {
            cluster.Nodes[0].GetGroup("rows").Api.Options.MergeLoadsBy.ShouldBeNull();
            return Task.CompletedTask;
        });
}
