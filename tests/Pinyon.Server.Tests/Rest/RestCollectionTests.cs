using System.Text.Json;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Rest;

/// <summary>Tests the import and export of Redis collections, on a server without a Redis port.</summary>
public sealed class RestCollectionTests(RestServer server) : IClassFixture<RestServer>, IAsyncLifetime
{
    private const string Group = RestServer.Group;
    private const string Key = Group + "/keys/k";
    private const string One = "000000000000F03F";
    private const string MinusInfinity = "000000000000F0FF";

    private readonly RestClient _client = server.Client;

    public async ValueTask InitializeAsync() => (await _client.SendAsync($"PUT {Key}", "old")).ShouldHaveStatus(204);

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;

    [Theory]
    [InlineData("hash", "02 0162 0200FF 00 00", null)]
    [InlineData("set", "02 0162 00", null)]
    [InlineData("list", "03 0162 00 0162", null)]
    [InlineData("zset", $"02 0161 {One} 0162 {MinusInfinity}", $"02 0162 {MinusInfinity} 0161 {One}")]
    public async Task PUT_of_a_collection_replaces_the_key_and_GET_exports_the_items(
        string type, string items, string? sorted)
    {
        string put = $"PUT {Key}?type={type}&ttl=1h&tag=t";
        (await _client.SendBytesAsync(put, Bytes(items), "If-None-Match: *")).ShouldHaveStatus(412);
        (await _client.SendBytesAsync(put, Bytes(items))).ShouldHaveStatus(204);

        RestReply get = await _client.SendAsync($"GET {Key}?collections=true");
        RestReply scan = await _client.SendAsync($"GET {Group}/entries?collections=true");

        get.Body.ShouldBe(Bytes(sorted ?? items));
        get.Headers["Pinyon-Type"].ShouldBe(type);
        JsonElement entry = scan.Json.GetProperty("entries")[0];
        entry.GetProperty("value").GetBytesFromBase64().ShouldBe(get.Body);
        entry.GetProperty("length").GetInt32().ShouldBe(get.Body.Length);
        entry.GetProperty("ttlMs").GetInt64().ShouldBeInRange(1, 3_600_000);
        entry.GetProperty("tags")[0].GetString().ShouldBe("t");
        (await _client.SendAsync($"GET {Key}")).ShouldBeProblem(409, "wrong_type");
    }

    [Theory]
    [InlineData("set", "", "ends before")]
    [InlineData("set", "00", "at least one item")]
    [InlineData("set", "02 0161", "ends before")]
    [InlineData("set", "01 0161 0162", "more bytes follow")]
    [InlineData("set", "02 0161 0161", "index 1 repeats")]
    [InlineData("hash", "02 0161 00 0161 0162", "index 1 repeats")]
    [InlineData("hash", "01 0161", "ends before")]
    [InlineData("zset", $"02 0161 {One} 0161 {MinusInfinity}", "index 1 repeats")]
    [InlineData("zset", "01 0161 000000000000F87F", "index 0 is NaN")]
    [InlineData("zset", "01 0161 0000", "ends before")]
    [InlineData("list", "FFFFFFFF07 FFFFFFFF07", "ends before")]
    [InlineData("list", "01 8080808010", "below 2^31")]
    [InlineData("stream", "01 00", "type must be")]
    public async Task Importing_invalid_collection_items_is_refused_and_changes_nothing(
        string type, string items, string reason)
    {
        string base64 = Convert.ToBase64String(Bytes(items));
        string batch = $$"""{"entries":[{"key":"k","type":"{{type}}","value":"{{base64}}"}]}""";

        RestReply put = await _client.SendBytesAsync($"PUT {Key}?type={type}", Bytes(items));
        RestReply set = await _client.SendAsync($"POST {Group}/batch/set", batch);

        put.ShouldBeProblem(400, "invalid_argument").ShouldContain(reason);
        set.ShouldBeProblem(400, "invalid_argument").ShouldContain(reason);
        (await _client.SendAsync($"GET {Key}")).Text.ShouldBe("old");
    }

    [Fact]
    public async Task GET_returns_the_elements_of_a_large_list_in_order()
    {
        using var items = new MemoryStream();
        await using var writer = new BinaryWriter(items);
        writer.Write7BitEncodedInt(5000);
        for (int i = 0; i < 5000; i++) writer.Write($"{i}".PadRight(i % 2000 == 0 ? 200_000 : 100));
        (await _client.SendBytesAsync($"PUT {Key}?type=list", items.ToArray())).ShouldHaveStatus(204);

        RestReply get = await _client.SendAsync($"GET {Key}?collections=true");

        get.Body.SequenceEqual(items.ToArray()).ShouldBeTrue();
    }

    private static byte[] Bytes(string hex) => Convert.FromHexString(hex.Replace(" ", ""));
}
