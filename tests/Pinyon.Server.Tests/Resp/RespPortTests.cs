using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Microsoft.AspNetCore.Builder;
using Pinyon.Server.Access;
using Pinyon.Server.Tests.Configuration;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Resp;

/// <summary>Tests how the server hosts the Redis port: its flag, tokens, TLS, limits, metrics and shutdown.</summary>
public sealed class RespPortTests : IDisposable
{
    private readonly TestMachine _machine = new();
    private readonly CancellationTokenSource _timeout = new(TimeSpan.FromMinutes(1));
    private readonly int _port = Ports.Next();
    private readonly int _httpPort = Ports.Next();

    [Fact]
    public void The_RESP_port_is_off_by_default_and_must_differ_from_the_HTTP_port()
    {
        _machine.OptionsOf().Resp.ShouldBeNull();
        _machine.ErrorsOf("--resp", "8080").ShouldHaveSingleItem().ShouldContain("both use port 8080");
        $"{_machine.WithVariable("PINYON__RESP", "6379").OptionsOf().Resp}".ShouldBe("127.0.0.1:6379");
    }

    [Theory]
    [InlineData("--resp-cluster 7000", "Set --groups 'default;hash-tags=on' on every member.")]
    [InlineData("--resp-cluster-advertise cache:7000", "needs --resp-cluster too")]
    [InlineData("--resp-cluster 7000 --placement single-owner", "sharded")]
    [InlineData("--resp-cluster 7000 --resp 7000 --groups default;hash-tags=on", "both use port 7000")]
    public void Redis_Cluster_flags_are_refused_without_their_required_settings(string flags, string expected) =>
        _machine.ErrorsOf(flags.Split(' ')).ShouldHaveSingleItem().ShouldContain(expected);

    [Theory]
    [InlineData(null)]
    [InlineData("cache.example:7000")]
    public async Task A_single_node_announces_all_slots_at_its_Redis_Cluster_address(string? advertised)
    {
        int port = Ports.Next();
        string[] advertise = advertised is null ? [] : ["--resp-cluster-advertise", advertised];
        await using WebApplication app =
            await StartAsync(["--resp-cluster", $"{port}", "--groups", "default;hash-tags=on", .. advertise]);
        await using Stream client = await ConnectAsync(port);
        using var reader = new StreamReader(client);

        await client.WriteAsync("CLUSTER NODES\r\nQUIT\r\n"u8.ToArray(), _timeout.Token);

        string address = advertised ?? $"127.0.0.1:{port}";
        string replies = await reader.ReadToEndAsync(_timeout.Token);
        replies.ShouldContain($" {address}@0 myself,master - 0 0 1 connected 0-16383\n");
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_TLS_client_needs_a_token_and_is_disconnected_on_its_revocation()
    {
        using var authority = new TestAuthority();
        using X509Certificate2 certificate = authority.Issue("localhost");
        (string token, string line) = TokenList.Generate("test", "read:default");
        _machine.WithFile("cert.pem", certificate.ExportCertificatePem())
            .WithFile("key.pem", certificate.GetECDsaPrivateKey()!.ExportPkcs8PrivateKeyPem())
            .WithFile("tokens", line);
        await using WebApplication app =
            await StartAsync(
                "--http-cert", "cert.pem", "--http-key", "key.pem", "--tokens", "tokens", "--insecure-peers");
        await using var client = new SslStream(
            await ConnectAsync(), leaveInnerStreamOpen: false, (_, shown, _, _) => certificate.Equals(shown));
        await client.AuthenticateAsClientAsync(new() { TargetHost = "localhost" }, _timeout.Token);

        (await CallAsync(client, "PING")).ShouldStartWith("-NOAUTH");
        (await CallAsync(client, "AUTH wrong")).ShouldStartWith("-WRONGPASS");
        (await CallAsync(client, $"AUTH {token}")).ShouldBe("+OK");
        (await CallAsync(client, "PING")).ShouldBe("+PONG");

        _machine.WithFile("tokens", TokenList.Generate("other", "read").Line);
        (await ReadLineAsync(client)).ShouldEndWith("its token was revoked");
    }

    [Fact]
    public async Task A_RESP_port_at_its_connection_limit_spares_HTTP_and_closes_at_shutdown()
    {
        await using WebApplication app = await StartAsync("--max-connections", "1");
        await using Stream client = await ConnectAsync();
        (await CallAsync(client, "PING")).ShouldBe("+PONG");
        await using Stream refused = await ConnectAsync();
        using var http = new HttpClient { BaseAddress = new Uri($"http://127.0.0.1:{_httpPort}") };

        (await ReadLineAsync(refused)).ShouldBe("-ERR max number of clients reached");

        (await http.GetStringAsync("metrics", _timeout.Token)).ShouldMatch(@"pinyon_resp_commands_total\{.*\} 1\b");
        (await http.GetStringAsync("statz", _timeout.Token)).ShouldContain("\"connectionsRejected\": 1");
        (await http.GetStringAsync("healthz", _timeout.Token)).ShouldContain("Raise --max-connections");
        app.Lifetime.StopApplication();
        (await CallAsync(client, "PING")).ShouldBe("+PONG", "a draining node still serves");
        await app.StopAsync(_timeout.Token);
        (await ReadLineAsync(client)).ShouldBeNull();
    }

    [Fact]
    public async Task A_tracking_redirect_to_a_client_ID_from_before_a_restart_is_refused()
    {
        string id;
        await using (WebApplication earlier = await StartAsync())
        {
            await using Stream target = await ConnectAsync();
            id = (await CallAsync(target, "CLIENT ID")).ShouldNotBeNull().TrimStart(':');
            await earlier.StopAsync(_timeout.Token);
        }

        await using WebApplication app = await StartAsync();
        await using Stream client = await ConnectAsync();

        (await CallAsync(client, $"CLIENT TRACKING ON REDIRECT {id}")).ShouldEndWith("does not exist");
    }

    [Fact]
    public async Task The_keyspace_events_flag_enables_notifications_without_CONFIG_SET()
    {
        await using WebApplication app = await StartAsync("--notify-keyspace-events", "E$");
        await using Stream client = await ConnectAsync();
        using var reader = new StreamReader(client);

        await client.WriteAsync("HELLO 3\r\nPSUBSCRIBE *\r\nSET k 1\r\nQUIT\r\n"u8.ToArray(), _timeout.Token);

        (await reader.ReadToEndAsync(_timeout.Token)).ShouldContain("__keyevent@0__:set\r\n$1\r\nk\r\n");
    }

    [Theory]
    [InlineData("app read", "ops admin", 1)]
    [InlineData("app read", "app write", 1)]
    [InlineData("app read", "jobs write,admin", 2)]
    public void Only_distinct_token_names_with_data_access_divide_the_limits(string first, string second, int count)
    {
        string file = $"{first} {new string('a', 64)}\n{second} {new string('b', 64)}";

        TokenList.Parse(Encoding.UTF8.GetBytes(file)).DataClientCount.ShouldBe(count);
    }

    [Fact]
    public async Task The_scripts_flag_turns_scripts_off()
    {
        await using WebApplication app = await StartAsync("--scripts", "off");
        await using Stream client = await ConnectAsync();

        (await CallAsync(client, "EVAL return(1) 0")).ShouldStartWith("-ERR Scripts are turned off");
    }

    public void Dispose()
    {
        _machine.Dispose();
        _timeout.Dispose();
    }

    [Fact]
    public async Task Large_values_keep_their_place_among_other_replies_and_stay_muted()
    {
        await using WebApplication app = await StartAsync();
        await using Stream client = await ConnectAsync();
        byte[] bulk = [.. "$900000\r\n"u8, .. Segments.Bytes(900_000), .. "\r\n"u8];
        byte[] commands =
        [
            .. "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n"u8, .. bulk,
            .. "GET k\r\nPING\r\nCLIENT REPLY SKIP\r\nGET k\r\nMGET k k\r\nMULTI\r\nGET k\r\nEXEC\r\nQUIT\r\n"u8,
        ];

        await client.WriteAsync(commands, _timeout.Token);

        var replies = new MemoryStream();
        await client.CopyToAsync(replies, _timeout.Token);
        byte[] expected =
        [
            .. "+OK\r\n"u8, .. bulk, .. "+PONG\r\n*2\r\n"u8, .. bulk, .. bulk,
            .. "+OK\r\n+QUEUED\r\n*1\r\n"u8, .. bulk, .. "+OK\r\n"u8,
        ];
        replies.ToArray().AsSpan().CommonPrefixLength(expected).ShouldBe(expected.Length);
    }

    private async Task<WebApplication> StartAsync(params string[] flags)
    {
        WebApplication app = ServerHost.Build(_machine.OptionsOf(
        [
            "--http", $"{_httpPort}", "--peer-listen", $"{Ports.Next()}", "--resp", $"{_port}", "--memory", "32MB",
            "--log-level", "error", .. flags,
        ]));
        await app.StartAsync(_timeout.Token);
        return app;
    }

    private async Task<Stream> ConnectAsync(int? port = null)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(IPAddress.Loopback, port ?? _port, _timeout.Token);
        return new NetworkStream(socket, ownsSocket: true);
    }

    private async Task<string?> CallAsync(Stream client, string command)
    {
        await client.WriteAsync(Encoding.ASCII.GetBytes($"{command}\r\n"), _timeout.Token);
        return await ReadLineAsync(client);
    }

    private async Task<string?> ReadLineAsync(Stream client)
    {
        using var reader = new StreamReader(client, leaveOpen: true);
        return await reader.ReadLineAsync(_timeout.Token);
    }
}
