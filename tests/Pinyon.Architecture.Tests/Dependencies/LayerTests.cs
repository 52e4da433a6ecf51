namespace Pinyon.Architecture.Tests.Dependencies;

/// <summary>Checks the order of the layers of <c>src/Pinyon</c>, and what front ends may use of them.</summary>
public sealed class LayerTests
{
    /// <summary>The folders of <c>src/Pinyon</c>, from the bottom.</summary>
    private static readonly string[] Layers = ["Basics", "Cluster", "Caching", "Atomic", "Node"];

    private static readonly string[] Exemptions =
    [
        // LocalGroup wires a group. It creates the implementations of the hooks IKeyGate and IAtomicExecutor.
        "LocalGroup uses AtomicExecutor", "LocalGroup uses AtomicExecutorFactory",
        "LocalGroup uses TransactionLockManager",
    ];

    [Fact]
    public void A_layer_of_the_core_uses_only_the_layers_below_it() =>
        ProductUsages.All
            .Where(usage => TypeFolders.FindLayer(usage.User) is { } user
                && Array.IndexOf(Layers, user) < Array.IndexOf(Layers, TypeFolders.FindLayer(usage.Used)))
            .Select(usage => $"{usage.User.Name} uses {usage.Used.Name}")
            .Distinct()
            .ShouldBe(Exemptions, ignoreOrder: true);

    [Fact]
    public void Every_type_of_the_core_is_in_a_layer() =>
        ProductUsages.All.Select(usage => TypeFolders.FindLayer(usage.User)).OfType<string>().Distinct()
            .ShouldBe(Layers, ignoreOrder: true);

    [Theory]
    [InlineData("Pinyon.Views.*")]
    [InlineData("Pinyon.Placement.*")]
    [InlineData("Pinyon.ReadLeases.*")]
    [InlineData("Pinyon.Migration.*")]
    [InlineData("Pinyon.Dispatch.*")]
    [InlineData("Pinyon.ClientNodes.*")]
    [InlineData("Pinyon.Context.NodeContext")]
    [InlineData("Pinyon.Messages.PeerRequest")]
    [InlineData("Pinyon.Requests.RequestRouter")]
    [InlineData("Pinyon.Operations.LocalGroup")]
    public void Front_ends_know_cache_operations_but_not_the_cluster(string pattern)
    {
        Usage[] usages = [.. ProductUsages.All.Where(usage => usage.IsOf(pattern))];

        usages.ShouldNotBeEmpty();
        usages.Where(usage => TypeFolders.FindLayer(usage.User) is null)
            .Where(usage => !Usage.IsWithin(usage.From, "Pinyon.Peering"))
            .Where(usage => !Usage.IsWithin(usage.From, "Pinyon.Testing"))
            .Select(usage => $"{usage.Location} uses {usage.Type}: go through NodeApi or GroupApi")
            .ShouldBeNone();
    }
}
