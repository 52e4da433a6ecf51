using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;

namespace Pinyon.AspNetCore.Tests.Distributed;

/// <summary>Tests calls for keys whose owner, another process, has blocked all threads of its thread pool.</summary>
[Trait("Tier", "integration")]
public sealed class BlockedOwnerTests : IAsyncLifetime
{
    public const string Command = "blocked-owner";

    private const int LargeValueBytes = 100_000;

    private readonly string _signalFile = Path.Combine(Path.GetTempPath(), Path.GetRandomFileName());
    private readonly WebApplication _app;
    private readonly RunningProcess _owner;
    private long _errorsOfWarmUp;

    public BlockedOwnerTests()
    {
        string[] ports = [$"{TestKit.Processes.Ports.Next()}", $"{TestKit.Processes.Ports.Next()}"];
        string program = typeof(BlockedOwnerTests).Assembly.Location;
        _app = Build(0, ports);
        _owner = RunningProcess.Start("dotnet", [program, Command, _signalFile, .. ports]);
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private IDistributedCache Cache => _app.Services.GetRequiredService<IDistributedCache>();

    private PinyonNode Node => _app.Services.GetRequiredService<PinyonNode>();

    public async ValueTask InitializeAsync()
    {
        await _owner.LineAsync("ready", Token);
        await _app.StartAsync(Token);
        await Wait.UntilAsync(TryWarmUpAsync);
    }

    public async ValueTask DisposeAsync()
    {
        File.Delete(_signalFile);
        await _app.DisposeAsync();
        await _owner.DisposeAsync();
    }

    [Theory]
    [InlineData(LargeValueBytes)]
    [InlineData(3_000_000)]
    public async Task An_owner_with_a_blocked_thread_pool_serves_large_values(int length)
    {
        string key = Instances.KeysOf(_app, 1).First();
        byte[] oldValue = Segments.Bytes(length);
        byte[] newValue = Segments.Bytes(length + 1);
        await Cache.SetAsync(key, oldValue, Token);

        await File.WriteAllTextAsync(_signalFile, "", Token);
        await _owner.LineAsync("blocked", Token);

        (await Cache.GetAsync(key, Token)).AsSpan().SequenceEqual(oldValue).ShouldBeTrue();
        await Cache.SetAsync(key, newValue, Token);
        (await Cache.GetAsync(key, Token)).AsSpan().SequenceEqual(newValue).ShouldBeTrue();
        Node.Statistics.PeerErrors.ShouldBe(_errorsOfWarmUp, "the owner has answered");
    }

    [Fact]
    public async Task Large_writes_in_flight_complete_when_the_thread_pool_blocks()
    {
        string[] keys = [.. Instances.KeysOf(_app, 1).Take(16)];
        byte[] value = Segments.Bytes(LargeValueBytes);
        Task blocked = _owner.LineAsync("blocked", Token);

        var writers = Task.WhenAll(keys.Select(async key =>
        {
            while (!blocked.IsCompleted) await Cache.SetAsync(key, value, Token);
            for (int i = 0; i < Tier.Size(20, full: 400); i++) await Cache.SetAsync(key, value, Token);
        }));
        await File.WriteAllTextAsync(_signalFile, "", Token);

        await Task.WhenAll(blocked, writers);
        Node.Statistics.PeerErrors.ShouldBe(_errorsOfWarmUp, "the owner has answered");
    }

    [Fact]
    public async Task Large_writes_that_wait_for_memory_at_a_blocked_owner_complete()
    {
        string[] keys = [.. Instances.KeysOf(_app, 1).Take(16)];
        byte[] value = Segments.Bytes(1_000_000);
        await Cache.SetAsync(keys[0], value, Token);
        await File.WriteAllTextAsync(_signalFile, "", Token);
        await _owner.LineAsync("blocked", Token);

        await Task.WhenAll(keys.Select(key => Cache.SetAsync(key, value, Token)));

        Node.Statistics.PeerErrors.ShouldBe(_errorsOfWarmUp, "the owner has answered");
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

    // For its first large writes, the owner's I/O thread spends a quarter of a second in the JIT compiler. On a busy
    // machine that takes seconds, so those writes can time out or count as stalled before anything is blocked.
    private async Task<bool> TryWarmUpAsync()
    {
        _errorsOfWarmUp = Node.Statistics.PeerErrors;
        byte[] value = Segments.Bytes(LargeValueBytes);
        var writes = Task.WhenAll(Instances.KeysOf(_app, 1).Take(16).Select(key => Cache.SetAsync(key, value, Token)));
        if (await Record.ExceptionAsync(() => writes) is CacheException) return false;
        await writes;
        return Node.Statistics is { LinksDown: 0 } statistics && statistics.PeerErrors == _errorsOfWarmUp;
    }

    private static WebApplication Build(int number, string[] ports)
    {
        Member[] members = [.. ports.Select((port, i) => Instances.MemberAt(i, int.Parse(port)))];
        return Instances.Build(number, members, TimeProvider.System, node =>
            node.AddDistributedCache().Configure(options =>
            {
                options.RequestTimeout = TimeSpan.FromSeconds(3);
                options.MaxInFlightBytes = 4 << 20;
            }));
    }
}
