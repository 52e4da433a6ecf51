using Pinyon.TestKit;
using Pinyon.TestKit.Hosts;

namespace Pinyon.Cluster.Tests.S3;

/// <summary>Where a node finds its credentials, region and endpoint. Each object's value names its signer.</summary>
[Trait("Program", "native")]
public sealed class AwsCredentialTests : IAsyncDisposable
{
    private const string Role = "arn:aws:iam::123456789012:role/";

    private readonly AwsSandbox _sandbox = new();
    private readonly ScriptedAws _store;
    private int _keys;

    public AwsCredentialTests() => _store = new ScriptedAws(
        _sandbox, request => new(200, $"{request.Signer} {request.Headers["X-Amz-Security-Token"]}".Trim()));

    private string Groups => $"g=s3://shop/{{+key}};endpoint={_store.Address};region=eu-west-3;ttl=1h";

    public async ValueTask DisposeAsync()
    {
        await _store.DisposeAsync();
        _sandbox.Dispose();
    }

    [Fact]
    public async Task A_web_identity_is_renewed_with_its_new_token_and_the_cached_values_stay()
    {
        // The SDK renews a session in its last five minutes.
        await using var sts = new ScriptedAws(_sandbox, request => request.Form["WebIdentityToken"] is "first"
            ? ScriptedAws.IssueSession(request, "1", TimeSpan.FromMinutes(4))
            : ScriptedAws.IssueSession(request, "2", TimeSpan.FromHours(1)));
        await using ServerNode node = await StartAsync(GetWebIdentity(sts, _sandbox.Write("token", "first")));
        using var client = new RestClient(node.Http, node.Host);
        sts.Requests.ShouldBeEmpty();
        (await GetAsync(client, "kept")).ShouldBe("key-1 eu-west-3/s3 session-1");

        _sandbox.Write("token", "second");
        await Wait.UntilAsync(async () => await GetAsync(client, $"{++_keys}") is "key-2 eu-west-3/s3 session-2");

        int renewals = sts.Requests.Count;
        await Task.WhenAll(Enumerable.Range(0, 20).Select(key => GetAsync(client, $"later{key}")));
        sts.Requests.Count.ShouldBe(renewals);
        sts.Requests.Last().Form["WebIdentityToken"].ShouldBe("second");
        sts.Requests.ShouldAllBe(request => request.Form["RoleArn"] == $"{Role}cache");
        (await GetAsync(client, "kept")).ShouldBe("key-1 eu-west-3/s3 session-1");
    }

    [Fact]
    public async Task Each_role_of_a_chain_is_assumed_with_its_source_and_in_the_groups_region()
    {
        await using var sts = new ScriptedAws(_sandbox, request =>
            ScriptedAws.IssueSession(request, request.Form["RoleArn"]![Role.Length..], TimeSpan.FromHours(1)));
        _sandbox.Write("credentials", GetProfile("user"));
        _sandbox.Write("config", $"""
            [profile outer]
            role_arn = {Role}outer
            source_profile = inner
            [profile inner]
            role_arn = {Role}inner
            source_profile = user
            """);

        await _sandbox.CheckAsync(Groups, "AWS_PROFILE=outer", $"AWS_ENDPOINT_URL_STS={sts.Address}");

        sts.Requests.Select(request => request.Signer).ShouldBe(["key-user eu-west-3/sts", "key-inner eu-west-3/sts"]);
        _store.Requests.ShouldHaveSingleItem().Signer.ShouldBe("key-outer eu-west-3/s3");
    }

    [Fact]
    public async Task A_node_without_credentials_starts_and_uses_the_keys_that_its_profile_gets_later()
    {
        await using ServerNode node = await StartAsync();
        using var client = new RestClient(node.Http, node.Host);
        (await client.SendAsync("GET /v1/groups/g/keys/a")).ShouldBeProblem(502, "load_failed");
        await node.Process.LineAsync("Set AWS_ACCESS_KEY_ID", TestContext.Current.CancellationToken);
        _store.Requests.ShouldBeEmpty();

        foreach (string key in new[] { "key-old", "key-new" })
        {
            _sandbox.Write("credentials", GetProfile("default").Replace("key-default", key, StringComparison.Ordinal));
            await Wait.UntilAsync(async () => await GetAsync(client, $"{++_keys}") == $"{key} eu-west-3/s3");
        }
    }

    [Theory]
    [InlineData("AWS_OTHER=", "eu-north-1")]
    [InlineData("AWS_DEFAULT_REGION=us-west-2", "us-west-2")]
    [InlineData("AWS_REGION=auto", "auto")]
    public async Task The_profile_and_variables_supply_the_region_and_endpoint(string variable, string region)
    {
        _sandbox.Write("credentials", GetProfile("default"));
        _sandbox.Write("config", $"""
            [default]
            region = eu-north-1
            services = local
            [services local]
            s3 =
              endpoint_url = {_store.Address}/base
            """);

        await _sandbox.CheckAsync("g=s3://shop/{+key}", variable);

        ScriptedAws.Request request = _store.Requests.ShouldHaveSingleItem();
        (request.Target, request.Signer).ShouldBe(("/base/shop/0", $"key-default {region}/s3"));
    }

    [Theory]
    [InlineData("token", "(InvalidIdentityToken)")]
    [InlineData("missing", "token file")]
    public async Task A_failed_web_identity_is_explained_without_its_token(string file, string cause)
    {
        const string Error = "<Error><Code>InvalidIdentityToken</Code><Message>4711-x</Message></Error>";
        await using var sts = new ScriptedAws(_sandbox, _ => new(400, $"<ErrorResponse>{Error}</ErrorResponse>"));
        _sandbox.Write("token", "4711-x");

        string output = await _sandbox.CheckAsync(
            Groups, ["AWS_MAX_ATTEMPTS=1", .. GetWebIdentity(sts, Path.Combine(_sandbox.Folder, file))]);

        output.ShouldContain(cause);
        output.ShouldNotContain("4711-x");
    }

    [Fact]
    public async Task Groups_share_one_request_to_a_silent_STS_and_name_it_before_their_loads_time_out()
    {
        await using var sts = new ScriptedAws(_sandbox, _ => null);

        string output = await _sandbox.CheckAsync(
            $"{Groups}, other=s3://shop/{{+key}};endpoint={_store.Address}",
            GetWebIdentity(sts, _sandbox.Write("token", "first")));

        output.Split('\n').Count(line => line.Contains("STS", StringComparison.Ordinal)).ShouldBe(2, output);
        sts.Requests.ShouldHaveSingleItem();
    }

    [Theory]
    [InlineData("AWS_PROFILE=typo", "", "AWS_PROFILE")]
    [InlineData("AWS_OTHER=", "[default]\naws_secret_access_key 4711-x\n", "credentials, but one is invalid")]
    [InlineData("AWS_ENDPOINT_URL=https://jay:4711-x@store", "", "invalid Endpoint")]
    public async Task A_mistake_in_the_AWS_settings_is_named_but_not_quoted(string variable, string file, string cause)
    {
        _sandbox.Write("credentials", file);

        string output = await _sandbox.CheckAsync("g=s3://shop/{+key}", variable);

        output.ShouldContain(cause);
        output.ShouldNotContain("4711-x");
    }

    private static string GetProfile(string name) =>
        $"[{name}]\naws_access_key_id = key-{name}\naws_secret_access_key = secret\n";

    private static string[] GetWebIdentity(ScriptedAws sts, string file) =>
        [$"AWS_WEB_IDENTITY_TOKEN_FILE={file}", $"AWS_ROLE_ARN={Role}cache", $"AWS_ENDPOINT_URL_STS={sts.Address}"];

    private static async Task<string> GetAsync(RestClient client, string key) =>
        (await client.SendAsync($"GET /v1/groups/g/keys/{key}")).Text;

    private async Task<ServerNode> StartAsync(params string[] variables)
    {
        ServerNode node = _sandbox.CreateNode("node1", variables);
        await node.StartAsync("--memory", "64MB", "--groups", Groups);
        return node;
    }
}
