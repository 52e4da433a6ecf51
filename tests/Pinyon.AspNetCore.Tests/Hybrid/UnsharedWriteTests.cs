using Microsoft.Extensions.Caching.Hybrid;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>The two ways to keep a value out of the cluster, which differ in what invalidates the value.</summary>
public sealed class UnsharedWriteTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Only_a_local_only_value_ends_when_another_instance_removes_its_key(bool isLocalOnly) =>
        Trio.Run(async trio =>
        {
            PinyonEntryOptions options = isLocalOnly
                ? new() { IsLocalOnly = true }
                : new() { Flags = HybridCacheEntryFlags.DisableDistributedCacheWrite };
            await trio.A.SetAsync(Trio.Key, "own", options);
            (await trio.A.TryGetAsync<string>(Trio.Key, options)).Value.ShouldBe("own");

            await trio.B.RemoveAsync(Trio.Key);

            (await trio.A.TryGetAsync<string>(Trio.Key, options)).Found.ShouldBe(!isLocalOnly);
        });
}
