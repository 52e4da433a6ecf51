using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Logging;
using Pinyon.Configuration;
using Pinyon.TestKit.Processes;

namespace Pinyon.AspNetCore.Tests.Hosting;

/// <summary>Tests an application like the quick start, with default settings, under a memory limit.</summary>
public sealed class MemoryLimitTests(ITestOutputHelper output)
{
    public const string Command = "shop";

    private const int ValueLength = 20_000;

    [Theory]
    [InlineData(128)]
    [InlineData(256)]
    [InlineData(512)]
    [InlineData(1024)]
    public void The_defaults_leave_half_of_the_usable_memory_to_the_application(long megabytes)
    {
        var plan = MemoryPlan.ForApplication(megabytes << 20, availableBytes: megabytes << 20);

        (plan.EntryBytes + (2 * plan.L1Bytes) + plan.MessageBytes).ShouldBeLessThan(((megabytes - 92) << 20) / 2);
    }

    [Theory]
    [Trait("Tier", "full")]
    [InlineData(256)]
    [InlineData(512)]
    public async Task An_application_that_caches_more_than_fits_stays_within_its_memory_limit(int megabytes)
    {
        CancellationToken token = TestContext.Current.CancellationToken;
        using var limit = new MemoryControlGroup(megabytes);
        string url = $"http://127.0.0.1:{TestKit.Processes.Ports.Next()}";
        string[] command =
        [
            .. limit.Prefix, "env", "DOTNET_gcServer=1", // Web applications use the server GC by default.
            "dotnet", typeof(MemoryLimitTests).Assembly.Location, Command, url,
        ];
        await using var shop = RunningProcess.Start(command[0], command[1..]);
        await shop.LineAsync("ready", token);
        using var client = new HttpClient();

        var clients = new ParallelOptions { MaxDegreeOfParallelism = 32, CancellationToken = token };
        await Parallel.ForAsync(0, 2 * (megabytes << 20) / ValueLength, clients, async (i, cancellation) =>
            (await client.GetByteArrayAsync(new Uri($"{url}/key-{i}"), cancellation)).Length.ShouldBe(ValueLength));

        output.WriteLine($"{limit.PeakMegabytes} MB charged, {shop.PeakResidentMegabytes()} MB resident");
        shop.HasExited.ShouldBeFalse(shop.Output);
        shop.Output.ShouldNotContain("OutOfMemory");
    }

    internal static int RunShop(string url)
    {
        WebApplicationBuilder builder = WebApplication.CreateBuilder();
        builder.Logging.SetMinimumLevel(LogLevel.Warning);
        builder.AddPinyon(options => options.JoinLocal = false).AddHybridCache();
        WebApplication app = builder.Build();
        app.MapGet("/{name}", (string name, HybridCache cache) =>
            cache.GetOrCreateAsync(name, _ => ValueTask.FromResult(name.PadRight(ValueLength))));
        app.Lifetime.ApplicationStarted.Register(() => Console.WriteLine("ready"));
        app.Run(url);
        return 0;
    }
}
