using Pinyon.Views;

namespace Pinyon.Tests.Cluster;

/// <summary>States what each kind of call does in each phase of a node.</summary>
public sealed class PhasePolicyTests
{
    private const string Table = """
        -             Load         Read         OptionalRead  Listing  Write  ReplayableWrite  Optional
        Starting      Wait         Wait         Wait          Wait     Wait   Wait             Wait
        HostStarting  RunUncached  RunUncached  RunUncached   Fail     Wait   Defer            Fail
        Waiting       RunUncached  RunUncached  RunUncached   Fail     Fail   Fail             Fail
        Serving       Serve        Serve        Serve         Serve    Serve  Serve            Serve
        CutOff        RunUncached  Fail         Fail          Fail     Fail   Fail             Fail
        Reconnecting  RunUncached  Wait         Fail          Wait     Wait   Wait             Fail
        Disconnected  RunUncached  Fail         Fail          Fail     Fail   Fail             Fail
        """;

    [Fact]
    public void The_table_has_the_decision_for_every_phase_and_call()
    {
        CallKind[] calls = Enum.GetValues<CallKind>();
        IEnumerable<string> rows = Enum.GetValues<NodePhase>()
            .Select(phase => $"{phase} {string.Join(' ', calls.Select(call => PhasePolicy.Decide(phase, call)))}")
            .Prepend($"- {string.Join(' ', calls)}");

        rows.ShouldBe(Table.ReplaceLineEndings("\n").Split('\n')
            .Select(row => string.Join(' ', row.Split(' ', StringSplitOptions.RemoveEmptyEntries))));
    }
}
