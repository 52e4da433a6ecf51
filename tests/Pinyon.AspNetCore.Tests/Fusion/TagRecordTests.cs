using Microsoft.Extensions.DependencyInjection;
using Pinyon.AspNetCore.Tests.Distributed;
using ZiggyCreatures.Caching.Fusion;
using ZiggyCreatures.Caching.Fusion.Serialization.SystemTextJson;

namespace Pinyon.AspNetCore.Tests.Fusion;

/// <summary>Tests that an instance that starts later respects a removal whose record the cache has evicted.</summary>
public sealed class TagRecordTests : IAsyncLifetime
{
    private readonly Instances _instances = new(1);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private IFusionCache Writer => _instances.Service<IFusionCache>(0);

    private CacheGroup Group => _instances.Service<PinyonNode>(0).GetGroup("fusion");

    [Theory]
    [InlineData("tag", false)]
    [InlineData("tag", true)]
    [InlineData("clear", false)]
    [Trait("Tier", "integration")]
    public async Task A_removed_entry_stays_removed_in_a_full_cache(string removal, bool blocks)
    {
        await Writer.SetAsync("pine", 1, tags: ["trees"], token: Token);
        if (removal is "clear") await Writer.ClearAsync(allowFailSafe: false, token: Token);
        else if (blocks) Writer.RemoveByTag("trees", token: Token);
        else await Writer.RemoveByTagAsync("trees", token: Token);
        await Writer.SetAsync("jay", 1, tags: ["birds"], token: Token);

        await EvictRecordsAsync();

        using IFusionCache late = StartInstance();
        (blocks ? late.GetOrDefault<int>("pine", token: Token) : await ReadAsync(late, "pine")).ShouldBe(0);
        (await ReadAsync(late, "jay")).ShouldBe(1);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Only_the_backup_of_an_evicted_record_keeps_its_entries_removed()
    {
        await Writer.SetAsync("pine", 1, tags: ["trees"], token: Token);
        await Writer.RemoveByTagAsync("trees", token: Token);
        await EvictRecordsAsync();

        await _instances.Service<PinyonNode>(0).GetGroup("fusion-tags").ClearAsync(Token);

        using IFusionCache late = StartInstance();
        (await ReadAsync(late, "pine")).ShouldBe(1);
    }

    [Fact]
    public async Task Removals_succeed_and_hold_although_their_records_exceed_the_protected_memory()
    {
        const int Tags = 600;
        for (int i = 0; i < Tags; i++)
        {
            string tag = $"{i}".PadRight(2000, '.');
            await Writer.SetAsync($"key{i}", 1, tags: [tag], token: Token);
            await Writer.RemoveByTagAsync(tag, token: Token);
        }

        await Writer.SetAsync("jay", 1, token: Token);
        foreach (CacheKey key in await FindKeysAsync(areRecords: true)) await Group.RemoveAsync(key, Token);

        using IFusionCache late = StartInstance();
        for (int i = 0; i < Tags; i++) (await ReadAsync(late, $"key{i}")).ShouldBe(0, $"key{i}");
        (await ReadAsync(late, "jay")).ShouldBe(1);
        (await _instances.Service<PinyonNode>(0).GetGroup("fusion-tags").CountAsync(Token)).ShouldBeLessThan(Tags);
    }

    public ValueTask InitializeAsync() => new(_instances.StartAsync(node => node
        .Configure(options => options.MemoryBytes = 8 << 20).Services
        .AddFusionCache().WithPinyon().WithSystemTextJsonSerializer().WithOptions(Configure)));

    public ValueTask DisposeAsync() => _instances.DisposeAsync();

    private static void Configure(FusionCacheOptions options)
    {
        options.CacheKeyPrefix = "shop:";
        options.DefaultEntryOptions.Duration = TimeSpan.FromHours(1);
        options.DefaultEntryOptions.ReThrowDistributedCacheExceptions = true;
        options.TagsDefaultEntryOptions.ReThrowDistributedCacheExceptions = true;
    }

    private static ValueTask<int> ReadAsync(IFusionCache cache, string key) =>
        cache.GetOrDefaultAsync<int>(key, token: Token);

    /// <summary>Returns another instance of the cache, which has received no notification.</summary>
    private IFusionCache StartInstance()
    {
        var options = new FusionCacheOptions();
        Configure(options);
        return new ZiggyCreatures.Caching.Fusion.FusionCache(options)
            .SetupDistributedCache(Writer.DistributedCache!, new FusionCacheSystemTextJsonSerializer());
    }

    private async Task<List<CacheKey>> FindKeysAsync(bool areRecords) =>
        await Group.ScanAllAsync(cancellationToken: Token)
            .Where(key => key.ToString().Contains("__fc:t:", StringComparison.Ordinal) == areRecords)
            .ToListAsync(Token);

    // Fills the group with other entries, while the existing entries, except for the records, stay in use.
    private async Task EvictRecordsAsync()
    {
        List<CacheKey> entries = await FindKeysAsync(areRecords: false);
        entries.ShouldNotBeEmpty();
        for (int i = 0; i < 20_000; i++)
        {
            await Group.SetAsync($"other{i}", new CacheValue(new byte[2000]), Token);
            for (int read = 0; read < 3; read++) await Group.GetAsync($"other{i}", Token);
            foreach (CacheKey key in entries) (await Group.GetAsync(key, Token)).ShouldNotBeNull();
        }

        (await FindKeysAsync(areRecords: true)).ShouldBeEmpty();
    }
}
