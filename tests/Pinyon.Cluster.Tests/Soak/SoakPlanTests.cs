namespace Pinyon.Cluster.Tests.Soak;

/// <summary>Tests that the plan of the soak test is reproducible, complete and executable.</summary>
[Trait("Tier", "fast")]
public sealed class SoakPlanTests
{
    [Fact]
    public void Plan_WithTheSameSeed_HasTheSameActionsWhateverItsLength()
    {
        string[] day = ActionsOf(new SoakPlan(seed: 1, days: 1));

        ActionsOf(new SoakPlan(seed: 1, days: 7))[..day.Length].ShouldBe(day);
        ActionsOf(new SoakPlan(seed: 2, days: 1)).ShouldNotBe(day);
    }

    [Theory]
    [InlineData("add the group")]
    [InlineData("remove the group")]
    [InlineData("roll back")]
    [InlineData("scale in")]
    [InlineData("scale out")]
    [InlineData("kill and restart zone")]
    [InlineData("the same name")]
    [InlineData("another name")]
    public void Week_WithAnySeed_HasEveryKindOfOperation(string kind)
    {
        for (int seed = 0; seed < 20; seed++)
        {
            new SoakPlan(seed, days: 7).Operations.ShouldContain(operation => operation.Description.Contains(kind));
        }
    }

    [Fact]
    public void Plan_WithAnySeed_StartsNodesAtFreeAddressesAndKillsOnlyWithReplicas()
    {
        for (int seed = 0; seed < 20; seed++)
        {
            var plan = new SoakPlan(seed, days: 21);
            var running = plan.FirstStart.Nodes.ToDictionary(node => node.Address);
            foreach (SoakAction action in plan.Operations.SelectMany(operation => operation.Actions))
            {
                int replicas = running.Values.Min(node => node.Release.ReplicaCount);
                if (action.Kind == SoakActionKind.Kill) replicas.ShouldBePositive();
                foreach (PlannedNode node in action.Nodes) Apply(action.Kind, node, running);
            }
        }
    }

    private static void Apply(SoakActionKind kind, PlannedNode node, Dictionary<int, PlannedNode> running)
    {
        if (kind == SoakActionKind.Start)
        {
            running.Add(node.Address, node);
        }
        else if (kind != SoakActionKind.AwaitRemoval)
        {
            running.Remove(node.Address, out PlannedNode? removed);
            removed.ShouldBe(node);
        }
    }

    private static string[] ActionsOf(SoakPlan plan) =>
        [.. plan.Operations.SelectMany(operation => operation.Actions).Select(action => $"{action}")];
}
