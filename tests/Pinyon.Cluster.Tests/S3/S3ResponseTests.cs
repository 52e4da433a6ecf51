using System.Text.RegularExpressions;
using Pinyon.TestKit;
using Pinyon.TestKit.Hosts;

namespace Pinyon.Cluster.Tests.S3;

/// <summary>The errors and redirects of Amazon S3, and a reload of the configuration.</summary>
[Trait("Program", "native")]
public sealed class S3ResponseTests : IDisposable
{
    private const string OtherRegion = "x-amz-bucket-region: eu-west-3";

    private static readonly string[] Keys =
        ["AWS_ACCESS_KEY_ID=key", "AWS_SECRET_ACCESS_KEY=secret", "AWS_SESSION_TOKEN=4711-x"];

    private readonly AwsSandbox _sandbox = new();

    public void Dispose() => _sandbox.Dispose();

    [Fact]
    public async Task Each_error_says_what_to_do_and_only_a_denied_key_can_count_as_missing()
    {
        (string Code, int Status, string Advice)[] errors =
        [
            ("PermanentRedirect", 301, "Set region=eu-west-3."),
            ("AuthorizationHeaderMalformed", 400, "Set region=eu-west-3."),
            ("IllegalLocationConstraintException", 400, "Correct region or endpoint."),
            ("RequestTimeTooSkewed", 403, "Synchronize the clocks"),
            ("ExpiredToken", 400, "credentials (ExpiredToken)"),
            ("AccessDenied", 403, "s3:ListBucket"),
        ];
        await using var store = new ScriptedAws(_sandbox, request =>
        {
            (string code, int status, string advice) = errors.Single(error => request.Target == $"/shop/{error.Code}");
            string body = $"<Error><Code>{code}</Code><Token-0>4711-x</Token-0></Error>";
            return new(status, body, advice.StartsWith("Set region", StringComparison.Ordinal) ? OtherRegion : null);
        });
        IEnumerable<string> groups =
            from error in errors
            let origin = $"s3://shop/{{+key}};endpoint={store.Address};check-key={error.Code}"
            select $"{error.Code}={origin}, lenient{error.Code}={origin};not-found-statuses=403";

        string output = await _sandbox.CheckAsync(string.Join(", ", groups), Keys);

        output.ShouldNotContain("4711-x");
        foreach ((string code, int status, string advice) in errors)
        {
            output.ShouldMatch($"FAILED  {code}: The origin responded with {status} .*{Regex.Escape(advice)}");
            output.ShouldContain($"{(code is "AccessDenied" ? "ok" : "FAILED"),-8}lenient{code}:");
        }
    }

    [Fact]
    public async Task A_redirect_is_signed_only_within_the_prefix()
    {
        await using var other = new ScriptedAws(_sandbox, _ => new(200, "value"));
        await using var store = new ScriptedAws(_sandbox, request => request.Target switch
        {
            "/shop/files/0" => new(307, "", "Location: /shop/files/moved"),
            "/shop/files/moved" => new(301, "", "Location: /shop/outside"),
            _ => new(307, "", $"Location: {other.Address}/shop/files/0"),
        });

        string output = await _sandbox.CheckAsync(
            $"g=s3://shop/files/{{+key}};endpoint={store.Address};redirect-targets={other.Address}/", Keys);

        output.ShouldContain("The key '0' has 5 bytes.");
        store.Requests.Select(request => request.Signer).ShouldBe(["key us-east-1/s3", "key us-east-1/s3", "unsigned"]);
        other.Requests.ShouldHaveSingleItem().Headers.AllKeys
            .ShouldBe(["Host", "User-Agent", "Accept-Encoding"], ignoreOrder: true);
    }

    [Fact]
    public async Task A_reload_changes_the_region_and_the_bucket()
    {
        await using var store = new ScriptedAws(_sandbox, request => new(200, $"{request.Target} {request.Signer}"));
        await using ServerNode node = _sandbox.CreateNode("node1", [.. Keys, $"AWS_ENDPOINT_URL_S3={store.Address}"]);
        await node.StartAsync("--memory", "64MB", "--config", Configure("old", "eu-west-1"));
        using var client = new RestClient(node.Http, node.Host);
        (await GetAsync()).ShouldBe("/old/a key eu-west-1/s3");

        Configure("new", "eu-west-2");

        await Wait.UntilAsync(async () => await GetAsync() is "/new/a key eu-west-2/s3");

        async Task<string> GetAsync() => (await client.SendAsync("GET /v1/groups/g/keys/a")).Text;

        string Configure(string bucket, string region) => _sandbox.Write("cache.json", $$"""
            {"Groups": {"g": {"From": "s3://{{bucket}}/{+key}", "Region": "{{region}}", "TimeToLive": "1h"} } }
            """);
    }
}
