using System.Text;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.Server.Access;
using Pinyon.Server.Http;
using Pinyon.Server.Rest;
using Pinyon.Server.Tests.Configuration;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Access;

/// <summary>
/// Sends requests to every route of a server with tokens that are limited to one cache group. The routes come from the
/// server's own tables, so a new route is tested too.
/// </summary>
public sealed class GroupTokenTests : IAsyncLifetime
{
    private const string Unlimited = "unlimited";

    /// <summary>The group of the routes that name none is "default" or, through <c>--api-group</c>, "vault".</summary>
    private static readonly string[] Groups = ["default", "vault", "carts"];

    private static readonly string[] Methods = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"];

    private readonly TestMachine _machine = new();
    private readonly HttpClient _client = new();
    private readonly Dictionary<string, string> _tokens = [];
    private readonly int _port = Ports.Next();
    private readonly int _apiPort = Ports.Next();
    private WebApplication _app = null!;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private PinyonNode Node => _app.Services.GetRequiredService<PinyonNode>();

    private IEnumerable<RestOperation> RestOperations =>
        _app.Services.GetServices<IRestEndpoints>().SelectMany(part => part.Operations);

    public async ValueTask InitializeAsync()
    {
        string[] lines =
        [
            AddToken(Unlimited, "read,write,admin"),
            AddToken("reader", "read:carts,absent"),
            .. Groups.Select(group => AddToken(group, $"read,write,admin:{group}")),
        ];
        _machine.WithFile("tokens", string.Join('\n', lines));
        int peerPort = Ports.Next();
        string flags = $"--name me --static me=127.0.0.1:{peerPort} --peer-listen {peerPort} --http {_port} "
            + $"--api-port {_apiPort} --api-group vault --geecache-path /g --basepath /p --groups vault,carts "
            + "--tokens tokens --insecure-peers --memory 32MB --log-level none";
        _app = ServerHost.Build(_machine.OptionsOf(flags.Split(' ')));
        await _app.StartAsync(Cancellation);
        await StoreSecretsAsync();
    }

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        await _app.StopAsync(Cancellation);
        await _app.DisposeAsync();
        _machine.Dispose();
    }

    [Theory]
    [InlineData("default")]
    [InlineData("vault")]
    [InlineData("carts")]
    [Trait("Tier", "integration")]
    public async Task No_route_lets_a_token_for_one_group_use_or_discover_another_group(string own)
    {
        string[] others = [.. Groups.Where(group => group != own)];
        string before = DescribeUse(others);

        // REST comes first, because later routes read the key "vault/pine" of the own group, which an analysis lists.
        foreach (string template in RestOperations.Select(GetUrl).Union(GetTargets().SelectMany(GetUrls)))
        {
            foreach (string method in Methods)
            {
                (int Status, string Body) absent = await SendAsync(method, WithGroup(template, "absent"), own);
                foreach (string other in others)
                {
                    (int status, string body) = await SendAsync(method, WithGroup(template, other), own);
                    status.ShouldBe(absent.Status, $"{method} {template} reveals that {other} exists");
                    body.ShouldNotContain($"secret of {other}", customMessage: $"{method} {template}");
                    if (status == 403) body.ShouldBe(absent.Body, $"{method} {template}");
                }

                if (own != "vault") absent.Body.ShouldNotContain("vault", customMessage: $"{method} {template}");
            }
        }

        DescribeUse(others).ShouldBe(before);
        _app.Lifetime.ApplicationStopping.IsCancellationRequested.ShouldBeFalse();
    }

    // Also proves that the requests of the previous test are valid ones, which only the token can have stopped.
    [Fact]
    [Trait("Tier", "integration")]
    public async Task Every_protected_route_refuses_a_token_for_another_group()
    {
        List<string> refused = [];
        List<string> unusable = [];
        foreach (string target in GetTargets().Where(target => !target.Contains("leave", StringComparison.Ordinal)))
        {
            await StoreSecretsAsync();
            if (await FindValidRequestAsync(target) is not var (method, url)) unusable.Add(target);
            else if ((await SendAsync(method, url, "carts")).Status == 403) refused.Add(target);
        }

        unusable.ShouldBe([$"{_apiPort}/"]);
        string[] open = ["healthz", "healthz/live", "healthz/ready", "ui/api/state", "ui/api/analysis", "ui", "ui/"];
        GetTargets().Except(refused).Except(unusable)
            .ShouldBe([.. open.Select(path => $"{_port}/{path}"), $"{_port}/leavez"], ignoreOrder: true);
    }

    [Fact]
    public async Task Every_protected_REST_operation_refuses_a_token_for_another_group()
    {
        foreach (RestOperation operation in RestOperations)
        {
            bool isOpen = operation.Path is "/v1/openapi.json" or "/v1/groups" or "/v1/analysis";

            (int status, _) = await SendAsync(operation.Method, WithGroup(GetUrl(operation), "vault"), "carts");
            (int ownStatus, _) = await SendAsync(operation.Method, WithGroup(GetUrl(operation), "carts"), "carts");

            status.ShouldBe(isOpen ? 200 : 403, operation.Name);
            (ownStatus == 403).ShouldBe(!isOpen && !operation.Template.HasGroup, operation.Name);
        }
    }

    [Theory]
    [InlineData("reader", "GET", "v1/groups/carts/keys/pine", 200)]
    [InlineData("reader", "GET", "v1/groups/carts/keys/oak?lease=1s", 403)]
    [InlineData("reader", "DELETE", "v1/groups/carts/keys/pine", 403)]
    [InlineData("reader", "GET", "v1/groups/carts/explain/pine", 403)]
    [InlineData("reader", "GET", "v1/groups/absent/keys/pine", 404)]
    [InlineData("carts", "GET", "_geecache/carts/pine", 200)]
    [InlineData("carts", "GET", "p/c%61rts/pine", 200)]
    [InlineData("carts", "GET", "v1/groups/carts/explain/pine", 200)]
    [InlineData("carts", "POST", "leavez", 403)]
    [InlineData("default", "DELETE", "pine", 200)]
    [InlineData("default", "GET", "documents?key=pine", 200)]
    [InlineData("vault", "GET", "api?key=pine", 200)]
    [InlineData("vault", "POST", "spring/api/set?key=pine&value=1&expire=1", 200)]
    [InlineData("vault", "POST", "setpeer?peer=me", 403)]
    [InlineData("reader", "GET", "cache/carts/pine", 200)]
    [InlineData("reader", "GET", "cache/absent/pine", 404)]
    [InlineData("reader", "GET", "v1/analysis", 403)]
    [InlineData("carts", "GET", "v1/analysis?group=carts", 200)]
    [InlineData("carts", "GET", "v1/analysis?group=vault", 403)]
    [InlineData("carts", "GET", "v1/analysis?group=absent", 403)]
    [InlineData(Unlimited, "GET", "v1/analysis?group=absent", 404)]
    [InlineData("reader", "GET", "ui/api/state", 403)]
    [InlineData("reader", "GET", "ui/api/analysis", 403)]
    [Trait("Tier", "integration")]
    public async Task The_permissions_of_a_token_govern_requests_to_its_own_group(
        string token, string method, string path, int status) =>
        (await SendAsync(method, $"{_port}/{path}", token)).Status.ShouldBe(status);

    [Theory]
    [InlineData(Unlimited, "", new[] { "carts", "default", "vault" })]
    [InlineData(Unlimited, "?group=vault", new[] { "vault" })]
    [InlineData("carts", "", new[] { "carts" })]
    public async Task An_analysis_limited_to_some_groups_neither_lists_nor_counts_the_others(
        string token, string query, string[] seen)
    {
        foreach (string group in Groups) await Node.GetGroup(group).GetAsync("pine", Cancellation);

        JsonNode report = JsonNode.Parse((await SendAsync("GET", $"{_port}/v1/analysis{query}", token)).Body)!;

        report["groups"]!.AsArray().Select(group => $"{group!["name"]}").ShouldBe(seen, ignoreOrder: true);
        ((int)report["traffic"]!["hits"]!).ShouldBe(seen.Length);
        if (token != Unlimited) report["clients"]!.AsArray().ShouldBeEmpty();
    }

    [Fact]
    public async Task An_administrator_of_one_group_sees_no_other_group_in_reports()
    {
        foreach (string group in Groups)
        {
            for (int i = 0; i < 5_000; i++) await Node.GetGroup(group).GetAsync("pine", Cancellation);
        }

        JsonNode state = JsonNode.Parse((await SendAsync("GET", $"{_port}/ui/api/state", "carts")).Body)!;
        JsonNode analysis = JsonNode.Parse((await SendAsync("GET", $"{_port}/ui/api/analysis", "carts")).Body)!;

        state["groups"]!.AsArray().Select(group => $"{group!["name"]}").ShouldBe(["carts"]);
        analysis["groups"]!.AsArray().Select(group => $"{group!["name"]}").ShouldBe(["carts"]);
        analysis["clients"]!.AsArray().ShouldBeEmpty();
        analysis["hotKeys"]!.AsArray().Select(hot => $"{hot!["group"]}").ShouldBe(["carts"]);
        state.ToJsonString().ShouldNotContain("127.0.0.1");
        (await SendAsync("GET", $"{_port}/healthz", "carts")).Body.ShouldBe("{\"status\":\"ready\"}\n");
    }

    /// <summary>Returns the URLs with which a route may be asked for the key "pine" of the group {group}.</summary>
    private static string[] GetUrls(string target)
    {
        const string Query = "?group={group}&key=pine&value=1&expire=1&peer=me";
        return target.EndsWith('/')
            ? [target + Query, $"{target}pine", $"{target}{{group}}/pine"]
            : [target + Query];
    }

    private static string WithGroup(string template, string group) =>
        template.Replace("{group}", group, StringComparison.Ordinal);

    /// <summary>Returns every route as PORT/PATH, except the route to the <see cref="RestOperations"/>.</summary>
    private string[] GetTargets()
    {
        var table = _app.Services.GetRequiredService<HttpRouteTable>();
        return [.. Of(_port, table.Routes), .. Of(_apiPort, table.ApiPortRoutes)];

        static IEnumerable<string> Of(int port, HttpRoute[] routes) =>
            routes.Where(route => route.Access is not RouteAccess.PerOperation).Select(route => $"{port}/{route.Path}");
    }

    private string GetUrl(RestOperation operation) =>
        $"{_port}{operation.Path.Replace("{key}", "pine", StringComparison.Ordinal)}";

    private async Task<(string Method, string Url)?> FindValidRequestAsync(string target)
    {
        foreach (string method in Methods)
        {
            foreach (string url in GetUrls(target).Select(template => WithGroup(template, "vault")))
            {
                if ((await SendAsync(method, url, Unlimited)).Status < 300) return (method, url);
            }
        }

        return null;
    }

    // A load starts with a read, so unchanged counters also mean that no loader was called.
    private string DescribeUse(string[] groups) => string.Join(
        "; ",
        groups.Select(name => Node.GetGroup(name).Statistics)
            .Select(group => $"{group.Gets} reads, {group.Store.Writes} writes, {group.Store.Entries} entries"));

    private string AddToken(string name, string permissions)
    {
        (string token, string line) = TokenList.Generate(name, permissions);
        _tokens[name] = token;
        return line;
    }

    private async Task StoreSecretsAsync()
    {
        foreach (string group in Groups)
        {
            var secret = new CacheValue(Encoding.UTF8.GetBytes($"secret of {group}"));
            await Node.GetGroup(group).SetAsync("pine", secret, Cancellation);
        }
    }

    private async Task<(int Status, string Body)> SendAsync(string method, string url, string token)
    {
        using var request = new HttpRequestMessage(new HttpMethod(method), $"http://127.0.0.1:{url}");
        request.Headers.Authorization = new("Bearer", _tokens[token]);
        bool takesForm = url.Split('?')[0].Split('/')[^1] is "set" or "setpeer";
        if (method is "POST" or "PUT" && !takesForm) request.Content = new StringContent("""{"key": "pine"}""");
        using HttpResponseMessage response = await _client.SendAsync(request, Cancellation);
        return ((int)response.StatusCode, await response.Content.ReadAsStringAsync(Cancellation));
    }
}
