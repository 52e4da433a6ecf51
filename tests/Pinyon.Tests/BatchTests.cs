using static Pinyon.Tests.GroupCluster;

namespace Pinyon.Tests;

/// <summary>Tests batch reads with a size limit, and batch writes with conditions.</summary>
[Collection(typeof(RunsAlone))]
public sealed class BatchTests
{
    [Theory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public void GetMany_omits_the_values_that_exceed_its_byte_limit(bool hasLoader, bool isMissing) => Run(
        options => options.Loader = hasLoader ? (_, _, _) => new(LoadResult.Found(new byte[100_000])) : null,
        async cluster =>
        {
            CacheKey[] keys = CreateKeys(12);
            CacheGroup group = cluster.GetGroups()[0];
            await group.SetAsync(keys[^1], new CacheValue(new byte[10]));
            foreach (CacheKey key in isMissing ? [] : keys[..^1])
            {
                await group.SetAsync(key, new CacheValue(new byte[100_000]) { ContentType = "image/png" });
            }

            IReadOnlyList<BatchGetResult> results = await group.GetManyAsync(keys, maxBytes: 300_010);

            results.Select(result => result.Error is null ? result.Entry!.Value.Bytes.Length : 0)
                .ShouldBe([100_000, 100_000, 100_000, 0, 0, 0, 0, 0, 0, 0, 0, 10]);
            foreach (BatchGetResult omitted in results.Where(result => result.Error is not null))
            {
                (omitted.Error?.Failure, omitted.OmittedLength).ShouldBe((CacheFailure.TooLarge, 100_000));
            }
        });

    [Fact]
    public void GetMany_does_not_copy_the_large_values_that_it_omits() => Run(async cluster =>
    {
        CacheKey[] keys = CreateKeys(12);
        CacheGroup group = cluster.GetGroups()[0];
        foreach (CacheKey key in keys) await group.SetAsync(key, new CacheValue(new byte[1 << 20]));

        long before = Allocations.OnThisThread();
        IReadOnlyList<BatchGetResult> results = await group.GetManyAsync(keys, maxBytes: 1000);

        (Allocations.OnThisThread() - before).ShouldBeLessThan(1 << 20);
        results.ShouldAllBe(result => result.OmittedLength == 1 << 20);
    });

    [Fact]
    public void GetMany_applies_its_byte_limit_to_near_cache_hits() => Run(
        options => options.NearCacheMinReadsPerSecond = 0,
        async cluster =>
        {
            CacheGroup group = cluster.GetRemoteGroup("k");
            await group.SetAsync("k", new CacheValue(new byte[100]));
            (await group.GetManyAsync(["k"], maxBytes: 99))[0].OmittedLength.ShouldBe(100);
            (await group.GetAsync("k")).ShouldNotBeNull().Length.ShouldBe(100, "an omitted value is not cached");

            IReadOnlyList<BatchGetResult> results = await group.GetManyAsync(["k", "k", "k"], maxBytes: 250);

            results.Select(result => result.OmittedLength).ShouldBe([0L, 0L, 100L]);
            group.Statistics.NearCache.Hits.ShouldBeGreaterThan(0);
        });

    [Fact]
    public void SetMany_reports_the_outcome_and_version_of_each_conditional_write() => Run(async cluster =>
    {
        CacheGroup group = cluster.GetGroups()[0];
        var old = new CacheValue(new byte[1]);
        var value = new CacheValue(new byte[2]);
        ulong version = (await group.TrySetAsync("a", old, WriteCondition.Always)).Version;
        await group.SetManyAsync([new("b", old), new("c", old)]);

        IReadOnlyList<BatchSetResult> results = await group.SetManyAsync(
        [
            new("a", value, WriteCondition.IfVersion(version)),
            new("b", value, WriteCondition.IfAbsent),
            new("c", value, WriteCondition.IfVersion(1)),
            new("d", value, WriteCondition.IfAbsent),
            new("e", value, WriteCondition.IfPresent),
            new("f", value),
        ]);

        results.Select(result => result.IsStored).ShouldBe([true, false, false, true, false, true]);
        foreach (BatchSetResult result in results)
        {
            CacheEntry? entry = await group.GetAsync(result.Key);
            (result.IsConditionFailed, result.Version).ShouldBe((!result.IsStored, entry?.Version ?? 0));
            (entry?.Length == 2).ShouldBe(result.IsStored);
        }
    });

    [Fact]
    public void SetMany_applies_writes_to_a_repeated_key_in_order() => Run(async cluster =>
    {
        CacheGroup group = cluster.GetGroups()[0];

        IReadOnlyList<BatchSetResult> results = await group.SetManyAsync(
        [
            new("a", new CacheValue(new byte[1]), WriteCondition.IfAbsent),
            new("a", new CacheValue(new byte[2]), WriteCondition.IfAbsent),
            new("b", new CacheValue(new byte[3]), WriteCondition.IfAbsent),
            new("b", new CacheValue(new byte[4])),
            new("b", new CacheValue(new byte[5])),
        ]);

        results.Select(result => result.IsStored).ShouldBe([true, false, true, true, true]);
        (await group.GetManyAsync(["a", "b"])).Select(result => result.Entry?.Length).ShouldBe([1L, 5L]);
    });

    [Fact]
    public void SetMany_fails_over_all_writes_while_the_owner_is_down() => Run(async cluster =>
    {
        CacheGroup group = cluster.GetGroups()[0];
        CacheKey[] keys = [.. CreateKeys(100).Where(key => group.GetOwner(key).Name == cluster.Nodes[2].Name)];
        cluster.Kill(cluster.Nodes[2]);

        IReadOnlyList<BatchSetResult> results = await group.SetManyAsync(
            [new(keys[0], default, WriteCondition.IfAbsent), new(keys[1], default)]);

        results.Select(result => result.IsStored).ShouldBe([true, true]);
    });

    [Fact]
    public void SetMany_retries_only_unconditional_writes_when_the_owner_freezes() => Run(async cluster =>
    {
        CacheGroup group = cluster.GetGroups()[0];
        CacheKey[] keys = [.. CreateKeys(100).Where(key => group.GetOwner(key).Name == cluster.Nodes[2].Name)];
        cluster.Freeze(cluster.Nodes[2]);

        IReadOnlyList<BatchSetResult> results = await group.SetManyAsync(
            [new(keys[0], default, WriteCondition.IfAbsent), new(keys[1], default)]);

        (results[0].Error?.Failure, results[0].IsConditionFailed).ShouldBe((CacheFailure.OutcomeUnknown, false));
        (await group.GetIfPresentAsync(keys[0])).ShouldBeNull();
        results[1].IsStored.ShouldBeTrue();
    });
}
