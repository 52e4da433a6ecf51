using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Tests applications that call the registration methods of both Microsoft's package and Pinyon.</summary>
public sealed class MicrosoftOptionsTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Microsoft_options_apply_in_either_order_unless_Pinyon_overrides_them(bool isMicrosoftFirst) =>
        VirtualCluster.Run(
            1,
            pinyon =>
            {
                if (isMicrosoftFirst) pinyon.Services.AddHybridCache(ConfigureMicrosoft);
                pinyon.AddKeyedHybridCache(null, options => options.MaxKeyLength = 10);
                if (!isMicrosoftFirst) pinyon.Services.AddHybridCache(ConfigureMicrosoft);
            },
            async cluster =>
            {
                var cache = (PinyonHybridCache)cluster.Nodes[0].Get<HybridCache>();
                await cache.SetAsync("small", "value");
                await cache.SetAsync("large", new string('v', 101));

                (await cache.TryGetAsync<string>("small")).Found.ShouldBeTrue();
                (await cache.TryGetAsync<string>("large")).Found.ShouldBeFalse();
                await cluster.AdvanceAsync(TimeSpan.FromSeconds(3));
                (await cache.TryGetAsync<string>("small")).Found.ShouldBeFalse();
            });

    [Fact]
    public void Serializers_that_Microsoft_registers_do_not_change_the_stored_format() => Trio.Run(async trio =>
    {
        VirtualNode added = await trio.Cluster.AddAsync(pinyon => pinyon.AddHybridCache().Services.AddHybridCache());
        await trio.A.SetAsync("text", "value");
        await trio.A.SetAsync("json", 7);

        (await added.Get<PinyonHybridCache>().TryGetAsync<string>("text")).Value.ShouldBe("value");
        (await added.Get<PinyonHybridCache>().TryGetAsync<int>("json")).Value.ShouldBe(7);
    });

    [Fact]
    public void Microsoft_options_that_cannot_be_applied_are_logged()
    {
        using var log = new FakeLoggerProvider();
        VirtualCluster.Run(
            1,
            pinyon =>
            {
                pinyon.Services.AddSingleton<ILoggerProvider>(log).AddKeyedHybridCache("pages", options =>
                {
                    options.MaximumPayloadBytes = 1 << 30;
                    options.DistributedCacheServiceKey = "redis";
                });
                pinyon.AddKeyedHybridCache("pages");
            },
            _ => Task.CompletedTask);

        log.Collector.Lines.ShouldContain(line => line.Contains("MaximumPayloadBytes"));
        log.Collector.Lines.ShouldContain(line => line.Contains("DistributedCacheServiceKey"));
    }

    [Theory]
    [InlineData("pages")]
    [InlineData(null)]
    public void The_start_fails_if_the_cache_of_Microsoft_replaces_that_of_Pinyon(string? key) =>
        Assert.ThrowsAny<InvalidOperationException>(() => VirtualCluster.Run(
                1,
                pinyon =>
                {
                    IServiceCollection services = pinyon.AddKeyedHybridCache(key).Services;
                    if (key is null) services.RemoveAll<HybridCache>().AddHybridCache();
                    else services.AddKeyedHybridCache(key);
                },
                _ => Task.CompletedTask))
            .Message.ShouldContain(key is null ? "AddHybridCache" : "AddKeyedHybridCache");

    [Fact]
    public void The_application_can_replace_the_cache_with_its_own_registration() => VirtualCluster.Run(
        1,
        pinyon =>
        {
            pinyon.AddHybridCache().AddKeyedHybridCache("inner").Services.AddHybridCache();
            pinyon.Services.AddSingleton(services => services.GetRequiredKeyedService<HybridCache>("inner"));
        },
        cluster =>
        {
            IServiceProvider services = cluster.Nodes[0].Services;
            services.GetService<HybridCache>().ShouldBeSameAs(services.GetKeyedService<HybridCache>("inner"));
            return Task.CompletedTask;
        });

    [Theory]
    [InlineData("Microsoft", true)]
    [InlineData("Microsoft Pinyon", false)]
    [InlineData("Pinyon Microsoft", false)]
    [InlineData("Microsoft keyed", false)]
    [InlineData("", false)]
    public void Registering_only_the_cache_of_Microsoft_causes_a_warning_with_the_fix(string calls, bool isWarned)
    {
        using var log = new FakeLoggerProvider();
        VirtualCluster.Run(
            1,
            pinyon =>
            {
                pinyon.Services.AddSingleton<ILoggerProvider>(log);
                foreach (string call in calls.Split(' '))
                {
                    if (call is "Microsoft") pinyon.Services.AddHybridCache();
                    if (call is "Pinyon") pinyon.AddHybridCache();
                    if (call is "keyed") pinyon.AddKeyedHybridCache("pages");
                }
            },
            _ => Task.CompletedTask);

        log.Collector.Lines.Count(line => line.Contains("AddPinyon().AddHybridCache()")).ShouldBe(isWarned ? 1 : 0);
    }

    private static void ConfigureMicrosoft(HybridCacheOptions options)
    {
        options.DefaultEntryOptions = new() { Expiration = TimeSpan.FromSeconds(2) };
        options.MaximumPayloadBytes = 100;
        options.MaximumKeyLength = 2;
    }
}
