using System.Net;
using System.Net.Http.Headers;
using System.Net.Sockets;
using Pinyon.TestKit.Hosts;

namespace Pinyon.Cluster.Tests;

/// <summary>
/// Tests which clients a server serves if it listens on all addresses, as in the image. The server and its clients run
/// in network namespaces of the test, and the public addresses are from the ranges for documentation.
/// </summary>
[Trait("Tier", "full")]
public sealed class PublicClientTests : IAsyncDisposable
{
    private const int HttpPort = 8000;
    private const int GrpcPort = 8001;
    private const int ApiPort = 9999;
    private const string Setting = "--allow-public";
    private const string PublicServer = "198.51.100.1";
    private const string PublicClient = "203.0.113.2";
    private const string PublicIPv6Client = "2001:db8::2";

    private static readonly int[] RedisPorts = [6379, 6380];

    private readonly HostNetwork _network = HostNetwork.Create(2);
    private readonly string _tokenFile = Path.GetTempFileName();
    private RunningProcess? _server;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private Host Server => _network.Hosts[0];

    private Host Client => _network.Hosts[1];

    [Theory]
    [InlineData("0.0.0.0")]
    [InlineData("[::]")]
    public async Task Without_tokens_only_private_networks_and_the_own_machine_are_served(string listener)
    {
        await StartAsync(listener);

        await ShouldBeRefusedAsync(new Route(Client, PublicClient, Server.Address));
        await ShouldBeServedAsync(new Route(Client, Client.Address, Server.Address));
        await ShouldBeServedAsync(new Route(Server, PublicServer, PublicServer));
        if (listener is "0.0.0.0") return;
        await ShouldBeRefusedAsync(new Route(Client, PublicIPv6Client, Server.IPv6Address));
        await ShouldBeServedAsync(new Route(Client, Client.IPv6Address, Server.IPv6Address));
    }

    [Fact]
    public async Task The_setting_admits_public_clients()
    {
        await StartAsync("0.0.0.0", Setting);

        await ShouldBeServedAsync(new Route(Client, PublicClient, Server.Address));
    }

    [Fact]
    public async Task With_tokens_a_public_client_needs_only_its_token()
    {
        await using RunningProcess generator = ServerNode.Run("--new-token", "app:read");
        await generator.ExitAsync(Cancellation);
        string line = generator.Output.Split('\n').Single(each => each.StartsWith("app ", StringComparison.Ordinal));
        await File.WriteAllTextAsync(_tokenFile, line, Cancellation);
        await StartAsync("0.0.0.0", "--tokens", _tokenFile);
        var route = new Route(Client, PublicClient, Server.Address);

        (await route.GetAsync(HttpPort, "v1/groups/scores/keys/Tom")).Status.ShouldBe(HttpStatusCode.Unauthorized);
        (await route.PingAsync(RedisPorts[0])).ShouldStartWith("-NOAUTH");
    }

    public async ValueTask DisposeAsync()
    {
        if (_server is not null) await _server.DisposeAsync();
        _network.Dispose();
        File.Delete(_tokenFile);
    }

    private static async Task ShouldBeServedAsync(Route route)
    {
        (await route.GetAsync(HttpPort, "v1/groups/scores/keys/Tom")).ShouldBe((HttpStatusCode.OK, "630"));
        (await route.GetAsync(ApiPort, "api?key=Tom")).ShouldBe((HttpStatusCode.OK, "630"));
        foreach (int port in RedisPorts) (await route.PingAsync(port)).ShouldBe("+PONG");
        (await route.CallAsync("pinyon.v1.Cache/ListGroups")).ShouldBe("0");
    }

    private static async Task ShouldBeRefusedAsync(Route route)
    {
        string[] paths =
            ["v1/groups/scores/keys/Tom", "v1/groups", "pine", "cache/scores/Tom", "metrics", "statz", "ui/api/state"];
        foreach ((int port, string path) in paths.Select(path => (HttpPort, path)).Append((ApiPort, "api?key=Tom")))
        {
            (HttpStatusCode status, string text) = await route.GetAsync(port, path);
            status.ShouldBe(HttpStatusCode.Forbidden, path);
            text.ShouldContain(Setting, customMessage: path);
        }

        foreach (int port in RedisPorts) (await route.PingAsync(port)).ShouldMatch($"^-DENIED .*{Setting}");
        (await route.CallAsync("pinyon.v1.Cache/ListGroups")).ShouldMatch($"^7 .*{Setting}");
        (await route.CallAsync("pinyon.v1.Cache/Get")).ShouldMatch($"^7 .*{Setting}");

        (await route.CallAsync("grpc.health.v1.Health/Check")).ShouldBe("0");
        foreach (string probe in (string[])["healthz", "healthz/live", "healthz/ready"])
        {
            (await route.GetAsync(HttpPort, probe)).Status.ShouldBe(HttpStatusCode.OK, probe);
        }
    }

    private async Task StartAsync(string listener, params string[] flags)
    {
        _network.AddIPv6();
        _network.AddAddress(Server, PublicServer);
        _network.AddAddress(Client, PublicClient);
        _network.AddAddress(Client, PublicIPv6Client);
        string[] command =
        [
            .. Server.Prefix, .. ServerNode.Command, "--memory", "32MB", "--demo", "--groups", "default;hash-tags=on",
            "--http", $"{listener}:{HttpPort}", "--grpc", $"{listener}:{GrpcPort}",
            "--api-port", $"{listener}:{ApiPort}", "--resp", $"{listener}:{RedisPorts[0]}",
            "--resp-cluster", $"{listener}:{RedisPorts[1]}", .. flags,
        ];
        _server = RunningProcess.Start(command[0], command[1..]);
        await _server.LineAsync("Redis clients at", Cancellation);
        await _server.LineAsync("is ready", Cancellation);
    }

    /// <summary>Connections from one address of a host to one address of the server.</summary>
    private sealed record Route(Host Host, string From, string To)
    {
        public async Task<(HttpStatusCode Status, string Text)> GetAsync(int port, string path)
        {
            using var client = new HttpClient(CreateHandler());
            using HttpResponseMessage response = await client.GetAsync($"http://localhost:{port}/{path}", Cancellation);
            return (response.StatusCode, await response.Content.ReadAsStringAsync(Cancellation));
        }

        public async Task<string> PingAsync(int port)
        {
            await using Stream connection = await ConnectAsync(port);
            await connection.WriteAsync("PING\r\n"u8.ToArray(), Cancellation);
            using var reader = new StreamReader(connection);
            return await reader.ReadLineAsync(Cancellation) ?? "";
        }

        /// <summary>Calls a gRPC method with an empty message, and returns the status with its text.</summary>
        public async Task<string> CallAsync(string method)
        {
            using var client = new HttpClient(CreateHandler());
            client.DefaultRequestVersion = HttpVersion.Version20;
            client.DefaultVersionPolicy = HttpVersionPolicy.RequestVersionExact;
            using var message = new ByteArrayContent(new byte[5]);
            message.Headers.ContentType = new("application/grpc");
            using HttpResponseMessage response =
                await client.PostAsync($"http://localhost:{GrpcPort}/{method}", message, Cancellation);
            HttpHeaders result = response.Headers.Contains("grpc-status") ? response.Headers : response.TrailingHeaders;
            result.TryGetValues("grpc-message", out IEnumerable<string>? text);
            return string.Join(' ', [.. result.GetValues("grpc-status"), .. text ?? []]);
        }

        private SocketsHttpHandler CreateHandler() =>
            new() { UseProxy = false, ConnectCallback = (context, _) => ConnectAsync(context.DnsEndPoint.Port) };

        private async ValueTask<Stream> ConnectAsync(int port)
        {
            var source = new IPEndPoint(IPAddress.Parse(From), 0);
            Socket socket = Host.Run(() => new Socket(source.AddressFamily, SocketType.Stream, ProtocolType.Tcp));
            socket.Bind(source);
            await socket.ConnectAsync(IPAddress.Parse(To), port, Cancellation);
            return new NetworkStream(socket, ownsSocket: true);
        }
    }
}
