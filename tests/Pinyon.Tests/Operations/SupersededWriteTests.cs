using Pinyon.Tests.Migration;

namespace Pinyon.Tests.Operations;

public sealed class SupersededWriteTests
{
    [Theory]
    [InlineData('a')]
    [InlineData('b')]
    public void A_value_whose_tag_was_removed_while_it_was_computed_is_dropped_without_an_error(char owner) =>
        ChangingCluster.Run("ab", ChangingCluster.Group(), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyOf(("ab", owner));
            ulong start = cluster.On('a').Api.L2.NextVersion();
            await cluster.On('a').RemoveByTagAsync("tag");
            var page = new CacheValue("page"u8.ToArray()) { Tags = ["tag"] };

            await cluster.On('a').Api.SetUnlessInvalidatedAsync(key, page, start, CancellationToken.None);

            (await cluster.GetAsync('a', key)).ShouldBeNull();
        });
}
