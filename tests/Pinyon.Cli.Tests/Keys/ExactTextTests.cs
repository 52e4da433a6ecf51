using System.Text;
using System.Text.Json.Nodes;
using Pinyon.Cli.Warm;

namespace Pinyon.Cli.Tests.Keys;

/// <summary>The key commands store what was typed, and print text that cannot be mistaken for other text.</summary>
public sealed class ExactTextTests : IAsyncLifetime
{
    private TestServer _server = null!;
    private TestCli _cli = null!;

    public async ValueTask InitializeAsync()
    {
        _server = await TestServer.StartAsync();
        _cli = new TestCli(_server.Address);
    }

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    [Theory]
    [InlineData("k -- -", "-")]
    [InlineData("-- k -", "-")]
    [InlineData("k -", "input")]
    [InlineData("k - --", "input")]
    [InlineData("-- k", "input")]
    public async Task A_dash_is_the_value_after_the_separator_and_standard_input_before_it(string line, string value)
    {
        _cli.Input = [.. "input"u8];

        (await _cli.RunAsync(["set", .. line.Split(' ')])).ShouldSucceed();

        (await _cli.RunAsync("get", "k")).Output.ShouldBe(value);
    }

    [Fact]
    public async Task Scan_prints_different_keys_differently()
    {
        string[] keys = ["a\nb", @"a\x0ab", @"a\x5cx0ab", "ab", "a\u200bb", "\ufeffab", @"App\Models\xyz", "\\\n"];
        foreach (string key in keys) (await _cli.RunAsync("set", key, "v")).ShouldSucceed();

        string[] lines = (await _cli.RunAsync("scan")).ShouldSucceed().TrimEnd('\n').Split('\n');

        lines.ShouldBe(
            [
                @"a\x0ab", @"a\x5cx0ab", @"a\x5cx5cx0ab", "ab", @"a\xe2\x80\x8bb", @"\xef\xbb\xbfab",
                @"App\Models\xyz", @"\\x0a",
            ],
            ignoreOrder: true);
        (await _cli.RunAsync("explain", @"a\x0ab")).Output.ShouldStartWith("Key        a\\x5cx0ab\n");
    }

    [Theory]
    [InlineData("pine ", @"pine\x20")]
    [InlineData(" pine", @"\x20pine")]
    [InlineData(" ", @"\x20")]
    [InlineData("pine\u00a0nut", @"pine\xc2\xa0nut")]
    [InlineData("pine nut", "pine nut")]
    public async Task Scan_escapes_the_spaces_that_a_reader_cannot_recognize(string key, string printed)
    {
        (await _cli.RunAsync("set", key, "v")).ShouldSucceed();

        (await _cli.RunAsync("scan")).ShouldSucceed().ShouldBe($"{printed}\n");
    }

    [Fact]
    public async Task Warm_reads_every_key_back_from_the_output_of_scan()
    {
        string[] keys = ["#", "# pine", "#pine", "\"pine\"", "\"\"", " pine ", "a\tb", @"a\x0ab"];
        foreach (string key in keys) (await _cli.RunAsync("set", "--", key, "v")).ShouldSucceed();

        using var list = new MemoryStream(Encoding.UTF8.GetBytes((await _cli.RunAsync("scan")).ShouldSucceed()));

        KeyListReader.Read("keys.txt", list).Select(key => Encoding.UTF8.GetString(key))
            .ShouldBe(keys, ignoreOrder: true);
    }

    [Fact]
    public async Task JSON_output_escapes_terminal_controls_and_still_has_the_exact_key()
    {
        const string Key = "é\u202e\u2066\u061c\u009b\u007f\e\u2028\\";
        await _cli.RunAsync("set", Key, "v");

        foreach (string[] command in (string[][])[["scan"], ["get", Key], ["delete", Key]])
        {
            string line = (await _cli.RunAsync([.. command, "--json"])).ShouldSucceed();

            line.Where(character => character is < ' ' or > '~').ShouldBe("é\n");
            JsonNode.Parse(line)!["key"]!.GetValue<string>().ShouldBe(Key);
        }
    }

    [Fact]
    public async Task Variables_from_a_file_with_Windows_line_ends_are_accepted()
    {
        _cli.Variables["PINYON_NODE"] += "\r";
        _cli.Variables["PINYON_GROUP"] = "default\r";
        _cli.Variables["PINYON_TOKEN_FILE"] = "\r";

        (await _cli.RunAsync("set", "a", "v")).ShouldSucceed();
    }
}
