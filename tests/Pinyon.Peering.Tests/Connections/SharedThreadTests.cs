using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Pinyon.Messages;
using Pinyon.Peering.Tests.Hosting;
using Pinyon.Peering.Tests.Identity;
using Pinyon.Reports;
using Pinyon.TestKit;

namespace Pinyon.Peering.Tests.Connections;

/// <summary>Tests peer connections on shared I/O threads, with epoll and with the portable poller.</summary>
public sealed class SharedThreadTests : IAsyncDisposable
{
    private static readonly TimeSpan LongTimeout = TimeSpan.FromSeconds(60);
    private static readonly IoThreadGroup PortableThreads = new("test portable", isPortable: true);

    private readonly RecordingPeerHandler _handler = new();
    private PeerHost _host = null!;
    private PeerTransport _transport = null!;

    public static MatrixTheoryData<bool, bool> Variants => new([false, true], [false, true]);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask DisposeAsync()
    {
        _transport.Dispose();
        await _host.DisposeAsync();
    }

    [Theory]
    [MemberData(nameof(Variants))]
    public async Task Many_busy_connections_share_a_fixed_number_of_threads(bool isEncrypted, bool isPortable)
    {
        ConcurrentDictionary<Thread, bool> threads = [];
        Func<PeerRequest, PeerReply> answer = _handler.Answer;
        _handler.Answer = request =>
        {
            threads[Thread.CurrentThread] = true;
            return answer(request);
        };
        IPeer[] peers = await ConnectAsync(IoThreadGroup.MaxThreads + 4, isEncrypted, isPortable);

        // The large key needs several reads and TLS records in both directions.
        await Task.WhenAll(peers.Select(peer => GetAsync(peer, keyLength: 40_000)));
        await Task.WhenAll(peers.SelectMany(peer => Enumerable.Range(1, 50).Select(length => GetAsync(peer, length))));

        threads.Count.ShouldBeLessThanOrEqualTo((Environment.ProcessorCount + 1) / 2);
    }

    [Theory]
    [MemberData(nameof(Variants))]
    public async Task Frames_that_exceed_the_socket_buffers_arrive_both_ways(bool isEncrypted, bool isPortable)
    {
        IPeer[] peers = await ConnectAsync(1, isEncrypted, isPortable);

        await Task.WhenAll(Enumerable.Range(0, 100).Select(_ => GetAsync(peers[0], keyLength: 60_000)));
    }

    [Theory]
    [MemberData(nameof(Variants))]
    public async Task Closing_one_end_of_an_idle_connection_closes_the_other_end(bool isEncrypted, bool isPortable)
    {
        IPeer[] peers = await ConnectAsync(2, isEncrypted, isPortable);

        peers[0].Dispose();
        await Wait.UntilAsync(() => _host.Port.PeerConnections == 1);

        await _host.StopAsync(Token).WaitAsync(LongTimeout, Token);
        var error = await Should.ThrowAsync<PeerException>(() => GetAsync(peers[1], keyLength: 1));
        error.Failure.ShouldBe(PeerFailure.Unreachable);
    }

    [Fact]
    public async Task A_caller_never_resumes_on_an_IO_thread_that_it_did_not_start_on()
    {
        IPeer[] peers = await ConnectAsync(1, isEncrypted: false, isPortable: false);

        await Task.Run(
            async () =>
            {
                for (int i = 0; i < 100; i++)
                {
                    await peers[0].SendAsync(PeerRequests.Get("key"u8), LongTimeout, Token);
                    Thread.CurrentThread.IsThreadPoolThread.ShouldBeTrue(Thread.CurrentThread.Name);
                }
            },
            Token);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_caller_that_blocks_does_not_hold_up_the_others_of_its_batch(bool isPortable)
    {
        const int Callers = 3;
        IPeer[] peers = await ConnectAsync(1, isEncrypted: false, isPortable);
        using var resumed = new CountdownEvent(Callers);

        bool[] sawAll = await Task.Run(() => Task.WhenAll(SendTogether()), Token);

        sawAll.ShouldAllBe(each => each);

        Task<bool>[] SendTogether()
        {
            WriteCoalescer coalescer = WriteCoalescer.BeginUnlessCoalescing()!;
            Task<bool>[] callers = [.. Enumerable.Range(0, Callers).Select(_ => CallAndBlockAsync())];
            coalescer.Flush();
            return callers;
        }

        async Task<bool> CallAndBlockAsync()
        {
            await GetAsync(peers[0], keyLength: 1);
            resumed.Signal();
            return resumed.Wait(LongTimeout, Token);
        }
    }

    [Fact]
    public async Task A_burst_of_slow_requests_leaves_the_thread_to_other_work()
    {
        const int Requests = 10;
        IPeer[] peers = await ConnectAsync(1, isEncrypted: false, isPortable: false);
        var handledBeforeOtherWork = new TaskCompletionSource<int>();
        int handled = 0;
        Func<PeerRequest, PeerReply> answer = _handler.Answer;
        _handler.Answer = request =>
        {
            SynchronizationContext.Current!.Post(_ => handledBeforeOtherWork.TrySetResult(handled), state: null);
            SpinWait.SpinUntil(static () => false, 5 * TimeSlice.Milliseconds);
            handled++;
            return answer(request);
        };

        WriteCoalescer coalescer = WriteCoalescer.BeginUnlessCoalescing()!;
        Task[] replies = [.. Enumerable.Range(0, Requests).Select(_ => GetAsync(peers[0], keyLength: 1))];
        coalescer.Flush();
        await Task.WhenAll(replies);

        (await handledBeforeOtherWork.Task).ShouldBe(1);
    }

    [Fact]
    public async Task A_log_provider_does_not_run_on_an_IO_thread()
    {
        await ConnectAsync(0, isEncrypted: false, isPortable: false);
        var formatted = new TaskCompletionSource<bool>();
        var logger = new NonThrowingLogger(new FakeLogger());

        IoThreadGroup.Peers.Next().Post(_ => logger.Log(LogLevel.Warning, default, 0, null, Format), state: null);

        (await formatted.Task).ShouldBeTrue();

        string Format(int state, Exception? exception)
        {
            formatted.TrySetResult(Thread.CurrentThread.IsThreadPoolThread);
            return "";
        }
    }

    [Fact]
    public async Task Log_lines_beyond_the_limit_are_dropped_while_a_provider_blocks()
    {
        const int Limit = NonThrowingLogger.MaxQueuedMessages;
        const int LaterLine = -1;
        await ConnectAsync(0, isEncrypted: false, isPortable: false);
        var logger = new NonThrowingLogger(new FakeLogger());
        IoThread thread = IoThreadGroup.Peers.Next();
        var flooded = new TaskCompletionSource();
        var finished = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        List<int> written = [];

        thread.Post(Flood, state: null);
        await finished.Task.WaitAsync(LongTimeout, Token);

        written.ShouldBe([.. Enumerable.Range(0, Limit), LaterLine]);

        void Flood(object? state)
        {
            for (int line = 0; line < 2 * Limit; line++) Log(line);
            flooded.SetResult();
        }

        void Log(int line) => logger.Log(LogLevel.Warning, default, line, null, Format);

        string Format(int line, Exception? exception)
        {
            flooded.Task.Wait(LongTimeout, CancellationToken.None);
            written.Add(line);
            if (line == Limit - 1) thread.Post(_ => Log(LaterLine), state: null);
            if (line == LaterLine) finished.SetResult();
            return "";
        }
    }

    [Fact]
    public async Task A_task_that_a_handler_completes_does_not_run_its_waiter_on_the_IO_thread()
    {
        IPeer[] peers = await ConnectAsync(1, isEncrypted: false, isPortable: false);
        var handled = new TaskCompletionSource();
        Task<bool> waiter = await Task.Factory.StartNew(
            async () =>
            {
                await handled.Task;
                return Thread.CurrentThread.IsThreadPoolThread;
            },
            Token,
            TaskCreationOptions.None,
            TaskScheduler.Default);
        Func<PeerRequest, PeerReply> answer = _handler.Answer;
        _handler.Answer = request =>
        {
            handled.SetResult();
            return answer(request);
        };

        await GetAsync(peers[0], keyLength: 1);

        (await waiter).ShouldBeTrue();
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_stuck_thread_is_reported_until_it_continues()
    {
        var threads = new IoThreadGroup("test stuck");
        using var workers = new WorkerPool(TimeProvider.System);
        var monitor = new StuckThreadMonitor(workers);
        monitor.Watch(threads);
        await ConnectAsync(0, isEncrypted: false, isPortable: false);
        var release = new TaskCompletionSource();

        threads.Next().Post(_ => release.Task.Wait(LongTimeout, CancellationToken.None), state: null);

        await Wait.UntilAsync(() => monitor.Problem is not null);
        monitor.Problem.ShouldBe("The thread 'test stuck' is stuck, so its connections get no replies.");
        release.SetResult();
        await Wait.UntilAsync(() => monitor.Problem is null);
    }

    private static async Task GetAsync(IPeer peer, int keyLength)
    {
        byte[] key = [.. Enumerable.Range(0, keyLength).Select(i => (byte)i)];
        PeerReply reply = await peer.SendAsync(PeerRequests.Get(key), LongTimeout, Token);
        reply.Results.Single().Value.Span.SequenceEqual(key).ShouldBeTrue();
    }

    private async Task<IPeer[]> ConnectAsync(int count, bool isEncrypted, bool isPortable)
    {
        _host = await PeerHost.StartAsync(_handler, CreateOptions("node1"));
        _transport = new PeerTransport(CreateOptions("node2"));
        var member = new Member("node1", $"127.0.0.1:{_host.Address.Port}");
        IPeer[] peers = [.. Enumerable.Range(0, count).Select(_ => ((IPeerTransport)_transport).Connect(member))];
        foreach (IPeer peer in peers) await GetAsync(peer, keyLength: 1);
        return peers;

        PeeringOptions CreateOptions(string name) => TestPeering.Untimed with
        {
            Identity = isEncrypted ? MemberFiles.WithSecret(name, MemberFiles.Secret) : null,
            Threads = () => isPortable ? PortableThreads : IoThreadGroup.Peers,
        };
    }
}
