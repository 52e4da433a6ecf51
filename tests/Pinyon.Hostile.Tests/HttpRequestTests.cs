using System.IO.Compression;
using System.Net;

namespace Pinyon.Hostile.Tests;

/// <summary>Requests that no ordinary client sends, to a real node.</summary>
public sealed class HttpRequestTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Each_oversized_chunk_is_rejected_with_one_debug_log_line()
    {
        await using LocalCluster cluster = await LocalCluster.StartAsync(1, "--log-level", "debug");
        string[] sizes = ["80000000", "FFFFFFFF", "100000000", "7FFFFFFFFFFFFFFF", "FFFFFFFFFFFFFFFFFFFFFFFF"];
        foreach (string size in sizes)
        {
            using RawClient client = await RawClient.ConnectAsync(cluster.Nodes[0]);
            await client.SendAsync("POST / HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n");
            await client.SendAsync($"{size}\r\n{{\"a\"");

            (await client.ReadToEndAsync()).ShouldStartWith("HTTP/1.1 400");
        }

        await cluster.ShouldAnswerAsync();
        RunningProcess node = cluster.Nodes[0].Process;
        Signals.SendTerminate(node.Id);
        await node.ExitAsync(Cancellation);   // only then has all of its log arrived
        string[] lines = node.Output.Split('\n');
        lines.Count(line => line.Contains("was rejected with status 400")).ShouldBe(sizes.Length);
        lines.ShouldNotContain(line => line.Contains(" warn: ") || line.Contains(" fail: ") || line.Contains("   at "));
    }

    [Fact]
    public async Task A_request_line_longer_than_any_key_needs_is_rejected()
    {
        await using LocalCluster cluster = await LocalCluster.StartAsync(1);
        using RawClient client = await RawClient.ConnectAsync(cluster.Nodes[0]);

        await client.SendAsync($"GET /{new string('x', 201_000)} HTTP/1.1\r\nHost: localhost\r\n\r\n");

        (await client.ReadLineAsync()).ShouldStartWith("HTTP/1.1 414");
        await cluster.ShouldAnswerAsync();
    }

    [Fact]
    public async Task Consecutive_large_bodies_do_not_accumulate_in_memory()
    {
        await using LocalCluster cluster = await LocalCluster.StartAsync(1, "--memory", "128MB");
        byte[] body = new byte[60_000_000];
        for (int i = 0; i < 12; i++)
        {
            (await cluster.PostAsync(cluster.Nodes[0], body)).StatusCode.ShouldBe(HttpStatusCode.BadRequest);
            // the bounded-memory guarantee
            cluster.Nodes[0].Process.PrivateMemory().ShouldBeLessThan((128 + 64 + 128) << 20);
        }
    }

    [Theory]
    [InlineData("gzip")]
    [InlineData("br")]
    public async Task The_error_for_a_compressed_body_names_the_unsupported_encoding(string encoding)
    {
        await using LocalCluster cluster = await LocalCluster.StartAsync(1);
        using var compressed = new MemoryStream();
        await using (var gzip = new GZipStream(compressed, CompressionLevel.Fastest, leaveOpen: true))
        {
            await gzip.WriteAsync("{\"a\": 1}"u8.ToArray(), Cancellation);
        }

        using var body = new ByteArrayContent(compressed.ToArray());
        body.Headers.ContentEncoding.Add(encoding);
        using var client = new HttpClient();
        HttpResponseMessage answer = await client.PostAsync(cluster.Nodes[0].Http, body, Cancellation);

        answer.StatusCode.ShouldBe(HttpStatusCode.UnsupportedMediaType);
        (await answer.Content.ReadAsStringAsync(Cancellation)).ShouldContain($"encoding is {encoding};");
    }

    [Fact]
    public async Task A_client_that_half_closes_after_its_request_gets_a_response()
    {
        await using var origin = new Origin();
        await using LocalCluster cluster = await LocalCluster.StartAsync(
            1, "--groups", $"users={origin.Address}u/{{key}}", "--request-timeout", "30s");
        using RawClient waiting = await RawClient.ConnectAsync(cluster.Nodes[0]);
        await waiting.SendAsync("GET /_geecache/users/Ann HTTP/1.1\r\nHost: localhost\r\n\r\n");
        waiting.EndSending();
        await origin.FirstRequest.WaitAsync(TimeSpan.FromSeconds(20), Cancellation);

        foreach (string key in (string[])["a", "b", "c"])
        {
            using RawClient client = await RawClient.ConnectAsync(cluster.Nodes[0]);
            string body = $"{{\"{key}\": 1}}";
            await client.SendAsync(
                $"POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: {body.Length}\r\n\r\n{body}");
            client.EndSending();
            (await client.ReadToEndAsync()).ShouldStartWith("HTTP/1.1 200");
        }

        origin.Answer();
        string answer = await waiting.ReadToEndAsync();
        answer.ShouldStartWith("HTTP/1.1 200");
        answer.ShouldEndWith("/u/Ann");
    }

    [Fact]
    public async Task A_client_that_disconnects_mid_body_does_not_affect_others()
    {
        await using LocalCluster cluster = await LocalCluster.StartAsync(1);
        using RawClient client = await RawClient.ConnectAsync(cluster.Nodes[0]);
        await client.SendAsync("POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100\r\n\r\n{\"a\"");
        client.EndSending();

        (await client.ReadToEndAsync()).ShouldNotStartWith("HTTP/1.1 200");

        await cluster.ShouldAnswerAsync();
        cluster.Nodes[0].Process.Output.ShouldNotContain(" fail: ");
    }
}
