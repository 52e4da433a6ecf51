using System.Globalization;
using System.Net.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.Server.Http.Limits;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Rest;

/// <summary>Tests the REST operations on one key.</summary>
public sealed class RestKeyTests(RestServer server) : IClassFixture<RestServer>
{
    private const string Keys = RestServer.Group + "/keys/";

    private readonly RestClient _client = server.Client;
    private readonly string _name = Guid.NewGuid().ToString("N");

    private string Key => Keys + _name;

    [Fact]
    public async Task GET_returns_a_stored_value_with_its_content_type_and_ETag_and_TTL()
    {
        RestReply put = await _client.SendAsync($"PUT {Key}?ttl=7d", "a,b", "Content-Type: text/csv; header=absent");

        foreach (string request in new[] { $"GET {Key}", $"GET {Key}?load=false", $"HEAD {Key}" })
        {
            RestReply reply = (await _client.SendAsync(request)).ShouldHaveStatus(200);
            reply.Text.ShouldBe(request.StartsWith('H') ? "" : "a,b");
            reply.Headers["Content-Length"].ShouldBe("3");
            reply.Headers["Content-Type"].ShouldBe("text/csv; header=absent");
            reply.ETag.ShouldBe(put.ShouldHaveStatus(204).ETag);
            TimeToLive(reply).ShouldBeInRange(TimeSpan.FromDays(6.9), TimeSpan.FromDays(7));
        }
    }

    [Theory]
    [InlineData(64 << 10)]
    [InlineData((64 << 10) + 1)]
    [InlineData(256 << 10)]
    [InlineData((256 << 10) + 1)]
    [InlineData(700_001)]
    public async Task Every_API_returns_a_value_around_the_limit_of_one_write_intact(int length)
    {
        string text = new Random(length).GetString("abcdefghijklm\"\\\n\u0001", length);
        await _client.SendAsync($"PUT {Key}", text, "Content-Type: text/plain");

        (await _client.SendAsync($"GET {Key}")).Text.ShouldBe(text);
        (await _client.SendAsync($"GET {Key}", null, "Range: bytes=3-")).Text.ShouldBe(text[3..]);
        (await _client.SendAsync($"GET /cache/default/{_name}")).Text.ShouldBe(text);
        (await _client.SendAsync($"GET /documents?key={_name}")).Text.ShouldBe(text + "\n");
        (await _client.SendAsync($"GET /sdcs/{_name}")).Json.GetProperty(_name).GetString().ShouldBe(text);
    }

    [Fact]
    public async Task An_entry_can_have_16_tags_but_not_17()
    {
        string tags = string.Join('&', Enumerable.Range(1, 16).Select(i => $"tag={_name}-{i}"));

        (await _client.SendAsync($"PUT {Key}?{tags}", "16")).ShouldHaveStatus(204);
        RestReply refused = await _client.SendAsync($"PUT {Key}?{tags}&tag=more", "17");

        refused.ShouldHaveStatus(400).Text.ShouldContain("at most 16 tags");
        (await _client.SendAsync($"GET {Key}")).Text.ShouldBe("16");
        await _client.SendAsync($"POST {RestServer.Group}/invalidate?tag={_name}-16");
        (await _client.SendAsync($"GET {Key}")).ShouldHaveStatus(404);
    }

    [Fact]
    public async Task DELETE_removes_the_entry_and_a_second_DELETE_gets_status_404()
    {
        await _client.SendAsync($"PUT {Key}", "");
        (await _client.SendAsync($"GET {Key}")).ShouldHaveStatus(200).Body.ShouldBeEmpty();

        (await _client.SendAsync($"DELETE {Key}")).ShouldHaveStatus(204);

        (await _client.SendAsync($"DELETE {Key}")).ShouldBeProblem(404, "key_not_found");
        (await _client.SendAsync($"GET {Key}")).ShouldBeProblem(404, "key_not_found");
        (await _client.SendAsync($"PATCH {Key}?ttl=1s")).ShouldBeProblem(404, "key_not_found");
    }

    [Theory]
    [InlineData("a/b//c/", "a%2Fb%2f%2Fc%2F", "YS9iLy9jLw")]
    [InlineData("../../../healthz", "..%2F..%2F..%2Fhealthz", "Li4vLi4vLi4vaGVhbHRoeg")]
    [InlineData("..", "%2E%2E", "Li4")]
    [InlineData("100%25+x", "100%25%2Bx", "MTAwJSt4")]
    [InlineData("%E6%9D%BE", "%e6%9d%be", "5p2-")]
    [InlineData("%FF%FE", "%ff%fe", "__4")]
    public async Task Different_encodings_of_a_key_address_the_same_entry(
        string written, string escaped, string base64Url)
    {
        (await _client.SendAsync($"PUT {Keys}{written}", _name)).ShouldHaveStatus(204);

        (await _client.SendAsync($"GET {Keys}{escaped}")).Text.ShouldBe(_name);
        (await _client.SendAsync($"GET {Keys}{base64Url}?keyEncoding=base64url")).Text.ShouldBe(_name);
    }

    [Fact]
    public async Task A_key_over_the_length_limit_gets_status_413()
    {
        (await _client.SendAsync($"PUT {Keys}{new string('k', 65_535)}", "x")).ShouldHaveStatus(204);
        (await _client.SendAsync($"PUT {Keys}{new string('k', 65_536)}", "x")).ShouldBeProblem(413, "too_large");
    }

    [Fact]
    public async Task GET_loads_a_missing_key_from_the_origin_unless_load_is_false()
    {
        const string key = "/v1/groups/files/keys/a.txt";

        (await _client.SendAsync($"GET {key}?load=false")).ShouldBeProblem(404, "key_not_found");
        (await _client.SendAsync($"GET {key}")).Text.ShouldBe("from the origin");
        (await _client.SendAsync($"GET {key}?load=False")).Text.ShouldBe("from the origin");
    }

    [Theory]
    [InlineData("If-Match: TAG", 200, 204)]
    [InlineData("If-Match: *", 200, 204)]
    [InlineData("If-Match: \"1\", TAG", 200, 204)]
    [InlineData("If-Match: \"1\"", 412, 412)]
    [InlineData("If-Match: \"0\"", 412, 412)]
    [InlineData("If-Match: \"abc\", \"\"", 412, 412)]
    [InlineData("If-Match: W/TAG", 412, 412)]
    [InlineData("If-None-Match: TAG", 304, 412)]
    [InlineData("If-None-Match: \"1\", W/TAG", 304, 412)]
    [InlineData("If-None-Match: *", 304, 412)]
    [InlineData("If-None-Match: \"1\"", 200, 204)]
    [InlineData("If-Match: 17", 400, 400)]
    [InlineData("If-Match:", 400, 400)]
    [InlineData("If-Match: *, TAG", 400, 400)]
    [InlineData("If-None-Match: \"1", 400, 400)]
    public async Task Conditional_requests_on_an_existing_key_follow_RFC_9110(
        string header, int readStatus, int writeStatus)
    {
        (string Request, string? Body, int Status)[] cases =
        [
            ($"GET {Key}", null, readStatus), ($"HEAD {Key}", null, readStatus), ($"PUT {Key}", "new", writeStatus),
            ($"PATCH {Key}?ttl=1h", null, writeStatus), ($"DELETE {Key}", null, writeStatus),
        ];
        foreach ((string request, string? body, int status) in cases)
        {
            string tag = (await _client.SendAsync($"PUT {Key}", "old")).ETag;

            (await _client.SendAsync(request, body, header.Replace("TAG", tag))).Status.ShouldBe(status, request);

            RestReply afterwards = await _client.SendAsync($"GET {Key}", null, $"If-None-Match: {tag}");
            (afterwards.Status == 304).ShouldBe(status != 204, request);
        }
    }

    [Theory]
    [InlineData("If-None-Match: *", 204)]
    [InlineData("If-None-Match: \"1\"", 204)]
    [InlineData("If-Match: *", 412)]
    [InlineData("If-Match: \"0\"", 412)]
    [InlineData("If-Match: \"1\", \"2\"", 412)]
    public async Task A_conditional_PUT_on_a_missing_key_follows_RFC_9110(string header, int status)
    {
        (await _client.SendAsync($"PUT {Key}", "new", header)).ShouldHaveStatus(status);

        (await _client.SendAsync($"GET {Key}")).ShouldHaveStatus(status == 204 ? 200 : 404);
    }

    [Theory]
    [InlineData(1_000)]
    [InlineData(300_000)]
    public async Task A_range_request_returns_the_requested_bytes_of_a_small_or_large_value(int length)
    {
        byte[] value = new byte[length];
        new Random(length).NextBytes(value);
        string tag = (await _client.SendBytesAsync($"PUT {Key}", value)).ETag;
        (string Header, Range Expected)[] ranges =
        [
            ("0-0", ..1), ("100-199", 100..200), ("10-", 10..), ("-500", ^500..), ("-99999999999", ..),
            ($"1-{length - 2}", 1..^1), ("999-99999999999", 999..),
        ];

        foreach ((string header, Range expected) in ranges)
        {
            RestReply reply = await _client.SendAsync($"GET {Key}", null, $"Range: bytes={header}", $"If-Range: {tag}");

            (int first, int count) = expected.GetOffsetAndLength(length);
            reply.ShouldHaveStatus(206);
            reply.Headers["Content-Range"].ShouldBe($"bytes {first}-{first + count - 1}/{length}");
            reply.Body.SequenceEqual(value[expected]).ShouldBeTrue(header);
        }

        string[][] ignored =
        [
            [], ["Range: bytes=0-1,5-6"], ["Range: lines=1-2"], ["Range: bytes=5-6", "If-Range: \"1\""],
            ["Range: bytes=5-6", $"If-Range: W/{tag}"], ["Range: bytes=5-6", "If-Range: Sat, 01 Jan 2000 00:00:00 GMT"],
        ];
        foreach (string[] headers in ignored)
        {
            RestReply reply = await _client.SendAsync($"GET {Key}", null, headers);
            reply.ShouldHaveStatus(200).Body.SequenceEqual(value).ShouldBeTrue();
        }

        foreach (string header in new[] { $"{length}-", "99999999999-", "-0" })
        {
            RestReply reply = await _client.SendAsync($"GET {Key}", null, $"Range: bytes={header}");
            reply.ShouldBeProblem(416, "range_not_satisfiable");
            reply.Headers["Content-Range"].ShouldBe($"bytes */{length}");
        }

        (await _client.SendAsync($"HEAD {Key}")).Headers["Content-Length"].ShouldBe($"{length}");
    }

    [Fact]
    public async Task PATCH_changes_the_time_to_live_and_the_time_to_idle_independently()
    {
        await _client.SendAsync($"PUT {Key}?ttl=1h&idle=1h", "x");

        RestReply patch = (await _client.SendAsync($"PATCH {Key}?idle=5m")).ShouldHaveStatus(204);
        RestReply reply = await _client.SendAsync($"GET {Key}");
        reply.ETag.ShouldBe(patch.ETag);
        TimeToLive(reply).ShouldBeGreaterThan(TimeSpan.FromMinutes(55));

        (await _client.SendAsync($"PATCH {Key}?ttl=none")).ShouldHaveStatus(204);
        (await _client.SendAsync($"GET {Key}")).Headers.ContainsKey("Pinyon-TTL-Ms").ShouldBeFalse();
        (await _client.SendAsync($"GET {RestServer.Group}/entries?count=10000&prefix={_name}")).Text
            .ShouldContain("\"idleMs\":300000");
    }

    [Fact]
    public async Task GET_and_increment_on_a_hash_fail_with_a_wrong_type_error()
    {
        await server.App.Services.GetRequiredService<PinyonNode>().GetGroup("default").SetHashAsync(_name);

        (await _client.SendAsync($"GET {Key}")).ShouldBeProblem(409, "wrong_type");
        (await _client.SendAsync($"POST {RestServer.Group}/increment/{_name}")).ShouldBeProblem(409, "wrong_type");
        (await _client.SendAsync($"DELETE {Key}")).ShouldHaveStatus(204);
    }

    [Fact]
    public async Task Increment_adds_to_a_number_and_rejects_overflow_and_text()
    {
        string increment = $"POST {RestServer.Group}/increment/{_name}";

        (await _client.SendAsync($"{increment}?ttl=1h")).Text.ShouldBe("{\"value\":1}\n");
        (await _client.SendAsync($"{increment}?by=-8")).Text.ShouldBe("{\"value\":-7}\n");
        (await _client.SendAsync($"{increment}?by={long.MinValue}")).ShouldBeProblem(409, "overflow");
        TimeToLive(await _client.SendAsync($"GET {Key}")).ShouldBeGreaterThan(TimeSpan.FromMinutes(55));
        await _client.SendAsync($"PUT {Key}", "seven");
        (await _client.SendAsync(increment)).ShouldBeProblem(409, "not_a_number");
    }

    [Fact]
    public async Task Explain_reports_the_owner_and_version_of_a_stored_key()
    {
        string tag = (await _client.SendAsync($"PUT {Key}", "x")).ETag;

        RestReply reply = await _client.SendAsync($"GET {RestServer.Group}/explain/{_name}");

        reply.Json.GetProperty("owner").GetString().ShouldBe("host7");
        reply.Json.GetProperty("version").GetRawText().ShouldBe(tag);
    }

    [Fact]
    public async Task Browsers_are_prevented_from_executing_a_stored_script()
    {
        await _client.SendAsync($"PUT {Key}", "alert(1)", "Content-Type: text/javascript");

        foreach (string request in new[] { $"GET {Key}", $"GET {Key}?load=false" })
        {
            RestReply reply = await _client.SendAsync(request);
            reply.Headers["Content-Security-Policy"].ShouldStartWith("sandbox;");
            reply.Headers["X-Content-Type-Options"].ShouldBe("nosniff");
            string[] refused = ["Sec-Fetch-Dest: script", "Service-Worker: script", "Sec-Fetch-Site: cross-site"];
            foreach (string header in refused)
            {
                (await _client.SendAsync(request, null, header, "Sec-Fetch-Mode: navigate"))
                    .ShouldBeProblem(403, "permission_denied");
            }
        }
    }

    [Fact]
    public async Task Values_written_through_REST_stay_valid_JSON_in_the_compatibility_API()
    {
        await _client.SendAsync("POST /", $$"""{"{{_name}}": [1]}""");
        (await _client.SendAsync($"GET {Key}")).Headers["Content-Type"].ShouldBe("application/json");
        (await _client.SendAsync($"PUT {Key}?flags=1", "[1], \"x\": 2")).ShouldBeProblem(400, "invalid_argument");

        (string Query, string Expected)[] cases = [("flags=1", "[2]"), ("flags=3", "\"[2]\""), ("", "\"[2]\"")];
        foreach ((string query, string expected) in cases)
        {
            await _client.SendAsync($"PUT {Key}?{query}", "[2]", "Content-Type: application/json");
            (await _client.SendAsync($"GET /{_name}")).Json.GetProperty(_name).GetRawText().ShouldBe(expected);
        }
    }

    [Fact]
    public async Task A_chunked_upload_after_100_Continue_is_stored()
    {
        await using NetworkStream connection = await server.ConnectAsync(
            $"PUT {Key} HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\nTransfer-Encoding: chunked\r\n\r\n");
        (await RestServer.ReceiveAsync(connection)).ShouldStartWith("HTTP/1.1 100");

        await connection.WriteAsync(
            "2\r\nab\r\n1\r\nc\r\n0\r\n\r\n"u8.ToArray(), TestContext.Current.CancellationToken);

        (await RestServer.ReceiveAsync(connection)).ShouldStartWith("HTTP/1.1 204");
        (await _client.SendAsync($"GET {Key}")).Text.ShouldBe("abc");
    }

    [Theory]
    [InlineData("Content-Length: 100000\r\n\r\nnew")]
    [InlineData("Transfer-Encoding: chunked\r\n\r\n3\r\nnew\r\n")]
    public async Task An_interrupted_upload_keeps_the_old_value_and_frees_its_memory(string rest)
    {
        await _client.SendAsync($"PUT {Key}", "old");
        await using NetworkStream connection =
            await server.ConnectAsync($"PUT {Key} HTTP/1.1\r\nHost: localhost\r\n{rest}");
        var bodies = server.App.Services.GetRequiredService<RequestBodyReader>();
        await Wait.UntilAsync(() => bodies.ReservedBytes > 0);

        connection.Socket.Shutdown(SocketShutdown.Send);

        await Wait.UntilAsync(() => bodies.ReservedBytes == 0);
        (await _client.SendAsync($"GET {Key}")).Text.ShouldBe("old");
    }

    [Fact]
    public async Task An_oversized_upload_is_refused_before_its_body_is_sent()
    {
        await using NetworkStream connection = await server.ConnectAsync(
            $"PUT {Key} HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\n"
                + $"Content-Length: {RestServer.MaxBodyBytes + 1}\r\n\r\n");

        (await RestServer.ReceiveAsync(connection)).ShouldContain("\"code\":\"too_large\"");
    }

    private static TimeSpan TimeToLive(RestReply reply) =>
        TimeSpan.FromMilliseconds(long.Parse(reply.Headers["Pinyon-TTL-Ms"], CultureInfo.InvariantCulture));
}
