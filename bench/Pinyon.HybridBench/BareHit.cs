using System.Diagnostics.CodeAnalysis;
using BenchmarkDotNet.Attributes;
using Microsoft.Extensions.Caching.Memory;

namespace Pinyon.HybridBench;

/// <summary>What a hit costs without a second level, and what the copy of a kilobyte costs without a cache.</summary>
[MemoryDiagnoser]
[MedianColumn]
[SuppressMessage("Design", "MA0053", Justification = "BenchmarkDotNet derives from it.")]
[SuppressMessage("Design", "CA1001", Justification = "It lives as long as the process.")]
public class BareHit
{
    private const string Key = "product:12345";

    private readonly MemoryCache _cache = new(new MemoryCacheOptions());
    private readonly byte[] _bytes = new byte[1024];

    [GlobalSetup]
    public void Start() => _cache.Set(Key, new string('x', 100), TimeSpan.FromHours(1));

    [Benchmark]
    public string? MemoryCache() => _cache.Get<string>(Key);

    [Benchmark]
    public byte[] Copy() => [.. _bytes];
}
