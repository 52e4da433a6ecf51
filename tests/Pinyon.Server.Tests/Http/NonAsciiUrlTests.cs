using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.RegularExpressions;
using Pinyon.Server.Http;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Tests.Grpc;

namespace Pinyon.Server.Tests.Http;

/// <summary>Tests URLs whose non-ASCII bytes are not percent-encoded, as curl sends them in a query.</summary>
public sealed class NonAsciiUrlTests(GrpcServer server) : IClassFixture<GrpcServer>
{
    private const string Head = " HTTP/1.1\r\nHost: localhost\r\n";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(1)]
    [InlineData(7)]
    [InlineData(1000)]
    public async Task Every_request_of_a_connection_may_have_such_a_URL_and_bodies_stay_unchanged(int bytesPerWrite)
    {
        string requests = $"PUT /v1/groups/default/keys/中文{Head}Content-Length: 7\r\n\r\n值\n值"
            + $"GET /api/get?key=中文{Head}\r\n"
            + $"POST /healthz{Head}Content-Length: 8\r\n\r\n未\n读\n"
            + $"PUT /v1/groups/default/keys/块{Head}Transfer-Encoding: chunked\r\n\r\n4\r\n块\n\r\n0\r\n\r\n"
            + $"GET /api?key=中%E6%96%87{Head}Connection: close\r\n\r\n";

        string responses = await ExchangeAsync(Encoding.UTF8.GetBytes(requests), bytesPerWrite);

        GetStatuses(responses).ShouldBe("204 200 405 204 200");
        responses.ShouldContain("value=值\n值\n");
        responses.ShouldEndWith("\r\n\r\n值\n值");
    }

    // Over a socket, the timing decides whether Kestrel starts a read at the position where the handler has stopped.
    [Theory]
    [InlineData(true, "未\n")]
    [InlineData(false, "%E6%9C%AA\n")]
    public async Task The_rest_of_an_unread_chunk_is_not_taken_for_a_request_line(bool hasUnreadChunks, string expected)
    {
        var meter = new RequestHeadMeter(permit: null!);
        var encoder = new RequestLineEncoder(PipeReader.Create(new MemoryStream("未\n"u8.ToArray())), meter);
        meter.OnRequestStarted();
        meter.OnRead(consumedBytes: 10, bufferedBytes: 0);
        meter.OnRequestEnded(contentLength: null, hasUnreadChunks);

        ReadResult result = await encoder.ReadAsync(Cancellation);

        Encoding.UTF8.GetString(result.Buffer).ShouldBe(expected);
    }

    [Fact]
    public async Task A_key_that_is_not_UTF8_gets_an_explanation()
    {
        byte[] request = Encoding.Latin1.GetBytes($"GET /api?key=é{Head}Connection: close\r\n\r\n");

        (await ExchangeAsync(request, request.Length)).ShouldContain("The key is not UTF-8.");
    }

    private static string GetStatuses(string responses) => string.Join(
        ' ', Regex.Matches(responses, @"(?<=HTTP/1\.1 )\d+", RegexOptions.None, Regex.InfiniteMatchTimeout));

    private async Task<string> ExchangeAsync(byte[] requests, int bytesPerWrite)
    {
        using var client = new TcpClient { NoDelay = true };
        await client.ConnectAsync(IPAddress.Loopback, server.HttpPort, Cancellation);
        foreach (byte[] part in requests.Chunk(bytesPerWrite)) await client.GetStream().WriteAsync(part, Cancellation);
        using var reader = new StreamReader(client.GetStream());
        return await reader.ReadToEndAsync(Cancellation);
    }
}
