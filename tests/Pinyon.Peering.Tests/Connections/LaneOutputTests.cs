using System.Buffers;
using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Connections.Sockets;
using Pinyon.Testing.InProcess;

namespace Pinyon.Peering.Tests.Connections;

public sealed class LaneOutputTests : IAsyncLifetime
{
    private const int FrameLength = FrameHeader.HeaderLength + 1;

    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly BlockingCollection<Exception> _faults = [];
    private readonly ManualTimeProvider _time = new();
    private readonly WriteCoalescer _cork = new();
    private readonly FrameWriter _output;
    private PollingSocketStream _socket = null!;
    private Socket _other = null!;

    public LaneOutputTests() => _output = new FrameWriter(_faults.Add, _time);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _listener.Start();
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(_listener.LocalEndpoint, Token);
        _other = await _listener.AcceptSocketAsync(Token);
        _socket = new PollingSocketStream(socket);
    }

    public ValueTask DisposeAsync()
    {
        _socket.Dispose();
        _other.Dispose();
        _listener.Dispose();
        _faults.Dispose();
        return ValueTask.CompletedTask;
    }

    [Fact]
    public async Task Add_BeforeItIsOpen_LeavesBehindThePreface()
    {
        Add(1);
        _output.QueuedBytes.ShouldBe(FrameLength);

        _output.Open(_socket, "preface"u8, watermarks: []);

        byte[] sent = await ReadAsync(7 + FrameLength);
        sent[..7].ShouldBe("preface"u8.ToArray());
        sent[^1].ShouldBe((byte)1);
        _output.QueuedBytes.ShouldBe(0);
    }

    [Fact]
    public async Task Add_ByACorkedThread_WaitsForCompanyAndOthersDoNot()
    {
        _output.Open(_socket, hello: default, watermarks: []);
        _cork.Begin();

        Add(1);
        _output.QueuedBytes.ShouldBe(FrameLength);
        OnAnotherThread(() => Add(2));
        int left = _output.QueuedBytes;
        _cork.Flush();

        left.ShouldBe(0);
        (await ReadAsync(2 * FrameLength)).Where((_, at) => at % FrameLength == FrameLength - 1).ShouldBe([1, 2]);
    }

    [Fact]
    public void Cork_ReleasedByAnotherThread_SendsOnAllLanesAndHoldsNothingMore()
    {
        var second = new FrameWriter(_faults.Add, _time);
        second.Open(Stream.Null, hello: default, watermarks: []);
        _output.Open(_socket, hello: default, watermarks: []);
        _cork.Begin();
        Add(1);
        second.Add(1, FrameType.Ping);
        (int, int) held = (_output.QueuedBytes, second.QueuedBytes);

        OnAnotherThread(_cork.Flush);
        Add(2);

        held.ShouldBe((FrameLength, FrameHeader.HeaderLength));
        (_output.QueuedBytes, second.QueuedBytes).ShouldBe((0, 0));
    }

    [Fact]
    public void Add_ManyByACorkedThread_LeaveADozenAtATimeAndTheRestWithTheCork()
    {
        _output.Open(_socket, hello: default, watermarks: []);
        _cork.Begin();

        int[] backlogs = [.. Enumerable.Range(1, 30).Select(number =>
        {
            Add((byte)number);
            return _output.QueuedBytes / FrameLength;
        })];

        int[] dozen = [.. Enumerable.Range(1, 11), 0];
        backlogs.ShouldBe([.. dozen, .. dozen, .. dozen.Take(6)]);
        _cork.Flush();
        _output.QueuedBytes.ShouldBe(0);
    }

    [Fact]
    public void Add_AfterCorkUntilNext_LeavesWithTheNextTaskOfTheThreads()
    {
        var threads = new LaterScheduler();
        _output.Open(_socket, hello: default, watermarks: []);
        _output.CoalesceUntilNextTask(threads);
        _output.CoalesceUntilNextTask(threads);

        Add(1);
        Add(2);
        _output.QueuedBytes.ShouldBe(2 * FrameLength);

        threads.RunAll().ShouldBe(1);
        _output.QueuedBytes.ShouldBe(0);
        Add(3);
        _output.QueuedBytes.ShouldBe(0);
    }

    [Fact]
    public async Task Add_ByAnotherThread_DoesNotWaitForOneThatIsCorkedUntilItsNextTask()
    {
        _output.Open(_socket, hello: default, watermarks: []);
        _output.CoalesceUntilNextTask(new LaterScheduler());
        Add(1);

        await Task.Factory.StartNew(
            () => Add(2), Token, TaskCreationOptions.LongRunning, TaskScheduler.Default);

        (await ReadAsync(2 * FrameLength)).Where((_, at) => at % FrameLength == FrameLength - 1).ShouldBe([1, 2]);
    }

    [Fact]
    public void Open_WithMuchToSayFirst_WritesItInPieces()
    {
        using var stream = new WatchedStream();

        _output.Open(stream, new byte[1 << 20], watermarks: []);

        stream.Length.ShouldBe(1 << 20);
        stream.LongestWrite.ShouldBeLessThanOrEqualTo(64 << 10, "a slow network takes a piece in time, not all of it");
    }

    [Fact]
    public void Add_ToAnOutputThatBroke_TellsOnceAndGoesNowhere()
    {
        _output.Open(_socket, hello: default, watermarks: []);
        _socket.Dispose();

        Add(1);
        Add(2);

        _faults.Count.ShouldBe(1);
    }

    [Fact]
    public async Task Add_OtherSideReadsNothing_EndsItAfterFiveSeconds()
    {
        _output.Open(_socket, default, []);
        AddMegabytes(32);   // more than the kernel takes on both sides
        await _time.WhenTimersAsync(1).WaitAsync(Token);

        _time.Advance(FrameWriter.WriteTimeout - TimeSpan.FromMilliseconds(1));
        _faults.ShouldBeEmpty();
        _time.Advance(TimeSpan.FromMilliseconds(1));

        _faults.Take(Token).ShouldBeOfType<TimeoutException>();
    }

    private void AddMegabytes(int count)
    {
        byte[] megabyte = new byte[FrameHeader.MaxMessageLength];
        for (uint i = 0; i < count; i++)
        {
            _output.TryAdd(i, FrameType.Reply, megabyte, static (bytes, writer) => writer.Write(bytes)).ShouldBeTrue();
        }
    }

    private static void OnAnotherThread(ThreadStart work)
    {
        var thread = new Thread(work);
        thread.Start();
        thread.Join();
    }

    private void Add(byte number) => _output
        .TryAdd(number, FrameType.Reply, number, static (one, writer) => writer.Write([one])).ShouldBeTrue();

    private async Task<byte[]> ReadAsync(int count)
    {
        byte[] bytes = new byte[count];
        for (int at = 0; at < count;)
        {
            int read = await _other.ReceiveAsync(bytes.AsMemory(at), Token);
            read.ShouldBeGreaterThan(0);
            at += read;
        }

        return bytes;
    }

    private sealed class WatchedStream : MemoryStream
    {
        public int LongestWrite { get; private set; }

        public override ValueTask WriteAsync(
            ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
        {
            LongestWrite = Math.Max(LongestWrite, buffer.Length);
            return base.WriteAsync(buffer, cancellationToken);
        }
    }

    /// <summary>A scheduler that runs its tasks only when the test requests it.</summary>
    private sealed class LaterScheduler : TaskScheduler
    {
        private readonly Queue<Task> _tasks = [];

        public int RunAll()
        {
            int count = 0;
            for (; _tasks.TryDequeue(out Task? task); count++) TryExecuteTask(task);
            return count;
        }

        protected override void QueueTask(Task task) => _tasks.Enqueue(task);

        protected override bool TryExecuteTaskInline(Task task, bool taskWasPreviouslyQueued) => false;

        protected override IEnumerable<Task> GetScheduledTasks() => _tasks;
    }
}
