using System.Globalization;
using System.Net;
using System.Net.Http.Headers;
using Google.Protobuf;
using Google.Protobuf.WellKnownTypes;
using Grpc.Core;
using Pinyon.Server.Grpc;
using Pinyon.TestKit;
using Pinyon.V1;
using static Pinyon.Server.Tests.Grpc.GrpcCalls;
using static Pinyon.Server.Tests.Grpc.RawGrpcClient;

namespace Pinyon.Server.Tests.Grpc;

/// <summary>Tests that bad input to the gRPC port gets a clear error and harms nothing.</summary>
public sealed class GrpcInputTests(GrpcServer server) : IClassFixture<GrpcServer>, IDisposable
{
    private static readonly ByteString Key = Bytes("never-stored");

    private readonly HttpClient _http = new() { BaseAddress = new Uri($"http://127.0.0.1:{server.Port}") };

    public void Dispose() => _http.Dispose();

    [Fact]
    public async Task A_request_with_an_invalid_field_fails_with_InvalidArgument()
    {
        var valid = new BatchSetRequest.Types.Item { Key = Key };
        var leased = new BatchSetRequest.Types.Item { Key = Key, Condition = new() { LeaseToken = new('1', 24) } };
        (string Hint, IMessage Request)[] cases =
        [
            ("key is empty", new GetRequest()),
            ("lease must last", new GetRequest { Key = Key, Lease = Seconds(61) }),
            ("metadata_only", new GetRequest { Key = Key, Lease = Seconds(1), MetadataOnly = true }),
            ("ttl", new SetRequest { Key = Key, Options = new() { Ttl = new Duration() } }),
            ("ttl", new SetRequest { Key = Key, Options = new() { Ttl = Seconds(long.MaxValue) } }),
            ("idle", new SetRequest { Key = Key, Options = new() { Idle = new Duration { Seconds = 1, Nanos = -1 } } }),
            ("tag", new SetRequest { Key = Key, Options = new() { Tags = { "" } } }),
            ("16 tags", new SetRequest { Key = Key, Options = new() { Tags = { Enumerable.Repeat("t", 17) } } }),
            ("content type", new SetRequest { Key = Key, Options = new() { ContentType = "a\r\nb" } }),
            ("condition is empty", new SetRequest { Key = Key, Condition = new() { Absent = false } }),
            ("version 0", new SetRequest { Key = Key, Condition = new() { Version = 0 } }),
            ("lease token", new SetRequest { Key = Key, Condition = new() { LeaseToken = "" } }),
            ("version 0", new DeleteRequest { Key = Key, IfVersion = 0 }),
            ("Nothing would change", new UpdateExpirationRequest { Key = Key }),
            ("limit", new DownloadRequest { Key = Key, Limit = -1 }),
            ("header", new UploadRequest { Data = Key }),
            ("announces", new UploadRequest { Header = new() { Key = Key, Length = 1 } }),
            ("items[1]: The key", new BatchSetRequest { Items = { valid, new BatchSetRequest.Types.Item() } }),
            ("keys[1]: The key", new BatchGetRequest { Keys = { Key, ByteString.Empty } }),
            ("lease token", new BatchSetRequest { Items = { valid, leased } }),
            ("cursor", new ListKeysRequest { PageToken = "?" }),
            ("page_size", new ListEntriesRequest { PageSize = -1 }),
            ("tag or a prefix", new InvalidateRequest()),
            ("prefix", new InvalidateRequest { Prefix = "" }),
            ("Name the group", new ClearRequest()),
        ];

        foreach ((string hint, IMessage request) in cases)
        {
            (StatusCode status, string message) = await CallAsync(request);
            status.ShouldBe(StatusCode.InvalidArgument, hint);
            message.ShouldContain(hint);
        }

        await ShouldBeUnharmedAsync();
    }

    [Theory]
    [InlineData("Set", "", "without a complete message")]
    [InlineData("Set", "000000", "without a complete message")]
    [InlineData("Set", "0000000009" + "1201", "without a complete message")]
    [InlineData("Set", "0000000003" + "12016B" + "0000000000", "exactly one message")]
    [InlineData("Set", "0000000005" + "12016B" + "7801", "no field 15")]
    [InlineData("Set", "0000000007" + "12016B" + "2A027801", "Condition has no field 15")]
    [InlineData("Set", "0000000002" + "1001", "not a valid encoding")]
    [InlineData("Set", "0000000002" + "127F", "not a valid encoding")]
    [InlineData("Set", "0000000003" + "0A01FF", "UTF-8")]
    [InlineData("Upload", "0000000005" + "0A0312016B" + "0000000009" + "12", "without a complete message")]
    [InlineData("Upload", "0000000005" + "0A0312016B" + "0000000002" + "0A00", "only once")]
    public async Task A_request_with_a_malformed_encoding_fails_with_InvalidArgument(
        string method, string hex, string hint)
    {
        (StatusCode status, string message) = await CallAsync(method, Convert.FromHexString(hex));

        status.ShouldBe(StatusCode.InvalidArgument, message);
        message.ShouldContain(hint);
        (await server.Client.GetAsync("k")).ShouldBeNull();
    }

    [Theory]
    [InlineData("Set", "0000000009" + "1A0161" + "120177" + "1A0162", "b")]
    [InlineData("Set", "0000000006" + "1A0161" + "120177", "a")]
    [InlineData("Set", "0000000003" + "120177", "")]
    [InlineData("Upload", "0000000008" + "120161" + "0A03120177" + "0000000000" + "0000000003" + "120162", "ab")]
    [InlineData("Upload", "0000000005" + "0A03120177" + "0000000006" + "120161" + "120162", "b")]
    public async Task A_value_is_found_wherever_a_valid_encoding_puts_it(string method, string hex, string value)
    {
        (StatusCode status, string message) = await CallAsync(method, Convert.FromHexString(hex));

        status.ShouldBe(StatusCode.OK, message);
        (await server.Client.GetAsync("w")).ShouldNotBeNull().Value.ToStringUtf8().ShouldBe(value);
    }

    [Fact]
    public async Task A_randomly_corrupted_request_never_causes_an_internal_error()
    {
        var item = new BatchSetRequest.Types.Item
        {
            Key = Bytes("fuzzed"),
            Options = new() { Ttl = Seconds(60), Idle = Seconds(1L << 38), Tags = { "t" }, ContentType = "a/b" },
            Condition = new() { Version = 9 },
        };
        var random = new Random(1);
        for (int i = 0; i < Tier.Size(usual: 300, full: 10_000); i++)
        {
            byte[] request = new BatchSetRequest { Items = { item } }.ToByteArray();
            if (i > 0) request[random.Next(request.Length)] = (byte)random.Next(256);

            (StatusCode status, _) = await CallAsync("BatchSet", Frame(request));

            status.ShouldBeOneOf([StatusCode.OK, StatusCode.InvalidArgument, StatusCode.NotFound], $"round {i}");
        }
    }

    [Fact]
    public async Task A_TTL_too_long_for_a_protobuf_Duration_is_returned_as_the_maximum()
    {
        var url = new Uri($"http://127.0.0.1:{server.HttpPort}/v1/groups/default/keys/long-lived?ttl=9000000d");
        using HttpResponseMessage stored = await _http.PutAsync(url, content: null, Cancellation);

        (await server.Client.GetAsync("long-lived")).ShouldNotBeNull().Ttl.ShouldBe(Seconds(Duration.MaxSeconds));
    }

    [Fact]
    public async Task A_request_over_a_size_limit_fails_with_ResourceExhausted()
    {
        byte[] header = Frame(new UploadRequest { Header = new() { Key = Key } }.ToByteArray());
        byte[] megabyte = Frame(new UploadRequest { Data = RandomBytes(1 << 20) }.ToByteArray());
        byte[] oneByte = Frame(new UploadRequest { Data = Bytes("x") }.ToByteArray());
        var tags = new EntryOptions { Tags = { Enumerable.Repeat("t", 200_000) } };
        (string Hint, Func<Task<(StatusCode, string)>> Call)[] cases =
        [
            ("message has at most 4194304", () => CallAsync("Set", Frame([], announcedLength: -1))),
            ("message has at most 1024", () => CallAsync("/grpc.health.v1.Health/Check", Frame([], 1025))),
            ("key has at most", () => CallAsync(new GetRequest { Key = RandomBytes(65_536) })),
            ("1000 keys", () => CallAsync(new BatchGetRequest { Keys = { Enumerable.Repeat(Key, 1_001) } })),
            ("too many tags", () => CallAsync(new SetRequest { Key = Key, Options = tags })),
            ("too many tags", () => CallAsync(
                new BatchSetRequest { Items = { new BatchSetRequest.Types.Item { Key = Key, Options = tags } } })),
            ("--max-body", () => CallAsync("Upload", [.. header, .. Repeat(megabyte, 6), .. oneByte])),
            ("--max-body", () => CallAsync("Upload", [.. header, .. Repeat(megabyte, 7)])),
            ("100000 messages", () => CallAsync("Upload", [.. header, .. Repeat(oneByte, 100_000)])),
            ("metadata", () => CallAsync("Get", Frame([]), padding: new string('x', 9_000))),
        ];

        foreach ((string hint, Func<Task<(StatusCode, string)>> call) in cases)
        {
            (StatusCode status, string message) = await call();
            status.ShouldBe(StatusCode.ResourceExhausted, hint);
            message.ShouldContain(hint);
        }

        await ShouldBeUnharmedAsync();

        static byte[] Repeat(byte[] bytes, int count)
        {
            byte[] all = new byte[bytes.Length * count];
            for (int i = 0; i < count; i++) bytes.CopyTo(all, i * bytes.Length);
            return all;
        }
    }

    [Theory]
    [InlineData("Nothing", "0000000000")]
    [InlineData("get", "0000000000")]
    [InlineData("Get", "0100000000")]
    public async Task An_unknown_method_or_a_compressed_request_fails_with_Unimplemented(string method, string hex) =>
        (await CallAsync(method, Convert.FromHexString(hex))).Status.ShouldBe(StatusCode.Unimplemented);

    [Fact]
    public async Task A_request_for_an_unknown_group_fails_with_NotFound() =>
        (await server.Client.GetAsync("k", group: "none").ShouldFailAsync(StatusCode.NotFound, "group_not_found"))
            .ShouldContain("'none'");

    [Fact]
    public async Task An_upload_that_is_cancelled_midway_stores_nothing()
    {
        using (AsyncClientStreamingCall<UploadRequest, SetResponse> call = server.Client.Upload(Options))
        {
            var first = new UploadRequest { Header = new() { Key = Key }, Data = RandomBytes(100_000) };
            await call.RequestStream.WriteAsync(first, Cancellation);
            await Wait.UntilAsync(() => server.BodyBytes > 100_000);
        }

        await ShouldBeUnharmedAsync();
    }

    [Theory]
    [InlineData("1.1", HttpStatusCode.BadRequest)]
    [InlineData("2.0", HttpStatusCode.UnsupportedMediaType)]
    public async Task A_plain_HTTP_request_to_the_gRPC_port_gets_a_wrong_protocol_message(
        string version, HttpStatusCode status)
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, "/v1/groups")
        {
            Version = Version.Parse(version),
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
        };

        using HttpResponseMessage response = await _http.SendAsync(request, Cancellation);

        response.StatusCode.ShouldBe(status);
        (await response.Content.ReadAsStringAsync(Cancellation)).ShouldBe(GrpcEndpoint.WrongProtocolMessage);
    }

    private async Task ShouldBeUnharmedAsync()
    {
        await Wait.UntilAsync(() => server.CallCount == 0 && server.BodyBytes == 0);
        (await server.Client.GetAsync(Key.ToStringUtf8())).ShouldBeNull();
    }

    private Task<(StatusCode Status, string Message)> CallAsync(IMessage request) =>
        CallAsync(request.Descriptor.Name[..^"Request".Length], Frame(request.ToByteArray()));

    private async Task<(StatusCode Status, string Message)> CallAsync(string method, byte[] body, string padding = "x")
    {
        string path = method.StartsWith('/') ? method : $"/pinyon.v1.Cache/{method}";
        using var request = new HttpRequestMessage(HttpMethod.Post, path)
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Headers = { { "padding", padding } },
            Content = new UnsizedContent(body) { Headers = { ContentType = new("application/grpc") } },
        };
        using HttpResponseMessage response = await _http.SendAsync(request, Cancellation);
        HttpHeaders trailers = response.Headers.Contains("grpc-status") ? response.Headers : response.TrailingHeaders;
        var status = (StatusCode)int.Parse(trailers.GetValues("grpc-status").Single(), CultureInfo.InvariantCulture);
        string message = status is StatusCode.OK ? "" : trailers.GetValues("grpc-message").Single();
        return (status, Uri.UnescapeDataString(message));
    }

    /// <summary>A body without a Content-Length header, as gRPC clients send it.</summary>
    private sealed class UnsizedContent(byte[] body) : ByteArrayContent(body)
    {
        protected override bool TryComputeLength(out long length)
        {
            length = 0;
            return false;
        }
    }
}
