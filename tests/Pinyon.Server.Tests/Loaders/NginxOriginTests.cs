using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Server.Tests.Configuration;
using Pinyon.Server.Tests.Rest;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Loaders;

/// <summary>Loads from a real nginx, which has a private CA, needs a token, and compresses its files.</summary>
[Trait("Tier", "integration")]
public sealed class NginxOriginTests : IAsyncLifetime
{
    private readonly TestMachine _machine = new();
    private readonly TestAuthority _authority = new();
    private readonly FakeTimeProvider _time = new(TimeProvider.System.GetUtcNow());
    private readonly int _port = Ports.Next();
    private RunningProcess? _nginx;

    private string Groups => $$"""
        {"g": {"From": "https://localhost:{{_port}}/{+key}", "TimeToLive": "1h", "MaxValueSize": "1KB",
               "CaFile": "{{_machine.Directory}}/ca.pem",
               "Headers": {"Authorization": "Bearer {file:{{_machine.Directory}}/token}"} } }
        """;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        string nginx = Tier.RequireProgram("/usr/sbin/nginx");
        using X509Certificate2 certificate = _authority.Issue("localhost");
        _machine.WithFile("ca.pem", _authority.Pem).WithFile("token", "5ec2e7\n")
            .WithFile("cert.pem", certificate.ExportCertificatePem())
            .WithFile("key.pem", certificate.GetECDsaPrivateKey()!.ExportPkcs8PrivateKeyPem())
            .WithFile("tom.txt", "a cat that is long enough to be compressed").WithFile("large.txt", new byte[2_000])
            .WithFile("nginx.conf", $$"""
                daemon off; master_process off; pid nginx.pid; error_log stderr notice; events {}
                http {
                  access_log access.log; default_type text/plain; gzip on; gzip_types text/plain;
                  client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
                  server {
                    listen 127.0.0.1:{{_port}} ssl; ssl_certificate cert.pem; ssl_certificate_key key.pem;
                    if ($http_authorization != "Bearer 5ec2e7") { return 401; }
                    location /cats/ { alias ./; add_header Surrogate-Key "cats pets"; }
                    location /uncached/ { alias ./; expires 0; }
                    location /private/ { alias ./; add_header Cache-Control "max-age=0, private"; }
                    location = /expired { return 302 /cats/tom.txt; }
                    location = /empty { return 204; }
                    location = /forbidden { return 403 "private words"; }
                    location = /limited { add_header Retry-After 30 always; return 429 "private words"; }
                  }
                }
                """);
        _nginx = RunningProcess.Start(nginx, "-p", $"{_machine.Directory}/", "-c", "nginx.conf", "-e", "stderr");
        await _nginx.LineAsync("getrlimit", Cancellation);
        await Wait.UntilAsync(() => File.Exists($"{_machine.Directory}/nginx.pid"));
    }

    public async ValueTask DisposeAsync()
    {
        if (_nginx is not null) await _nginx.DisposeAsync();
        _authority.Dispose();
        _machine.Dispose();
    }

    [Fact]
    public async Task Files_below_folders_are_loaded_revalidated_and_purged()
    {
        await using var node = new OriginNode(_machine, Groups, _time);

        (await node.GetAsync("cats/tom.txt")).ShouldStartWith("a cat");
        (await node.GetAsync("cats/../uncached/tom.txt")).ShouldBe("NotFound");
        (await node.GetAsync("empty")).ShouldBe("");
        await node.Group.RemoveByTagAsync("pets", Cancellation);
        (await node.GetAsync("cats/tom.txt")).ShouldStartWith("a cat");
        (await node.GetAsync("uncached/tom.txt")).ShouldStartWith("a cat");
        (await node.GetAsync("uncached/tom.txt")).ShouldStartWith("a cat");

        string log = $"{_machine.Directory}/access.log";
        await Wait.UntilAsync(() => File.ReadAllLines(log).Length >= 5);
        (await File.ReadAllLinesAsync(log, Cancellation)).Select(line => line.Split(' ')[8])
            .ShouldBe(["200", "204", "200", "200", "304"]);
    }

    [Fact]
    public async Task One_line_each_allows_a_redirect_caches_private_files_and_makes_403_a_missing_key()
    {
        const string Lines = """
            "RedirectTargets": "/cats/", "OverrideCacheHeaders": "private", "NotFoundStatuses": [403], "From"
            """;
        await using var plain = new OriginNode(_machine, Groups, _time);
        await using var adapted = new OriginNode(_machine, Groups.Replace("\"From\"", Lines), _time);

        (await plain.GetAsync("expired"), await plain.GetAsync("forbidden")).ShouldBe(("LoadFailed", "LoadFailed"));
        (await plain.GetLifetimeAsync("private/tom.txt")).ShouldBe(0);

        (await adapted.GetAsync("expired")).ShouldStartWith("a cat");
        (await adapted.GetAsync("forbidden")).ShouldBe("NotFound");
        (await adapted.GetLifetimeAsync("private/tom.txt")).ShouldNotBeNull().ShouldBeGreaterThan(3_000);
    }

    [Fact]
    public async Task An_untrusted_certificate_is_named_until_the_file_has_the_right_CA()
    {
        using var other = new TestAuthority();
        _machine.WithFile("ca.pem", other.Pem);
        await using var node = new OriginNode(_machine, Groups, _time);

        var error = await Should.ThrowAsync<CacheException>(
            async () => await node.Group.GetAsync("empty", Cancellation));
        error.Message.ShouldMatch("certificate.*ca-file");

        _machine.WithFile("ca.pem", _authority.Pem);
        _time.Advance(TimeSpan.FromSeconds(2));
        (await node.GetAsync("empty")).ShouldBe("");
    }

    [Fact]
    public async Task Clients_learn_the_cause_of_a_failed_load_and_operators_that_nothing_is_cached()
    {
        await using var server = new RestServer { Groups = Groups };
        await server.InitializeAsync();
        using var client = new HttpClient { BaseAddress = new Uri(server.App.Urls.First()) };

        (await GetAsync("groups/g/keys/forbidden")).ShouldContain("403 Forbidden");
        (await GetAsync("groups/g/keys/limited")).ShouldContain("429 Too Many Requests");
        (await GetAsync("groups/g/keys/cats/large.txt")).ShouldContain("max-value-size");
        using var keys = new StringContent("""{"keys": ["forbidden"]}""", null, "application/json");
        HttpResponseMessage batch = await client.PostAsync("/v1/groups/g/batch/get", keys, Cancellation);
        (await batch.Content.ReadAsStringAsync(Cancellation)).ShouldContain("403 Forbidden");

        await GetAsync("groups/g/keys/uncached/tom.txt");
        await GetAsync("groups/g/keys/uncached/tom.txt");
        (await GetAsync("members?diagnose=true")).ShouldContain("uncached_origin");
        JsonNode.Parse(await GetAsync("analysis"))!["findings"]!.ToJsonString().ShouldContain("override-cache-headers");

        async Task<string> GetAsync(string path)
        {
            string body = await (await client.GetAsync($"/v1/{path}", Cancellation)).Content
                .ReadAsStringAsync(Cancellation);
            body.ShouldNotContain("private words");
            body.ShouldNotContain("5ec2e7");
            return body;
        }
    }
}
