using System.Buffers.Text;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Pinyon.Cli.Dumps;
using Pinyon.Server.Rest.Contracts;
using Pinyon.TestKit.Processes;

namespace Pinyon.Cli.Tests.Dumps;

/// <summary>Dumps one real server, and loads the dump into another.</summary>
public sealed class DumpAndLoadTests : IAsyncLifetime
{
    private static readonly string[] TwoGroups = ["--groups", "default,other"];

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("pinyon-dump-");
    private TestServer _source = null!;
    private TestCli _cli = null!;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private string DumpFile => Path.Combine(_directory.FullName, "cache.dump");

    public async ValueTask InitializeAsync()
    {
        _source = await TestServer.StartAsync(TwoGroups);
        _cli = new TestCli(_source.Address);
    }

    public async ValueTask DisposeAsync()
    {
        await _source.DisposeAsync();
        _directory.Delete(recursive: true);
    }

    [Fact]
    public async Task Load_restores_a_Redis_database_that_the_target_has_not_used_yet()
    {
        await PutAsync("db5", [1], length: 10);
        await using TestServer target = await TestServer.StartAsync(TwoGroups);

        await _cli.RunAsync("dump", DumpFile);
        await _cli.RunAsync("load", DumpFile, "--node", target.Address);

        CliResult dump = await _cli.RunAsync("dump", DumpFile + "2", "--node", target.Address, "--json");
        JsonElement summary = JsonSerializer.Deserialize<JsonElement>(dump.OutputBytes);
        summary.GetProperty("entries").GetInt32().ShouldBe(1);
        summary.GetProperty("groups").EnumerateArray().Select(group => group.GetString())
            .ShouldBe(["db5", "default", "other"]);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Load_restores_the_types_and_items_of_small_and_large_collections()
    {
        int sourcePort = Ports.Next();
        int targetPort = Ports.Next();
        await using TestServer source = await TestServer.StartAsync("--resp", $"{sourcePort}");
        await using TestServer target = await TestServer.StartAsync("--resp", $"{targetPort}");
        IEnumerable<string> additions = Enumerable.Range(0, 2000).Select(i => $"SADD large {i:d100}");
        await SendToRedisPortAsync(sourcePort, ["HSET small a 1", "ZADD z 2.5 m", "RPUSH l b a", .. additions]);

        (await _cli.RunAsync("dump", DumpFile, "--node", source.Address)).ShouldSucceed();
        (await _cli.RunAsync("load", DumpFile, "--node", target.Address)).ShouldSucceed();

        (await SendToRedisPortAsync(targetPort, "HGET small a", "SCARD large", $"SISMEMBER large {1234:d100}"))
            .ShouldBe("$1\r\n1\r\n:2000\r\n:1\r\n+OK\r\n");
        (await SendToRedisPortAsync(targetPort, "ZSCORE z m", "LINDEX l 1"))
            .ShouldBe("$3\r\n2.5\r\n$1\r\na\r\n+OK\r\n");
        (await File.ReadAllTextAsync(DumpFile, Encoding.Latin1, Token)).ShouldContain("list\u0002\u0001b\u0001a");
        (await ScanAsync(target, "default")).ShouldBeEmpty("a scan returns collections only on request");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Tier", "integration")]
    public async Task Load_restores_every_entry_with_its_metadata(bool usesPipe)
    {
        const string Metadata = "&ttl=900d&idle=2h&tag=a%26b&tag=%C3%A9&flags=4294967295";
        await FillAsync(12_000);
        foreach (int length in (int[])[0, 65_536, 65_537, 300_000, 100_000])
        {
            await PutAsync("other", [0xff, 0, .. BitConverter.GetBytes(length)], length, Metadata, "image/x-test");
            await PutAsync("default", BitConverter.GetBytes(length), length);
        }

        await using TestServer target = await TestServer.StartAsync(TwoGroups);
        CliResult dump = await _cli.RunAsync("dump", usesPipe ? "-" : DumpFile);
        _cli.Input = dump.OutputBytes;
        CliResult load = await _cli.RunAsync("load", usesPipe ? "-" : DumpFile, "--node", target.Address);

        dump.ShouldSucceed();
        (usesPipe ? dump.Error : dump.Output).ShouldStartWith("Dumped 12,010 entries of 2 groups (");
        load.ShouldSucceed().ShouldBe("Loaded 12,010 entries. Skipped 0 expired and 0 existing.\n");
        (await DescribeAsync(target, "default")).SequenceEqual(await DescribeAsync(_source, "default")).ShouldBeTrue();
        (await DescribeAsync(target, "other")).ShouldBe(await DescribeAsync(_source, "other"));
    }

    [Theory]
    [InlineData(10)]
    [InlineData(100_000)]
    public async Task Load_skips_expired_and_existing_entries_and_keeps_expiration_times(int length)
    {
        await PutAsync("default", "expired"u8.ToArray(), length, "&ttl=1h");
        await PutAsync("default", "alive"u8.ToArray(), length, "&ttl=3h");
        await PutAsync("default", "existing"u8.ToArray(), length);
        var time = new SteppedTime();
        _cli.Time = time;
        (await _cli.RunAsync("dump", DumpFile)).ShouldSucceed();
        await _cli.RunAsync("invalidate", "--all", "--yes");
        await _cli.RunAsync("set", "existing", "newer");

        time.Advance(TimeSpan.FromHours(2));
        CliResult load = await _cli.RunAsync("load", DumpFile, "--json");

        load.ShouldSucceed().ShouldBe("{\"loaded\":1,\"expired\":1,\"existing\":1,\"failed\":0,\"dropped\":0}\n");
        (await _cli.RunAsync("get", "existing")).Output.ShouldBe("newer");
        (await ScanAsync(_source, "default")).Single(entry => entry.Key == "alive").TtlMs!.Value
            .ShouldBeInRange(3_300_000, 3_600_000);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_file_with_any_byte_changed_or_removed_or_added_loads_nothing()
    {
        await _cli.RunAsync("set", "a", "1", "--tag", "t", "--ttl", "1h");
        await _cli.RunAsync("set", "b", "2", "--group", "other");
        byte[] dump = (await _cli.RunAsync("dump", "-")).OutputBytes;
        await _cli.RunAsync("delete", "a");

        for (int i = 0; i < dump.Length; i++)
        {
            await ShouldBeRefusedAsync(dump[..i], "is truncated");
            await ShouldBeRefusedAsync([.. dump[..i], (byte)(dump[i] ^ 0x10), .. dump[(i + 1)..]], "cache.dump");
        }

        await ShouldBeRefusedAsync([.. dump, 0], "is damaged");
        await ShouldBeRefusedAsync([.. "{\"a\": \"file of JSON\"}"u8], "is not a file that 'pinyon dump' wrote");
        await ShouldBeRefusedAsync([.. "PINYDUMP"u8, 2], "format version 2");
        (await ScanAsync(_source, "default")).ShouldBeEmpty();

        async Task ShouldBeRefusedAsync(byte[] bytes, string error)
        {
            await File.WriteAllBytesAsync(DumpFile, bytes, Token);
            (await _cli.RunAsync("load", DumpFile)).ShouldFail(ExitCode.Failed, error);
        }
    }

    [Fact]
    public async Task Load_does_not_store_a_corrupt_large_value_from_a_pipe()
    {
        await PutAsync("default", [1], 200_000);
        _cli.Input = (await _cli.RunAsync("dump", "-")).OutputBytes;
        _cli.Input[150_000] ^= 1;
        await _cli.RunAsync("invalidate", "--all", "--yes");

        (await _cli.RunAsync("load", "-")).ShouldFail(ExitCode.Failed, "is damaged");

        (await ScanAsync(_source, "default")).ShouldBeEmpty();
    }

    [Fact]
    public async Task Load_fails_on_a_missing_group_unless_an_existing_group_is_selected()
    {
        await _cli.RunAsync("set", "a", "1");
        await _cli.RunAsync("set", "b", "2", "--group", "other");
        await _cli.RunAsync("dump", DumpFile);
        await using TestServer target = await TestServer.StartAsync();
        var cli = new TestCli(target.Address);

        (await cli.RunAsync("load", DumpFile)).ShouldFail(ExitCode.Usage, "The node has no group 'other'");
        (await cli.RunAsync("load", DumpFile, "--group", "x")).ShouldFail(ExitCode.Usage, "The dump has no group 'x'");
        (await cli.RunAsync("load", DumpFile, "--group", "default")).ShouldSucceed().ShouldStartWith("Loaded 1 entry.");
    }

    [Fact]
    public async Task Load_stores_the_entries_that_fit_a_smaller_body_limit()
    {
        await FillAsync(200);
        await PutAsync("default", [1], 10_000);
        await PutAsync("default", [2], 100_000);
        await _cli.RunAsync("dump", DumpFile, "--group", "default");
        await using TestServer target = await TestServer.StartAsync("--max-body", "4KB");

        CliResult load = await _cli.RunAsync("load", DumpFile, "--node", target.Address, "--json");

        load.Output.ShouldBe("{\"loaded\":200,\"expired\":0,\"existing\":0,\"failed\":2,\"dropped\":0}\n");
        load.ExitCode.ShouldBe(ExitCode.ProblemsFound);
        load.Error.ShouldContain("refused 2 entries");
    }

    [Theory]
    [InlineData(10)]
    [InlineData(100_000)]
    public async Task Load_counts_invalid_entries_as_failed_and_stores_the_rest(int length)
    {
        byte[] value = new byte[length];
        await using (FileStream file = File.Create(DumpFile))
        {
            using var dump = new DumpWriter(file, new DumpHeader(0, ["default"]));
            dump.WriteEntry(new DumpEntry { GroupIndex = 0, Key = [1], Value = value, ContentType = "a/b\n" });
            dump.WriteEntry(new DumpEntry { GroupIndex = 0, Key = [2], Value = value, ContentType = " a/b " });
            dump.WriteEntry(new DumpEntry { GroupIndex = 0, Key = [3], Value = value, Tags = [new('t', 60_000)] });
            dump.WriteEntry(new DumpEntry { GroupIndex = 0, Key = [4], Value = value, ContentType = "a/b;  c=d" });
            dump.Complete();
        }

        CliResult load = await _cli.RunAsync("load", DumpFile, "--json");

        load.Output.ShouldBe("{\"loaded\":1,\"expired\":0,\"existing\":0,\"failed\":3,\"dropped\":0}\n", load.Error);
        (await ScanAsync(_source, "default")).ShouldHaveSingleItem().ContentType.ShouldBe("a/b;  c=d");
    }

    [Theory]
    [InlineData("SET \"\" v EX 3600", "TTL \"\"", "^:3[0-9]{3}\r")]
    [InlineData("HSET \"\" a b", "HGET \"\" a", "^.1\r\nb\r")]
    [InlineData("SETRANGE \"\" 99999 v", "STRLEN \"\"", "^:100000\r")]
    [Trait("Tier", "integration")]
    public async Task Load_restores_the_empty_key_of_a_Redis_client(string write, string read, string reply)
    {
        int sourcePort = Ports.Next();
        int targetPort = Ports.Next();
        await using TestServer source = await TestServer.StartAsync("--resp", $"{sourcePort}");
        await using TestServer target = await TestServer.StartAsync("--resp", $"{targetPort}");
        await SendToRedisPortAsync(sourcePort, write);

        (await _cli.RunAsync("dump", DumpFile, "--node", source.Address)).Output.ShouldStartWith("Dumped 1 entry");
        (await _cli.RunAsync("load", DumpFile, "--node", target.Address)).ShouldSucceed();

        (await SendToRedisPortAsync(targetPort, read)).ShouldMatch(reply);
    }

    [Theory]
    [InlineData(600, 50_000)]
    [InlineData(150, 200_000)]
    [Trait("Tier", "integration")]
    public async Task Load_counts_the_entries_that_did_not_fit_and_fails(int count, int length)
    {
        await using (FileStream file = File.Create(DumpFile))
        {
            using var dump = new DumpWriter(file, new DumpHeader(0, ["default"]));
            for (int i = 0; i < count; i++)
            {
                dump.WriteEntry(new() { GroupIndex = 0, Key = BitConverter.GetBytes(i), Value = new byte[length] });
            }

            dump.Complete();
        }

        await using TestServer target = await TestServer.StartAsync("--memory", "16MB");

        // The second run finds some of the keys, and can evict them.
        for (int run = 0; run < 2; run++)
        {
            CliResult load = await _cli.RunAsync("load", DumpFile, "--node", target.Address, "--json");

            load.ExitCode.ShouldBe(ExitCode.ProblemsFound, load.Output);
            int remaining = (await ScanAsync(target, "default")).Count;
            JsonElement summary = JsonSerializer.Deserialize<JsonElement>(load.OutputBytes);
            (summary.GetProperty("loaded").GetInt32() + summary.GetProperty("existing").GetInt32()).ShouldBe(remaining);
            summary.GetProperty("dropped").GetInt32().ShouldBe(count - remaining);
            load.Error.ShouldContain($"{count - remaining} entries did not fit");
        }
    }

    [Fact]
    public async Task The_error_for_a_dump_that_was_saved_as_text_names_that_cause()
    {
        await _cli.RunAsync("set", "a", "one\ntwo");
        byte[] dump = (await _cli.RunAsync("dump", "-")).OutputBytes;
        string text = Encoding.Latin1.GetString(dump);
        byte[][] copies =
        [
            [.. Encoding.UTF8.Preamble, .. dump],
            [.. Encoding.Unicode.Preamble, .. Encoding.Unicode.GetBytes(text)],
            Encoding.Latin1.GetBytes(text.Replace("\n", "\r\n", StringComparison.Ordinal)),
            [.. dump, .. "\r\n"u8],
        ];
        foreach (byte[] copy in copies)
        {
            await File.WriteAllBytesAsync(DumpFile, copy, Token);

            (await _cli.RunAsync("load", DumpFile)).ShouldFail(ExitCode.Failed, "as text");
        }
    }

    [Fact]
    public async Task Dump_replaces_a_file_only_on_success_and_makes_it_private_to_its_owner()
    {
        await File.WriteAllTextAsync(DumpFile, "earlier", Token);

        (await _cli.RunAsync("dump", DumpFile, "--group", "nope")).ShouldFail(ExitCode.Usage, "--group");
        (await File.ReadAllTextAsync(DumpFile, Token)).ShouldBe("earlier");
        (await _cli.RunAsync("dump", DumpFile)).ShouldSucceed();

        _directory.GetFiles().ShouldHaveSingleItem().Length.ShouldBeGreaterThan("earlier".Length);
        if (OperatingSystem.IsWindows()) return;
        File.GetUnixFileMode(DumpFile).ShouldBe(UnixFileMode.UserRead | UnixFileMode.UserWrite);
    }

    private static async Task<List<ScannedEntry>> ScanAsync(TestServer server, string group)
    {
        List<ScannedEntry> entries = [];
        for (string? cursor = "0"; cursor is not null;)
        {
            byte[] json = await server.Http.GetByteArrayAsync($"/v1/groups/{group}/entries?cursor={cursor}", Token);
            ScanEntriesResponse page = JsonSerializer.Deserialize(json, RestJsonContext.Default.ScanEntriesResponse)!;
            entries.AddRange(page.Entries);
            cursor = page.Cursor;
        }

        return entries;
    }

    private static async Task<string> SendToRedisPortAsync(int port, params string[] commands)
    {
        using var client = new TcpClient();
        await client.ConnectAsync("127.0.0.1", port, Token);
        await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes($"{string.Join('\n', commands)}\nQUIT\n"), Token);
        using var reader = new StreamReader(client.GetStream());
        return await reader.ReadToEndAsync(Token);
    }

    private static string PathOf(string group, byte[] key) =>
        $"/v1/groups/{group}/keys/{Base64Url.EncodeToString(key)}?keyEncoding=base64url";

    /// <summary>Returns one line for each entry, with everything that a dump preserves.</summary>
    private static async Task<List<string>> DescribeAsync(TestServer server, string group)
    {
        List<string> lines = [];
        foreach (ScannedEntry entry in await ScanAsync(server, group))
        {
            ReadOnlyMemory<byte> value =
                entry.Value ?? await server.Http.GetByteArrayAsync(PathOf(group, entry.GetKeyBytes()), Token);
            string hash = Convert.ToHexString(SHA256.HashData(value.Span));
            lines.Add($"{Convert.ToHexString(entry.GetKeyBytes())} {hash} {entry.ContentType} {entry.Flags} "
                + $"{entry.IdleMs} {(entry.TtlMs - 1) / 3_600_000} {string.Join(',', entry.Tags ?? [])}");
        }

        lines.Sort(StringComparer.Ordinal);
        return lines;
    }

    private async Task PutAsync(string group, byte[] key, int length, string query = "", string? contentType = null)
    {
        byte[] value = new byte[length];
        new Random(length).NextBytes(value);
        using var content = new ByteArrayContent(value);
        if (contentType is not null) content.Headers.ContentType = new(contentType);
        (await _source.Http.PutAsync(PathOf(group, key) + query, content, Token)).EnsureSuccessStatusCode();
    }

    private async Task FillAsync(int count)
    {
        foreach (int[] keys in Enumerable.Range(0, count).Chunk(1_000))
        {
            string entries = string.Join(',', keys.Select(key => $$"""{"key":"key{{key}}","value":"{{key:d8}}"}"""));
            using var content = new StringContent($$"""{"entries":[{{entries}}]}""");
            (await _source.Http.PostAsync("/v1/groups/default/batch/set", content, Token)).EnsureSuccessStatusCode();
        }
    }
}
