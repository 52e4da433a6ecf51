using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Typed;

/// <summary>Tests that a clear and a soft purge of a typed group reach the objects of all instances.</summary>
public sealed class PurgeTests
{
    private static readonly int[] Ids = [.. Enumerable.Range(0, 8)];

    private string? _origin = "old";

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Every_instance_then_loads_the_new_value(bool clears) => Run(async groups =>
    {
        _origin = "new";

        if (clears) await groups[0].ClearAsync();
        else foreach (int id in Ids) (await groups[0].SoftPurgeAsync(id)).ShouldBeTrue();

        foreach (ITypedGroup<int, string> group in groups) await ExpectAsync(group, "new");
    });

    [Fact]
    public void A_soft_purge_keeps_the_value_for_a_failed_load_and_a_clear_does_not() => Run(async groups =>
    {
        _origin = null;

        foreach (int id in Ids) await groups[0].SoftPurgeAsync(id);

        (await groups[0].SoftPurgeAsync(100)).ShouldBeFalse();
        foreach (ITypedGroup<int, string> group in groups) await ExpectAsync(group, "old");
        await groups[0].ClearAsync();
        (await groups[1].GetManyAsync(Ids)).ShouldAllBe(each => each.Error != null);
    });

    [Fact]
    public void An_implementation_without_the_two_methods_removes_and_clears() => Run(async groups =>
    {
        ITypedGroup<int, string> decorated = new Decorator(groups[0]);

        (await decorated.SoftPurgeAsync(1)).ShouldBeTrue();
        (await groups[1].GetIfPresentAsync(1), await groups[1].GetIfPresentAsync(2)).ShouldBe((null, "old"));
        await decorated.ClearAsync();
        (await groups[1].GetIfPresentAsync(2)).ShouldBeNull();
    });

    private static async Task ExpectAsync(ITypedGroup<int, string> group, string value)
    {
        foreach (int id in Ids) (await group.GetAsync(id)).ShouldBe(value);
    }

    // Runs a test on two instances, of which each has all objects in L1.
    private void Run(Func<ITypedGroup<int, string>[], Task> test) => VirtualCluster.Run(
        nodes: 2,
        pinyon => pinyon.AddGroup<int, string>(
            "texts",
            (int _) => _origin ?? throw new IOException("The origin is offline."),
            group => group.StaleIfError = TimeSpan.FromMinutes(5)),
        async cluster =>
        {
            foreach (VirtualNode node in cluster.Nodes)
            {
                for (int i = 0; i < 3; i++) await ExpectAsync(node.Get<ITypedGroup<int, string>>(), "old");
                node.GetGroup("texts").Api.L2.Counters.L1Hits.Value.ShouldBeGreaterThanOrEqualTo(Ids.Length);
            }

            await test([.. cluster.Nodes.Select(node => node.Get<ITypedGroup<int, string>>())]);
        });

    /// <summary>An application's implementation of the interface of release 0.3.0.</summary>
    private sealed class Decorator(ITypedGroup<int, string> inner) : ITypedGroup<int, string>
    {
        public ICacheGroup Untyped => inner.Untyped;

        public ValueTask<string?> GetAsync(int key, CancellationToken cancellationToken = default) =>
            inner.GetAsync(key, cancellationToken);

        public ValueTask<string?> GetIfPresentAsync(int key, CancellationToken cancellationToken = default) =>
            inner.GetIfPresentAsync(key, cancellationToken);

        public ValueTask<IReadOnlyList<TypedGetResult<int, string>>> GetManyAsync(
            IReadOnlyList<int> keys, CancellationToken cancellationToken = default) =>
            inner.GetManyAsync(keys, cancellationToken);

        public ValueTask SetAsync(
            int key,
            string value,
            TypedEntryOptions options = default,
            CancellationToken cancellationToken = default) => inner.SetAsync(key, value, options, cancellationToken);

        public ValueTask<IReadOnlyList<BatchSetResult>> SetManyAsync(
            IEnumerable<KeyValuePair<int, string>> values,
            TypedEntryOptions options = default,
            CancellationToken cancellationToken = default) => inner.SetManyAsync(values, options, cancellationToken);

        public ValueTask<bool> RemoveAsync(int key, CancellationToken cancellationToken = default) =>
            inner.RemoveAsync(key, cancellationToken);

        public ValueTask<IReadOnlyList<BatchRemoveResult>> RemoveManyAsync(
            IReadOnlyList<int> keys, CancellationToken cancellationToken = default) =>
            inner.RemoveManyAsync(keys, cancellationToken);

        public ValueTask RemoveByTagAsync(string tag, CancellationToken cancellationToken = default) =>
            inner.RemoveByTagAsync(tag, cancellationToken);
    }
}
