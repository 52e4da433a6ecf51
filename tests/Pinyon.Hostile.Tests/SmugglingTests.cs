using System.Net;

namespace Pinyon.Hostile.Tests;

/// <summary>
/// Tests request smuggling on the paths of every compatibility API: requests whose length a proxy and the node could
/// parse differently.
/// </summary>
public sealed class SmugglingTests
{
    private const string Hidden =
        "POST /api/set?key=smuggled&value=1&expire=1 HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n";
    private const string Chunked = "Transfer-Encoding: chunked";

    private static readonly string[] Writes = ["POST /", "POST /documents", "POST /api/set", "POST /setpeer"];

    private static readonly string[] Reads =
        ["GET /a", "GET /api?key=a", "GET /_geecache/default/a", "GET /cache/default/a", "GET /api/get?key=a"];

    private static readonly string[] Shapes =
    [
        $"Content-Length: {Hidden.Length}\r\n\r\n",
        $"Content-Length: {Hidden.Length + 5}\r\n{Chunked}\r\n\r\n0\r\n\r\n",
        $"Content-Length: 0\r\nContent-Length: {Hidden.Length}\r\n\r\n",
        $"Content-Length : {Hidden.Length}\r\n\r\n",
        $"X: y\r\n Content-Length: {Hidden.Length}\r\n\r\n",
        "Content-Length: -1\r\n\r\n",
        $"{Chunked}, identity\r\n\r\n0\r\n\r\n",
        "Transfer-Encoding: xchunked\r\n\r\n0\r\n\r\n",
        $"{Chunked}\r\n\r\n2;\nxx\r\n45\r\n0\r\n\r\n",
    ];

    [Fact]
    public async Task A_request_smuggled_inside_another_is_never_executed()
    {
        await using LocalCluster cluster = await LocalCluster.StartAsync(1);
        ServerNode node = cluster.Nodes[0];
        foreach (string line in Writes.Concat(Reads))
        {
            foreach (string shape in Shapes)
            {
                string answer = await RequestAsync(node, $"{line} HTTP/1.1\r\nHost: localhost\r\n{shape}{Hidden}");

                (await cluster.GetAsync(node, "smuggled")).StatusCode.ShouldBe(HttpStatusCode.NotFound, line + shape);
                answer.ShouldNotContain("HTTP/1.1 5", Case.Sensitive, line + shape);
            }
        }

        node.Process.Output.ShouldNotContain(" fail: ");
        await RequestAsync(node, $"GET /a HTTP/1.1\r\nHost: localhost\r\n\r\n{Hidden}"); // runs when pipelined
        (await cluster.GetAsync(node, "smuggled")).StatusCode.ShouldBe(HttpStatusCode.OK);
    }

    [Fact]
    public async Task Every_API_rejects_an_oversized_or_unsupported_body()
    {
        await using LocalCluster cluster = await LocalCluster.StartAsync(1, "--max-body", "1KB");
        foreach (string line in Writes)
        {
            await ShouldRefuseAsync(line, 413, $"Content-Length: 1025\r\n\r\n{new string('x', 1025)}");
            await ShouldRefuseAsync(line, 413, $"{Chunked}\r\n\r\n401\r\n{new string('x', 1025)}\r\n0\r\n\r\n");
            await ShouldRefuseAsync(line, 415, "Content-Encoding: gzip\r\nContent-Length: 1\r\n\r\nx");
            await ShouldRefuseAsync(line, 400, "Content-Length: 2\r\n\r\n\xff\xfe");
        }

        await ShouldRefuseAsync("POST /api/set", 415, "Content-Type: multipart/mixed\r\nContent-Length: 1\r\n\r\nx");
        await ShouldRefuseAsync($"GET /api?key={new string('x', 65_536)}", 413, "\r\n");
        await ShouldRefuseAsync("GET /api?key=\xe6\x9d", 400, "\r\n"); // incomplete UTF-8
        (await cluster.ClientCountsAsync(cluster.Nodes[0])).BodyBytes.ShouldBe(0);

        async Task ShouldRefuseAsync(string line, int status, string rest) =>
            (await RequestAsync(cluster.Nodes[0], $"{line} HTTP/1.1\r\nHost: localhost\r\n{rest}"))
                .ShouldStartWith($"HTTP/1.1 {status}", Case.Sensitive, line + rest);
    }

    private static async Task<string> RequestAsync(ServerNode node, string request)
    {
        using RawClient client = await RawClient.ConnectAsync(node);
        await client.SendAsync($"{request}GET /a HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
        return await client.ReadToEndAsync();
    }
}
