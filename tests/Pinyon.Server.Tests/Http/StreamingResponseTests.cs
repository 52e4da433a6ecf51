using System.IO.Pipelines;
using System.Text;
using System.Text.Json;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Hosting.Internal;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Server.Api;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Http.Responses;
using Pinyon.Server.Rest;
using Pinyon.Server.Rest.Contracts;
using Pinyon.Server.Rest.Data;
using Pinyon.Server.Rest.OpenApi;
using Pinyon.Testing.InProcess;

namespace Pinyon.Server.Tests.Http;

public sealed class StreamingResponseTests
{
    private readonly ManualTimeProvider _time = new();

    [Theory]
    [InlineData("é")]
    [InlineData("a\"\\\n")]
    [InlineData("€🌲x")]
    public async Task Text_arrives_intact_wherever_the_chunk_boundaries_fall(string part)
    {
        for (int shift = 0; shift < 4; shift++)
        {
            string text = new string('x', shift) + string.Concat(Enumerable.Repeat(part, 300_000 / part.Length));

            byte[] body = await SendAsync(Encoding.UTF8.GetBytes(text), isText: true);

            JsonSerializer.Deserialize<string>(body).ShouldBe(text);
        }
    }

    [Fact]
    public async Task Invalid_UTF8_across_a_chunk_boundary_fails_the_response()
    {
        byte[] value = [.. Enumerable.Repeat((byte)'x', (64 << 10) - 1), 0xE2, (byte)'y', .. new byte[70_000]];

        await Should.ThrowAsync<ApiException>(SendAsync(value, isText: true, inMemory: true));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Streamed_and_buffered_values_arrive_intact_with_a_content_length(bool inMemory)
    {
        byte[] value = new byte[200_001];
        new Random(7).NextBytes(value);
        var context = new DefaultHttpContext();

        byte[] body = await SendAsync(value, isText: false, context, inMemory);

        context.Response.ContentLength.ShouldBe(value.Length + 2);
        body[1..^1].ShouldBe(value);
    }

    [Fact]
    public Task A_client_that_does_not_read_a_value_is_disconnected() =>
        ShouldAbortAsync((streaming, context) =>
            streaming.SendAsync(context, new CacheEntry { Stream = new MemoryStream(new byte[10 << 20]) }, 10 << 20));

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_client_that_does_not_read_has_one_chunk_buffered(bool isText)
    {
        var entry = new CacheEntry { Bytes = Encoding.ASCII.GetBytes(new string('x', 200_000)) };
        var pipe = new Pipe(new PipeOptions(pauseWriterThreshold: 1, resumeWriterThreshold: 1));
        var context = new DefaultHttpContext();
        context.Features.Set<IHttpResponseBodyFeature>(new PipeBody(pipe.Writer));

        Task sending = new StreamingResponse(_time)
            .SendAsync(context, entry, buffer: null, ValueFraming.None with { IsEscaped = isText });

        ReadResult buffered = await pipe.Reader.ReadAsync(TestContext.Current.CancellationToken);
        buffered.Buffer.Length.ShouldBeLessThanOrEqualTo(64 << 10);
        await pipe.Reader.CompleteAsync();

        // Further chunks of bytes could be the slices of a file, which must not be loaded for a client that has left.
        await (isText ? sending : Assert.ThrowsAsync<ConnectionAbortedException>(() => sending));
    }

    [Fact]
    public Task A_client_that_does_not_read_a_JSON_response_is_disconnected() =>
        ShouldAbortAsync(async (streaming, context) =>
        {
            using BatchReservation memory = new BatchLimiter(1 << 20, _time).TryReserve(1 << 20)!;
            await streaming.SendJsonAsync(
                context, new IncrementResponse { Value = 1 }, RestJsonContext.Strict.IncrementResponse, memory);
        });

    [Fact]
    public async Task A_stalled_JSON_response_is_aborted_when_another_request_needs_its_memory()
    {
        CancellationToken cancellation = TestContext.Current.CancellationToken;
        var pipe = new Pipe(new PipeOptions(pauseWriterThreshold: 1, resumeWriterThreshold: 1));
        var context = new DefaultHttpContext();
        var aborted = new Aborted();
        context.Features.Set<IHttpRequestLifetimeFeature>(aborted);
        context.Features.Set<IHttpResponseBodyFeature>(new PipeBody(pipe.Writer));
        var batches = new BatchLimiter(2 << 20, _time);
        BatchReservation memory = await batches.ReservePageAsync(cancellation);
        Task<BatchReservation> waiting = batches.ReservePageAsync(cancellation).AsTask();
        var body = new BatchGetResponse { Results = [new() { Found = true, Value = new byte[1 << 20] }] };
        Task sending = new StreamingResponse(_time)
            .SendJsonAsync(context, body, RestJsonContext.Strict.BatchGetResponse, memory);

        Task<ReadResult> ReadAsync() =>
            pipe.Reader.ReadAsync(cancellation).AsTask().WaitAsync(TimeSpan.FromSeconds(30), cancellation);
        for (int i = 0; i < 6; i++)
        {
            ReadResult chunk = await ReadAsync();
            _time.Advance(TimeSpan.FromMilliseconds(600));
            pipe.Reader.AdvanceTo(chunk.Buffer.End);
        }

        await ReadAsync();
        sending.IsCompleted.ShouldBeFalse("the client has made progress");
        _time.Advance(TimeSpan.FromMilliseconds(1_100));

        await sending.WaitAsync(TimeSpan.FromSeconds(30), cancellation);
        aborted.IsAborted.ShouldBeTrue();
        memory.Dispose();
        (await waiting).Dispose();
    }

    [Fact]
    public async Task A_steady_reader_of_a_batch_needs_a_minimum_rate_only_while_another_request_waits()
    {
        CancellationToken cancellation = TestContext.Current.CancellationToken;
        var batches = new BatchLimiter(2 << 20, _time);
        using BatchReservation memory = await batches.ReservePageAsync(cancellation);
        bool isAborted = false;
        memory.BeginSending(() => isAborted = true, _time);

        ReadFor(seconds: 60);
        isAborted.ShouldBeFalse();
        Task<BatchReservation> waiting = batches.ReservePageAsync(cancellation).AsTask();
        ReadFor(seconds: 1);

        isAborted.ShouldBeTrue();
        memory.Dispose();
        (await waiting).Dispose();

        void ReadFor(int seconds)
        {
            for (int i = 0; i < 2 * seconds; i++)
            {
                memory.OnSent(BatchReservation.MinProgressBytes);
                _time.Advance(TimeSpan.FromMilliseconds(500));
            }
        }
    }

    [Fact]
    public async Task A_client_that_does_not_read_the_OpenAPI_document_is_disconnected()
    {
        var streaming = new StreamingResponse(_time);
        var described = new DataEndpoints(null!, null!, null!, streaming, _time, NullLogger<DataEndpoints>.Instance);
        var endpoints = new OpenApiEndpoints([described], new HostingEnvironment(), streaming);
        RestHandler send = endpoints.Operations.Single().Handler;

        // The first request generates the document, so that the second starts its timeout at once.
        await send(new RestRequest { Context = new DefaultHttpContext() });

        await ShouldAbortAsync((_, context) => send(new RestRequest { Context = context }));
    }

    private async Task ShouldAbortAsync(Func<StreamingResponse, HttpContext, Task> send)
    {
        var pipe = new Pipe(new PipeOptions(pauseWriterThreshold: 1, resumeWriterThreshold: 0));
        await using var connection = new DefaultConnectionContext { Transport = new Duplex(pipe.Reader, pipe.Writer) };
        var context = new DefaultHttpContext { RequestAborted = connection.ConnectionClosed };
        context.Features.Set<IHttpResponseBodyFeature>(new PipeBody(new WriteTimeoutPipe(connection, null, _time)));
        Task sending = send(new StreamingResponse(_time), context);
        _time.Advance(TimeSpan.FromSeconds(59));
        sending.IsCompleted.ShouldBeFalse();

        _time.Advance(TimeSpan.FromSeconds(1));

        await Assert.ThrowsAnyAsync<OperationCanceledException>(
            () => sending.WaitAsync(TimeSpan.FromSeconds(30), TestContext.Current.CancellationToken));
    }

    private async Task<byte[]> SendAsync(
        byte[] value, bool isText, DefaultHttpContext? context = null, bool inMemory = false)
    {
        var body = new MemoryStream();
        context ??= new DefaultHttpContext();
        context.Response.Body = body;
        CacheEntry entry = inMemory
            ? new CacheEntry { Bytes = value, Version = 1 }
            : new CacheEntry { Version = 1, Stream = new PartialReadStream(value) };
        var framing = new ValueFraming("\""u8.ToArray(), "\""u8.ToArray(), isText);
        await new StreamingResponse(_time).SendAsync(context, entry, buffer: null, framing);
        return body.ToArray();
    }

    /// <summary>A stream that returns fewer bytes than requested.</summary>
    private sealed class PartialReadStream(byte[] value) : MemoryStream(value)
    {
        public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
            base.ReadAsync(buffer[..Math.Min(buffer.Length, 50_021)], cancellationToken);
    }

    private sealed record Duplex(PipeReader Input, PipeWriter Output) : IDuplexPipe;

    private sealed class Aborted : IHttpRequestLifetimeFeature
    {
        public bool IsAborted { get; private set; }

        public CancellationToken RequestAborted { get; set; }

        public void Abort() => IsAborted = true;
    }

    private sealed class PipeBody(PipeWriter writer) : IHttpResponseBodyFeature
    {
        public Stream Stream => writer.AsStream();

        public PipeWriter Writer => writer;

        public Task CompleteAsync() => Task.CompletedTask;

        public void DisableBuffering()
        {
        }

        public Task SendFileAsync(
            string path, long offset, long? count, CancellationToken cancellationToken = default) =>
            Task.CompletedTask;

        public Task StartAsync(CancellationToken cancellationToken = default) => Task.CompletedTask;
    }
}
