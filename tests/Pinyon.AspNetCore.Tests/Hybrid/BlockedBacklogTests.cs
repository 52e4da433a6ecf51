using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Pinyon.AspNetCore.Tests.Distributed;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>
/// Tests a cluster of three instances without replicas. One instance, another process, has a thread pool that may grow,
/// but every new thread blocks on the next item of a long queue.
/// </summary>
[Trait("Tier", "full")]
public sealed class BlockedBacklogTests
{
    public const string Command = "blocked-backlog";

    private const int Owner = 2;
    private const int BlockingItems = 1000;
    private const int LargeValueLength = 100_000;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Large_values_changed_while_their_owner_is_blocked_are_never_stale()
    {
        string[] ports = [.. Enumerable.Range(0, 3).Select(_ => $"{TestKit.Processes.Ports.Next()}")];
        string signalFile = Path.Combine(Path.GetTempPath(), Path.GetRandomFileName());
        string program = typeof(BlockedBacklogTests).Assembly.Location;
        await using var owner = RunningProcess.Start("dotnet", [program, Command, signalFile, .. ports]);
        await owner.LineAsync("ready", Token);
        await using WebApplication writingApp = Build(0, ports);
        await using WebApplication readingApp = Build(1, ports);
        await Task.WhenAll(writingApp.StartAsync(Token), readingApp.StartAsync(Token));
        var writer = writingApp.Services.GetRequiredService<HybridCache>();
        var reader = readingApp.Services.GetRequiredService<PinyonHybridCache>();
        string[] keys = [.. Instances.KeysOf(writingApp, Owner).Take(2)];
        (string overwritten, string removed) = (keys[0], keys[1]);
        foreach (string key in keys)
        {
            await writer.SetAsync(key, new string('a', LargeValueLength), cancellationToken: Token);
            (await ReadLetterAsync(reader, key)).ShouldBe('a');
        }

        await File.WriteAllTextAsync(signalFile, "", Token);
        await owner.LineAsync("blocked", Token);
        await writer.SetAsync(overwritten, new string('b', LargeValueLength), cancellationToken: Token);
        await writer.RemoveAsync(removed, Token);

        (await ReadLetterAsync(reader, overwritten)).ShouldBe('b');
        (await ReadLetterAsync(reader, removed)).ShouldBeNull();

        File.Delete(signalFile);
        await WaitForAllMembersAsync(writingApp, readingApp);

        (await ReadLetterAsync(reader, overwritten)).ShouldBe('b');
        (await ReadLetterAsync(reader, removed)).ShouldBeNull();
    }

    /// <summary>Runs the owner, whose queued work blocks for as long as a file exists.</summary>
    internal static int RunOwner(string signalFile, string[] ports)
    {
        using WebApplication app = Build(Owner, ports);
        using var gate = new ManualResetEventSlim();
        app.Start();
        Console.WriteLine("ready");
        SpinWait.SpinUntil(() => File.Exists(signalFile));
        for (int i = 0; i < BlockingItems; i++) _ = Task.Run(() => gate.Wait());
        Console.WriteLine("blocked");
        SpinWait.SpinUntil(() => !File.Exists(signalFile));
        gate.Set();
        app.WaitForShutdown();
        return 0;
    }

    private static async Task<char?> ReadLetterAsync(PinyonHybridCache cache, string key)
    {
        (_, string? value) = await cache.TryGetAsync<string>(key, cancellationToken: Token);
        return value?[0];
    }

    private static async Task WaitForAllMembersAsync(params WebApplication[] apps)
    {
        PinyonNode[] nodes = [.. apps.Select(app => app.Services.GetRequiredService<PinyonNode>())];
        await Wait.UntilAsync(() => nodes.All(node =>
            node.Statistics is { LinksDown: 0, Migration.SlotsMigrating: 0 }
            && node.View.ServedSlots.Equals(node.View.AssignedSlots)));
    }

    private static WebApplication Build(int number, string[] ports)
    {
        Member[] members = [.. ports.Select((port, i) => Instances.MemberAt(i, int.Parse(port)))];
        return Instances.Build(number, members, TimeProvider.System, node =>
            node.AddHybridCache().Configure(options => options.RequestTimeout = TimeSpan.FromSeconds(3)));
    }
}
