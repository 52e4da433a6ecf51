using System.Net;
using System.Net.Sockets;
using System.Text;
using Grpc.Core;
using Pinyon.Server.Supervision;
using Pinyon.Server.Tests.Grpc;
using Pinyon.TestKit.Processes;
using static Pinyon.Server.Tests.Grpc.GrpcCalls;

namespace Pinyon.Server.Tests;

/// <summary>Tests the front ends of a server that has never reached its minimum of members.</summary>
public sealed class WaitingNodeTests : IAsyncLifetime
{
    private readonly int _respPort = Ports.Next();
    private readonly GrpcServer _server;
    private readonly HttpClient _http;

    public WaitingNodeTests()
    {
        _server = new GrpcServer { Flags = ["--min-members", "2", "--resp", $"{_respPort}"] };
        _http = new HttpClient { BaseAddress = new Uri($"http://127.0.0.1:{_server.HttpPort}") };
    }

    public ValueTask InitializeAsync() => _server.InitializeAsync();

    public ValueTask DisposeAsync()
    {
        _http.Dispose();
        return _server.DisposeAsync();
    }

    [Fact]
    public async Task Before_the_node_joins_Redis_clients_are_told_that_it_is_loading()
    {
        using var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Loopback, _respPort, Cancellation);
        using var reader = new StreamReader(client.GetStream());
        string[] refused =
        [
            "SET a 1", "INCR a", "SADD a b", "DEL a b", "MSET a 1 b 2", "RENAME a b", "EXPIRE a 1", "FLUSHALL",
            "SCAN 0", "PUBLISH c m", "EVAL return(redis.call('incr',KEYS[1])) 1 a", "GET a", "EXISTS a b", "PING",
        ];

        foreach (string command in refused)
        {
            (await CallAsync(command)).ShouldStartWith("-LOADING This node has not joined", customMessage: command);
        }

        (await CallAsync("SELECT 0")).ShouldBe("+OK");
        await CallAsync("INFO persistence");
        (await reader.ReadLineAsync(Cancellation)).ShouldBe("# Persistence");
        (await reader.ReadLineAsync(Cancellation)).ShouldBe("loading:1");

        async Task<string?> CallAsync(string command)
        {
            string[] words = command.Split(' ');
            string request = $"*{words.Length}\r\n" + string.Concat(words.Select(w => $"${w.Length}\r\n{w}\r\n"));
            await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes(request), Cancellation);
            return await reader.ReadLineAsync(Cancellation);
        }
    }

    [Fact]
    public async Task HTTP_and_gRPC_report_that_the_node_has_not_joined_a_cluster()
    {
        (await _http.GetAsync("healthz/ready", Cancellation)).StatusCode.ShouldBe(HttpStatusCode.ServiceUnavailable);
        (await HealthProbe.CheckAsync(new Uri(_http.BaseAddress!, "healthz"), TextWriter.Null)).ShouldBeFalse();
        (await _http.GetAsync("v1/groups/default/keys/k", Cancellation)).StatusCode.ShouldBe(HttpStatusCode.NotFound);
        (await _http.DeleteAsync("k", Cancellation)).StatusCode.ShouldBe(HttpStatusCode.ServiceUnavailable);
        using HttpResponseMessage delete = await _http.DeleteAsync("v1/groups/default/keys/k", Cancellation);
        (await delete.Content.ReadAsStringAsync(Cancellation)).ShouldContain("\"not_joined\",\"retryable\":true");
        await _server.Client.SetAsync(new V1.SetRequest { Key = Bytes("k") }, Options)
            .ShouldFailAsync(StatusCode.Unavailable, "not_joined");
    }

    [Fact]
    public async Task Before_the_node_joins_values_are_loaded_but_not_cached()
    {
        (await _http.GetStringAsync("v1/groups/files/keys/a.txt", Cancellation)).ShouldBe("from the origin");

        _server.Machine.WithFile("a.txt", "changed");

        (await _http.GetStringAsync("v1/groups/files/keys/a.txt", Cancellation)).ShouldBe("changed");
    }
}
