using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

public sealed class LoadsOnceRuleTests
{
    private static readonly Operation Outage = Create(OperationKind.Change, "a failure", start: 0, end: 100) with
    {
        Excuse = new Excuse { Reloads = 1, FallbackReloads = 1 },
    };

    [Theory]
    [InlineData("owner fallback fallback")]
    [InlineData("fallback owner fallback")]
    [InlineData("fallback fallback owner")]
    public void One_outage_allows_one_load_on_the_owner_and_two_on_the_fallback_node(string nodes) =>
        Should.NotThrow(() => Check(nodes));

    [Theory]
    [InlineData("owner fallback third")]
    [InlineData("fallback owner fallback fallback")]
    public void More_loads_than_one_outage_can_explain_violate_the_rule(string nodes) =>
        Should.Throw<RuleException>(() => Check(nodes));

    private static void Check(string nodes) => LoadsOnceRule.CheckDuringLosses(
        "key",
        [Outage, .. nodes.Split(' ').Select((node, i) => Create(OperationKind.Load, node, (2 * i) + 1, (2 * i) + 2))]);

    private static Operation Create(OperationKind kind, string client, int start, int end) => new()
    {
        Kind = kind,
        Client = client,
        Start = new Moment(start, TimeSpan.FromMilliseconds(start)),
        End = new Moment(end, TimeSpan.FromMilliseconds(end)),
    };
}
