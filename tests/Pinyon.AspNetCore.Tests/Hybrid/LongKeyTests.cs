using Microsoft.Extensions.DependencyInjection;

namespace Pinyon.AspNetCore.Tests.Hybrid;

public sealed class LongKeyTests
{
    [Theory]
    [InlineData(1100, 'k')]
    [InlineData(CacheKey.MaxLength - 1, 'k')]
    [InlineData(CacheKey.MaxLength, 'k')]
    [InlineData(30_000, '松')]
    [InlineData(1, 0xD800)]
    public void A_key_of_any_length_and_content_is_stored_loaded_and_removed(int length, int character) => Trio.Run(
        async trio =>
        {
            string[] keys = [.. "abc".Select(last => new string((char)character, length) + last)];
            await trio.A.SetAsync(keys[0], "written");
            await trio.A.GetOrCreateAsync(keys[1], _ => ValueTask.FromResult("loaded"));
            await trio.A.GetOrCreateAsync<string>(
                keys, (missing, _) => new(missing.ToDictionary(key => key, _ => "batch")));

            for (int i = 0; i < 200; i++) (await ReadAsync()).ShouldBe(["written", "loaded", "batch"]);
            await trio.A.RemoveAsync(keys[1]);
            (await ReadAsync()).ShouldBe(["written", null, "batch"]);

            Task<string?[]> ReadAsync() =>
                Task.WhenAll(keys.Select(async key => (await trio.B.TryGetAsync<string>(key)).Value));
        },
        more: pinyon => pinyon.Services.AddHybridCache());
}
