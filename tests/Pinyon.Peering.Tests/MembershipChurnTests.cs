using System.Diagnostics;
using System.Runtime.CompilerServices;
using Pinyon.Peering.Tests.Hosting;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;

namespace Pinyon.Peering.Tests;

/// <summary>Checks that a member that repeatedly joins and leaves over real connections leaks nothing.</summary>
/// <remarks>Runs alone, because it measures the whole process and forces garbage collections.</remarks>
[Collection(typeof(RunsAlone))]
public sealed class MembershipChurnTests : IAsyncLifetime
{
    /// <summary>
    /// The number of joins, each with a peer connection and its thread. <c>ViewPublisherTests</c>
    /// runs a thousand in virtual time.
    /// </summary>
    private const int Rounds = 200;

    private const int WarmUpRounds = 10;

    private const int TooLargeForAPeerConnection = 200_000;

    /// <summary>The allowed memory growth. Leaking the views of all rounds would cost 50 MB.</summary>
    private const long MaxMemoryGrowth = 20 << 20;

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(60);

    private readonly PeerTransport _transport = new(TestPeering.RealTime);
    private readonly PeerTransport _joinersTransport = new(TestPeering.RealTime);
    private MutableMembership _list = null!;
    private PeerHost _host = null!;
    private PeerHost _joinersHost = null!;
    private PinyonNode _node = null!;
    private PinyonNode _joiner = null!;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        (int port, int joinersPort) = (Ports.Next(), Ports.Next());
        _list = new MutableMembership([new("a", $"127.0.0.1:{port}"), new("b", $"127.0.0.1:{joinersPort}")]);
        _node = Create("a", _transport);
        _joiner = Create("b", _joinersTransport);
        _host = await PeerHost.StartAsync(_node.Handler, TestPeering.RealTime, port: port);
        _joinersHost = await PeerHost.StartAsync(_joiner.Handler, TestPeering.RealTime, port: joinersPort);
        await _node.JoinAsync(Token);
        await _joiner.JoinAsync(Token);
    }

    public async ValueTask DisposeAsync()
    {
        await _node.DisposeAsync();
        await _joiner.DisposeAsync();
        _transport.Dispose();
        _joinersTransport.Dispose();
        await _host.DisposeAsync();
        await _joinersHost.DisposeAsync();
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task Hundreds_of_joins_and_leaves_leak_no_memory_or_threads_or_sockets()
    {
        await WarmUpAsync();
        await ClosedAsync();
        (int threads, int sockets) = (Threads(), Sockets());
        long memory = Memory();
        List<WeakReference> links = [];

        for (int round = 0; round < Rounds; round++) links.Add(await JoinAndLeaveAsync(round));
        await ClosedAsync();

        // The removed member still runs, so the node briefly connects to it once a second to ask for its status.
        await EventuallyAsync(() => _transport.PeerCount <= 1, () => $"{_transport.PeerCount} peers are open");
        _node.Views.ReadLeases.Count.ShouldBeLessThanOrEqualTo(1, "the last one, until the next member joins");
        await EventuallyAsync(() => Threads() <= threads + 10, () => $"{threads} threads became {Threads()}");
        await EventuallyAsync(() => Sockets() <= sockets + 4, () => $"{sockets} sockets became {Sockets()}");
        await EventuallyAsync(() => Alive(links) <= 3, () => $"{Alive(links)} of {Rounds} links are in memory");
        await EventuallyAsync(() => Memory() <= memory + MaxMemoryGrowth, () => $"{memory} bytes became {Memory()}");
    }

    private async Task WarmUpAsync()
    {
        for (int round = 0; round < WarmUpRounds; round++)
        {
            try
            {
                await JoinAndLeaveAsync(round);
            }
            catch (CacheException) when (round < WarmUpRounds / 2)
            {
                // On a busy machine, compiling the code of the first requests takes longer than the request timeout.
            }
        }
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private async Task<WeakReference> JoinAndLeaveAsync(int round)
    {
        await SetAsync(_node.Self, _joiner.Self);
        CacheGroup group = _node.GetGroup(PinyonNodeOptions.DefaultGroup);
        CacheKey key = Enumerable.Range(0, 1000)
            .Select(i => new CacheKey($"key-{round}-{i}"))
            .First(key => _node.GetOwner(key).Name == "b");

        await EventuallyAsync(() => _joiner.View.IsServing(key.Slot), () => "the slot has not migrated to b");
        await group.SetAsync(key, new CacheValue(new byte[TooLargeForAPeerConnection]), Token);
        (await group.GetIfPresentAsync(key, Token))!.Value.Bytes.Length.ShouldBe(TooLargeForAPeerConnection);
        await group.SetAsync(key, new CacheValue(new byte[10]), Token);
        (await group.GetIfPresentAsync(key, Token))!.Value.Bytes.Length.ShouldBe(10);
        WeakReference link = LinkToB();
        await SetAsync(_node.Self);
        await EventuallyAsync(() => _node.View.IsServing(key.Slot), () => "the slot has not migrated to a");
        return link;
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private WeakReference LinkToB() => new(_node.View.FindLink("b").ShouldNotBeNull());

    private Task SetAsync(params Member[] members)
    {
        _list.Set(members);
        return Task.WhenAll(_node.Views.RefreshAsync(), _joiner.Views.RefreshAsync());
    }

    /// <summary>Waits until the retired links are closed, apart from the last one to the running member.</summary>
    private Task ClosedAsync() =>
        EventuallyAsync(
            () => _node.Views.RetiredLinkCount <= 1, () => $"{_node.Views.RetiredLinkCount} links are not closed");

    private static int Alive(List<WeakReference> links)
    {
        GC.Collect();
        GC.WaitForPendingFinalizers();
        GC.Collect();
        return links.Count(link => link.IsAlive);
    }

    private static long Memory() => GC.GetTotalMemory(forceFullCollection: true);

    private static int Threads()
    {
        using var process = Process.GetCurrentProcess();
        return process.Threads.Count;
    }

    /// <summary>Counts the open sockets. A descriptor that is closed after the listing has no link target.</summary>
    private static int Sockets() => Directory.GetFiles("/proc/self/fd")
        .Select(file => new FileInfo(file).LinkTarget ?? "")
        .Count(name => name.StartsWith("socket:", StringComparison.Ordinal));

    private static async Task EventuallyAsync(Func<bool> holds, Func<string> fault)
    {
        long began = TimeProvider.System.GetTimestamp();
        while (!holds())
        {
            if (TimeProvider.System.GetElapsedTime(began) > WaitTimeout) Assert.Fail(fault());
            await Task.Delay(TimeSpan.FromMilliseconds(10), TimeProvider.System, Token);
        }
    }

    private PinyonNode Create(string name, PeerTransport transport) => new(
        new PinyonNodeOptions
        {
            Name = name,
            Membership = _list,
            WaitForJoin = true,
            Transport = transport,
            MemoryBytes = 64 << 20,
            RequestTimeout = TimeSpan.FromSeconds(2),
        });
}
