using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Server.Access;
using Pinyon.Server.Tests.Configuration;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Access;

/// <summary>Checks that a mistake in the token file or in the settings never leaves the data open.</summary>
public sealed class ClosedAccessTests : IAsyncDisposable
{
    private const string Key = "/v1/groups/default/keys/pine";
    private const string Secret = "00112233445566778899aabbccddeeff";

    private readonly (string Token, string Line) _kept = TokenList.Generate("kept", "read,write,admin");
    private readonly (string Token, string Line) _deleted = TokenList.Generate("deleted", "write");
    private readonly TestMachine _machine = new();
    private readonly FakeTimeProvider _time = new();
    private readonly RestClient _client = new(new Uri($"http://127.0.0.1:{Ports.Next()}"));
    private WebApplication? _app;

    public ClosedAccessTests() => _machine.WithFile("tokens", $"{_kept.Line}\n{_deleted.Line}\n");

    private string TokenFile => Path.Combine(_machine.Directory, "tokens");

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask DisposeAsync()
    {
        if (_app is not null) await _app.DisposeAsync();
        _client.Dispose();
        _machine.Dispose();
    }

    [Theory]
    [InlineData("a line with a mistake", "line 2 ")]
    [InlineData("new read 0123", "line 2 ")]
    [InlineData("Jürgen", "line 2 is not UTF-8")]
    public async Task A_mistake_in_one_line_is_reported_and_keeps_no_deleted_token_alive(string line, string problem)
    {
        await StartAsync("--tokens", "tokens");

        _machine.WithFile("tokens", Encoding.Latin1.GetBytes($"{_kept.Line} # Jürgen's\n{line}\n"));
        Pass(seconds: 2);

        (await SendAsync($"PUT {Key}", _deleted)).Status.ShouldBe(401);
        (await SendAsync($"PUT {Key}", _kept)).Status.ShouldBeLessThan(300);
        (await SendAsync("GET /healthz", _kept)).Text.ShouldContain(problem);
        (await SendAsync("GET /v1/members?diagnose=true", _kept)).Text.ShouldContain(problem);
        (await _client.SendAsync("GET /healthz")).Text.ShouldNotContain(problem);

        _machine.WithFile("tokens", _kept.Line);
        Pass(seconds: 2);
        (await SendAsync("GET /healthz", _kept)).Text.ShouldNotContain("problem");
    }

    [Theory]
    [InlineData("//")]
    [InlineData("// ")]
    [InlineData(";")]
    [InlineData("--")]
    [InlineData("-- ")]
    [InlineData("-")]
    [InlineData("REM ")]
    [InlineData("'")]
    public void A_line_with_another_comment_marker_than_a_hash_sign_grants_nothing_and_is_reported(string marker)
    {
        string tokens = $"{_kept.Line}\n{marker}{_deleted.Line}\n";
        _machine.WithFile("tokens", tokens).WithFile("secret", $"{Secret}\n{marker}{Secret}\n")
            .WithFile("members", $"host7=127.0.0.1:7946\n{marker}b=127.0.0.1:7947\n");

        TokenList.Parse(Encoding.UTF8.GetBytes(tokens)).GetGrant(_deleted.Token).Permissions().ShouldBeNull();
        _machine.ErrorsOf("--tokens", "tokens").ShouldHaveSingleItem().ShouldContain("line 2 ");
        GeneratedToken.Generate($"{marker}bob:read").IsValid.ShouldBeFalse();
        _machine.ErrorsOf("--peer-secret-file", "secret").ShouldHaveSingleItem().ShouldContain("hexadecimal");
        _machine.ErrorsOf("--members-file", "members").ShouldHaveSingleItem().ShouldContain("members");
    }

    [Fact]
    public void The_refusal_to_join_without_a_secret_says_how_to_replace_running_members() =>
        _machine.ErrorsOf("--tokens", "tokens", "--join", "127.0.0.1:7947").ShouldHaveSingleItem()
            .ShouldContain("one at a time, use --insecure-peers");

    [Theory]
    [InlineData("empty")]
    [InlineData("only comments")]
    [InlineData("missing")]
    [InlineData("too large")]
    [InlineData("too many tokens")]
    [InlineData("UTF-16 without a byte order mark")]
    public async Task An_unreadable_token_file_refuses_all_tokens_and_says_so_until_it_is_restored(string fault)
    {
        await StartAsync("--tokens", "tokens");
        byte[] original = await File.ReadAllBytesAsync(TokenFile, Cancellation);

        File.Delete(TokenFile);
        string manyLines = string.Join('\n', Enumerable.Repeat(_kept.Line, 1_001));
        if (fault is "empty") _machine.WithFile("tokens", "");
        if (fault is "only comments") _machine.WithFile("tokens", $"# {_kept.Line}\n");
        if (fault is "too large") _machine.WithFile("tokens", new string('#', 2 << 20));
        if (fault is "too many tokens") _machine.WithFile("tokens", manyLines);
        if (fault.StartsWith('U')) _machine.WithFile("tokens", Encoding.Unicode.GetBytes(_kept.Line));
        Pass(seconds: 2);

        RestReply refusal = await SendAsync($"PUT {Key}", _deleted);
        refusal.Status.ShouldBe(401);
        refusal.Text.ShouldContain("token file");
        (await _client.SendAsync("GET /healthz")).Text.ShouldContain("token file");

        _machine.WithFile("tokens", original);
        Pass(seconds: 2);
        (await SendAsync($"PUT {Key}", _deleted)).Status.ShouldBeLessThan(300);
        (await SendAsync("GET /healthz", _kept)).Text.ShouldNotContain("problem");
    }

    [Fact]
    public async Task A_token_file_that_is_caught_while_it_is_being_saved_revokes_nothing()
    {
        await StartAsync("--tokens", "tokens");

        foreach (string? content in (string?[])[null, "", _kept.Line[..20], _kept.Line, null])
        {
            if (content is null) File.Delete(TokenFile);
            else _machine.WithFile("tokens", content);
            Pass(seconds: 1);

            (await SendAsync($"PUT {Key}", _deleted)).Status.ShouldBeLessThan(300);
            (await SendAsync("GET /healthz", _kept)).Text.ShouldNotContain("problem");
        }
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Health_reports_a_secret_file_that_cannot_be_used()
    {
        _machine.WithFile("secret", Secret);
        await StartAsync("--peer-secret-file", "secret", "--peer-listen", $"{Ports.Next()}");

        _machine.WithFile("secret", "not hexadecimal");

        // The peer credentials are reloaded on the system clock.
        using var timeout = new CancellationTokenSource(TimeSpan.FromSeconds(30));
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(100));
        string health;
        while (!(health = (await _client.SendAsync("GET /healthz")).Text).Contains("problem", StringComparison.Ordinal))
        {
            await timer.WaitForNextTickAsync(timeout.Token);
        }

        health.ShouldContain("hexadecimal digits");
    }

    [Theory]
    [InlineData("\"\"")]
    [InlineData("\" \"")]
    [InlineData("null")]
    [InlineData("[]")]
    public void An_empty_token_setting_in_a_file_is_refused_unless_another_source_names_a_file(string value)
    {
        _machine.WithFile("a.json", $"{{\"Tokens\": {value}}}");

        _machine.ErrorsOf("--config", "a.json").ShouldHaveSingleItem().ShouldContain("Tokens in a.json");
        _machine.OptionsOf("--config", "a.json", "--tokens", "tokens").HttpSecurity.TokensFile.ShouldBe(TokenFile);
    }

    [Fact]
    public void An_empty_token_variable_is_refused() =>
        _machine.WithVariable("PINYON__TOKENS", "").ErrorsOf().ShouldHaveSingleItem().ShouldContain("PINYON__TOKENS");

    [Fact]
    public void With_tokens_the_peer_port_opens_only_with_a_secret_or_explicit_permission()
    {
        _machine.WithFile("secret", Secret);
        _machine.OptionsOf("--tokens", "tokens", "--peer-secret-file", "secret").Node.PeerEndpoint.ShouldNotBeNull();
        _machine.OptionsOf("--tokens", "tokens", "--insecure-peers").Node.PeerEndpoint.ShouldNotBeNull();

        _machine.Probe = address => address.Port == 7946 ? "is in use" : null;

        _machine.OptionsOf("--tokens", "tokens").Node.PeerEndpoint.ShouldBeNull();
    }

    [Theory]
    [InlineData("--peer-listen 7946")]
    [InlineData("--peer-listen 0")]
    [InlineData("--peer-listen 10.0.0.7:7946")]
    [InlineData("--join 127.0.0.1:7947")]
    [InlineData("--dns localhost:7946")]
    [InlineData("--etcd 127.0.0.1:2379")]
    [InlineData("--static host7=127.0.0.1:7946,b=127.0.0.1:7947")]
    [InlineData("--members-file members")]
    [InlineData("--min-members 2")]
    [InlineData("-port 8001")]
    [InlineData("--address 127.0.0.1")]
    public void With_tokens_a_node_that_is_told_to_join_or_listen_needs_a_secret(string flags)
    {
        _machine.WithFile("members", "host7=127.0.0.1:7946\n").WithFile("secret", Secret);
        string[] arguments = ["--tokens", "tokens", .. flags.Split(' ')];

        _machine.ErrorsOf(arguments).ShouldHaveSingleItem().ShouldContain("--peer-secret-file");
        _machine.ErrorsOf([.. arguments, "--peer-secret-file", "secret"]).ShouldBeEmpty();
        _machine.ErrorsOf([.. arguments, "--insecure-peers"]).ShouldBeEmpty();
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_local_cluster_with_tokens_admits_no_node_without_its_generated_secret()
    {
        int port = Ports.Next(count: 6);
        string flags = $"--local-cluster 2 --memory 64MB --http {port} --resp {port + 2} --peer-listen {port + 4}";
        await using RunningProcess parent = ServerNode.Run([.. flags.Split(' '), "--tokens", TokenFile]);
        await parent.LineAsync("2 nodes are ready", Cancellation);
        await parent.LineAsync("Ctrl-C", Cancellation);
        parent.Output.ShouldContain("Pinyon:PeerSecretFile=");
        string secretFile = parent.Output.Split("Pinyon:PeerSecretFile=")[1].Split('\n')[0];

        await using var outsider = ServerNode.WithFreePorts("outsider");
        outsider.WaitsUntilReady = false;
        await outsider.StartAsync("--join", $"127.0.0.1:{port + 4}", "--memory", "64MB");

        using var client = new RestClient(outsider.Http);
        (await client.SendAsync("GET /healthz")).Text.ShouldContain("\"members\":1,");
        File.Exists(secretFile).ShouldBeTrue();
        Signals.SendTerminate(parent.Id);
        await parent.ExitAsync(Cancellation);
        File.Exists(secretFile).ShouldBeFalse();
    }

    [Theory]
    [InlineData("GET /api/set?key=pine&value=nut&expire=1")]
    [InlineData("HEAD /spring/api/set?key=pine&value=nut&expire=1")]
    [InlineData("PUT /api/set?key=pine&value=nut&expire=1")]
    [InlineData("GET /setpeer?peer=host7")]
    public async Task The_springcache_API_changes_nothing_without_POST(string request)
    {
        await StartAsync("--peer-listen", $"{Ports.Next()}");

        RestReply reply = await _client.SendAsync(request);

        (reply.Status, reply.Headers.GetValueOrDefault("Allow")).ShouldBe((405, "POST"));
        (await _client.SendAsync($"GET {Key}")).Status.ShouldBe(404);
    }

    private async Task StartAsync(params string[] flags)
    {
        string[] arguments = ["--http", $"{_client.Node.Port}", "--memory", "32MB", "--log-level", "none", .. flags];
        _app = ServerHost.Build(_machine.OptionsOf(arguments), _time);
        await _app.StartAsync(Cancellation);
    }

    private Task<RestReply> SendAsync(string request, (string Token, string Line) token) =>
        _client.SendAsync(request, request.StartsWith('P') ? "nut" : null, $"Authorization: Bearer {token.Token}");

    private void Pass(int seconds)
    {
        for (int i = 0; i < seconds; i++) _time.Advance(TimeSpan.FromSeconds(1));
    }
}
