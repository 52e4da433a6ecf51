using System.Buffers;
using System.Buffers.Binary;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using Pinyon.Server.Grpc.Calls;

namespace Pinyon.Server.Tests.Grpc;

/// <summary>Tests which of a connection's HTTP/2 calls the guard passes on to Kestrel.</summary>
public sealed class RapidResetGuardTests
{
    private const byte Headers = 1;
    private const byte Reset = 3;
    private const int MaxCalls = 10;

    private readonly Http2CallLimiter.ConnectionQuota _limiter = new Http2CallLimiter(MaxCalls).AddConnection();
    private readonly RapidResetGuard _cancelled;
    private readonly Pipe _sent = new();
    private readonly ThrottledHttp2Transport _input;

    public RapidResetGuardTests()
    {
        _cancelled = new RapidResetGuard(new DefaultConnectionContext());
        _input = new ThrottledHttp2Transport(new DuplexPipe(_sent.Reader, _sent.Writer), _limiter, _cancelled);
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Calls_reset_before_their_first_message_never_reach_the_server()
    {
        await SendAsync(4096, [.. Numbers(RapidResetGuard.MaxExcessResets).SelectMany(
            static call => (byte[])[.. Frame(Headers, call, 100), .. Frame(Reset, call, 4)])]);

        ReadResult read = await _input.ReadAsync(Token);

        (read.Buffer.IsEmpty, read.IsCompleted).ShouldBe((true, true));
    }

    [Theory]
    [InlineData(1, 0, MaxCalls / 2)]
    [InlineData(10, 0, MaxCalls / 2)]
    [InlineData(4096, 0, MaxCalls / 2)]
    [InlineData(4096, MaxCalls - 1, 1)]
    public async Task Calls_that_arrive_together_are_passed_on_intact_in_bursts_of_half_the_free_permits(
        int chunkSize, int activeCalls, int burst)
    {
        for (int i = 0; i < activeCalls; i++) _limiter.Acquire();
        byte[] bytes = [.. Numbers(50).SelectMany(static call => Frame(Headers, call, 100))];
        Task sending = SendAsync(chunkSize, bytes);
        var seen = new ArrayBufferWriter<byte>();

        while (await _input.ReadAsync(Token) is { Buffer: { IsEmpty: false } shown })
        {
            shown.Length.ShouldBeLessThan((2 * burst * 109) + 24);
            ReadOnlySequence<byte> taken = shown.Slice(0, (shown.Length + 1) / 2);
            foreach (ReadOnlyMemory<byte> part in taken) seen.Write(part.Span);
            _input.AdvanceTo(taken.End);
        }

        await sending;
        seen.WrittenSpan[24..].SequenceEqual(bytes).ShouldBeTrue();
    }

    [Fact]
    public async Task A_call_over_the_limit_is_held_back_until_another_call_completes()
    {
        await SendAsync(4096, [.. Numbers(2).SelectMany(static call => Frame(Headers, call, 100))]);
        for (int i = 0; i < MaxCalls; i++) _limiter.Acquire();

        ReadResult first = await _input.ReadAsync(Token);
        first.Buffer.Length.ShouldBe(24 + 9, "nothing but the header of the frame in which the first one begins");
        _input.AdvanceTo(first.Buffer.End);
        Task<ReadResult> next = _input.ReadAsync(Token).AsTask();
        await Task.Yield();
        next.IsCompleted.ShouldBeFalse();
        _limiter.Release();

        (await next).Buffer.Length.ShouldBe(100 + 9);
    }

    [Fact]
    public void Resetting_calls_that_have_sent_data_does_not_close_the_connection()
    {
        foreach (int call in Numbers(100)) _cancelled.OnHeaders(call);
        foreach (int call in Numbers(100)) _cancelled.OnData(call);

        foreach (int call in Numbers(100)) _cancelled.OnReset(call);

        _cancelled.IsClosed.ShouldBeFalse();
    }

    [Fact]
    public void Completed_calls_offset_reset_calls_so_the_connection_stays_open()
    {
        foreach (int call in Numbers(10 * RapidResetGuard.MaxExcessResets))
        {
            _cancelled.OnHeaders(call);
            if (call % 4 == 1) _cancelled.OnReset(call);
            else _cancelled.OnCallCompleted();
        }

        _cancelled.IsClosed.ShouldBeFalse();
    }

    private static IEnumerable<int> Numbers(int count) => Enumerable.Range(0, count).Select(static i => (2 * i) + 1);

    private static byte[] Frame(byte type, int call, int length)
    {
        byte[] frame = new byte[9 + length];
        BinaryPrimitives.WriteInt32BigEndian(frame, length << 8);
        frame[3] = type;
        BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(5), call);
        return frame;
    }

    private async Task SendAsync(int chunkSize, byte[] bytes)
    {
        byte[] preface = new byte[24];
        foreach (byte[] part in preface.Concat(bytes).Chunk(chunkSize)) await _sent.Writer.WriteAsync(part, Token);
        await _sent.Writer.CompleteAsync();
    }

    private sealed record DuplexPipe(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}
