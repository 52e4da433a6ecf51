using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;

namespace Pinyon.AspNetCore.Tests.Distributed;

/// <summary>Tests calls for keys whose owner, another process, has blocked all threads of its thread pool.</summary>
[Trait("Tier", "integration")]
public sealed class BlockedOwnerTests
{
    public const string Command = "blocked-owner";

    private const int LargeValueBytes = 100_000;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task LargeValue_OfABlockedOwner_FailsOverUntilThePoolRuns(bool startsWithRead)
    {
        string[] ports = [$"{TestKit.Processes.Ports.Next()}", $"{TestKit.Processes.Ports.Next()}"];
        string signalFile = Path.Combine(Path.GetTempPath(), Path.GetRandomFileName());
        string program = typeof(BlockedOwnerTests).Assembly.Location;
        await using var owner = RunningProcess.Start("dotnet", [program, Command, signalFile, .. ports]);
        await owner.LineAsync("ready", Token);
        await using WebApplication app = Build(0, ports);
        await app.StartAsync(Token);
        var cache = app.Services.GetRequiredService<IDistributedCache>();
        var node = app.Services.GetRequiredService<PinyonNode>();
        string[] keys = [.. Instances.KeysOf(app, 1).Take(2)];
        byte[] newValue = Segments.Bytes(LargeValueBytes + 1);
        await cache.SetAsync(keys[0], Segments.Bytes(LargeValueBytes), Token);
        await cache.SetAsync(keys[1], [1], Token);

        await File.WriteAllTextAsync(signalFile, "", Token);
        await owner.LineAsync("blocked", Token);
        (await cache.GetAsync(keys[1], Token)).ShouldNotBeNull("the owner still serves small values");
        if (startsWithRead) (await cache.GetAsync(keys[0], Token)).ShouldBe(Segments.Bytes(LargeValueBytes));
        await cache.SetAsync(keys[0], newValue, Token);

        (await cache.GetAsync(keys[0], Token)).ShouldBe(newValue);
        node.Statistics.LinksDown.ShouldBe(1);

        File.Delete(signalFile);
        await Wait.UntilAsync(() => node.Statistics.LinksDown == 0 && node.View.Links[0].Hints.IsCaughtUp);

        (await cache.GetAsync(keys[0], Token)).ShouldBe(newValue);
        (await cache.GetAsync(keys[1], Token)).ShouldNotBeNull();
    }

    [Fact]
    public async Task LargeWrites_InFlightWhenThePoolBlocks_FailOver()
    {
        string[] ports = [$"{TestKit.Processes.Ports.Next()}", $"{TestKit.Processes.Ports.Next()}"];
        string signalFile = Path.Combine(Path.GetTempPath(), Path.GetRandomFileName());
        string program = typeof(BlockedOwnerTests).Assembly.Location;
        await using var owner = RunningProcess.Start("dotnet", [program, Command, signalFile, .. ports]);
        await owner.LineAsync("ready", Token);
        await using WebApplication app = Build(0, ports);
        await app.StartAsync(Token);
        var cache = app.Services.GetRequiredService<IDistributedCache>();
        var node = app.Services.GetRequiredService<PinyonNode>();
        string[] keys = [.. Instances.KeysOf(app, 1).Take(16)];
        byte[] value = Segments.Bytes(LargeValueBytes);
        await Task.WhenAll(keys.Select(key => cache.SetAsync(key, value, Token)));

        var writers = Task.WhenAll(keys.Select(async key =>
        {
            while (node.Statistics.LinksDown == 0) await cache.SetAsync(key, value, Token);
        }));
        await File.WriteAllTextAsync(signalFile, "", Token);
        try
        {
            await writers.WaitAsync(TimeSpan.FromSeconds(8), TimeProvider.System, Token);
        }
        finally
        {
            File.Delete(signalFile);
        }
    }

    /// <summary>Runs the owner, which blocks its thread pool for as long as a file exists.</summary>
    internal static int RunOwner(string signalFile, string[] ports)
    {
        ThreadPool.SetMinThreads(1, 1).ShouldBeTrue();
        ThreadPool.SetMaxThreads(2, 2).ShouldBeTrue();
        using WebApplication app = Build(1, ports);
        app.Start();
        Console.WriteLine("ready");
        SpinWait.SpinUntil(() => File.Exists(signalFile));
        using var step = new Barrier(3);
        for (int i = 0; i < 2; i++)
        {
            _ = Task.Run(() =>
            {
                step.SignalAndWait();
                step.SignalAndWait();
            });
        }

        step.SignalAndWait();
        Console.WriteLine("blocked");
        SpinWait.SpinUntil(() => !File.Exists(signalFile));
        step.SignalAndWait();
        app.WaitForShutdown();
        return 0;
    }

    private static WebApplication Build(int number, string[] ports)
    {
        Member[] members = [.. ports.Select((port, i) => Instances.MemberAt(i, int.Parse(port)))];
        return Instances.Build(number, members, TimeProvider.System, node =>
            node.AddDistributedCache().Configure(options => options.RequestTimeout = TimeSpan.FromSeconds(3)));
    }
}
