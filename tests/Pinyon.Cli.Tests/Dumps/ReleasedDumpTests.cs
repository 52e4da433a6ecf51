using System.Net.Sockets;
using System.Text;
using System.Text.Json;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Server.Rest.Contracts;
using Pinyon.TestKit.Processes;

namespace Pinyon.Cli.Tests.Dumps;

/// <summary>Loads the dumps in tests/released, which released versions have written.</summary>
public sealed class ReleasedDumpTests : IAsyncLifetime
{
    private static readonly string DumpFile = Path.Combine(AppContext.BaseDirectory, "released", "version-1.dump");

    private static readonly DateTimeOffset DumpedAt = DateTimeOffset.FromUnixTimeMilliseconds(1_799_148_519_739);

    private readonly int _redisPort = Ports.Next();
    private TestServer _server = null!;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync() =>
        _server = await TestServer.StartAsync("--groups", "default,other", "--resp", $"{_redisPort}");

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    [Fact]
    public async Task Strings_keep_their_keys_values_and_metadata()
    {
        (await LoadAsync(after: TimeSpan.Zero))
            .ShouldBe("""{"loaded":12,"expired":0,"existing":0,"failed":0,"dropped":0}""");

        (await DescribeAsync("default")).ShouldBe(
        [
            "counter", "empty", "hash type=hash ttl=3h", "large ttl=3h tags=big", "large-set type=set",
            "list type=list", "pine ttl=1h idle=7200000 flags=4294967295 content=text/plain tags=tree,松",
            "set type=set", "zset type=zset",
        ]);
        (await GetAsync("default/keys/pine")).ShouldBe("nut"u8.ToArray());
        (await GetAsync("default/keys/empty")).ShouldBeEmpty();
        (await GetAsync("default/keys/large")).ShouldBe(Encoding.ASCII.GetBytes(string.Concat(Count(14_000, "d5"))));
        (await GetAsync("other/keys/_wAB?keyEncoding=base64url")).ShouldBe([0, 0xff, 0x0d, 0x0a]);
        (await GetAsync("other/keys/pine")).ShouldBe("cone"u8.ToArray());
        (await SendAsync("INCR counter", "SELECT 5", "GET pine")).ShouldBe([":42", "+OK", "needle"]);
    }

    [Fact]
    public async Task Collections_keep_their_items()
    {
        await LoadAsync(after: TimeSpan.Zero);

        (await SendAsync("HLEN hash", "HMGET hash height age")).ShouldBe([":2", "12", "300"]);
        (await SendAsync("LRANGE list 0 -1")).ShouldBe(["b", "a", "b"]);
        (await SendAsync("SMEMBERS set")).ShouldBe(["a", "b"], ignoreOrder: true);
        (await SendAsync("ZRANGE zset 0 -1 WITHSCORES")).ShouldBe(["low", "-inf", "high", "2.5"]);
        (await SendAsync("SMEMBERS large-set")).Order(StringComparer.Ordinal).ShouldBe(Count(700, "d100"));
    }

    [Fact]
    public async Task Expiration_times_count_from_the_dump()
    {
        (await LoadAsync(TimeSpan.FromHours(2)))
            .ShouldBe("""{"loaded":11,"expired":1,"existing":0,"failed":0,"dropped":0}""");

        (await DescribeAsync("default")).Where(line => line.Contains("ttl", StringComparison.Ordinal))
            .ShouldBe(["hash type=hash ttl=1h", "large ttl=1h tags=big"]);
    }

    [Theory]
    [InlineData("version-1-0.2.0.dump", 1_799_438_118)]
    [InlineData("version-1-0.3.0.dump", 1_799_548_470)]
    public async Task The_dump_of_a_later_release_keeps_its_entries_and_the_empty_key(string name, long dumpedAt)
    {
        string file = Path.Combine(AppContext.BaseDirectory, "released", name);
        var time = new FakeTimeProvider(DateTimeOffset.FromUnixTimeSeconds(dumpedAt));
        var cli = new TestCli(_server.Address) { Time = time };

        (await cli.RunAsync("load", file, "--json")).ShouldSucceed();

        (await DescribeAsync("other")).ShouldBe(["pine ttl=1h idle=7200000 flags=7 content=text/plain tags=tree,松"]);
        (await GetAsync("other/keys/pine")).ShouldBe("nut"u8.ToArray());
        (await SendAsync("GET \"\"", "HGET hash age", "LRANGE list 0 -1", "SMEMBERS set", "ZSCORE zset high"))
            .ShouldBe(["nameless", "300", "b", "a", "c", "2.5"]);
    }

    private static IEnumerable<string> Count(int count, string format) =>
        Enumerable.Range(0, count).Select(number => number.ToString(format));

    private static string Describe(ScannedEntry entry)
    {
        string[] parts =
        [
            $"{entry.Key}", $"type={entry.Type}",
            entry.TtlMs is { } ttl ? $"ttl={Math.Round(TimeSpan.FromMilliseconds(ttl).TotalHours)}h" : "ttl=",
            $"idle={entry.IdleMs}", $"flags={entry.Flags}", $"content={entry.ContentType}",
            $"tags={string.Join(',', (entry.Tags ?? []).Order(StringComparer.Ordinal))}",
        ];
        return string.Join(' ', parts.Where(part => !part.EndsWith('=')));
    }

    private async Task<string> LoadAsync(TimeSpan after)
    {
        var cli = new TestCli(_server.Address) { Time = new FakeTimeProvider(DumpedAt + after) };
        return (await cli.RunAsync("load", DumpFile, "--json")).ShouldSucceed().TrimEnd();
    }

    private Task<byte[]> GetAsync(string path) => _server.Http.GetByteArrayAsync($"/v1/groups/{path}", Token);

    private async Task<IEnumerable<string>> DescribeAsync(string group)
    {
        List<ScannedEntry> entries = [];
        for (string? cursor = "0"; cursor is not null;)
        {
            byte[] json = await GetAsync($"{group}/entries?collections=true&cursor={cursor}");
            ScanEntriesResponse page = JsonSerializer.Deserialize(json, RestJsonContext.Default.ScanEntriesResponse)!;
            entries.AddRange(page.Entries);
            cursor = page.Cursor;
        }

        return entries.Select(Describe).Order(StringComparer.Ordinal);
    }

    /// <summary>Sends Redis commands, and returns the lines of their replies without the lengths.</summary>
    private async Task<string[]> SendAsync(params string[] commands)
    {
        using var client = new TcpClient();
        await client.ConnectAsync("127.0.0.1", _redisPort, Token);
        await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes($"{string.Join('\n', commands)}\nQUIT\n"), Token);
        using var reader = new StreamReader(client.GetStream());
        string[] lines = (await reader.ReadToEndAsync(Token)).Split("\r\n", StringSplitOptions.RemoveEmptyEntries);
        return [.. lines[..^1].Where(line => line[0] is not ('$' or '*'))];
    }
}
