using Microsoft.Extensions.DependencyInjection;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Typed;

/// <summary>Tests the error of a load whose loader has read a key that failed.</summary>
public sealed class NestedFailureTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public void The_cause_survives_a_long_chain_of_loads(int nodes) => VirtualCluster.Run(
        nodes,
        pinyon => pinyon.AddGroup(
            "chain",
            async (int key, [FromKeyedServices("chain")] ITypedGroup<int, string> chain, CancellationToken token) =>
                key == 0 ? throw new IOException("The origin is offline.") : await chain.GetAsync(key - 1, token)),
        async cluster =>
        {
            ITypedGroup<int, string> chain = cluster.Nodes[0].Get<ITypedGroup<int, string>>();

            var error = await Assert.ThrowsAsync<CacheException>(async () => await chain.GetAsync(100, Cancellation));

            error.Message.ShouldEndWith("IOException: The origin is offline.");
        });
}
