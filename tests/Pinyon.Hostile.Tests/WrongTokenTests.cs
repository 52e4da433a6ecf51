using System.Net;
using System.Net.Http.Headers;

namespace Pinyon.Hostile.Tests;

/// <summary>Tests what the operator of a real node sees of clients that guess tokens.</summary>
public sealed class WrongTokenTests : IDisposable
{
    private const string Guess = "guessed-token";

    private readonly TestCredentials _credentials = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _credentials.Dispose();

    [Fact]
    public async Task Wrong_tokens_on_every_port_are_all_counted_and_logged_once_without_the_token()
    {
        int grpcPort = Ports.Next();
        int respPort = Ports.Next();
        await using LocalCluster cluster = await LocalCluster.StartAsync(
            1, ["--grpc", $"{grpcPort}", "--resp", $"{respPort}", .. _credentials.TokenFlags]);
        ServerNode node = cluster.Nodes[0];
        using var rest = new RestClient(node.Http);
        using var grpc = new HttpClient { DefaultRequestHeaders = { Authorization = new("Bearer", Guess) } };
        using RawClient redis = await RawClient.ConnectAsync(respPort);

        for (int i = 0; i < 400; i++)
        {
            (await rest.SendAsync("GET /v1/groups", null, $"Authorization: Bearer {Guess}")).ShouldHaveStatus(401);
            (await rest.SendAsync("GET /ui/api/state", null, $"Authorization: Bearer {Guess}")).ShouldHaveStatus(401);
            (await CallAsync(grpc, grpcPort)).ShouldBe("16");
            foreach (string command in (string[])[$"AUTH {Guess}\r\n", $"HELLO 3 AUTH default {Guess}\r\n"])
            {
                await redis.SendAsync(command);
                (await redis.ReadLineAsync()).ShouldStartWith("-WRONGPASS");
            }
        }

        (await rest.SendAsync("GET /v1/groups")).ShouldHaveStatus(401); // A missing token is not a wrong one.
        RestReply metrics = await rest.SendAsync("GET /metrics", null, TestCredentials.Header);
        metrics.Text.ShouldMatch(@"pinyon_tokens_rejected_total\{.*\} 2000\b");
        await node.Process.LineAsync("The client at 127.0.0.1 sent an unknown token over HTTP.", Cancellation);
        node.Process.Output.Split('\n').Count(line => line.Contains("unknown token")).ShouldBeLessThan(5);
        node.Process.Output.ShouldNotContain(Guess);
    }

    private static async Task<string> CallAsync(HttpClient client, int port)
    {
        using var call = new HttpRequestMessage(HttpMethod.Post, $"http://127.0.0.1:{port}/pinyon.v1.Cache/Get")
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = new ByteArrayContent(new byte[5]),
        };
        call.Content.Headers.ContentType = new MediaTypeHeaderValue("application/grpc");
        using HttpResponseMessage response = await client.SendAsync(call, Cancellation);
        return response.Headers.GetValues("grpc-status").Single();
    }
}
