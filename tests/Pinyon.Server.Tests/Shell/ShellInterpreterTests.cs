using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.Server.Shell;
using Pinyon.Server.Tests.Configuration;

namespace Pinyon.Server.Tests.Shell;

public sealed class ShellInterpreterTests : IAsyncLifetime
{
    private readonly WebApplication _app = ServerHost.Build(new TestMachine().OptionsOf("--demo", "--memory", "32MB"));
    private ShellInterpreter _commands = null!;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _commands = ActivatorUtilities.CreateInstance<ShellInterpreter>(_app.Services);
        await _app.Services.GetRequiredService<PinyonNode>().JoinAsync(Cancellation);
    }

    public ValueTask DisposeAsync() => _app.DisposeAsync();

    [Theory]
    [InlineData("set pine a  nut | GET pine", "a  nut")]
    [InlineData("set 'a b' \" c\" | get \"a b\"", " c")]
    [InlineData("set a {\"b\": 1} | get a", "{\"b\": 1}")]
    [InlineData("set a '' | get a", "(empty)")]
    [InlineData("set a 1 | delete a | get a", "(none)")]
    [InlineData("delete a", "(none)")]
    [InlineData("owner pine", "host7 (slot 5033, does not have a value)")]
    [InlineData("use scores | get Tom", "630")]
    [InlineData("use marks", "The groups are default, scores.")]
    [InlineData("nodes", "host7  127.0.0.1:7946         alive    this node")]
    [InlineData("set a", "Usage: set KEY VALUE")]
    [InlineData("get a b", "Usage: get KEY")]
    [InlineData("heartbeats", "Usage: heartbeats on|off")]
    [InlineData("fly", "There is no such command; help lists them.")]
    [InlineData(" \r", "")]
    [InlineData("quit", null)]
    public async Task A_sequence_of_shell_commands_prints_the_expected_result(string lines, string? answer) =>
        (await RunAsync(lines.Split(" | "))).ShouldBe(answer);

    [Fact]
    public async Task An_overlong_line_is_refused_instead_of_being_partly_executed()
    {
        (await RunAsync($"set a {new string('x', ShellTerminal.MaxLineLength)}")).ShouldStartWith("A line has at most");
        (await RunAsync($"get {new string('x', CacheKey.MaxLength + 1)}")).ShouldStartWith("A key is text of at most");
        (await RunAsync("get a")).ShouldBe("(none)");
    }

    [Fact]
    public async Task A_large_value_is_displayed_truncated_with_its_total_size() =>
        (await RunAsync($"set a {new string('x', 100_000)}", "get a"))
            .ShouldBe($"{new string('x', ShellText.MaxDisplayedBytes)}… (100,000 bytes)");

    private async Task<string?> RunAsync(params string[] lines)
    {
        string? answer = null;
        foreach (string line in lines) answer = await _commands.RunAsync(line, Cancellation);
        return answer;
    }
}
