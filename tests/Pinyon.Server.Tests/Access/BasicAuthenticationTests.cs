using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Server.Access;
using Pinyon.Server.Tests.Configuration;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Access;

/// <summary>Tests clients that can send a token only as the password of Basic authentication.</summary>
public sealed class BasicAuthenticationTests : IAsyncLifetime
{
    private const string Keys = "/v1/groups/default/keys";

    private readonly (string Token, string Line) _reader = TokenList.Generate("reader", "read");
    private readonly (string Token, string Line) _writer = TokenList.Generate("writer", "write");
    private readonly TestMachine _machine = new();
    private readonly RestClient _client = new(new Uri($"http://127.0.0.1:{Ports.Next()}"));
    private WebApplication _app = null!;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _machine.WithFile("tokens", $"{_reader.Line}\n{_writer.Line}\n");
        string[] flags = ["--http", $"{_client.Node.Port}", "--memory", "32MB", "--log-level", "none"];
        _app = ServerHost.Build(_machine.OptionsOf([.. flags, "--tokens", "tokens"]), new FakeTimeProvider());
        await _app.StartAsync(Cancellation);
        await PutAsync("pine", "nut");
    }

    public async ValueTask DisposeAsync()
    {
        await _app.DisposeAsync();
        _client.Dispose();
        _machine.Dispose();
    }

    [Theory]
    [InlineData("pip:{0}", 200)]
    [InlineData(":{0}", 200)]
    [InlineData("Jürgen:{0}", 200)]
    [InlineData("{0}:", 401)]
    [InlineData("{0}", 401)]
    [InlineData("a:b:{0}", 401)]
    [InlineData("reader:wrong", 401)]
    [InlineData("", 401)]
    public async Task Only_the_password_counts_and_no_response_asks_for_Basic(string credentials, int status)
    {
        string header = Basic(string.Format(null, credentials, _reader.Token));

        RestReply reply = await _client.SendAsync($"GET {Keys}/pine", null, header);

        reply.ShouldHaveStatus(status);
        if (status is 401) reply.Headers["WWW-Authenticate"].ShouldBe("Bearer error=\"invalid_token\"");
        if (status is 401 && credentials is not "") reply.Text.ShouldContain("as the password");
    }

    [Fact]
    public async Task A_password_has_only_the_permissions_of_its_token()
    {
        RestReply reply = await _client.SendAsync(
            "POST /v1/groups/default/invalidate?tag=a&tag=b", null, Basic($"writer:{_reader.Token}"));

        reply.ShouldHaveStatus(403).Headers["WWW-Authenticate"].ShouldStartWith("Bearer ");
    }

    [Theory]
    [InlineData("Sec-Fetch-Site: same-origin")]
    [InlineData("Sec-Fetch-Site: none")]
    [InlineData("Origin: http://127.0.0.1:{0}")]
    public async Task A_browser_must_send_a_bearer_token(string mark)
    {
        string browser = string.Format(null, mark, _client.Node.Port);

        RestReply basic = await _client.SendAsync($"GET {Keys}/pine", null, browser, Basic($"a:{_reader.Token}"));
        RestReply bearer = await _client.SendAsync(
            $"GET {Keys}/pine", null, browser, $"Authorization: Bearer {_reader.Token}");

        basic.ShouldHaveStatus(401).Headers["WWW-Authenticate"].ShouldBe("Bearer");
        basic.Text.ShouldContain("browser");
        bearer.ShouldHaveStatus(200);
    }

    [Theory]
    [Trait("Tier", "integration")]
    [InlineData("curl", "curl -qsf --noproxy '*' $URL/pine", "nut")]
    [InlineData("pip", "pip --isolated --no-cache-dir --disable-pip-version-check index versions pine -i $URL", "1.5")]
    [InlineData("apt", "$APT download-file $URL/pine out; cat out", "nut")]
    [InlineData("apt", "$APT -o Dir::Etc::netrc=$PWD/auth download-file http://$SERVER/pine out; cat out", "nut")]
    public async Task Real_clients_send_their_password_without_a_challenge(string program, string script, string output)
    {
        Tier.RequireProgram(program);
        await PutAsync("pine/", """<a href="pine-1.5.tar.gz">pine-1.5.tar.gz</a>""", "Content-Type: text/html");
        _machine.WithFile("auth", $"machine http://{_client.Node.Authority} login a password {_reader.Token}\n");
        string server = $"{_client.Node.Authority}{Keys}";

        await using var client = RunningProcess.Start("env", [
            "--chdir", _machine.Directory, "no_proxy=127.0.0.1", "PIP_CONFIG_FILE=/dev/null", $"SERVER={server}",
            $"URL=http://a:{_reader.Token}@{server}",
            "APT=/usr/lib/apt/apt-helper -o Acquire::http::Proxy=DIRECT -o APT::Sandbox::User=root",
            "bash", "-ec", script,
        ]);

        (await client.ExitAsync(Cancellation)).ShouldBe(0, client.Output);
        client.Output.ShouldContain(output);
    }

    private static string Basic(string credentials) =>
        $"Authorization: Basic {Convert.ToBase64String(Encoding.Latin1.GetBytes(credentials))}";

    private async Task PutAsync(string key, string value, params string[] headers)
    {
        string bearer = $"Authorization: Bearer {_writer.Token}";
        (await _client.SendAsync($"PUT {Keys}/{key}", value, [bearer, .. headers])).Status.ShouldBeLessThan(300);
    }
}
