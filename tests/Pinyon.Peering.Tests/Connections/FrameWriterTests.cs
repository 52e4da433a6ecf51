using System.Buffers;
using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Connections.Sockets;
using Pinyon.Testing.InProcess;

namespace Pinyon.Peering.Tests.Connections;

public sealed class FrameWriterTests : IAsyncLifetime
{
    private const int FrameLength = FrameHeader.HeaderLength + 1;

    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly BlockingCollection<Exception> _errors = [];
    private readonly ManualTimeProvider _time = new();
    private readonly WriteCoalescer _coalescer = new();
    private readonly FrameWriter _writer;
    private PeerSocketStream _socket = null!;
    private Socket _other = null!;

    public FrameWriterTests() => _writer = new FrameWriter(_errors.Add, _time);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _listener.Start();
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(_listener.LocalEndpoint, Token);
        _other = await _listener.AcceptSocketAsync(Token);
        _socket = new PeerSocketStream(socket);
        _socket.Attach(IoThreadGroup.Peers.Next());
    }

    public ValueTask DisposeAsync()
    {
        _socket.Dispose();
        _other.Dispose();
        _listener.Dispose();
        _errors.Dispose();
        return ValueTask.CompletedTask;
    }

    [Fact]
    public async Task A_frame_added_before_the_writer_opens_is_sent_after_the_hello()
    {
        Add(1);
        _writer.QueuedBytes.ShouldBe(FrameLength);

        _writer.Open(_socket, "preface"u8, watermarks: []);

        byte[] sent = await ReadAsync(7 + FrameLength);
        sent[..7].ShouldBe("preface"u8.ToArray());
        sent[^1].ShouldBe((byte)1);
        _writer.QueuedBytes.ShouldBe(0);
    }

    [Fact]
    public void An_unsent_frame_counts_with_its_whole_block_until_it_is_sent()
    {
        using var stream = new WatchedStream();
        byte[] reply = new byte[FrameBuffer.FirstBlockSize];

        _writer.TryAdd(1, FrameType.Reply, reply, static (bytes, writer) => writer.Write(bytes)).ShouldBeTrue();

        _writer.BufferedBytes.ShouldBe(FrameBuffer.BlockSize);
        _writer.Open(stream, hello: default, watermarks: []);
        _writer.BufferedBytes.ShouldBe(0);
    }

    [Fact]
    public void Requests_added_while_a_flush_is_queued_are_sent_in_one_write()
    {
        Queue<IThreadPoolWorkItem> flushes = [];
        using var stream = new WatchedStream();
        var writer = new FrameWriter(_errors.Add, _time) { TryQueueFlush = Enqueue };
        writer.Open(stream, hello: default, watermarks: []);

        foreach (int requests in (int[])[2, 3])
        {
            for (uint id = 0; id < requests; id++) writer.Add(id, FrameType.Request);
            writer.QueuedBytes.ShouldBe(requests * FrameHeader.HeaderLength);

            flushes.Dequeue().Execute();

            flushes.ShouldBeEmpty();
            stream.LongestWrite.ShouldBe(requests * FrameHeader.HeaderLength);
        }

        bool Enqueue(IThreadPoolWorkItem flush)
        {
            flushes.Enqueue(flush);
            return true;
        }
    }

    [Theory]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public void A_frame_is_sent_at_once_unless_it_is_a_request_with_a_queued_flush(bool isRequest, bool canQueueFlush)
    {
        using var stream = new WatchedStream();
        var writer = new FrameWriter(_errors.Add, _time) { TryQueueFlush = _ => canQueueFlush };
        writer.Open(stream, hello: default, watermarks: []);

        writer.Add(1, isRequest ? FrameType.Request : FrameType.Ping);

        stream.Length.ShouldBe(FrameHeader.HeaderLength);
    }

    [Fact]
    public async Task Only_frames_from_a_coalescing_thread_are_delayed()
    {
        _writer.Open(_socket, hello: default, watermarks: []);
        _coalescer.Begin();

        Add(1);
        _writer.QueuedBytes.ShouldBe(FrameLength);
        OnAnotherThread(() => Add(2));
        int left = _writer.QueuedBytes;
        _coalescer.Flush();

        left.ShouldBe(0);
        (await ReadAsync(2 * FrameLength)).Where((_, at) => at % FrameLength == FrameLength - 1).ShouldBe([1, 2]);
    }

    [Fact]
    public void A_flush_ends_coalescing_on_all_connections()
    {
        var second = new FrameWriter(_errors.Add, _time);
        second.Open(Stream.Null, hello: default, watermarks: []);
        _writer.Open(_socket, hello: default, watermarks: []);
        _coalescer.Begin();
        Add(1);
        second.Add(1, FrameType.Ping);
        (int, int) held = (_writer.QueuedBytes, second.QueuedBytes);

        _coalescer.Flush();
        Add(2);

        held.ShouldBe((FrameLength, FrameHeader.HeaderLength));
        (_writer.QueuedBytes, second.QueuedBytes).ShouldBe((0, 0));
    }

    [Fact]
    public void Coalesced_frames_are_sent_twelve_at_a_time_and_the_rest_on_flush()
    {
        _writer.Open(_socket, hello: default, watermarks: []);
        _coalescer.Begin();

        int[] backlogs = [.. Enumerable.Range(1, 30).Select(number =>
        {
            Add((byte)number);
            return _writer.QueuedBytes / FrameLength;
        })];

        int[] dozen = [.. Enumerable.Range(1, 11), 0];
        backlogs.ShouldBe([.. dozen, .. dozen, .. dozen.Take(6)]);
        _coalescer.Flush();
        _writer.QueuedBytes.ShouldBe(0);
    }

    [Fact]
    public void A_large_hello_message_is_written_in_chunks()
    {
        using var stream = new WatchedStream();

        _writer.Open(stream, new byte[1 << 20], watermarks: []);

        stream.Length.ShouldBe(1 << 20);
        stream.LongestWrite.ShouldBeLessThanOrEqualTo(128 << 10, "a slow network takes a piece in time, not all of it");
    }

    [Fact]
    public void A_stream_failure_is_reported_once_and_later_frames_are_dropped()
    {
        _writer.Open(_socket, hello: default, watermarks: []);
        _socket.Dispose();

        Add(1);
        Add(2);

        _errors.Count.ShouldBe(1);
    }

    [Fact]
    public async Task A_write_times_out_after_five_seconds_if_the_peer_reads_nothing()
    {
        _writer.Open(_socket, default, []);
        AddMegabytes(32);   // more than the kernel takes on both sides
        await _time.WhenTimersAsync(1).WaitAsync(Token);

        _time.Advance(FrameWriter.WriteTimeout - TimeSpan.FromMilliseconds(1));
        _errors.ShouldBeEmpty();
        _time.Advance(TimeSpan.FromMilliseconds(1));

        _errors.Take(Token).ShouldBeOfType<TimeoutException>();
    }

    [Fact]
    public void A_closed_connection_releases_the_blocks_of_its_unsent_frames()
    {
        _writer.Open(_socket, hello: default, watermarks: []);
        AddMegabytes(32);

        _socket.Dispose();
        _writer.Close();

        _errors.Take(Token).ShouldNotBeOfType<TimeoutException>();
        _writer.BufferedBytes.ShouldBe(0);
    }

    private void AddMegabytes(int count)
    {
        byte[] megabyte = new byte[FrameHeader.MaxMessageLength];
        for (uint i = 0; i < count; i++)
        {
            _writer.TryAdd(i, FrameType.Reply, megabyte, static (bytes, writer) => writer.Write(bytes)).ShouldBeTrue();
        }
    }

    private static void OnAnotherThread(ThreadStart work)
    {
        var thread = new Thread(work);
        thread.Start();
        thread.Join();
    }

    private void Add(byte number) => _writer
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
}
