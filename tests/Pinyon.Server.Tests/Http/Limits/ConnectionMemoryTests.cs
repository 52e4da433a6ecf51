using System.Net;
using System.Net.Sockets;
using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.Server.Access;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Tests.Configuration;
using Pinyon.Server.Tests.Grpc;
using Pinyon.Server.Tests.Rest;
using Pinyon.TestKit;

namespace Pinyon.Server.Tests.Http.Limits;

/// <summary>Tests the memory of connections to a server with tokens and the limits of a 128 MB container.</summary>
public sealed class ConnectionMemoryTests : IAsyncLifetime
{
    private const string Keys = "/v1/groups/default/keys/";
    private const int MaxConnections = 40;

    private readonly TestMachine _files = new();
    private readonly List<IDisposable> _clients = [];
    private readonly GrpcServer _server;
    private readonly string _headers;

    public ConnectionMemoryTests()
    {
        (string token, string line) = TokenList.Generate("app", "read,write");
        _headers = $"Host: localhost\r\nAuthorization: Bearer {token}\r\n";
        string file = Path.Combine(_files.WithFile("tokens", line).Directory, "tokens");
        _server = new GrpcServer
        {
            Flags = ["--tokens", file, "--insecure-peers", "--max-connections", $"{MaxConnections}"],
        };
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private ClientConnectionLimiter Connections => _server.App.Services.GetRequiredService<ClientConnectionLimiter>();

    public ValueTask InitializeAsync() => _server.InitializeAsync();

    public ValueTask DisposeAsync()
    {
        _clients.ForEach(client => client.Dispose());
        _files.Dispose();
        return _server.DisposeAsync();
    }

    [Theory]
    [InlineData("")]
    [InlineData(" HTTP/1.1\r\n")]
    [InlineData(" HTTP/1.1\r\nHost: localhost\r\n\r\n")]
    public async Task Long_URLs_without_a_token_evict_each_other_and_spare_a_client_with_a_long_key(string end)
    {
        string longestKey = string.Concat(Enumerable.Repeat("%41", CacheKey.MaxLength));
        NetworkStream client = await ConnectAsync();
        (await PutAsync(client, longestKey)).ShouldStartWith("HTTP/1.1 204");

        for (int i = 0; i < 10; i++) await FloodAsync($"GET {Keys}{new string('x', 190_000)}{end}");

        await Wait.UntilAsync(() => Connections.Evicted >= 8);
        (await PutAsync(client, longestKey)).ShouldStartWith("HTTP/1.1 204");
    }

    [Fact]
    public async Task A_flood_of_connections_without_a_token_does_not_evict_an_idle_client_with_one()
    {
        NetworkStream client = await ConnectAsync();
        (await PutAsync(client, "k")).ShouldStartWith("HTTP/1.1 204");

        for (int i = 0; i < 2 * MaxConnections; i++) await ConnectAsync();

        await Wait.UntilAsync(() => Connections.Evicted > MaxConnections);
        (await PutAsync(client, "k")).ShouldStartWith("HTTP/1.1 204");
    }

    [Theory]
    [InlineData("/v1/groups/default/keys/k", "HTTP/1.1 204")]
    [InlineData("/v1/groups/unknown/keys/k", "HTTP/1.1 404")]
    public async Task A_large_body_is_not_charged_whether_it_is_read_or_skipped(string path, string status)
    {
        for (int i = 0; i < 10; i++)
        {
            NetworkStream client = await ConnectAsync();
            string request = $"PUT {path} HTTP/1.1\r\n{_headers}Content-Length: 300000\r\n\r\n";
            await client.WriteAsync(Encoding.ASCII.GetBytes(request + new string('v', 300_000)), Cancellation);
            await client.WriteAsync("GET /healthz/live HTTP/1.1\r\nHost: localhost\r\n\r\n"u8.ToArray(), Cancellation);

            string responses = "";
            while (!responses.Contains("HTTP/1.1 200"))
            {
                string part = await RestServer.ReceiveAsync(client);
                part.ShouldNotBeEmpty();
                responses += part;
            }

            responses.ShouldStartWith(status);
        }

        Connections.Evicted.ShouldBe(0);
    }

    [Fact]
    public async Task Refused_gRPC_calls_whose_requests_never_end_cost_their_connection()
    {
        for (int i = 0; i < 2; i++)
        {
            RawGrpcClient client = await RawGrpcClient.ConnectAsync(_server.Port);
            _clients.Add(client);
            for (int call = 0; call < 90; call++) await client.StartAsync("Get");
        }

        await Wait.UntilAsync(() => Connections.Evicted == 1);
    }

    private async Task<NetworkStream> ConnectAsync()
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        _clients.Add(socket);
        await socket.ConnectAsync(IPAddress.Loopback, _server.HttpPort, Cancellation);
        return new NetworkStream(socket);
    }

    private async Task FloodAsync(string text)
    {
        try
        {
            await (await ConnectAsync()).WriteAsync(Encoding.ASCII.GetBytes(text), Cancellation);
        }
        catch (IOException)
        {
            // The node has evicted the connection.
        }
    }

    private async Task<string> PutAsync(NetworkStream client, string key)
    {
        string request = $"PUT {Keys}{key} HTTP/1.1\r\n{_headers}Content-Length: 1\r\n\r\nv";
        await client.WriteAsync(Encoding.ASCII.GetBytes(request), Cancellation);
        return await RestServer.ReceiveAsync(client);
    }
}
