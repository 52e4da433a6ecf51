using System.Net.Sockets;
using System.Text;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.Analysis;
using Pinyon.Server.Access;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Tests.Grpc;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests;

/// <summary>Tests that the front ends report their clients' load and their refusals to the node.</summary>
public sealed class FrontEndLoadTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(true, "http shop 3, redis shop 4, grpc shop 1")]
    [InlineData(false, "http 127.0.0.1 3, redis worker 4, grpc 127.0.0.1 1")]
    public async Task Requests_of_each_protocol_are_counted_per_client_except_monitoring_requests(
        bool hasTokens, string expected)
    {
        int port = Ports.Next();
        (string token, string line) = TokenList.Generate("shop", "read,write,admin");
        string[] tokens = hasTokens ? ["--tokens", "tokens", "--insecure-peers"] : [];
        await using var server = new GrpcServer { Flags = ["--resp", $"{port}", .. tokens] };
        server.Machine.WithFile("tokens", line);
        await server.InitializeAsync();
        using var http = new RestClient(new Uri($"http://127.0.0.1:{server.HttpPort}"));
        string header = $"Authorization: Bearer {token}";

        await CallRedisAsync(port, "PING\r\n");
        await http.SendAsync("PUT /v1/groups/default/keys/k", new string('v', 5_000), header);
        string[] paths = ["v1/groups/default/keys/k", "absent", "healthz", "metrics", "ui/", "v1/members", "v1/groups"];
        foreach (string path in paths) await http.SendAsync($"GET /{path}", body: null, header);
        await CallRedisAsync(port, $"AUTH {token}\r\nCLIENT SETNAME worker\r\nGET k\r\nQUIT\r\n");
        var options = new CallOptions(new Metadata { { "authorization", $"Bearer {token}" } });
        await server.Client.GetAsync(new() { Key = GrpcCalls.Bytes("k") }, options);
        await server.Client.ListMembersAsync(new(), options);
        await Wait.UntilAsync(() => server.CallCount == 0);

        IReadOnlyList<ClientLoad> clients = (await AnalyzeAsync(server)).Clients;
        clients.Select(client => $"{client.Protocol} {client.Name} {client.Requests}")
            .ShouldBe(expected.Split(", "), ignoreOrder: true);
        clients.ShouldAllBe(client => client.BytesSent > 5_000 && client.BytesSent < 6_500 && client.BytesReceived > 0);
        clients.Single(client => client.Protocol is "http").BytesReceived.ShouldBeInRange(5_000, 5_100);
    }

    [Fact]
    public async Task A_refused_connection_yields_an_analysis_finding_that_names_the_limit_flag()
    {
        await using var server = new GrpcServer { Flags = ["--max-connections", "1"] };
        await server.InitializeAsync();
        var limiter = server.App.Services.GetRequiredService<ClientConnectionLimiter>();
        using IDisposable? busy = limiter.TryAcquireActive();
        using var http = new RestClient(new Uri($"http://127.0.0.1:{server.HttpPort}"));

        await Should.ThrowAsync<Exception>(() => http.SendAsync("GET /healthz"));

        (await AnalyzeAsync(server)).Findings.ShouldHaveSingleItem().Message.ShouldContain("--max-connections");
    }

    private static Task<AnalysisReport> AnalyzeAsync(GrpcServer server) =>
        server.App.Services.GetRequiredService<PinyonNode>().Api.Reports.AnalyzeAsync(_ => true, true, Cancellation);

    private static async Task CallRedisAsync(int port, string commands)
    {
        using var client = new TcpClient();
        await client.ConnectAsync("127.0.0.1", port, Cancellation);
        NetworkStream stream = client.GetStream();
        await stream.WriteAsync(Encoding.ASCII.GetBytes(commands), Cancellation);
        client.Client.Shutdown(SocketShutdown.Send);
        await stream.CopyToAsync(Stream.Null, Cancellation);
    }
}
