using Microsoft.Extensions.Caching.Hybrid;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Tests the batch overload of <c>GetOrCreateAsync</c>.</summary>
public sealed class BatchTests
{
    private readonly List<string[]> _calls = [];

    [Fact]
    public void A_batch_calls_the_factory_once_for_all_missing_and_invalid_keys() => Trio.Run(async trio =>
    {
        await trio.B.SetAsync("k0", "cached");
        string[] missing = [.. Keys(1, 50), "", "none"];

        IReadOnlyDictionary<string, string> values = await GetAsync(trio, trio.A, ["k0", "k1", .. missing]);

        _calls.ShouldHaveSingleItem().ShouldBe(missing, ignoreOrder: true);
        (values.Count, values["k0"], values["k7"]).ShouldBe((52, "cached", "K7"));
        (await trio.B.TryGetAsync<string>("k7")).Value.ShouldBe("K7");
        (await trio.B.TryGetAsync<string>("none")).Found.ShouldBeFalse();
    });

    [Fact]
    public void A_large_batch_sends_few_requests_and_then_hits_L1_until_a_write() => Trio.Run(async trio =>
    {
        long before = trio.Nodes[1].Node.Statistics.PeerCalls;
        for (int i = 0; i < 3; i++) await GetAsync(trio, trio.A, Keys(0, 300), seconds: 1.2);
        (trio.Nodes[1].Node.Statistics.PeerCalls - before).ShouldBeLessThan(40);

        int hits = trio.Count(HybridCacheEventKind.LocalHit);
        await GetAsync(trio, trio.A, Keys(0, 300));
        trio.Count(HybridCacheEventKind.LocalHit).ShouldBe(hits + 300);

        foreach (string key in Keys(0, 20)) await trio.B.SetAsync(key, "new");
        (await GetAsync(trio, trio.A, Keys(0, 300))).Values.Count(value => value is "new").ShouldBe(20);
        await trio.B.RemoveByTagAsync("tree");
        await GetAsync(trio, trio.A, Keys(0, 300));
        _calls.Select(keys => keys.Length).ShouldBe([300, 280]);
    });

    [Fact]
    public void Overlapping_batches_in_any_order_load_each_key_once() => Trio.Run(async trio =>
    {
        IReadOnlyDictionary<string, string>[] results = await Task.WhenAll(Enumerable.Range(0, 9).Select(i =>
        {
            string[] keys = Keys(i * 10, 60);
            if (i % 2 == 1) Array.Reverse(keys);
            return GetAsync(trio, trio.All[i % 3], keys, seconds: 5);
        }));

        results.ShouldAllBe(values => values.Count == 60);
        _calls.SelectMany(keys => keys).ShouldBe(Keys(0, 140), ignoreOrder: true);
        _calls.Count.ShouldBeLessThanOrEqualTo(9);
        trio.Seconds.ShouldBeLessThan(6);
    });

    [Fact]
    public void Keys_that_another_instance_fails_to_load_are_reloaded_in_batches() => Trio.Run(async trio =>
    {
        Task failing = GetAsync(trio, trio.B, Keys(0, 30), seconds: 1, fails: true);
        await trio.PassAsync(0.1);

        (await GetAsync(trio, trio.A, Keys(0, 30))).Count.ShouldBe(30);

        await Assert.ThrowsAsync<IOException>(() => failing);
        _calls.Count.ShouldBeLessThanOrEqualTo(1 + trio.All.Length);
    });

    [Fact]
    public void Single_key_calls_share_a_running_batch_and_load_the_keys_it_omits() => Trio.Run(async trio =>
    {
        Task batch = GetAsync(trio, trio.A, ["k0", "none"], seconds: 1);
        await trio.PassAsync(0.1);
        string[] keys = ["k0", "none"];

        string[] values = await Task.WhenAll(
            keys.Select(key => trio.A.GetOrCreateAsync(key, _ => ValueTask.FromResult("single")).AsTask()));

        values.ShouldBe(["K0", "single"]);
        await batch;
    });

    [Fact]
    public void Cancelling_a_batch_cancels_its_factory_and_releases_its_keys() => Trio.Run(async trio =>
    {
        using var cancellation = new CancellationTokenSource(TimeSpan.FromSeconds(0.2), trio.Cluster.Time);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(
            () => GetAsync(trio, trio.A, Keys(0, 30), seconds: 60, token: cancellation.Token));

        (await GetAsync(trio, trio.B, Keys(0, 30))).Count.ShouldBe(30);

        trio.Seconds.ShouldBeLessThan(1);
    });

    [Fact]
    public void A_fail_safe_batch_returns_expired_values_when_the_factory_fails() => Trio.Run(async trio =>
    {
        var options = new PinyonEntryOptions { Expiration = TimeSpan.FromSeconds(1), IsFailSafeEnabled = true };
        await GetAsync(trio, trio.A, Keys(0, 10), options: options);
        await trio.PassAsync(2);

        (await GetAsync(trio, trio.B, Keys(0, 10), fails: true, options: options))["k3"].ShouldBe("K3");

        _calls.Count.ShouldBe(2);
    });

    [Fact]
    public void A_reentrant_batch_factory_neither_deadlocks_nor_undoes_a_removal() => Trio.Run(async trio =>
    {
        await trio.A.GetOrCreateAsync(Keys(0, 5), async (keys, token) =>
        {
            await trio.B.RemoveAsync("k1", token);
            return await GetAsync(trio, trio.A, [.. keys], token: token);
        });

        _calls.Count.ShouldBe(1);
        (await trio.B.TryGetAsync<string>("k0")).Found.ShouldBeTrue();
        (await trio.B.TryGetAsync<string>("k1")).Found.ShouldBeFalse();
    });

    [Fact]
    public void Replicated_batch_results_survive_the_loss_of_an_owner() => Trio.Run(
        async trio =>
        {
            PinyonHybridCache cache = trio.A;
            await GetAsync(trio, cache, Keys(0, 60));
            await trio.PassAsync(1);
            trio.Cluster.Kill(trio.Nodes[0]);
            await trio.PassAsync(2);

            (await GetAsync(trio, cache, Keys(0, 60))).Count.ShouldBe(60);

            _calls.Count.ShouldBe(1);
        },
        more: pinyon => pinyon.AddGroup("hybrid", group => group.ReplicaCount = 1));

    private static string[] Keys(int first, int count) => [.. Enumerable.Range(first, count).Select(i => $"k{i}")];

    /// <summary>Gets keys with a factory that returns each key in upper case, and omits the key "none".</summary>
    private async Task<IReadOnlyDictionary<string, string>> GetAsync(
        Trio trio,
        PinyonHybridCache cache,
        string[] keys,
        double seconds = 0,
        bool fails = false,
        HybridCacheEntryOptions? options = null,
        CancellationToken token = default)
    {
        return await cache.GetOrCreateAsync<string>(keys, LoadAsync, options, ["tree"], token);

        async ValueTask<IReadOnlyDictionary<string, string>> LoadAsync(
            IReadOnlyList<string> missing, CancellationToken cancellation)
        {
            _calls.Add([.. missing]);
            await Task.Delay(TimeSpan.FromSeconds(seconds), trio.Cluster.Time, cancellation);
            if (fails) throw new IOException("The origin is down.");
            return missing.Where(key => key is not "none").ToDictionary(key => key, key => key.ToUpperInvariant());
        }
    }
}
