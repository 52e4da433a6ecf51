using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.Time.Testing;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;
using Pinyon.V1;
using static Pinyon.Server.Tests.Grpc.GrpcCalls;

namespace Pinyon.Server.Tests.Grpc;

/// <summary>Tests the gRPC port against clients that stall or flood, while the server's clock stands still.</summary>
public sealed class GrpcLimitTests : IAsyncLifetime
{
    private const int MaxConnections = 8;

    private readonly FakeTimeProvider _time = new(TimeProvider.System.GetUtcNow());
    private readonly List<RawGrpcClient> _clients = [];
    private readonly GrpcServer _server;

    public GrpcLimitTests() =>
        _server = new GrpcServer { Time = _time, Flags = ["--max-connections", $"{MaxConnections}"] };

    private static CallOptions WithTooMuchMetadata => Options.WithHeaders([new("padding", new string('x', 9_000))]);

    public ValueTask InitializeAsync() => _server.InitializeAsync();

    public ValueTask DisposeAsync()
    {
        foreach (RawGrpcClient client in _clients) client.Dispose();
        return _server.DisposeAsync();
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_connection_over_the_limit_evicts_the_oldest_idle_connection()
    {
        for (int i = 1; i <= MaxConnections; i++)
        {
            await (await ConnectAsync()).StartAsync("Get");
            await Wait.UntilAsync(() => _server.CallCount == i);
        }

        (await _server.Client.SetAsync("k", Bytes("v"))).Stored.ShouldBeTrue();

        (await _clients[0].ReadResetAsync()).ShouldBeNull("the connection is closed");
    }

    [Theory]
    [InlineData(false, RawGrpcClient.RefusedStream)]
    [InlineData(true, RawGrpcClient.EnhanceYourCalm)]
    public async Task Stalled_calls_are_evicted_at_the_call_limit_and_block_no_other_client(
        bool sendsRequest, int resetCode)
    {
        for (int i = 0; i < GrpcServer.MaxCalls; i++)
        {
            RawGrpcClient client = i % (GrpcServer.MaxCalls / 2) == 0 ? await ConnectAsync() : _clients[^1];
            if (sendsRequest)
            {
                await client.CallAsync("Get", new GetRequest { Key = Bytes("k") });
                await client.ReadHeadersAsync();
            }
            else
            {
                await client.StartAsync("Get");
            }

            if (i == 0) await Wait.UntilAsync(() => _server.CallCount == 1);
        }

        await Wait.UntilAsync(() => _server.CallCount == GrpcServer.MaxCalls);
        (await _server.Client.SetAsync("k", Bytes("v"))).Stored.ShouldBeTrue();

        (await _clients[0].ReadResetAsync()).ShouldBe(resetCode);
        _time.Advance(TimeSpan.FromSeconds(11));
        await Wait.UntilAsync(() => _server.CallCount == 0);
    }

    [Fact]
    public async Task Closing_a_connection_releases_the_permits_of_its_calls()
    {
        RawGrpcClient client = await ConnectAsync();
        await client.CallAsync("Get", new GetRequest { Key = Bytes("k") });
        await client.StartAsync("Set");
        await Wait.UntilAsync(() => _server.CallCount == 2);

        client.Dispose();

        await Wait.UntilAsync(() => _server.CallCount == 0);
    }

    [Fact]
    public async Task A_client_that_only_opens_and_resets_calls_is_disconnected()
    {
        RawGrpcClient client = await ConnectAsync();

        for (int i = 0; i < 20; i++) await client.ResetAsync(await client.StartAsync("Get"));

        (await client.ReadResetAsync()).ShouldBeNull("the connection is closed");
    }

    [Fact]
    public async Task A_stalled_upload_times_out_and_releases_its_memory()
    {
        RawGrpcClient client = await ConnectAsync();
        await client.SendDataAsync(await client.StartAsync("Set"), RawGrpcClient.Frame(new byte[10_000], 4 << 20));
        await Wait.UntilAsync(() => _server.BodyBytes >= 10_000);
        _server.BodyBytes.ShouldBeLessThan(64 << 10, "only the bytes that have arrived take memory");
        (await _server.Client.SetAsync("k", RandomBytes(4_000_000))).Stored.ShouldBeTrue();
        await Wait.UntilAsync(() => _server.CallCount == 1);

        _time.Advance(TimeSpan.FromSeconds(11));

        (await client.ReadHeadersAsync()).ShouldContain("upload_timed_out");
        await Wait.UntilAsync(() => _server.BodyBytes == 0 && _server.CallCount == 0);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_stalled_upload_loses_its_reserved_memory_to_a_waiting_call()
    {
        using AsyncClientStreamingCall<UploadRequest, SetResponse> stalled = _server.Client.Upload(Options);
        var first = new UploadRequest { Header = new() { Key = Bytes("k") }, Data = RandomBytes(3 << 20) };
        await stalled.RequestStream.WriteAsync(first, Cancellation);
        await Wait.UntilAsync(() => _server.BodyBytes > GrpcServer.MaxBodyBytes);
        Task<SetResponse> waiting = _server.Client.SetAsync("k", RandomBytes(4_000_000));
        await Wait.UntilAsync(() => _server.CallCount == 2);

        await AdvanceUntilAsync(waiting);

        (await waiting).Stored.ShouldBeTrue();
        await stalled.RequestStream.WriteAsync(new UploadRequest { Data = first.Data }, Cancellation);
        await stalled.RequestStream.CompleteAsync();
        await stalled.ResponseAsync.ShouldFailAsync(StatusCode.Unavailable, "upload_timed_out");
    }

    [Fact]
    public async Task A_refused_upload_that_never_finishes_gets_its_status_at_the_timeout()
    {
        using AsyncClientStreamingCall<UploadRequest, SetResponse> call = _server.Client.Upload(WithTooMuchMetadata);
        await call.RequestStream.WriteAsync(new UploadRequest { Data = RandomBytes(1 << 20) }, Cancellation);

        _time.Advance(TimeSpan.FromSeconds(11));

        await call.ResponseAsync.ShouldFailAsync(StatusCode.ResourceExhausted, "too_large");
        await Wait.UntilAsync(() => _server.CallCount == 0);
    }

    [Fact]
    public async Task Uploads_that_are_refused_while_still_sending_receive_the_error_status()
    {
        var message = new UploadRequest { Data = RandomBytes(256 << 10) };

        await Task.WhenAll(Enumerable.Range(0, 50).Select(
            _ => UploadAsync().ShouldFailAsync(StatusCode.ResourceExhausted, "too_large")));

        async Task UploadAsync()
        {
            using var call = _server.Client.Upload(WithTooMuchMetadata);
            await call.RequestStream.WriteAsync(message, Cancellation);
            await call.RequestStream.CompleteAsync();
            await call;
        }
    }

    [Fact]
    public async Task Unread_gRPC_reports_count_against_the_same_limit_as_REST_reports()
    {
        RawGrpcClient client = await ConnectAsync();
        for (int i = 0; i < 16; i++)
        {
            await client.CallAsync("ListMembers", new ListMembersRequest());
            await client.ReadHeadersAsync();
        }

        await _server.Client.ListGroupsAsync(new(), Options).ShouldFailAsync(StatusCode.Unavailable, "busy");
        await _server.Client.ListGroupsAsync(new() { SkipStatistics = true }, Options);
        using var rest = new RestClient(new Uri($"http://127.0.0.1:{_server.HttpPort}"));
        (await rest.SendAsync("GET /v1/members")).ShouldBeProblem(503, "busy");

        client.Dispose();
        await Wait.UntilAsync(async () => (await rest.SendAsync("GET /v1/members")).Status == 200);
    }

    [Fact]
    public async Task A_steadily_read_response_keeps_its_memory_while_another_call_waits()
    {
        await _server.Client.SetAsync("k", RandomBytes(4_000_000));
        RawGrpcClient client = await ConnectAsync();
        await client.CallAsync("Get", new GetRequest { Key = Bytes("k") });
        await client.ReadHeadersAsync();
        Task<Entry?> waiting = _server.Client.GetAsync("k");
        await Wait.UntilAsync(() => _server.CallCount == 2);

        for (int i = 0; i < 10; i++)
        {
            await client.ReadDataAsync(128 << 10);
            _time.Advance(TimeSpan.FromMilliseconds(600));
        }

        waiting.IsCompleted.ShouldBeFalse();
        client.Dispose();
        (await waiting)!.Length.ShouldBe(4_000_000);
    }

    [Fact]
    public async Task An_unread_response_loses_its_memory_to_a_waiting_call()
    {
        ByteString value = RandomBytes(4_000_000);
        await _server.Client.SetAsync("k", value);
        RawGrpcClient client = await ConnectAsync();
        await client.CallAsync("Get", new GetRequest { Key = Bytes("k") });
        await client.ReadHeadersAsync();
        Task<Entry?> waiting = _server.Client.GetAsync("k");
        (await _server.Client.GetAsync("small")).ShouldBeNull();
        await Wait.UntilAsync(() => _server.CallCount == 2);
        waiting.IsCompleted.ShouldBeFalse();

        Task<int?> reset = client.ReadResetAsync();
        await AdvanceUntilAsync(reset);

        (await reset).ShouldBe(RawGrpcClient.EnhanceYourCalm);
        (await waiting)!.Value.Equals(value).ShouldBeTrue();
    }

    [Fact]
    public async Task A_download_that_the_client_does_not_read_is_reset_at_the_timeout()
    {
        await _server.Client.SetAsync("k", RandomBytes(1 << 20));
        RawGrpcClient client = await ConnectAsync();
        await client.CallAsync("Download", new DownloadRequest { Key = Bytes("k") });
        await client.ReadHeadersAsync();

        _time.Advance(TimeSpan.FromSeconds(12));

        (await client.ReadResetAsync()).ShouldBe(RawGrpcClient.EnhanceYourCalm);
        await Wait.UntilAsync(() => _server.CallCount == 0);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Large_requests_on_one_connection_succeed_even_if_they_exceed_memory_together()
    {
        ByteString value = RandomBytes(300_000);

        SetResponse[] responses =
            await Task.WhenAll(Enumerable.Range(0, 150).Select(_ => _server.Client.SetAsync("k", value)));

        responses.ShouldAllBe(response => response.Stored);
    }

    /// <summary>Advances the clock until a task completes, but not as far as any call's own timeout.</summary>
    private Task AdvanceUntilAsync(Task task)
    {
        DateTimeOffset end = _time.GetUtcNow().AddSeconds(9);
        return Wait.UntilAsync(() =>
        {
            if (!task.IsCompleted && _time.GetUtcNow() < end) _time.Advance(TimeSpan.FromMilliseconds(100));
            return task.IsCompleted;
        });
    }

    private async Task<RawGrpcClient> ConnectAsync()
    {
        _clients.Add(await RawGrpcClient.ConnectAsync(_server.Port));
        return _clients[^1];
    }
}
