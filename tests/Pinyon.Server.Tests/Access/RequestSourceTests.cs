using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.Server.Access;
using Pinyon.Server.Tests.Configuration;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Access;

/// <summary>Tests which web pages, host names and local clients the server's HTTP port accepts.</summary>
public sealed class RequestSourceTests
{
    private const string Set = "POST /api/set?key=pine&value=nut&expire=1";
    private const string Browser = "User-Agent: Mozilla/5.0|Accept-Language: en";

    [Theory]
    [InlineData(Set, "", 200)]
    [InlineData(Set, "User-Agent: Mozilla/5.0 PowerShell/7.5", 200)]
    [InlineData(Set, "Sec-Fetch-Mode: cors|Accept-Language: *|User-Agent: node", 200)]
    [InlineData(Set, $"Sec-Fetch-Site: none|{Browser}", 200)]
    [InlineData(Set, $"Sec-Fetch-Site: none|Sec-Purpose: prefetch|{Browser}", 403)]
    [InlineData("GET /pine", $"Sec-Fetch-Site: none|Sec-Purpose: prefetch|{Browser}", 404)]
    [InlineData(Set, "Sec-Fetch-Site: cross-site", 403)]
    [InlineData(Set, "Sec-Fetch-Site: same-site", 403)]
    [InlineData(Set, "Sec-Fetch-Site: cross-site|Sec-Fetch-Mode: navigate", 403)]
    [InlineData(Set, "Referer: http://evil.example/page", 403)]
    [InlineData(Set, $"Host: 0.0.0.0:8080|{Browser}", 403)]
    [InlineData("GET /pine", Browser, 404)]
    [InlineData("GET /pine", "Sec-Fetch-Site: cross-site", 403)]
    [InlineData("GET /statz", "Origin: http://evil.example", 403)]
    [InlineData("DELETE /pine", "Origin: http://localhost:8080", 200)]
    [InlineData("DELETE /pine", "Origin: http://localhost:3000", 403)]
    [InlineData("DELETE /pine", "Origin: null", 403)]
    [InlineData("OPTIONS /pine", "Origin: http://evil.example", 403)]
    [InlineData("GET /ui/", "Sec-Fetch-Site: cross-site|Sec-Fetch-Mode: navigate", 200)]
    [InlineData("GET /ui/api/state", "Sec-Fetch-Site: cross-site|Sec-Fetch-Mode: navigate", 403)]
    [InlineData("GET /ui/api/state", "Sec-Fetch-Site: same-origin|Origin: https://proxy.example", 200)]
    [InlineData("GET /ui/api/state", "Origin: http://proxy.example|Pinyon-Dashboard: 1", 200)]
    [InlineData("GET /ui/api/state", "Origin: http://proxy.example|X-Forwarded-Host: proxy.example", 200)]
    [InlineData("GET /ui/api/state", $"Referer: http://proxy.example/ui/|{Browser}", 200)]
    [Trait("Tier", "integration")]
    public async Task Possible_cross_site_requests_are_refused_and_others_are_served(
        string request, string headers, int status) =>
        (await SendAsync("", request, headers)).Status.ShouldBe(status);

    [Theory]
    [InlineData("", "", 200)]
    [InlineData("", "LOCALHOST.:1", 200)]
    [InlineData("", "10.1.2.3", 200)]
    [InlineData("", "[::1]", 200)]
    [InlineData("", "[::1]:8080", 200)]
    [InlineData("", "evil.example:8080", 403)]
    [InlineData("", "localhost.evil.example", 403)]
    [InlineData("", "127.0.0.1.evil.example", 403)]
    [InlineData("--http [::1]:8080", "evil.example", 403)]
    [InlineData("--tokens tokens", "cache.example", 200)]
    [InlineData("", "node1", 403)]
    [InlineData("--http 0.0.0.0:8080", "evil.example:8080", 403)]
    [InlineData("--http 0.0.0.0:8080", "example.", 403)]
    [InlineData("--http 0.0.0.0:8080", "node1:8000", 200)]
    [InlineData("--http 0.0.0.0:8080 --allowed-hosts a.example", "node1:8000", 200)]
    [InlineData("--http 0.0.0.0:8080", "host.docker.internal:9527", 200)]
    [InlineData("--http 0.0.0.0:8080", "host.containers.internal:9527", 200)]
    [InlineData("", "gateway.docker.internal", 200)]
    [InlineData("--http 0.0.0.0:8080", "host.docker.internal.evil.example", 403)]
    [InlineData("--http 0.0.0.0:8080", "other.docker.internal", 403)]
    [InlineData("--http 0.0.0.0:8080", "localhost:9527", 200)]
    [InlineData("--http 0.0.0.0:8080", "10.1.2.3:9527", 200)]
    [InlineData("--http 0.0.0.0:8080 --tokens tokens", "cache.example", 200)]
    [InlineData("--allowed-hosts a.example,cache.example", "Cache.Example:443", 200)]
    [InlineData("--allowed-hosts cache.example", "evilcache.example", 403)]
    [InlineData("--allowed-hosts *.example", "cache.example", 200)]
    [InlineData("--allowed-hosts *.example", "evilexample", 403)]
    [InlineData("--allowed-hosts *", "cache.example", 200)]
    [InlineData("--http 0.0.0.0:8080 --allowed-hosts a.example", "10.1.2.3", 200)]
    [InlineData("--http 0.0.0.0:8080 --allowed-hosts a.example", "cache.example", 403)]
    [InlineData("--tokens tokens --allowed-hosts a.example", "cache.example", 403)]
    [Trait("Tier", "integration")]
    public async Task Each_listener_validates_the_Host_header_as_configured(string flags, string host, int status) =>
        (await SendAsync(flags, "GET /healthz", $"Host: {host}")).Status.ShouldBe(status);

    [Theory]
    [InlineData("", "GET /", "Accept: text/html,*/*", 302)]
    [InlineData("", "GET /", "Accept: text/html|Sec-Fetch-Site: cross-site|Sec-Fetch-Mode: navigate", 302)]
    [InlineData("--tokens tokens", "GET /", "Accept: text/html", 302)]
    [InlineData("--root-api documents", "GET /", "Accept: text/html", 302)]
    [InlineData("--root-api documents", "GET /?key=pine", "Accept: text/html", 404)]
    [InlineData("--tokens tokens", "POST /", "Accept: text/html", 401)]
    [InlineData("--http 1 --api-port 8080", "GET /", "Accept: text/html", 404)]
    [InlineData("", "GET /", "Accept: */*", 400)]
    [Trait("Tier", "integration")]
    public async Task Only_a_browser_that_opens_the_root_is_redirected(
        string flags, string request, string headers, int status) =>
        (await SendAsync(flags, request, headers)).Status.ShouldBe(status);

    [Fact]
    public async Task A_loopback_API_port_validates_the_Host_header_even_if_the_main_port_is_public() =>
        (await SendAsync("--http 0.0.0.0:1 --api-port 8080", "GET /api?key=a", "Host: node1"))
            .Status.ShouldBe(403);

    [Theory]
    [InlineData("cache.example:8080")]
    [InlineData("cache.*")]
    [InlineData("*example")]
    public void An_allowed_host_that_is_not_a_host_name_is_a_configuration_error(string pattern) =>
        new TestMachine().ErrorsOf("--allowed-hosts", pattern)
            .ShouldBe([$"--allowed-hosts takes {HostFilter.PatternForm}, not '{pattern}'."]);

    [Theory]
    [InlineData("", "POST", "", 403)]
    [InlineData("--allow-leave", "POST", "", 202)]
    [InlineData("--allow-leave", "GET", "", 405)]
    [InlineData("--allow-leave", "POST", "Origin: http://evil.example", 403)]
    [InlineData("--tokens tokens --allow-leave", "POST", "", 401)]
    [InlineData("--tokens tokens", "POST", "Authorization: Bearer ADMIN", 202)]
    public async Task A_leave_request_from_loopback_needs_a_token_or_an_explicit_flag(
        string flags, string method, string headers, int status) =>
        (await SendAsync(flags, $"{method} /leavez", headers)).ShouldBe((status, status == 202));

    [Fact]
    public void Using_client_tokens_without_peer_authentication_causes_a_warning()
    {
        using TestMachine machine = new TestMachine().WithFile("tokens", "").WithFile("secret", new string('a', 64));

        machine.OptionsOf("--tokens", "tokens", "--insecure-peers").Warnings.ShouldHaveSingleItem()
            .ShouldContain("--peer-secret-file");
        machine.OptionsOf("--tokens", "tokens", "--peer-secret-file", "secret").Warnings.ShouldBeEmpty();
    }

    [Fact]
    public void A_token_for_an_unknown_group_causes_a_warning()
    {
        using TestMachine machine = new TestMachine().WithFile("secret", new string('a', 64));
        machine.WithFile("tokens", machine.Read("--new-token", "shop:read:default,carts").Text!);
        string[] flags = ["--tokens", "tokens", "--peer-secret-file", "secret"];

        machine.OptionsOf(flags).Warnings.ShouldHaveSingleItem().ShouldContain("does not have: 'carts'.");
        machine.OptionsOf([.. flags, "--groups", "carts"]).Warnings.ShouldBeEmpty();
    }

    /// <summary>Passes a request from a loopback client to port 8080 of a server that opens no HTTP port.</summary>
    private static async Task<(int Status, bool IsStopping)> SendAsync(string flags, string request, string headers)
    {
        (string token, string line) = TokenList.Generate("operator", "admin");
        using TestMachine machine = new TestMachine().WithFile("tokens", line);
        int peerPort = Ports.Next();
        string membership = $"--name me --static me=127.0.0.1:{peerPort} --peer-listen {peerPort} --insecure-peers";
        string[] arguments = $"{membership} --memory 16MB --log-level none {flags}".TrimEnd().Split(' ');
        await using WebApplication app = ServerHost.Build(machine.OptionsOf(arguments));
        await app.Services.GetRequiredService<PinyonNode>().JoinAsync(TestContext.Current.CancellationToken);
        var context = new DefaultHttpContext { RequestServices = app.Services };
        context.Connection.RemoteIpAddress = IPAddress.Loopback;
        context.Connection.LocalIpAddress = IPAddress.Loopback;
        context.Connection.LocalPort = 8080;
        var feature = context.Features.GetRequiredFeature<IHttpRequestFeature>();
        feature.Method = request.Split(' ')[0];
        feature.RawTarget = request.Split(' ')[1];
        feature.QueryString = new Uri($"http://localhost{feature.RawTarget}").Query;
        feature.Headers.Host = "localhost:8080";
        foreach (string header in headers.Split('|', StringSplitOptions.RemoveEmptyEntries))
        {
            string[] parts = header.Split(": ");
            feature.Headers[parts[0]] = parts[1].Replace("ADMIN", token, StringComparison.Ordinal);
        }

        await ((IApplicationBuilder)app).Build()(context);
        return (context.Response.StatusCode, app.Lifetime.ApplicationStopping.IsCancellationRequested);
    }
}
