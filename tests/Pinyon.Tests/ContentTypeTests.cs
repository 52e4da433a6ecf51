using Pinyon.Testing;
using Pinyon.Tests.NearCaching;
using static Pinyon.Tests.GroupCluster;

namespace Pinyon.Tests;

/// <summary>Tests that an entry's content type stays with its value, wherever the entry goes.</summary>
[Collection(typeof(RunsAlone))]
public sealed class ContentTypeTests
{
    private const string Common = "application/json";
    private const string Custom = "application/vnd.pinyon.nut+json; version=2";

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(null, 10)]
    [InlineData(Common, 0)]
    [InlineData(Common, 10)]
    [InlineData(Custom, 10)]
    [InlineData(Common, 64 << 10)]
    [InlineData(Custom, 200_000)]
    public void A_read_through_any_node_returns_the_content_type_and_the_exact_value(string? type, int length) =>
        Run(async cluster =>
        {
            byte[] bytes = CreateBytes(length);
            await cluster.GetRemoteGroup("k").SetAsync("k", new CacheValue(bytes) { ContentType = type, Tags = ["t"] });

            foreach (CacheGroup group in cluster.GetGroups())
            {
                CacheEntry entry = (await group.GetAsync("k")).ShouldNotBeNull();
                (entry.ContentType, entry.Bytes.Span.SequenceEqual(bytes)).ShouldBe((type, true));
                await using CacheEntryStream stream = (await group.OpenReadAsync("k")).ShouldNotBeNull();
                (stream.ContentType, stream.Length).ShouldBe((type, length));
                CacheEntryInfo info = (await group.TouchAsync("k")).ShouldNotBeNull();
                (info.ContentType, info.Length).ShouldBe((type, length));
                (await group.GetManyAsync(["k"]))[0].Entry.ShouldNotBeNull().ContentType.ShouldBe(type);
            }

            await cluster.GetGroups()[0].RemoveByTagAsync("t");
            (await cluster.GetGroups()[0].GetAsync("k")).ShouldBeNull();
        });

    [Theory]
    [InlineData(1)]
    [InlineData(200_000)]
    public void The_content_type_survives_updates_until_the_entry_is_replaced(int length) => Run(async cluster =>
    {
        CacheGroup group = cluster.GetRemoteGroup("k");
        var other = new CacheValue("7"u8.ToArray()) { ContentType = Common };
        byte[] digits = [.. Enumerable.Repeat((byte)'7', length)];
        await group.SetAsync("k", new CacheValue(digits) { ContentType = Custom });

        if (length == 1) await group.IncrementAsync("k", initialValue: other);
        await group.ExpireAsync("k", TimeSpan.FromHours(1));

        CacheEntry updated = (await group.GetAsync("k")).ShouldNotBeNull();
        (updated.ContentType, updated.Length).ShouldBe((Custom, length));
        await group.SetAsync("k", other);
        (await group.GetAsync("k")).ShouldNotBeNull().ContentType.ShouldBe(Common);
        await group.SetAsync("k", new CacheValue(other.Bytes));
        (await group.GetAsync("k")).ShouldNotBeNull().ContentType.ShouldBeNull();
    });

    [Theory]
    [InlineData(Common)]
    [InlineData(Custom)]
    public async Task A_near_cache_hit_returns_the_content_type(string type)
    {
        await using var cluster = new NearCacheCluster();
        await cluster.On('a').SetAsync(cluster.Key, new CacheValue("nut"u8.ToArray()) { ContentType = type }, Token);
        await cluster.NearCacheAsync('b');

        CacheEntry entry = (await cluster.On('b').GetAsync(cluster.Key, Token)).ShouldNotBeNull();

        entry.ContentType.ShouldBe(type);
        entry.Bytes.ToArray().ShouldBe("nut"u8.ToArray());
        cluster.NearCacheStatisticsOf('b').Hits.ShouldBe(2);
    }

    [Theory]
    [InlineData(10)]
    [InlineData(100_000)]
    public void The_content_type_survives_hinted_handoff_and_migration_and_a_crash(int length) => Run(
        options => options.ReplicaCount = 1,
        async cluster =>
        {
            CacheKey[] keys = CreateKeys(20);
            var value = new CacheValue(new byte[length]) { ContentType = Custom };
            VirtualNode absent = cluster.Nodes[2];
            cluster.Partition(absent);
            foreach (CacheKey key in keys) await cluster.GetGroups()[0].GetAsync(key); // Detects the partition.
            foreach (CacheKey key in keys) await cluster.GetGroups()[0].SetAsync(key, value);

            await cluster.HealAsync();
            await cluster.AddAsync();
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(5));
            cluster.Kill(cluster.Nodes[0]);

            foreach (BatchGetResult result in await cluster.GetGroups()[0].GetManyAsync(keys))
            {
                (result.Entry?.ContentType, result.Entry?.Length).ShouldBe((Custom, length));
            }
        });

    [Fact]
    public void The_content_type_from_a_loader_is_returned_and_stored() => Run(
        options =>
        {
            options.RefreshAfter = TimeSpan.FromMinutes(1);
            options.Loader = (key, _, _) => new(LoadResult.Found(key.Bytes) with { ContentType = key.ToString() });
        },
        async cluster =>
        {
            CacheGroup group = cluster.GetRemoteGroup(Custom);

            (await group.GetAsync(Custom)).ShouldNotBeNull().ContentType.ShouldBe(Custom);
            await group.ExpireAsync(Custom, TimeSpan.FromHours(1)); // Rewrites the entry's refresh time.
            (await group.GetIfPresentAsync(Custom)).ShouldNotBeNull().ContentType.ShouldBe(Custom);

            CacheException error =
                await Assert.ThrowsAsync<CacheException>(() => group.GetAsync("a\nb", Token).AsTask());
            error.Failure.ShouldBe(CacheFailure.LoadFailed);
        });

    [Theory]
    [InlineData("", 1, false)]
    [InlineData("a", 255, true)]
    [InlineData("a", 256, false)]
    [InlineData("text/html\r\nSet-Cookie: a", 1, false)]
    [InlineData("text/ü", 1, false)]
    [InlineData("\u007f", 1, false)]
    public void Set_accepts_only_printable_ASCII_as_a_content_type(string text, int repeats, bool isValid) =>
        Run(async cluster =>
        {
            var value = new CacheValue { ContentType = string.Concat(Enumerable.Repeat(text, repeats)) };
            CacheGroup group = cluster.GetRemoteGroup("k");

            Exception? error = await Record.ExceptionAsync(() => group.SetAsync("k", value, Token).AsTask());

            (error is ArgumentException).ShouldBe(!isValid);
            ((await group.GetAsync("k"))?.ContentType).ShouldBe(isValid ? value.ContentType : null);
        });

    [Fact]
    public async Task A_common_content_type_costs_no_value_copy_on_set_and_no_string_on_get()
    {
        await using var node = new PinyonNode(new PinyonNodeOptions { Name = "alone", MemoryBytes = 16 << 20 });
        CacheGroup group = node.GetGroup(PinyonNodeOptions.DefaultGroup);
        var value = new CacheValue(new byte[1 << 20]) { ContentType = Common };

        long before = Allocations.OnThisThread();
        ValueTask set = group.SetAsync("k", value, Token);
        long allocated = Allocations.OnThisThread() - before;

        set.IsCompleted.ShouldBeTrue();
        await set;
        allocated.ShouldBeLessThan(value.Bytes.Length / 2);
        string? first = (await group.GetAsync("k", Token))?.ContentType;
        first.ShouldNotBeNull().ShouldBeSameAs((await group.GetAsync("k", Token))?.ContentType);
    }
}
