using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Server.Http.Limits;

namespace Pinyon.Server.Tests.Http.Limits;

public sealed class RequestBodyReaderTests
{
    [Theory]
    [InlineData(0, true)]
    [InlineData(1, true)]
    [InlineData(4096, false)]
    [InlineData(100_000, true)]
    [InlineData(100_000, false)]
    public async Task A_body_is_read_completely_with_or_without_a_content_length(int length, bool announced)
    {
        var bodies = new RequestBodyReader(100_000, 1_000_000, TimeProvider.System);
        byte[] sent = [.. Enumerable.Range(0, length).Select(i => (byte)(i * 7))];

        using (RequestBody body = await bodies.ReadAsync(Request(sent, announced)))
        {
            body.Bytes.ToArray().ShouldBe(sent);
            bodies.ReservedBytes.ShouldBeInRange(length, Math.Max(4096, 2 * length));
        }

        bodies.ReservedBytes.ShouldBe(0);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task An_oversized_body_gets_status_413_and_holds_no_memory(bool announced)
    {
        var bodies = new RequestBodyReader(10_000, 1_000_000, TimeProvider.System);

        BadHttpRequestException error = await Should.ThrowAsync<BadHttpRequestException>(async () =>
            await bodies.ReadAsync(Request(new byte[10_001], announced)));

        error.StatusCode.ShouldBe(StatusCodes.Status413PayloadTooLarge);
        bodies.ReservedBytes.ShouldBe(0);
    }

    [Fact]
    public async Task A_body_waits_for_free_budget_and_gets_status_503_on_timeout()
    {
        var time = new FakeTimeProvider();
        var bodies = new RequestBodyReader(40_000, 50_000, time);
        RequestBody first = await bodies.ReadAsync(Request(new byte[40_000], true));

        Task<RequestBody> tooEarly = bodies.ReadAsync(Request(new byte[40_000], true)).AsTask();
        time.Advance(RequestBodyReader.WaitTimeout);
        (await Should.ThrowAsync<BadHttpRequestException>(tooEarly)).StatusCode.ShouldBe(503);

        Task<RequestBody> waiting = bodies.ReadAsync(Request(new byte[40_000], true)).AsTask();
        first.Dispose();
        using RequestBody second = await waiting;
        second.Bytes.Length.ShouldBe(40_000);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Bodies_that_together_exceed_the_budget_are_all_read_in_turn(bool announced)
    {
        var bodies = new RequestBodyReader(1_000_000, 1_000_000, new FakeTimeProvider());
        byte[] sent = [.. Enumerable.Range(0, 700_000).Select(i => (byte)(i * 7))];
        List<Task<RequestBody>> reading =
            [.. Enumerable.Range(0, 8).Select(_ => bodies.ReadAsync(Request(sent, announced)).AsTask())];

        await foreach (Task<RequestBody> next in Task.WhenEach(reading))
        {
            using RequestBody body = await next;
            body.Bytes.Span.SequenceEqual(sent).ShouldBeTrue();
            bodies.ReservedBytes.ShouldBeLessThan(1_700_000);
        }

        bodies.ReservedBytes.ShouldBe(0);
    }

    [Fact]
    public async Task Small_bodies_are_read_even_when_a_large_body_exhausts_the_budget()
    {
        var bodies = new RequestBodyReader(40_000, 50_000, TimeProvider.System);
        using RequestBody large = await bodies.ReadAsync(Request(new byte[40_000], true));

        using RequestBody first = await bodies.ReadAsync(Request(new byte[10_000], true));
        using RequestBody second = await bodies.ReadAsync(Request(new byte[16_000], false));

        second.Bytes.Length.ShouldBe(16_000);
        bodies.ReservedBytes.ShouldBeGreaterThan(50_000);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task The_timeout_of_a_slow_body_grows_with_the_bytes_received(bool announced)
    {
        const int Megabyte = 1 << 20;
        var time = new FakeTimeProvider();
        var bodies = new RequestBodyReader(8 * Megabyte, 16 * Megabyte, time);
        HttpContext context = Request(new byte[8 * Megabyte], announced);
        var sent = new Pipe();
        context.Request.Body = sent.Reader.AsStream();
        Task<RequestBody> reading = bodies.ReadAsync(context).AsTask();

        time.Advance(TimeSpan.FromSeconds(9));
        await sent.Writer.WriteAsync(new byte[3 * Megabyte], TestContext.Current.CancellationToken);
        time.Advance(TimeSpan.FromSeconds(3.9));
        reading.IsCompleted.ShouldBeFalse();
        time.Advance(TimeSpan.FromSeconds(0.2));

        (await Should.ThrowAsync<BadHttpRequestException>(reading)).StatusCode.ShouldBe(408);
        bodies.ReservedBytes.ShouldBe(0);
    }

    [Theory]
    [InlineData(17_000)]
    [InlineData(65_000)]
    [InlineData(70_000)]
    [InlineData(1_300_000)]
    public async Task A_body_reserves_at_most_eight_times_the_bytes_that_have_arrived(int length)
    {
        var bodies = new RequestBodyReader(length, 8 << 20, new FakeTimeProvider());
        byte[] value = new byte[length];
        new Random(length).NextBytes(value);
        var sent = new Pipe(new PipeOptions(readerScheduler: PipeScheduler.Inline, useSynchronizationContext: false));
        HttpContext context = Request(value, announced: true);
        context.Features.Set<IRequestBodyPipeFeature>(new PipeBody(sent.Reader));
        Task<RequestBody> reading = bodies.ReadAsync(context).AsTask();

        int arrived = 0;
        foreach (byte[] part in value.Chunk(1_000))
        {
            await sent.Writer.WriteAsync(part, TestContext.Current.CancellationToken);
            arrived += part.Length;
            bodies.ReservedBytes.ShouldBeInRange(arrived, 8 * arrived);
        }

        await sent.Writer.CompleteAsync();
        using RequestBody body = await reading;
        body.Bytes.Span.SequenceEqual(value).ShouldBeTrue();
    }

    [Fact]
    public async Task The_buffer_of_a_failed_write_is_never_used_for_another_body()
    {
        var bodies = new RequestBodyReader(1 << 20, 8 << 20, TimeProvider.System);
        RequestBody failed = await bodies.ReadAsync(Request(new byte[333_000], true));
        ReadOnlyMemory<byte> borrowed = failed.Bytes;

        failed.Recycle([new() { Key = "a" }, new() { Key = "b", Error = new(CacheFailure.TimedOut, "Timed out.") }]);
        failed.Dispose();

        using RequestBody next = await bodies.ReadAsync(Request(new byte[333_000], true));
        next.Bytes.Span.Overlaps(borrowed.Span).ShouldBeFalse();
    }

    [Theory]
    [InlineData(8 << 20, true)]
    [InlineData(32 << 10, false)]
    public async Task The_store_is_offered_a_body_only_for_bytes_that_have_arrived(int budget, bool isOffered)
    {
        const int Length = 1 << 20;
        var bodies = new RequestBodyReader(Length, budget, new FakeTimeProvider());
        List<int> sizes = [];

        using RequestBody body = await bodies.ReadUpToAsync(
            Request(new byte[Length], announced: true), Length, yieldsWhenStalled: false, size =>
            {
                sizes.Add(size);
                return null;
            });

        // With little memory, the whole length is reserved after the first few bytes.
        sizes.Contains(Length).ShouldBe(isOffered);
    }

    [Fact]
    public async Task A_medium_body_also_reserves_its_copies_for_the_owner_and_the_replica()
    {
        var bodies = new RequestBodyReader(100_000, 1_000_000, TimeProvider.System);

        using (await bodies.ReadAsync(Request(new byte[30_000], true))) bodies.ReservedBytes.ShouldBe(90_000);

        bodies.ReservedBytes.ShouldBe(0);
    }

    [Fact]
    public async Task A_timeout_that_fires_just_after_the_request_ends_does_not_throw()
    {
        CancellationToken token = TestContext.Current.CancellationToken;
        var time = new LateTimers();
        var bodies = new RequestBodyReader(100, 100, time);
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0));
        await using WebApplication app = builder.Build();
        app.Run(async context => (await bodies.ReadAsync(context)).Dispose());
        await app.StartAsync(token);
        using var client = new TcpClient("127.0.0.1", new Uri(app.Urls.Single()).Port);
        NetworkStream stream = client.GetStream();
        stream.Write("POST / HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: 1\r\n\r\n"u8);
        Action fire = await time.First.Task.WaitAsync(token);

        stream.Write("x"u8);
        await stream.CopyToAsync(Stream.Null, token);

        Should.NotThrow(fire);
    }

    [Fact]
    public async Task The_connection_stays_usable_after_a_body_read_times_out()
    {
        CancellationToken token = TestContext.Current.CancellationToken;
        var time = new LateTimers();
        var bodies = new RequestBodyReader(100, 100, time);
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0));
        await using WebApplication app = builder.Build();
        app.Run(async context =>
        {
            try
            {
                (await bodies.ReadAsync(context)).Dispose();
            }
            catch (BadHttpRequestException error)
            {
                context.Response.StatusCode = error.StatusCode;
            }
        });
        await app.StartAsync(token);
        using var client = new TcpClient("127.0.0.1", new Uri(app.Urls.Single()).Port);
        NetworkStream stream = client.GetStream();
        using var responses = new StreamReader(stream);
        stream.Write("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\n"u8);

        Action fire = await time.First.Task.WaitAsync(token);
        time.Advance(TransferTimeout.ForSize(0));
        fire();

        (await responses.ReadLineAsync(token)).ShouldBe("HTTP/1.1 408 Request Timeout");
        stream.Write("xGET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n"u8);
        (await responses.ReadToEndAsync(token)).ShouldContain("HTTP/1.1 200");
    }

    [Fact]
    public async Task Reading_a_whole_body_protects_the_connection_from_idle_eviction()
    {
        var queue = new ClientConnectionLimiter(1);
        HttpContext context = Request(new byte[10], announced: true);
        context.Features.Set(queue.TryAcquire(() => { }));

        using RequestBody body = await new RequestBodyReader(100, 100, TimeProvider.System).ReadAsync(context);

        queue.TryAcquire(() => { }).ShouldBeNull();
    }

    private static DefaultHttpContext Request(byte[] body, bool announced)
    {
        var context = new DefaultHttpContext();
        context.Request.Body = new MemoryStream(body);
        context.Request.ContentLength = announced ? body.Length : null;
        return context;
    }

    private sealed record PipeBody(PipeReader Reader) : IRequestBodyPipeFeature;

    /// <summary>Lets a test run a callback after its timer was disposed, as the thread pool may.</summary>
    private sealed class LateTimers : FakeTimeProvider
    {
        public TaskCompletionSource<Action> First { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            First.TrySetResult(() => callback(state));
            return base.CreateTimer(callback, state, dueTime, period);
        }
    }
}
