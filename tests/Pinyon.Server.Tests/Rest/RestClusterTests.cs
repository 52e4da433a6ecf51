using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.AspNetCore.Hosting;
using Pinyon.Reports;
using Pinyon.Server.Access;
using Pinyon.Server.Tests.Configuration;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Rest;

/// <summary>The REST operations on groups, members and the node, with up to two servers in the test process.</summary>
public sealed class RestClusterTests : IAsyncDisposable
{
    private readonly TestMachine _machine = new();
    private readonly List<(WebApplication App, RestClient Client)> _servers = [];
    private readonly Dictionary<string, int> _peerPorts = new() { ["a"] = Ports.Next(), ["b"] = Ports.Next() };

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask DisposeAsync()
    {
        foreach ((WebApplication app, RestClient client) in _servers)
        {
            client.Dispose();
            await app.StopAsync(CancellationToken.None);
            await app.DisposeAsync();
        }

        _machine.Dispose();
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_group_report_has_its_settings_and_the_summed_statistics_of_all_nodes()
    {
        (RestClient a, RestClient b) = await StartBothAsync("--groups", "users;ttl=5m;replicas=0");
        for (int i = 0; i < 20; i++) await a.SendAsync($"PUT /v1/groups/users/keys/key{i}", "value");

        // Each thread samples one read in eight for the hot keys, so every key needs a long run of reads.
        for (int i = 0; i < 300; i++) await b.SendAsync($"GET /v1/groups/users/keys/key{i / 100}");

        JsonElement group = (await a.SendAsync("GET /v1/groups/users")).ShouldHaveStatus(200).Json;

        group.GetProperty("ttlMs").GetInt64().ShouldBe(300_000);
        group.GetProperty("settings").GetProperty("TimeToLive").GetString().ShouldBe("5m");
        group.GetProperty("settings").GetProperty("Eviction").GetString().ShouldBe("w-tinylfu");
        group.GetProperty("statistics").GetProperty("entries").GetInt64().ShouldBe(20);
        group.GetProperty("statistics").GetProperty("reads").GetInt64().ShouldBe(300);
        Select(group, "hotKeys", "key").ShouldBe(["key0", "key1", "key2"], ignoreOrder: true);
        (await a.SendAsync("GET /v1/groups?statistics=false")).Text.ShouldNotContain("statistics");
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task The_member_list_shows_a_stopped_member_as_unreachable_with_an_error()
    {
        RestClient a = await StartAsync("a");

        JsonElement cluster = (await a.SendAsync("GET /v1/members?diagnose=true")).ShouldHaveStatus(200).Json;

        Select(cluster, "members", "state").ShouldBe(["alive", "unreachable"]);
        JsonElement members = cluster.GetProperty("members");
        members[0].GetProperty("report").GetProperty("unreachableMembers").GetRawText().ShouldBe("""["b"]""");
        members[1].GetProperty("error").GetString().ShouldNotBeNull().ShouldContain("refused");
        (await a.SendAsync("GET /v1/groups/default")).Text.ShouldContain("""missingMembers":["b"]""");
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Member_reports_larger_than_64_KB_arrive_complete()
    {
        string groups = string.Join(',', Enumerable.Range(0, 150).Select(i => $"group{i}"));
        (RestClient a, _) = await StartBothAsync("--groups", groups);

        JsonElement members = (await a.SendAsync("GET /v1/members?diagnose=true")).Json.GetProperty("members");

        members[1].GetRawText().Length.ShouldBeGreaterThan(80_000, members[1].GetRawText());
        members[1].GetProperty("report").GetProperty("groups").GetArrayLength().ShouldBe(151);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Group_statistics_require_admin_permission_on_the_group()
    {
        (string token, string line) = TokenList.Generate("mixed", "admin:carts");
        _machine.WithFile("tokens", $"{line}\n{line.Replace("admin:carts", "read:users")}");
        RestClient a = await StartAsync("a", "--groups", "carts,users,vault", "--tokens", "tokens", "--insecure-peers");
        string header = $"Authorization: Bearer {token}";

        JsonElement list = (await a.SendAsync("GET /v1/groups", null, header)).ShouldHaveStatus(200).Json;

        Select(list, "groups", "name").ShouldBe(["carts", "users"]);
        list.GetProperty("groups").EnumerateArray().Select(group => group.TryGetProperty("hotKeys", out _))
            .ShouldBe([true, false]);
        (await a.SendAsync("GET /v1/groups/users", null, header)).Text.ShouldNotContain("statistics");
        RestReply anonymous = await a.SendAsync("GET /v1/groups");
        anonymous.ShouldBeProblem(401, "unauthenticated");
        anonymous.Json.GetProperty("detail").GetString().ShouldStartWith("This request needs a token. Send it");
        foreach (string request in new[] { "GET /v1/members", "GET /v1/node", "POST /v1/node/leave" })
        {
            (await a.SendAsync(request, null, header)).ShouldBeProblem(403, "permission_denied");
        }
    }

    [Fact]
    public void A_node_report_includes_the_expiration_times_of_its_certificates()
    {
        using var authority = new TestAuthority();
        using X509Certificate2 peer = authority.Issue("a", to: 2);
        using X509Certificate2 https = authority.Issue("localhost", to: 1);
        _machine.WithFile("ca.pem", authority.Pem);
        foreach ((string name, X509Certificate2 certificate) in new[] { ("peer", peer), ("https", https) })
        {
            using ECDsa key = certificate.GetECDsaPrivateKey()!;
            _machine.WithFile($"{name}.pem", certificate.ExportCertificatePem());
            _machine.WithFile($"{name}.key", key.ExportPkcs8PrivateKeyPem());
        }

        string flags = "--peer-cert peer.pem --peer-key peer.key --peer-ca ca.pem "
            + "--http-cert https.pem --http-key https.key";
        MemberReport report =
            Build("a", flags.Split(' ')).App.Services.GetRequiredService<ReportCollector>().CreateLocalReport();

        report.PeerCertificateExpiry.ShouldBe(new DateTimeOffset(peer.NotAfter));
        report.HttpsCertificateExpiry.ShouldBe(new DateTimeOffset(https.NotAfter));
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Unread_reports_are_limited_while_the_plain_group_list_stays_available()
    {
        RestClient a = await StartAsync("a");
        _servers[0].App.Services.GetRequiredService<PinyonNode>().Reporter.AddSource(new PaddingSource());
        using var slowClient = new HttpClient(new SocketsHttpHandler { UseProxy = false }) { BaseAddress = a.Node };
        List<HttpResponseMessage> unread = [];
        for (int i = 0; i < 16; i++)
        {
            unread.Add(await slowClient.GetAsync("v1/node", HttpCompletionOption.ResponseHeadersRead, Cancellation));
        }

        (await a.SendAsync("GET /v1/members")).ShouldBeProblem(503, "busy");
        (await a.SendAsync("GET /v1/analysis")).ShouldBeProblem(503, "busy");
        (await a.SendAsync("GET /v1/groups?statistics=false")).ShouldHaveStatus(200);

        slowClient.Dispose();
        unread.ForEach(response => response.Dispose());
        await Wait.UntilAsync(async () => (await a.SendAsync("GET /v1/groups")).Status == 200);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Analysis_and_metrics_count_reads_once_and_label_only_configured_patterns()
    {
        (RestClient a, RestClient b) = await StartBothAsync("--key-patterns=price:*");
        for (int i = 0; i < 20; i++)
        {
            await a.SendAsync($"PUT /v1/groups/default/keys/price:{i}", "value");
            await a.SendAsync($"GET /v1/groups/default/keys/price:{i}");
            await a.SendAsync($"DELETE /v1/groups/default/keys/price:{i}");
            await a.SendAsync($"GET /v1/groups/default/keys/price:{i}");
            await a.SendAsync($"GET /v1/groups/default/keys/walnut:{i}");
        }

        RestReply analysis = (await b.SendAsync("GET /v1/analysis")).ShouldHaveStatus(200);
        string metrics = (await a.SendAsync("GET /metrics")).Text + (await b.SendAsync("GET /metrics")).Text;

        analysis.Headers["Cache-Control"].ShouldBe("no-store");
        analysis.Json.GetProperty("traffic").GetProperty("reads").GetInt32().ShouldBe(60);
        analysis.Text.ShouldContain("walnut:*");
        metrics.ShouldNotContain("walnut");
        metrics.Replace("price:*", "", StringComparison.Ordinal).ShouldNotContain("price:");
        Sum("pinyon_reads_total{").ShouldBe(60);
        Sum("""pinyon_pattern="price:*",pinyon_result="hit"}""").ShouldBe(20);
        Sum("""pinyon_pattern="price:*",pinyon_result="deleted"}""").ShouldBe(20);
        Sum("""pinyon_pattern="*",pinyon_result="no_record"}""").ShouldBe(20);

        int Sum(string series) => metrics.Split('\n')
            .Where(line => line.Contains(series, StringComparison.Ordinal))
            .Sum(line => int.Parse(line.Split(' ')[^1], provider: null));
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Leave_with_wait_responds_after_the_migration_and_then_stops_the_node()
    {
        (RestClient a, RestClient b) = await StartBothAsync("--allow-leave");
        for (int i = 0; i < 50; i++) await a.SendAsync($"PUT /v1/groups/default/keys/key{i}", "value");
        JsonElement before = (await a.SendAsync("GET /v1/node")).Json;

        JsonElement result = (await a.SendAsync("POST /v1/node/leave?wait=true&name=a")).ShouldHaveStatus(200).Json;

        result.GetProperty("completed").GetBoolean().ShouldBeTrue();
        result.GetProperty("migratedSlots").GetInt32().ShouldBe(before.GetProperty("servedSlots").GetInt32());
        JsonElement survivor = (await b.SendAsync("GET /v1/node")).Json;
        survivor.GetProperty("groups")[0].GetProperty("statistics").GetProperty("entries").GetInt32().ShouldBe(50);
        await Wait.UntilAsync(() => _servers[0].App.Lifetime.ApplicationStopping.IsCancellationRequested);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Leave_reports_the_remaining_slots_when_its_migration_is_cancelled()
    {
        (RestClient a, _) = await StartBothAsync("--allow-leave", "--migration-rate=1KB", "--replicas=0");
        for (int i = 0; i < 40; i++) await a.SendAsync($"PUT /v1/groups/default/keys/key{i}", new string('v', 50_000));

        Task<RestReply> leave = a.SendAsync("POST /v1/node/leave?wait=true");

        await Wait.UntilAsync(async () => (await a.SendAsync("GET /v1/node")).Text.Contains("is leaving the cluster"));
        _servers[0].App.Services.GetRequiredService<NodeHostedService>().CancelMigration();
        JsonElement result = (await leave).ShouldHaveStatus(200).Json;
        result.GetProperty("completed").GetBoolean().ShouldBeFalse();
        result.GetProperty("remainingSlots").GetInt32().ShouldBeGreaterThan(0);
    }

    [Theory]
    [Trait("Tier", "integration")]
    [InlineData("off", "", 403)]
    [InlineData("on", "?name=b", 412)]
    [InlineData("on", "?wait=soon", 400)]
    [InlineData("on", "", 202)]
    public async Task A_node_starts_draining_only_if_the_leave_request_is_accepted(
        string allowLeave, string query, int status)
    {
        RestClient a = await StartAsync("a", "--allow-leave", allowLeave);

        (await a.SendAsync($"POST /v1/node/leave{query}")).ShouldHaveStatus(status);

        // The next request on the same connection is handled only after the first handler has finished.
        string? nodeStatus = (await a.SendAsync("GET /v1/node")).Json.GetProperty("status").GetString();
        (nodeStatus == "draining").ShouldBe(status == 202);
    }

    private static IEnumerable<string?> Select(JsonElement parent, string list, string property) =>
        parent.GetProperty(list).EnumerateArray().Select(item => item.GetProperty(property).GetString());

    private async Task<(RestClient A, RestClient B)> StartBothAsync(params string[] flags)
    {
        RestClient[] clients = await Task.WhenAll(StartAsync("a", flags), StartAsync("b", flags));
        foreach (RestClient client in clients)
        {
            await Wait.UntilAsync(async () =>
            {
                string members = (await client.SendAsync("GET /v1/members")).Text;
                return members.AsSpan().Count("\"status\":\"ready\",\"problems\":[]") == 2
                    && members.AsSpan().Count("\"slotsMigrating\":0,\"slotsImporting\":0") == 2;
            });
        }

        return (clients[0], clients[1]);
    }

    private async Task<RestClient> StartAsync(string name, params string[] flags)
    {
        (WebApplication app, RestClient client) = Build(name, flags);
        await app.StartAsync(Cancellation);
        return client;
    }

    private (WebApplication App, RestClient Client) Build(string name, string[] flags)
    {
        int port = Ports.Next();
        string members = string.Join(',', _peerPorts.Select(member => $"{member.Key}=127.0.0.1:{member.Value}"));
        WebApplication app = ServerHost.Build(_machine.OptionsOf(
        [
            "--name", name, "--static", members, "--http", $"{port}", "--peer-listen", $"{_peerPorts[name]}",
            "--memory", "128MB", "--log-level", "none", .. flags,
        ]));
        _servers.Add((app, new RestClient(new Uri($"http://127.0.0.1:{port}"))));
        return _servers[^1];
    }

    /// <summary>Makes a report larger than the buffers of a socket.</summary>
    private sealed class PaddingSource : IReportSource
    {
        private readonly string[] _names = [.. Enumerable.Repeat(new string('x', 1_000), 20_000)];

        public MemberReport AddTo(MemberReport report, bool diagnose) => report with { UnreachableMembers = _names };
    }
}
