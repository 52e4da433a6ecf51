namespace Pinyon.Cluster.Tests.Soak;

/// <summary>Tests that the plan of the soak test is reproducible, complete and executable.</summary>
public sealed class SoakPlanTests
{
    [Fact]
    public void Plans_with_the_same_seed_begin_with_the_same_actions_at_any_length()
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
    public void A_seven_day_plan_contains_every_kind_of_operation(string kind)
    {
        for (int seed = 0; seed < 20; seed++)
        {
            new SoakPlan(seed, days: 7).Operations.ShouldContain(operation => operation.Description.Contains(kind));
        }
    }

    [Fact]
    public void A_plan_starts_nodes_at_free_addresses_and_kills_only_replicated_nodes()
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
