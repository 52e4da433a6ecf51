namespace Pinyon.Simulation.Tests.Transactions;

/// <summary>Checks distributed transactions beside slow procedures, in a cluster without faults.</summary>
/// <remarks><see cref="WorldsTests"/> adds outages, kills and partitions.</remarks>
[Trait("Seeds", "many")]
public sealed class BankTests
{
    private static readonly Scenario Calm = Scenarios.Named("calm");

    [Fact]
    public void Transactions_are_serializable_and_delay_no_request_for_another_key() =>
        Run(ScenarioKinds.BankingUndisturbed(ScenarioKinds.Replicas(Calm)) with
        {
            MaxPause = TimeSpan.FromMilliseconds(300),
        });

    [Fact]
    public void Transactions_are_serializable_while_members_join_and_leave() =>
        Run(ScenarioKinds.BankingDuringChanges(Calm, replicas: 0));

    private static void Run(Scenario scenario)
    {
        foreach (int seed in Seeds.Fewer) Simulation.Run(scenario, seed);
    }
}
