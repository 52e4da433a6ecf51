using Microsoft.Extensions.Caching.Hybrid;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Tests tags that a factory sets at the end of its load.</summary>
public sealed class FactoryTagTests
{
    private const string Key = Trio.Key;
    private const string Tag = "conifer";
    private const HybridCacheEntryFlags LocalOnly = HybridCacheEntryFlags.DisableDistributedCache;

    private static readonly PinyonEntryOptions FailSafe = new() { IsFailSafeEnabled = true };

    [Theory]
    [InlineData(Tag, null)]
    [InlineData("tree", null)]
    [InlineData("other", "old")]
    public void A_tag_from_the_call_or_the_factory_removes_the_entry_from_every_L1(string tag, string? left) =>
        Trio.Run(async trio =>
        {
            await LoadAsync(trio, trio.A, "old");
            await trio.WarmAsync("old");

            await trio.B.RemoveByTagAsync(tag);

            await trio.ShouldAllHaveAsync(left);
        });

    [Theory]
    [InlineData(null, null)]
    [InlineData(LocalOnly, LocalOnly)]
    [InlineData(null, LocalOnly)]
    public void Removing_a_tag_during_the_load_keeps_the_value_out_of_L1_and_L2(
        HybridCacheEntryFlags? ofCall, HybridCacheEntryFlags? ofFactory) => Trio.Run(async trio =>
    {
        foreach (PinyonHybridCache cache in trio.All)
        {
            Task<string> load = LoadAsync(trio, cache, "old", new() { Flags = ofCall }, ofFactory);
            await RemoveDuringLoadAsync(trio, Tag);

            (await load).ShouldBe("old");
            await trio.ShouldAllHaveAsync(null);
        }
    });

    [Theory]
    [InlineData(null, null)]
    [InlineData(LocalOnly, LocalOnly)]
    [InlineData(null, LocalOnly)]
    public void A_caller_that_joins_a_load_after_its_tag_was_removed_loads_again(
        HybridCacheEntryFlags? ofCall, HybridCacheEntryFlags? ofFactory) => Trio.Run(async trio =>
    {
        Task<string> load = LoadAsync(trio, trio.A, "old", new() { Flags = ofCall }, ofFactory);
        await RemoveDuringLoadAsync(trio, Tag);

        (await LoadAsync(trio, trio.A, "new", new() { Flags = ofCall }, ofFactory)).ShouldBe("new");
        (await load).ShouldBe("old");
    });

    [Theory]
    [InlineData(Tag, "new", 2)]
    [InlineData("other", "old", 1)]
    public void Waiting_callers_reload_once_only_if_the_factory_tag_was_removed(
        string tag, string expected, int loads) =>
        Trio.Run(async trio =>
        {
            Task<string> load = LoadAsync(trio, trio.A, "old");
            await trio.PassAsync(0.1);
            Task<string> early = LoadAsync(trio, trio.B, "new");
            await RemoveDuringLoadAsync(trio, tag);

            string[] values = await Task.WhenAll([early, .. trio.All.Select(cache => LoadAsync(trio, cache, "new"))]);

            values.ShouldAllBe(value => value == expected);
            (await load, trio.Loads).ShouldBe(("old", loads));
        });

    [Theory]
    [InlineData(Tag, "untagged")]
    [InlineData("other", "refreshed")]
    public void An_eager_refresh_is_discarded_only_if_its_tag_is_removed(string tag, string expected) =>
        Trio.Run(async trio =>
        {
            var eager = new PinyonEntryOptions { Expiration = TimeSpan.FromSeconds(10), EagerRefreshThreshold = 0.2 };
            await trio.A.SetAsync(Key, "untagged", eager);
            await trio.PassAsync(3);

            (await LoadAsync(trio, trio.A, "refreshed", eager)).ShouldBe("untagged");
            await RemoveDuringLoadAsync(trio, tag);
            await trio.PassAsync(1);

            await trio.ShouldAllHaveAsync(expected);
        });

    [Fact]
    public void A_batch_with_a_tag_per_key_loses_only_the_keys_of_removed_tags() => Trio.Run(async trio =>
    {
        string[] keys = ["during", "after", "never"];
        Task first = LoadBatchAsync(trio.A, "old");
        await RemoveDuringLoadAsync(trio, "tag of during");

        (await LoadBatchAsync(trio.A, "second")).ShouldBe(["second", "old", "old"]);
        await first;
        await trio.Owner.RemoveByTagAsync("tag of after");
        (await LoadBatchAsync(trio.B, "third")).ShouldBe(["second", "third", "old"]);

        async Task<string[]> LoadBatchAsync(PinyonHybridCache cache, string value)
        {
            var values = await cache.GetOrCreateAsync<string>(keys, async (missing, contexts, _) =>
            {
                await trio.PassAsync(1);
                foreach (string key in missing) contexts[key].Tags = [$"tag of {key}"];
                return missing.ToDictionary(key => key, _ => value);
            });
            return [.. keys.Select(key => values[key])];
        }
    });

    [Theory]
    [InlineData(1, 1, "old 0")]
    [InlineData(1, 1, "new 0")]
    [InlineData(16, 16, "old 15")]
    [InlineData(300, 16, "old 299")]
    [InlineData(300, 60, "new 59")]
    public void Repeated_NotModified_results_keep_exactly_the_old_and_new_tags(int old, int added, string tag) =>
        Trio.Run(
            async trio =>
            {
                await trio.A.SetAsync(Key, "old", FailSafe, Enumerable.Range(0, old).Select(i => $"old {i}"));
                foreach (PinyonHybridCache cache in trio.All)
                {
                    await cache.ExpireAsync(Key);
                    await cache.GetOrCreateAsync(Key, RevalidateAsync, FailSafe);
                }

                await trio.B.RemoveByTagAsync("other");
                await trio.ShouldAllHaveAsync("old");
                await trio.B.RemoveByTagAsync(tag);
                await trio.ShouldAllHaveAsync(null);

                ValueTask<string> RevalidateAsync(PinyonEntryContext context, CancellationToken ignored)
                {
                    context.Tags = [.. Enumerable.Range(0, added).Select(i => $"new {i}")];
                    return new(context.NotModified<string>());
                }
            });

    [Theory]
    [InlineData(null)]
    [InlineData("new")]
    public void A_reload_keeps_the_old_tags_only_if_it_fails(string? reloaded) => Trio.Run(async trio =>
    {
        await LoadAsync(trio, trio.A, "old", FailSafe);
        await trio.A.ExpireAsync(Key);
        (await trio.GetAsync(trio.B, reloaded, options: FailSafe)).ShouldBe(reloaded ?? "old");

        await trio.A.RemoveByTagAsync(Tag);

        await trio.ShouldAllHaveAsync(reloaded);
    });

    [Theory]
    [InlineData(null)]
    [InlineData(" ")]
    [InlineData("*")]
    public void Setting_an_invalid_tag_on_the_entry_context_throws(string? tag) =>
        Should.Throw<ArgumentException>(() => new PinyonEntryContext(new()).Tags = [tag!]);

    private static async Task RemoveDuringLoadAsync(Trio trio, string tag)
    {
        await trio.PassAsync(0.3);
        await trio.B.RemoveByTagAsync(tag);
    }

    private static async Task<string> LoadAsync(
        Trio trio,
        PinyonHybridCache cache,
        string value,
        PinyonEntryOptions? options = null,
        HybridCacheEntryFlags? factoryFlags = null)
    {
        return await cache.GetOrCreateAsync(Key, CreateAsync, options, ["tree"]);

        async ValueTask<string> CreateAsync(PinyonEntryContext context, CancellationToken ignored)
        {
            await trio.PassAsync(1);
            context.Tags = [Tag];
            context.Flags = factoryFlags;
            return value;
        }
    }
}
