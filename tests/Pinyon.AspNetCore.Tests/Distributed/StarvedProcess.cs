using System.Buffers;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;

namespace Pinyon.AspNetCore.Tests.Distributed;

/// <summary>The processes of <see cref="StarvedPoolTests"/>. Every scenario begins without a connection.</summary>
internal sealed class StarvedProcess(WebApplication app, int owner)
{
    public const string Command = "starved";
    public const string Ready = "ready";

    private const int PoolThreads = 2;
    private const int Callers = 200;

    private readonly IBufferDistributedCache _cache = app.Services.GetRequiredService<IBufferDistributedCache>();
    private readonly string[] _keys = [.. Instances.KeysOf(app, 1).Take(Callers)];

    private static int Minimum
    {
        get
        {
            ThreadPool.GetMinThreads(out int threads, out _);
            return threads;
        }
    }

    /// <param name="arguments">Two ports; for the caller also its scenario and the owner's process.</param>
    public static int Run(string[] arguments)
    {
        ThreadPool.SetMinThreads(PoolThreads, 1).ShouldBeTrue();
        Member[] members = [.. arguments[..2].Select((port, i) => Instances.MemberAt(i, int.Parse(port)))];
        string? scenario = arguments.ElementAtOrDefault(2);
        TimeProvider time = scenario is nameof(FrozenOwner) ? TimeProvider.System : new StillClock();
        var timeout = TimeSpan.FromSeconds(30);
        WebApplication app = Instances.Build(scenario is null ? 1 : 0, members, time, node =>
            node.AddDistributedCache().Configure(options => options.RequestTimeout = timeout));
        app.Start();
        Console.WriteLine(Ready);
        if (scenario is null) app.WaitForShutdown();
        else typeof(StarvedProcess).GetMethod(scenario)!.Invoke(new StarvedProcess(app, int.Parse(arguments[3])), []);
        return 0;
    }

    public static void SpareThreads()
    {
        SpareThread[] spares = [.. Enumerable.Range(0, SpareThread.MaxSpareThreads + 1).Select(_ => new SpareThread())];
        Minimum.ShouldBe(PoolThreads + SpareThread.MaxSpareThreads);

        ThreadPool.SetMinThreads(7, 1);
        Array.ForEach(spares, spare => spare.Dispose());
        Minimum.ShouldBe(7, "what the application has set in the meantime");
    }

    public void SmallValuesAndAKilledOwner()
    {
        WithoutPool(() => CallAll(TaskCreationOptions.LongRunning, length: 100, rounds: 10));
        CallAll(TaskCreationOptions.None, length: 16_000);
        app.Services.GetRequiredService<PinyonNode>().Statistics.PeerErrors.ShouldBe(0, "the owner has answered");

        WithoutPool(() =>
        {
            Signals.SendKill(owner);
            SpinWait.SpinUntil(() => !Directory.Exists($"/proc/{owner}"));
            CallAll(TaskCreationOptions.LongRunning, length: 100);
        });
    }

    public void LongValuesWithoutAPool() => WithoutPool(() =>
    {
        Call(_keys[0], Segments.Bytes(100_000));
        Call(_keys[0], Segments.Bytes(3_000_000));
        app.Services.GetRequiredService<PinyonNode>().Statistics.PeerErrors.ShouldBe(0, "the owner has answered");
    });

    public void LongValues()
    {
        CallAll(TaskCreationOptions.None, length: 70_000);
        app.Services.GetRequiredService<PinyonNode>().Statistics.PeerErrors.ShouldBe(0, "the owner has answered");
    }

    public void FrozenOwner()
    {
        _cache.Get(_keys[0]);
        Signals.Freeze(owner);
        SpinWait.SpinUntil(() => File.ReadAllText($"/proc/{owner}/stat").Contains(") T ", StringComparison.Ordinal));
        CallAll(TaskCreationOptions.None, length: 100);
    }

    /// <summary>Permanently limits the thread pool to two threads, and blocks both while an action runs.</summary>
    private static void WithoutPool(Action action)
    {
        ThreadPool.SetMaxThreads(PoolThreads, PoolThreads).ShouldBeTrue();
        using var step = new Barrier(PoolThreads + 1);
        Task[] blocked = [.. Enumerable.Range(0, PoolThreads).Select(_ => Task.Run(() =>
        {
            step.SignalAndWait();
            step.SignalAndWait();
        }))];
        step.SignalAndWait();
        action();
        step.SignalAndWait();
        Task.WhenAll(blocked).Wait();
    }

    /// <summary>Starts all callers together, either on the thread pool or on dedicated threads.</summary>
    private void CallAll(TaskCreationOptions where, int length, int rounds = 1)
    {
        using var start = new ManualResetEventSlim();
        Task[] callers = [.. _keys.Select((key, i) => Task.Factory.StartNew(
            () =>
            {
                start.Wait();
                for (int round = 0; round < rounds; round++) Call(key, Segments.Bytes(length + i));
            },
            CancellationToken.None,
            where,
            TaskScheduler.Default))];
        start.Set();
        Task.WhenAll(callers).GetAwaiter().GetResult();
        Minimum.ShouldBe(PoolThreads);
    }

    private void Call(string key, byte[] value)
    {
        _cache.TryGet(key, new ArrayBufferWriter<byte>()).ShouldBeFalse();
        _cache.Set(key, value);
        _cache.Refresh(key);
        _cache.Get(key).ShouldNotBeNull().SequenceEqual(value).ShouldBeTrue();
        _cache.Remove(key);
    }
}
