using System.Text;
using Pinyon.Cli.Output;

namespace Pinyon.Cli.Tests.Output;

public sealed class ProgressDisplayTests
{
    [Theory]
    [InlineData(false, "")]
    [InlineData(true, "TERM=dumb")]
    public async Task Progress_prints_occasional_lines_without_a_capable_terminal(bool isTerminal, string variable) =>
        (await ShowAsync(isTerminal, variable, seconds: 5)).ShouldStartWith("[1] of 2 (50%)\n");

    [Theory]
    [InlineData("", true)]
    [InlineData("NO_COLOR=1", false)]
    public async Task Progress_is_shown_as_a_bar_on_a_terminal(string variable, bool hasColor)
    {
        string output = await ShowAsync(isTerminal: true, variable, seconds: 0.1);

        output.ShouldContain("━");
        output.ShouldContain("[1] of 2 (50%)");
        (output.Contains("\e[3", StringComparison.Ordinal) || output.Contains("\e[9", StringComparison.Ordinal))
            .ShouldBe(hasColor, output);
    }

    private static async Task<string> ShowAsync(bool isTerminal, string variable, double seconds)
    {
        using var error = new MemoryStream();
        var terminal = new Terminal(Stream.Null, Stream.Null, error)
        {
            IsErrorTerminal = isTerminal,
            GetSize = () => (80, 24),
            GetVariable = name => variable.Split('=') is [var key, var value] && key == name ? value : null,
        };
        var time = new SteppedTime();
        var work = new TaskCompletionSource<int>();

        Task<int> run = ProgressDisplay.RunAsync(terminal, time, () => new("[1] of 2", 0.5), () => work.Task);
        await time.PassAsync(seconds);
        await time.PassAsync(seconds);
        work.SetResult(7);

        (await run).ShouldBe(7);
        return Encoding.UTF8.GetString(error.ToArray());
    }
}
