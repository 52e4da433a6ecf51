namespace Pinyon.Cli.Tests;

public sealed class CommandLineTests
{
    private readonly List<HttpRequestMessage> _requests = [];
    private readonly TestCli _cli;

    public CommandLineTests() => _cli = new TestCli(request =>
    {
        _requests.Add(request);
        return TestCli.Problem(404, "key_not_found");
    });

    [Theory]
    [InlineData("gte a", "'gte' is not a command")]
    [InlineData("del a", "Did you mean 'pinyon delete'?")]
    [InlineData("KEYS *", "Did you mean 'pinyon scan'?")]
    [InlineData("GET a", "Did you mean 'pinyon get'?")]
    [InlineData("--node 9527 status", "Did you mean 'pinyon members'?")]
    [InlineData("--host a get b", "no option --host. Use --node")]
    [InlineData("--json", "command")]
    [InlineData("get", "pinyon get --help")]
    [InlineData("get a b", "'b' is not an expected argument")]
    [InlineData("get --jsno", "no option --jsno")]
    [InlineData("get a --token secret", "no option --token. Set PINYON_TOKEN")]
    [InlineData("get a --token=secret", "no option --token. Set PINYON_TOKEN")]
    [InlineData("set a --if-absnet", "no option --if-absnet")]
    [InlineData("set a --json --if-absnet", "no option --if-absnet")]
    [InlineData("set a b --if-absent --if-version 1", "cannot be combined")]
    [InlineData("set a b --if-version x", "must be a version")]
    [InlineData("set a b --content-type a\r\nb", "not a content type")]
    [InlineData("get a --timeout 5", "must be a duration")]
    [InlineData("get a --timeout 0s", "must be a duration")]
    [InlineData("get a --timeout", "--timeout")]
    [InlineData("get ", "1 to 65,535 bytes")]
    [InlineData("set a b\uFFFD", "not valid UTF-8")]
    [InlineData("get ! --key-base64", "not base64")]
    [InlineData("get a --node ftp://a", "not the address of a node")]
    [InlineData("get a --node a:99999", "not the address of a node")]
    [InlineData("get a --node http://me:secret@a", "cannot contain a user")]
    [InlineData("get a --token-file nowhere", "Cannot read the token file")]
    [InlineData("scan --limit 0", "above 0")]
    [InlineData("scan --prefix a --match b", "cannot be combined")]
    [InlineData("invalidate", "--tag, --prefix or --all")]
    [InlineData("invalidate --all --tag a", "cannot be combined")]
    [InlineData("invalidate --all", "--yes")]
    [InlineData("load nowhere", "no file 'nowhere'")]
    [InlineData("dump .", "not a file name")]
    public async Task Invalid_arguments_cause_a_usage_error_and_send_no_request(string line, string error)
    {
        (await _cli.RunAsync(line.Split(' '))).ShouldFail(ExitCode.Usage, error);

        _requests.ShouldBeEmpty();
    }

    [Theory]
    [InlineData("help", "List the keys of a group.")]
    [InlineData("help set", "--if-absent")]
    public async Task The_help_command_describes_the_program_or_one_command(string line, string text) =>
        (await _cli.RunAsync(line.Split(' '))).ShouldSucceed().ShouldContain(text);

    [Theory]
    [InlineData("9527", "http://127.0.0.1:9527/v1/")]
    [InlineData("cache1", "http://cache1:8080/v1/")]
    [InlineData("cache1:81/", "http://cache1:81/v1/")]
    [InlineData("[::1]", "http://[::1]:8080/v1/")]
    [InlineData("https://proxy/cache/", "https://proxy/cache/v1/")]
    public async Task The_PINYON_NODE_variable_determines_the_request_URL(string node, string url)
    {
        _cli.Variables["PINYON_NODE"] = node;

        await _cli.RunAsync("get", "a");

        _requests.ShouldHaveSingleItem().RequestUri!.OriginalString.ShouldStartWith(url);
    }

    [Fact]
    public async Task Options_before_or_after_the_command_override_the_environment()
    {
        _cli.Variables["PINYON_NODE"] = "a:1";
        _cli.Variables["PINYON_GROUP"] = "a/b";

        await _cli.RunAsync("get", "k");
        await _cli.RunAsync("--node", "b:2", "get", "k", "--group", "-g");

        _requests[0].RequestUri!.OriginalString.ShouldStartWith("http://a:1/v1/groups/a%2Fb/keys/");
        _requests[1].RequestUri!.OriginalString.ShouldStartWith("http://b:2/v1/groups/-g/keys/");
    }

    [Theory]
    [InlineData]
    [InlineData("--help")]
    public async Task The_help_text_lists_the_commands(params string[] args)
    {
        string help = (await _cli.RunAsync(args)).ShouldSucceed();

        help.ShouldContain("pinyon [command]");
        help.ShouldContain("invalidate");
    }
}
