using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Caching.Memory;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using ZiggyCreatures.Caching.Fusion;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Checks the comparison table in docs/dotnet/switching.md against the three implementations.</summary>
public sealed class SideBySideTests
{
    public static TheoryData<string> Names => [.. Scenarios.All.Keys];

    [Theory]
    [MemberData(nameof(Names))]
    public async Task Microsoft_and_FusionCache_and_Pinyon_behave_as_the_guide_documents(string name)
    {
        string microsoft = await OfOtherAsync(name, services => services.AddHybridCache());
        string fusion = await OfOtherAsync(name, services => services.AddFusionCache()
            .WithSystemTextJsonSerializer().WithRegisteredDistributedCache(false).AsHybridCache());
        string ours = "";
        Trio.Run(async trio => ours = await EndOfAsync(name, new(trio.A, trio.B)
        {
            WhenAllWait = _ => trio.PassAsync(1),
        }));

        HybridPageTests.Read("switching").Split('\n')
            .SingleOrDefault(row => row.StartsWith($"| {name} |", default))
            .ShouldBe($"| {name} | {microsoft} | {fusion} | {ours} |");
    }

    private static async Task<string> OfOtherAsync(string name, Action<IServiceCollection> add)
    {
        var shared = new SharedCache();
        await using ServiceProvider one = Start(), other = Start();
        return await EndOfAsync(name, new(one.GetService<HybridCache>()!, other.GetService<HybridCache>()!)
        {
            WhenAllWait = loads => Task.Run(() => SpinWait.SpinUntil(() => loads() >= 2, TimeSpan.FromMinutes(1))),
        });

        ServiceProvider Start()
        {
            IServiceCollection services = new ServiceCollection().AddSingleton<IDistributedCache>(shared);
            add(services);
            return services.BuildServiceProvider();
        }
    }

    private static async Task<string> EndOfAsync(string name, Scenarios scenarios)
    {
        try
        {
            return await Scenarios.All[name](scenarios);
        }
        catch (Exception fault) when (fault.GetBaseException()
            is IOException or OperationCanceledException or NotSupportedException or ArgumentException)
        {
            return "throws";
        }
    }

    /// <summary>Microsoft's implementation ignores the base type itself.</summary>
    private sealed class SharedCache() : MemoryDistributedCache(Options.Create(new MemoryDistributedCacheOptions()));
}
