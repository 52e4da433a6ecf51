using System.Text;
using System.Text.Json.Nodes;

namespace Pinyon.Cli.Tests.Keys;

public sealed class KeyCommandTests : IAsyncLifetime
{
    private TestServer _server = null!;
    private TestCli _cli = null!;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _server = await TestServer.StartAsync("--groups", "default,other", "--max-body", "1MB");
        _cli = new TestCli(_server.Address);
    }

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    [Fact]
    public async Task Keys_that_are_special_in_URLs_or_command_lines_are_used_verbatim()
    {
        string[] keys =
        [
            ".", "..", "a/b", "a/../b", "/", "100%", "%2F", "a b+c?d#e", "松果🌲", "@file", "/h", "get", "-5", "--json",
            new('x', ushort.MaxValue),
        ];
        foreach (string key in keys) (await _cli.RunAsync("set", "--", key, $"of {key}")).ShouldSucceed();

        (await ScanAsync()).ShouldBe(keys, ignoreOrder: true);
        foreach (string key in keys)
        {
            (await _cli.RunAsync("get", "--", key)).ShouldSucceed().ShouldBe($"of {key}");
            (await _cli.RunAsync("explain", "--", key)).ShouldSucceed().ShouldContain("Entry      version ");
            (await _cli.RunAsync("delete", "--", key)).ShouldSucceed();
        }

        (await ScanAsync()).ShouldBeEmpty();
    }

    [Theory]
    [InlineData("@file")]
    [InlineData("/h")]
    [InlineData("get")]
    [InlineData("-5")]
    [InlineData("true")]
    public async Task Set_accepts_arguments_that_resemble_syntax_without_a_separator(string text)
    {
        (await _cli.RunAsync("set", "--if-absent", text, text)).ShouldSucceed();

        (await _cli.RunAsync("get", text)).ShouldSucceed().ShouldBe(text);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(700_000)]
    public async Task Get_writes_to_a_pipe_the_exact_bytes_that_set_read(int length)
    {
        _cli.Input = new byte[length];
        new Random(1).NextBytes(_cli.Input);

        (await _cli.RunAsync("set", "a", "-")).ShouldSucceed();
        CliResult result = await _cli.RunAsync("get", "a");

        result.ShouldSucceed();
        result.OutputBytes.AsSpan().SequenceEqual(_cli.Input).ShouldBeTrue();
    }

    [Fact]
    public async Task Set_with_no_value_and_empty_input_fails_and_keeps_the_entry()
    {
        await _cli.RunAsync("set", "a", "nut");

        (await _cli.RunAsync("set", "a")).ShouldFail(ExitCode.Usage, "standard input is empty");

        (await _cli.RunAsync("get", "a")).Output.ShouldBe("nut");
        (await _cli.RunAsync("set", "a", "")).ShouldSucceed();
        (await _cli.RunAsync("get", "a")).Output.ShouldBe("");
    }

    [Fact]
    public async Task Terminal_output_escapes_control_characters_in_keys_and_values()
    {
        _cli.Input = [.. "é\e[2J\ta\r\nb\r\u009b\u202e"u8, 0xff];
        (await _cli.RunAsync("set", "a\e\nb")).ShouldSucceed();
        _cli.IsTerminal = true;

        (await _cli.RunAsync("get", "a\e\nb")).Output
            .ShouldBe("é\\x1b[2J\ta\r\nb\\x0d\\xc2\\x9b\\xe2\\x80\\xae\\xff\n");
        (await _cli.RunAsync("scan")).Output.ShouldBe("a\\x1b\\x0ab\n");
        (await _cli.RunAsync("scan", "--json")).Output.ShouldBe("{\"key\":\"a\\u001B\\nb\"}\n");
        (await _cli.RunAsync("explain", "a\e\nb")).Output.ShouldStartWith("Key        a\\x1b\\x0ab\n");
        (await _cli.RunAsync("get", "\e")).ShouldFail(ExitCode.NotFound, "'\\x1b'");
    }

    [Fact]
    public async Task Explain_describes_an_entry_or_says_why_it_is_missing()
    {
        (await _cli.RunAsync("explain", "a")).Output.ShouldMatch(@"Entry      none: no record in the last \d");

        await _cli.RunAsync("set", "a", "nut", "--tag", "x", "--tag", "y\u202e");
        (await _cli.RunAsync("explain", "a")).Output
            .ShouldContain("Type       string\nSize       3B\nTags       x, y\\xe2\\x80\\xae\n");

        await _cli.RunAsync("delete", "a");
        (await _cli.RunAsync("explain", "a")).Output.ShouldMatch(@"Entry      none: deleted about \d+s ago\nHot");
    }

    [Fact]
    public async Task A_Base64_key_can_contain_any_bytes()
    {
        (await _cli.RunAsync("set", "--key-base64", "AP8=", "v")).ShouldSucceed();

        (await _cli.RunAsync("scan", "--json")).Output.ShouldBe("{\"keyBase64\":\"AP8=\"}\n");
        (await _cli.RunAsync("delete", "--key-base64", "AP8=", "--json")).Output
            .ShouldBe("{\"keyBase64\":\"AP8=\",\"deleted\":true}\n");
    }

    [Fact]
    public async Task Set_stores_the_metadata_from_all_of_its_options()
    {
        string stored = (await _cli.RunAsync(
            "set", "a", "nut", "--group", "other", "--ttl", "1h", "--idle", "5m", "--tag", "x&y", "--tag", "z",
            "--content-type", "text/x-nut", "--json")).ShouldSucceed();

        string page = await _server.Http.GetStringAsync("/v1/groups/other/entries", Token);
        JsonNode entry = JsonNode.Parse(page)!["entries"]![0]!;
        entry["tags"]!.AsArray().GetValues<string>().ShouldBe(["x&y", "z"]);
        entry["idleMs"]!.GetValue<long>().ShouldBe(300_000);
        stored.ShouldBe($"{{\"key\":\"a\",\"stored\":true,\"version\":\"{entry["version"]}\"}}\n");
        JsonNode read = JsonNode.Parse((await _cli.RunAsync("get", "a", "--group", "other", "--json")).Output)!;
        $"{read["value"]} {read["contentType"]} {read["version"]}".ShouldBe($"bnV0 text/x-nut {entry["version"]}");
        read["ttlMs"]!.GetValue<long>().ShouldBeInRange(3_000_000, 3_600_000);
    }

    [Fact]
    public async Task A_soft_delete_expires_the_entry()
    {
        await _cli.RunAsync("set", "a", "1");

        (await _cli.RunAsync("delete", "a", "--soft")).Output.ShouldBe("Expired.\n");

        (await _cli.RunAsync("get", "a")).ShouldFail(ExitCode.NotFound, "'a'");
    }

    [Fact]
    public async Task A_failed_condition_changes_nothing_and_has_its_own_exit_code()
    {
        string version = $"{JsonNode.Parse((await _cli.RunAsync("set", "a", "1", "--json")).Output)!["version"]}";

        (await _cli.RunAsync("set", "a", "2", "--if-absent")).ShouldFail(ExitCode.ConditionFailed, "already exists");
        (await _cli.RunAsync("set", "a", "2", "--if-version", "1")).ShouldFail(ExitCode.ConditionFailed, "version 1");
        (await _cli.RunAsync("delete", "a", "--if-version", "1")).ShouldFail(ExitCode.ConditionFailed, "version 1");
        (await _cli.RunAsync("set", "a", "3", "--if-version", version)).ShouldSucceed();
        (await _cli.RunAsync("get", "a")).Output.ShouldBe("3");
    }

    [Theory]
    [InlineData("get", "found")]
    [InlineData("delete", "deleted")]
    public async Task A_missing_key_results_in_exit_code_1(string command, string field)
    {
        (await _cli.RunAsync(command, "a")).ShouldFail(ExitCode.NotFound, "no key 'a'");

        CliResult json = await _cli.RunAsync(command, "a", "--json");
        (json.ExitCode, json.Output).ShouldBe((ExitCode.NotFound, $"{{\"key\":\"a\",\"{field}\":false}}\n"));
    }

    [Fact]
    public async Task A_refused_request_prints_the_reason_from_the_node()
    {
        (await _cli.RunAsync("get", "a", "--group", "nope")).ShouldFail(ExitCode.Usage, "--group");
        (await _cli.RunAsync("set", "a", "b", "--ttl", "5")).ShouldFail(ExitCode.Usage, "ttl");
        (await _cli.RunAsync("invalidate", "--prefix", "")).ShouldFail(ExitCode.Usage, "prefix");
        _cli.Input = new byte[20 << 20];
        (await _cli.RunAsync("set", "a")).ShouldFail(ExitCode.Failed, "");
    }

    [Fact]
    public async Task Scan_and_invalidate_select_only_the_matching_keys()
    {
        foreach (string key in (string[])["a*1", "a2", "b1", "c"]) await _cli.RunAsync("set", key, "v", "--tag", key);

        (await ScanAsync("--prefix", "a*")).ShouldBe(["a*1"]);
        (await ScanAsync("--match", "*1")).ShouldBe(["a*1", "b1"], ignoreOrder: true);
        (await ScanAsync("--limit", "3")).Length.ShouldBe(3);
        (await _cli.RunAsync("invalidate", "--prefix", "a")).ShouldSucceed();
        (await _cli.RunAsync("invalidate", "--tag", "b1", "--json")).Output
            .ShouldBe("{\"group\":\"default\",\"tag\":\"b1\",\"all\":false}\n");
        (await ScanAsync()).ShouldBe(["c"]);
    }

    [Fact]
    public async Task Invalidate_takes_several_tags()
    {
        foreach (string key in (string[])["a", "b", "c"]) await _cli.RunAsync("set", key, "v", "--tag", key);

        (await _cli.RunAsync("invalidate", "--tag", "a", "--tag", "c", "--json")).Output
            .ShouldBe("{\"group\":\"default\",\"tags\":[\"a\",\"c\"],\"all\":false}\n");
        (await ScanAsync()).ShouldBe(["b"]);
    }

    [Theory]
    [InlineData("y\n", true)]
    [InlineData("n\n", false)]
    [InlineData("", false)]
    public async Task Invalidating_all_keys_on_a_terminal_requires_confirmation(string answer, bool isCleared)
    {
        await _cli.RunAsync("set", "a", "v");
        _cli.IsTerminal = true;
        _cli.Input = Encoding.UTF8.GetBytes(answer);

        CliResult result = await _cli.RunAsync("invalidate", "--all");

        result.ExitCode.ShouldBe(isCleared ? ExitCode.Success : ExitCode.Interrupted);
        (await ScanAsync()).Length.ShouldBe(isCleared ? 0 : 1);
    }

    private async Task<string[]> ScanAsync(params string[] options) =>
        (await _cli.RunAsync(["scan", .. options])).ShouldSucceed().Split('\n', StringSplitOptions.RemoveEmptyEntries);
}
