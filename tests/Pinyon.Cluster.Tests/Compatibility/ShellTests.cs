using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests.Compatibility;

/// <summary>A node with <c>--interactive</c> in a real terminal of 80 columns, and in broken ones.</summary>
[Trait("Program", "native")]
public sealed class ShellTests
{
    // "shows" waits for a complete row on the screen. On a timeout, it fails and prints the screen.
    private const string Session = """
        socket=$(mktemp -u)
        t() { tmux -u -f /dev/null -S "$socket" "$@"; }
        trap 't capture-pane -p; t kill-server; rm -f "$socket"' EXIT
        shows() { until t capture-pane -p | grep -qxE "$1"; do ((SECONDS < 50)) || exit 1; sleep 0.05; done; }
        t new-session -d -x 80 -y 60 "$*; echo ended \$?; stty -a | grep -o ' echo '; read line"
        shows 'jay>'
        t send-keys 'set pine nt' Left u Enter 'get pinx' BSpace e Enter
        shows nut
        t send-keys 'heartbeats on' Enter Up Up Home DC DC DC del ete
        shows 'heartbeat: no other members'
        shows 'jay> delete pine'
        t send-keys Enter
        shows deleted
        t send-keys C-d
        shows 'ended 0'
        shows ' echo'
        """;

    [Fact]
    public Task The_shell_keeps_the_typed_line_during_output_and_restores_the_terminal()
    {
        Tier.RequireProgram("tmux");
        return ShouldEndWellAsync(Session);
    }

    [Theory]
    [InlineData("\"$@\" 1</dev/null <<<help")]
    [InlineData("""coproc { exec "$@"; }; grep -q 'is ready' <&$COPROC; kill -HUP $!; wait $!""")]
    [InlineData("""
        coproc { exec "$@"; }; printf 'help\n%.0s' {1..1000} >&${COPROC[1]}
        until grep -qs pipe_write /proc/$!/task/*/wchan || ((SECONDS > 10)); do sleep 0.1; done; kill $!; wait $!
        """)]
    public Task A_node_can_leave_even_if_its_terminal_is_broken_or_closed_or_blocked(string script) =>
        ShouldEndWellAsync(script);

    private static async Task ShouldEndWellAsync(string script)
    {
        await using var session = RunningProcess.Start("timeout", [
            "--signal=KILL", "55", "bash", "-c", script, "bash", .. ServerNode.Command,
            "--interactive", "--name", "jay", "--http", $"{Ports.Next()}", "--peer-listen", $"{Ports.Next()}",
        ]);

        (await session.ExitAsync(TestContext.Current.CancellationToken)).ShouldBe(0, session.Output);
    }
}
