using Pinyon.Server.Api;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Rest;

/// <summary>Tests that the REST API answers bad requests with problem details, and that they change nothing.</summary>
public sealed class RestErrorTests(RestServer server) : IClassFixture<RestServer>
{
    private const string Key = RestServer.Group + "/keys/k";

    private readonly RestClient _client = server.Client;

    [Theory]
    [InlineData("PUT /keys/k?ttl=60", null, "with a unit")]
    [InlineData("PUT /keys/k?ttl=0s", null, "above 0")]
    [InlineData("PUT /keys/k?ttl=-00:00:01", null, "above 0")]
    [InlineData("PUT /keys/k?idle=99999999999999999999d", null, "idle")]
    [InlineData("PUT /keys/k?ttl=1s&ttl=2s", null, "only once")]
    [InlineData("PUT /keys/k?TTL=1s", null, "takes ttl, idle, tag")]
    [InlineData("PUT /keys/k?tag=", null, "A tag must")]
    [InlineData("PUT /keys/k?tag=%00expired", null, "reserved")]
    [InlineData("POST /invalidate?tag=%00expired", null, "reserved")]
    [InlineData("PUT /keys/k?tag=%FF", null, "not UTF-8")]
    [InlineData("PUT /keys/k?tag=%", null, "hexadecimal")]
    [InlineData("PUT /keys/k?flags=4294967296", null, "flags")]
    [InlineData("PUT /keys/k", "Content-Range: bytes 0-0/9", "whole value")]
    [InlineData("PUT /keys/k", "Pinyon-Lease: mine", "lease token")]
    [InlineData("PUT /keys/k", "Pinyon-Lease:", "lease token")]
    [InlineData("PUT /keys/", null, "key is empty")]
    [InlineData("GET /keys/", null, "key is empty")]
    [InlineData("DELETE /keys/", null, "key is empty")]
    [InlineData("DELETE /keys/k", "Pinyon-Lease: mine", "does not support")]
    [InlineData("DELETE /leases/k", null, "lease token")]
    [InlineData("GET /keys/100%", null, "hexadecimal")]
    [InlineData("GET /keys/k?keyEncoding=hex", null, "base64url")]
    [InlineData("GET /keys/a/b?keyEncoding=base64url", null, "base64url")]
    [InlineData("GET /keys/k?load=maybe", null, "true or false")]
    [InlineData("GET /keys/k?lease=1h", null, "100ms")]
    [InlineData("GET /keys/k", "Range: bytes=5-2", "Range")]
    [InlineData("GET /keys/k", "Range: bytes=-", "Range")]
    [InlineData("GET /keys/k", "Range: 0-1", "Range")]
    [InlineData("PATCH /keys/k", null, "Nothing would change")]
    [InlineData("PATCH /keys/k?ttl=never", null, "or none")]
    [InlineData("PATCH /keys/k?idle=0", null, "or none")]
    [InlineData("POST /increment/k?by=1.5", null, "whole number")]
    [InlineData("POST /increment/k", "If-Match: *", "does not support")]
    [InlineData("GET /keys?cursor=zz", null, "cursor")]
    [InlineData("GET /entries?count=0", null, "count")]
    [InlineData("GET /keys?count=10001", null, "count")]
    [InlineData("GET /keys?prefix=a&match=b", null, "not both")]
    [InlineData("POST /invalidate", null, "either a tag or a prefix")]
    [InlineData("POST /invalidate?tag=a&prefix=k", null, "either a tag or a prefix")]
    [InlineData("POST /invalidate?prefix=", null, "clear the group")]
    [InlineData("POST /clear?prefix=a", null, "takes none")]
    public async Task A_malformed_argument_gets_an_explanation_and_changes_nothing(
        string request, string? header, string detail)
    {
        string tag = (await _client.SendAsync($"PUT {Key}", "1")).ETag;
        string? body = request.StartsWith("PUT", StringComparison.Ordinal) ? "2" : null;

        RestReply reply = await _client.SendAsync(
            request.Replace(" ", $" {RestServer.Group}"), body, header is null ? [] : [header]);

        reply.ShouldBeProblem(400, "invalid_argument").ShouldContain(detail);
        (await _client.SendAsync($"GET {Key}")).ETag.ShouldBe(tag);
    }

    [Fact]
    public async Task A_body_sent_to_an_operation_that_takes_none_is_refused()
    {
        await _client.SendAsync($"PUT {Key}", "1");

        (await _client.SendAsync($"POST {RestServer.Group}/clear", "prefix=a"))
            .ShouldBeProblem(400, "invalid_argument");

        (await _client.SendAsync($"GET {Key}")).ShouldHaveStatus(200);
    }

    [Fact]
    public async Task An_unknown_path_or_group_or_method_each_has_its_own_error_code()
    {
        (await _client.SendAsync("GET /v1/")).ShouldBeProblem(404, "path_not_found");
        (await _client.SendAsync($"GET {RestServer.Group}/keysx")).ShouldBeProblem(404, "path_not_found");
        (await _client.SendAsync("GET /v1/groups/nope/keys/k")).ShouldBeProblem(404, "group_not_found");
        (await _client.SendAsync("GET /v1/groups/%64efault/keys")).ShouldHaveStatus(200);
        (await _client.SendAsync($"DELETE {RestServer.Group}/keys")).Headers["Allow"].ShouldBe("GET, HEAD");

        RestReply reply = await _client.SendAsync($"POST {Key}");
        reply.ShouldBeProblem(405, "method_not_allowed");
        reply.Headers["Allow"].ShouldBe("GET, HEAD, PUT, DELETE, PATCH");
    }

    [Fact]
    public async Task Errors_from_the_shared_HTTP_layer_also_use_problem_details()
    {
        (await _client.SendAsync($"GET {Key}", null, "Host: evil.test")).ShouldBeProblem(403, "permission_denied");
        (await _client.SendAsync($"PUT {Key}", "x", "Content-Encoding: gzip"))
            .ShouldBeProblem(415, "unsupported_media_type");
        (await _client.SendAsync($"GET {Key}?{new string('&', 1_000)}")).ShouldBeProblem(413, "too_large");
    }

    [Fact]
    public void The_REST_reference_page_matches_the_error_table()
    {
        string rows = string.Concat(ApiError.All.Select(error =>
            $"| `{error.Code}` | {error.Status} | {(error.IsRetryable ? "yes" : "no")} | {error.Message} |\n"));

        GeneratedPage.TableShouldBeCurrent(
            "server/http-reference.md",
            "ApiError.cs",
            $"| Code | Status | Retryable | Typical detail |\n|---|---|---|---|\n{rows}");
    }
}
