using System.Text;
using Pinyon.Server.Tests.Rest;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Http;

/// <summary>What the HTTP APIs acknowledge can be read back unchanged, however the client saved its request.</summary>
public sealed class CompatibilityInputTests(RestServer server) : IClassFixture<RestServer>
{
    private const string ByteOrderMark = "\uFEFF";

    private RestClient Client => server.Client;

    [Theory]
    [InlineData("metrics")]
    [InlineData("healthz")]
    [InlineData("api")]
    [InlineData("sdcs")]
    [InlineData("sdcs/x")]
    [InlineData("v1/groups")]
    [InlineData("cache/松")]
    public async Task SDCS_stores_a_key_that_is_an_endpoint_only_under_its_prefix(string key)
    {
        string body = $$"""{"beside {{key}}": 1, "{{key}}": 2}""";
        string path = Uri.EscapeDataString(key).Replace("%2F", "/", StringComparison.Ordinal);

        RestReply refusal = await Client.SendAsync("POST /", body);

        refusal.ShouldHaveStatus(400).Text.ShouldContain("Key 2 is reserved");
        refusal.Text.ShouldContain("/sdcs/");
        (await Client.SendAsync($"GET /beside%20{path}")).ShouldHaveStatus(404);
        (await Client.SendAsync("POST /sdcs/", body)).ShouldHaveStatus(200);
        (await Client.SendAsync($"GET /sdcs/{path}")).Text.ShouldBe($$"""{"{{key}}": 2}""");
    }

    [Theory]
    [InlineData("Metrics")]
    [InlineData("metrics/x")]
    [InlineData("metrics?x")]
    [InlineData("v1")]
    public async Task SDCS_stores_a_key_that_only_resembles_an_endpoint(string key)
    {
        string body = $$"""{"{{key}}": 2}""";

        (await Client.SendAsync("POST /", body)).ShouldHaveStatus(200);

        (await Client.SendAsync($"GET /{key.Replace("?", "%3F", StringComparison.Ordinal)}")).Text.ShouldBe(body);
    }

    [Theory]
    [InlineData(3)]
    [InlineData(200_000)]
    [InlineData(300_000)]
    public async Task SDCS_refuses_to_return_a_binary_value_and_names_the_route_that_does(int length)
    {
        byte[] value = new byte[length];
        value[1] = 0xFF;
        (await Client.SendBytesAsync($"PUT {RestServer.Group}/keys/binary{length}", value)).ShouldHaveStatus(204);

        RestReply reply = await Client.SendAsync($"GET /binary{length}");

        reply.ShouldHaveStatus(409).Text.ShouldStartWith("The value");
        reply.Text.ShouldContain("/v1/groups/");
    }

    [Fact]
    public async Task SDCS_breaks_off_a_large_value_that_turns_out_to_be_binary()
    {
        byte[] value = [.. Enumerable.Repeat((byte)'x', 300_000), 0xE2];
        (await Client.SendBytesAsync($"PUT {RestServer.Group}/keys/late", value)).ShouldHaveStatus(204);

        await Should.ThrowAsync<HttpRequestException>(Client.SendAsync("GET /late"));
    }

    [Theory]
    [InlineData("/", """{"bom1": [1]}""", "/bom1", """{"bom1": [1]}""")]
    [InlineData("/documents", """{"key": "bom2"}""", "/documents?key=bom2", "{\"key\": \"bom2\"}\n")]
    [InlineData(
        $"{RestServer.Group}/batch/set", """{"entries": [{"key": "bom3", "value": "aGk="}]}""",
        $"{RestServer.Group}/keys/bom3", "hi")]
    public async Task A_JSON_body_with_a_byte_order_mark_is_stored_without_it(
        string path, string json, string readPath, string expected)
    {
        (await Client.SendAsync($"POST {path}", $"{ByteOrderMark}{json}\r\n")).ShouldHaveStatus(200);

        (await Client.SendAsync($"GET {readPath}")).Body.ShouldBe(Encoding.UTF8.GetBytes(expected));
    }

    [Theory]
    [InlineData("get", "found")]
    [InlineData("delete", "deleted")]
    public async Task A_list_of_keys_may_have_a_byte_order_mark(string operation, string field)
    {
        await Client.SendAsync($"PUT {RestServer.Group}/keys/{field}", $"{ByteOrderMark}v");
        (await Client.SendAsync($"GET {RestServer.Group}/keys/{field}")).Body.Length.ShouldBe(4, "a value keeps it");

        RestReply reply = await Client.SendAsync(
            $"POST {RestServer.Group}/batch/{operation}", $$"""{{ByteOrderMark}}{"keys": ["{{field}}"]}""");

        reply.ShouldHaveStatus(200).Json.GetProperty("results")[0].GetProperty(field).GetBoolean().ShouldBeTrue();
    }

    [Theory]
    [InlineData("/")]
    [InlineData("/documents")]
    [InlineData($"{RestServer.Group}/batch/get")]
    public async Task The_error_for_a_JSON_body_in_UTF16_names_the_encoding(string path)
    {
        byte[] body = Encoding.Unicode.GetBytes($$"""{{ByteOrderMark}}{"keys": ["a"]}""");

        (await Client.SendBytesAsync($"POST {path}", body)).ShouldHaveStatus(400).Text.ShouldContain("not UTF-8");
    }

    [Fact]
    public async Task An_error_message_escapes_direction_overrides()
    {
        RestReply reply = await Client.SendAsync("GET /api?key=a%E2%80%AEb");

        reply.ShouldHaveStatus(404).Text.ShouldBe("a\\xe2\\x80\\xaeb not exist\n");
    }

    [Fact]
    public async Task REST_serves_the_empty_key_only_in_base64()
    {
        const string Group = "/v1/groups/other";
        const string Key = $"{Group}/keys/?keyEncoding=base64url";

        (await Client.SendAsync($"PUT {Key}&tag=t", "v")).ShouldHaveStatus(204);

        (await Client.SendAsync($"GET {Key}")).Text.ShouldBe("v");
        (await Client.SendAsync($"GET {Group}/keys/")).ShouldHaveStatus(400);
        (await Client.SendAsync($"GET {Group}/entries?collections=true")).Text
            .ShouldMatch("""\{"keyBase64":"",.*"value":"dg==".*"tags":\["t"\]""");
        (await Client.SendAsync($"GET {Group}/entries?collections=true&prefix=a")).Text.ShouldNotContain("keyBase64");
        (await Client.SendAsync($"POST {Group}/batch/get", """{"keysBase64": [""]}""")).Text.ShouldContain("dg==");
        (await Client.SendAsync($"DELETE {Key}")).ShouldHaveStatus(204);
        (await Client.SendAsync($"POST {Group}/increment/?keyEncoding=base64url")).ShouldHaveStatus(200);
        (await Client.SendAsync($"DELETE {Key}")).ShouldHaveStatus(204);
        string lease = (await Client.SendAsync($"GET {Key}&lease=10s")).ShouldHaveStatus(404).Headers["Pinyon-Lease"];
        (await Client.SendAsync($"PUT {Key}", "v", $"Pinyon-Lease: {lease}")).ShouldHaveStatus(204);
    }
}
