using System.Buffers;
using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Pinyon.Server.Http.Transport;
using Pinyon.TestKit;

namespace Pinyon.Server.Tests.Http;

/// <summary>Tests the connections of the Linux transport over real sockets, without Kestrel.</summary>
public sealed class IoThreadConnectionTests : IAsyncLifetime
{
    private const int BufferBytes = 16 << 10;

    private readonly Socket _client = new(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
    private IoThreadConnection _connection = null!;
    private IoThread _thread = null!;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public static bool IsSupported => EpollPoller.IsSupported;

    public async ValueTask InitializeAsync()
    {
        using var listener = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        listener.SendBufferSize = BufferBytes;
        listener.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        listener.Listen();
        await _client.ConnectAsync(listener.LocalEndPoint!, Cancellation);
        _thread = IoThreadGroup.Http.Next();
        _connection = new IoThreadConnection(
            new EpollSocket(await listener.AcceptAsync(Cancellation), _thread),
            MemoryPool<byte>.Shared,
            new SocketTransportOptions { MaxReadBufferSize = BufferBytes, MaxWriteBufferSize = BufferBytes });
    }

    public ValueTask DisposeAsync()
    {
        _client.Dispose();
        _connection.Abort();
        return _connection.DisposeAsync();
    }

    [Theory(Skip = "needs epoll", SkipUnless = nameof(IsSupported))]
    [InlineData(1, true)]
    [InlineData(2, true)]
    [InlineData(3, false)]
    public async Task Bytes_in_parts_of_any_size_are_echoed_to_a_client_that_has_half_closed(int seed, bool onIoThread)
    {
        var random = new Random(seed);
        byte[] sent = new byte[1 << 20];
        random.NextBytes(sent);
        var echo = Task.Run(() => EchoAsync(new Random(-seed), onIoThread), Cancellation);
        var received = new MemoryStream();
        await using var stream = new NetworkStream(_client);
        Task receive = stream.CopyToAsync(received, bufferSize: 3_000, Cancellation);

        for (int offset = 0, count; offset < sent.Length; offset += count)
        {
            count = Math.Min(random.Next(1, 2 << random.Next(16)), sent.Length - offset);
            await stream.WriteAsync(sent.AsMemory(offset, count), Cancellation);
        }

        _client.Shutdown(SocketShutdown.Send);
        await Task.WhenAll(echo, receive);

        received.ToArray().AsSpan().SequenceEqual(sent).ShouldBeTrue();
    }

    [Theory(Skip = "needs epoll", SkipUnless = nameof(IsSupported))]
    [InlineData(true)]
    [InlineData(false)]
    public Task A_read_continues_on_the_kind_of_thread_on_which_it_started(bool onIoThread) => Task.Run(
        async () =>
        {
            if (onIoThread) await _thread.EnterAsync();
            ValueTask<ReadResult> read = _connection.Input.ReadAsync(Cancellation);
            _client.Send("x"u8);

            (await read).Buffer.Length.ShouldBe(1);
            _thread.IsCurrent.ShouldBe(onIoThread);
        },
        Cancellation);

    [Fact(Skip = "needs epoll", SkipUnless = nameof(IsSupported))]
    public async Task A_waiting_read_can_be_cancelled_in_both_ways_and_then_repeated()
    {
        ValueTask<ReadResult> pending = _connection.Input.ReadAsync(Cancellation);
        _connection.Input.CancelPendingRead();
        ReadResult cancelled = await pending;
        cancelled.IsCanceled.ShouldBeTrue();
        _connection.Input.AdvanceTo(cancelled.Buffer.End);

        using var source = new CancellationTokenSource();
        Task<ReadResult> withToken = _connection.Input.ReadAsync(source.Token).AsTask();
        await source.CancelAsync();
        await Should.ThrowAsync<OperationCanceledException>(withToken);

        _client.Send("x"u8);
        (await _connection.Input.ReadAsync(Cancellation)).Buffer.ToArray().ShouldBe([.. "x"u8]);
    }

    [Fact(Skip = "needs epoll", SkipUnless = nameof(IsSupported))]
    public async Task An_abort_ends_the_waiting_read_and_flush_and_resets_the_client()
    {
        Task<ReadResult> read = _connection.Input.ReadAsync(Cancellation).AsTask();
        Task<FlushResult> flush = _connection.Output.WriteAsync(new byte[8 << 20], Cancellation).AsTask();
        flush.IsCompleted.ShouldBeFalse();

        _connection.Abort();

        await Should.ThrowAsync<OperationCanceledException>(read);
        (await flush).IsCompleted.ShouldBeTrue();
        await Wait.UntilAsync(() => _connection.ConnectionClosed.IsCancellationRequested);
        await using var stream = new NetworkStream(_client);
        await Should.ThrowAsync<IOException>(() => stream.CopyToAsync(Stream.Null, Cancellation));
    }

    [Fact(Skip = "needs epoll", SkipUnless = nameof(IsSupported))]
    public async Task A_client_that_disconnects_ends_the_waiting_flush()
    {
        ValueTask<FlushResult> flush = _connection.Output.WriteAsync(new byte[8 << 20], Cancellation);

        _client.Close(timeout: 0);

        (await flush).IsCompleted.ShouldBeTrue();
        await Wait.UntilAsync(() => _connection.ConnectionClosed.IsCancellationRequested);
    }

    [Fact(Skip = "needs epoll", SkipUnless = nameof(IsSupported))]
    public async Task The_last_response_arrives_whole_although_the_input_is_unread()
    {
        _client.Send(new byte[10_000]);
        await Wait.UntilAsync(() => _connection.Socket.Available == 10_000);
        _connection.Output.Write(new byte[1 << 20]);
        ValueTask close = _connection.DisposeAsync();

        var received = new MemoryStream();
        await using var stream = new NetworkStream(_client);
        await stream.CopyToAsync(received, Cancellation);
        await close;

        received.Length.ShouldBe(1 << 20);
    }

    [Fact(Skip = "needs epoll", SkipUnless = nameof(IsSupported))]
    public async Task A_value_follows_the_flushed_bytes_without_entering_the_pipe()
    {
        byte[] value = Segments.Bytes(5_000);
        await _connection.Output.WriteAsync("head"u8.ToArray(), Cancellation);

        _connection.Writer.Send(Segments.InTwo(value)).ShouldBe(value.Length);
        _connection.Writer.ReportSent(_connection.Output, value.Length);
        await _connection.DisposeAsync();

        var received = new MemoryStream();
        await using var stream = new NetworkStream(_client);
        await stream.CopyToAsync(received, Cancellation);
        received.ToArray().ShouldBe([.. "head"u8, .. value]);
    }

    [Fact(Skip = "needs epoll", SkipUnless = nameof(IsSupported))]
    public async Task A_read_fills_its_destination_and_leaves_later_bytes_to_the_next_read()
    {
        byte[] value = Segments.Bytes(5_000);
        byte[] destination = new byte[value.Length];
        _client.Send([.. value, .. "next"u8]);
        await Wait.UntilAsync(() => _connection.Reader.Available == value.Length + 4);

        _connection.Reader.Destination = Segments.InTwo(destination);
        ReadResult placeholder = await _connection.Input.ReadAsync(Cancellation);
        _connection.Input.AdvanceTo(placeholder.Buffer.End);
        _connection.Reader.Destination = default;

        placeholder.Buffer.Length.ShouldBe(value.Length);
        destination.ShouldBe(value);
        (await _connection.Input.ReadAsync(Cancellation)).Buffer.ToArray().ShouldBe([.. "next"u8]);
    }

    // Leaves a random part of each read unconsumed, as a parser does with an incomplete line.
    private async Task EchoAsync(Random random, bool onIoThread)
    {
        if (onIoThread) await _thread.EnterAsync();
        ReadResult read;
        do
        {
            read = await _connection.Input.ReadAsync(Cancellation);
            ReadOnlySequence<byte> taken =
                read.IsCompleted ? read.Buffer : read.Buffer.Slice(0, random.NextInt64(read.Buffer.Length + 1));
            await _connection.Output.WriteAsync(taken.ToArray(), Cancellation);
            _connection.Input.AdvanceTo(taken.End, read.Buffer.End);
        }
        while (!read.IsCompleted);

        await _connection.DisposeAsync();
    }
}
