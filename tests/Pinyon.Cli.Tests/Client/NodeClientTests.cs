using System.Net;
using System.Net.Http.Headers;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;

namespace Pinyon.Cli.Tests.Client;

public sealed class NodeClientTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("pinyon-cli-");
    private readonly SteppedTime _time = new();

    public void Dispose() => _directory.Delete(recursive: true);

    [Theory]
    [InlineData(400, "invalid_argument", 2)]
    [InlineData(401, "unauthenticated", 5)]
    [InlineData(403, "permission_denied", 5)]
    [InlineData(404, "group_not_found", 2)]
    [InlineData(404, "path_not_found", 6)]
    [InlineData(413, "too_large", 6)]
    [InlineData(502, "load_failed", 6)]
    [InlineData(504, "outcome_unknown", 4)]
    public async Task An_error_that_is_not_retryable_exits_at_once_with_its_exit_code(
        int status, string code, int exitCode)
    {
        var cli = new TestCli(_ => TestCli.Problem(status, code)) { Time = _time };

        (await cli.RunAsync("get", "a")).ShouldFail((ExitCode)exitCode, $"The detail of {code}.");
    }

    [Theory]
    [InlineData(200, "get")]
    [InlineData(200, "explain")]
    [InlineData(404, "get")]
    [InlineData(302, "delete")]
    public async Task A_response_from_an_unrelated_web_server_is_neither_a_value_nor_a_miss(int status, string command)
    {
        var cli = new TestCli(_ => TestCli.Json("<html>", status));

        (await cli.RunAsync(command, "a")).ShouldFail(ExitCode.Failed, "--node");
    }

    [Fact]
    public async Task A_stale_value_is_printed_with_a_warning()
    {
        using HttpResponseMessage response = TestCli.Json("nut", 200);
        response.Headers.Add("ETag", "\"1\"");
        response.Headers.Add("Cache-Status", "Pinyon; hit; ttl=-7; detail=stale-if-error");

        CliResult result = await new TestCli(_ => response).RunAsync("get", "a");

        (result.ExitCode, result.Output).ShouldBe((ExitCode.Success, "nut"));
        result.Error.ShouldContain("stale");
    }

    [Fact]
    public async Task Connecting_to_the_gRPC_port_tells_the_user_to_use_the_HTTP_port()
    {
        var cli = new TestCli(_ => TestCli.Json("This is the gRPC port of a Pinyon node.", 400));

        (await cli.RunAsync("get", "a")).ShouldFail(ExitCode.Failed, "not its gRPC or peer port");
    }

    [Fact]
    public async Task The_error_for_a_node_URL_ending_in_v1_says_to_remove_that_path()
    {
        var cli = new TestCli(_ => TestCli.Problem(404, "path_not_found"));

        (await cli.RunAsync("get", "a", "--node", "http://cache/v1/")).ShouldFail(ExitCode.Failed, "Remove /v1");
    }

    [Fact]
    public async Task A_busy_response_is_retried_with_the_whole_body_after_its_Retry_After()
    {
        List<(double Seconds, string Body)> requests = [];
        long start = _time.GetTimestamp();
        var cli = new TestCli(async (request, token) =>
        {
            requests.Add((_time.GetElapsedTime(start).TotalSeconds, await request.Content!.ReadAsStringAsync(token)));
            return requests.Count < 3 ? Busy(retryAfter: 3) : new() { Headers = { ETag = new("\"7\"") } };
        })
        { Time = _time };

        Task<CliResult> run = cli.RunAsync("set", "a", "nut");
        await _time.PassAsync(3);
        await _time.PassAsync(3);

        (await run).ShouldSucceed().ShouldBe("Stored version 7.\n");
        requests.ShouldBe([(0, "nut"), (3, "nut"), (6, "nut")]);
    }

    [Fact]
    public async Task An_overload_that_outlasts_the_timeout_exits_as_unavailable()
    {
        var cli = new TestCli(_ => Busy(retryAfter: 3)) { Time = _time };

        Task<CliResult> run = cli.RunAsync("get", "a", "--timeout", "5s");
        await _time.PassAsync(3);

        (await run).ShouldFail(ExitCode.Unavailable, "The detail of busy.");
    }

    [Fact]
    public async Task A_request_to_a_node_that_never_answers_times_out()
    {
        var cli = new TestCli(HangAsync) { Time = _time };

        Task<CliResult> run = cli.RunAsync("get", "a");
        await _time.PassAsync(10);

        (await run).ShouldFail(ExitCode.Unavailable, "did not answer within 10s");
    }

    [Fact]
    public async Task Interrupting_a_request_prints_no_error()
    {
        using var interruption = new CancellationTokenSource();

        Task<CliResult> run = new TestCli(HangAsync).RunInterruptiblyAsync(["get", "a"], interruption.Token);
        await interruption.CancelAsync();

        (await run).ExitCode.ShouldBe(ExitCode.Interrupted);
        (await run).Error.ShouldBeEmpty();
    }

    [Fact]
    public async Task A_node_that_is_not_listening_is_reported_as_unavailable() =>
        (await new TestCli($"{Ports.Next()}").RunAsync("get", "a")).ShouldFail(ExitCode.Unavailable, "Cannot connect");

    [Theory]
    [InlineData("--token-file")]
    [InlineData("--ca-file")]
    public async Task The_error_for_a_credential_file_that_cannot_be_decoded_says_so(string option)
    {
        string utf16WithoutMark = Write("file", "a\0b\0");

        (await new TestCli($"localhost:{Ports.Next()}").RunAsync("scan", option, utf16WithoutMark))
            .ShouldFail(ExitCode.Usage, "is not UTF-8");
    }

    [Fact]
    public async Task A_token_from_an_environment_variable_or_a_file_is_sent()
    {
        string token = new('a', 64);
        string hash = Convert.ToHexStringLower(SHA256.HashData(Encoding.ASCII.GetBytes(token)));
        string tokens = Write("tokens", $"me read {hash}\n");
        await using TestServer server = await TestServer.StartAsync("--tokens", tokens, "--insecure-peers");
        var cli = new TestCli(server.Address);

        (await cli.RunAsync("scan")).ShouldFail(ExitCode.Denied, "PINYON_TOKEN");
        (await cli.RunAsync("scan", "--token-file", Write("token", $"{token}\n"))).ShouldSucceed();
        string utf16 = Write("utf16", "");
        await File.WriteAllTextAsync(utf16, $"{token}\r\n", Encoding.Unicode, TestContext.Current.CancellationToken);
        (await cli.RunAsync("scan", "--token-file", utf16)).ShouldSucceed();
        (await cli.RunAsync("scan", "--token-file", Write("two", "a\nb"))).ShouldFail(ExitCode.Usage, "one token");
        cli.Variables["PINYON_TOKEN"] = token;
        (await cli.RunAsync("scan")).ShouldSucceed();
        (await cli.RunAsync("set", "a", "b")).ShouldFail(ExitCode.Denied, "write");
    }

    [Fact]
    public async Task HTTPS_requires_the_right_certificate_authority_and_host_name()
    {
        using TestAuthority authority = new(), other = new();
        using X509Certificate2 certificate = authority.Issue("localhost");
        using ECDsa key = certificate.GetECDsaPrivateKey()!;
        await using TestServer server = await TestServer.StartAsync(
            "--http-cert", Write("node.pem", certificate.ExportCertificatePem()),
            "--http-key", Write("node.key", key.ExportPkcs8PrivateKeyPem()));
        var cli = new TestCli($"localhost:{server.Port}");
        string caFile = Write("ca.pem", authority.Pem);

        (await cli.RunAsync("scan", "--ca-file", caFile)).ShouldSucceed();
        (await cli.RunAsync("scan", "--ca-file", caFile, "--node", server.Address))
            .ShouldFail(ExitCode.Unavailable, "host name");
        (await cli.RunAsync("scan", "--ca-file", Write("other.pem", other.Pem)))
            .ShouldFail(ExitCode.Unavailable, "--ca-file");
        (await cli.RunAsync("scan", "--ca-file", Write("empty.pem", ""))).ShouldFail(ExitCode.Usage, "no certificate");
        (await cli.RunAsync("scan")).ShouldFail(ExitCode.Unavailable, "https://");
    }

    private static HttpResponseMessage Busy(int retryAfter)
    {
        HttpResponseMessage response = TestCli.Problem((int)HttpStatusCode.ServiceUnavailable, "busy");
        response.Headers.RetryAfter = new RetryConditionHeaderValue(TimeSpan.FromSeconds(retryAfter));
        return response;
    }

    private static Task<HttpResponseMessage> HangAsync(HttpRequestMessage request, CancellationToken token) =>
        new TaskCompletionSource<HttpResponseMessage>().Task.WaitAsync(token);

    private string Write(string name, string text)
    {
        string path = Path.Combine(_directory.FullName, name);
        File.WriteAllText(path, text);
        return path;
    }
}
