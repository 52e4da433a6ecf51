using System.Diagnostics.CodeAnalysis;
using BenchmarkDotNet.Attributes;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using ZiggyCreatures.Caching.Fusion;

namespace Pinyon.HybridBench;

/// <summary>Hits through the abstraction. Pinyon's key belongs to another member, so its lease is checked.</summary>
/// <remarks>FusionCache gives all callers the same instance of any type; the other two copy what can change.</remarks>
[MemoryDiagnoser]
[MedianColumn]
[SuppressMessage("Design", "MA0053", Justification = "BenchmarkDotNet derives from it.")]
public class Hits
{
    private IHost[] _hosts = [];
    private HybridCache _cache = null!;
    private string _key = "product:12345";

    [Params("Microsoft", "FusionCache", "Pinyon")]
    public string Cache { get; set; } = "";

    [GlobalSetup]
    public async Task StartAsync()
    {
        var services = new ServiceCollection();
        if (Cache is "Microsoft") services.AddHybridCache();
        if (Cache is "FusionCache") services.AddFusionCache().AsHybridCache();
        _cache = services.BuildServiceProvider().GetService<HybridCache>() ?? await StartPinyonAsync();
    }

    [GlobalCleanup]
    public void End() => Array.ForEach(_hosts, host => host.Dispose());

    [Benchmark]
    public ValueTask<string> Immutable() =>
        _cache.GetOrCreateAsync(_key, 100, static (length, _) => new ValueTask<string>(new string('x', length)));

    [Benchmark]
    public ValueTask<byte[]> Bytes() =>
        _cache.GetOrCreateAsync(_key, 1024, static (length, _) => new ValueTask<byte[]>(new byte[length]));

    [Benchmark]
    public ValueTask<Product> MutableFlat() =>
        _cache.GetOrCreateAsync(_key, 1000, static (length, _) => new ValueTask<Product>(Product.Of(length)));

    [Benchmark]
    public ValueTask<List<Product>> MutableNested() => _cache.GetOrCreateAsync(
        _key, 10, static (count, _) => new ValueTask<List<Product>>([.. Enumerable.Repeat(Product.Of(70), count)]));

    private async Task<HybridCache> StartPinyonAsync()
    {
        string[] members = Instance.FreeMembers(2);
        _hosts = await Task.WhenAll(Instance.StartAsync("n0", members), Instance.StartAsync("n1", members));
        var node = _hosts[0].Services.GetRequiredService<PinyonNode>();
        _key = Enumerable.Range(12345, 99).Select(i => $"product:{i}").First(key => node.GetOwner(key).Name is "n1");
        return _hosts[0].Services.GetRequiredService<HybridCache>();
    }
}
