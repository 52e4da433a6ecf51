using Microsoft.Extensions.DependencyInjection;
using Pinyon.AspNetCore.Serialization;
using Pinyon.AspNetCore.Tests.Testing;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Typed;

public sealed class TypedGroupTests
{
    [Fact]
    public void RemoveByTagAsync_removes_both_written_and_loaded_objects() => Run(async (cluster, trees) =>
    {
        await trees.GetAsync("pine");
        await trees.GetAsync("oak");
        await trees.SetAsync("one", new Tree("one"), new() { Tags = ["kind:pine"] });
        await trees.SetManyAsync([new("many", new Tree("many"))], new() { Tags = ["kind:pine"] });
        (await trees.GetIfPresentAsync("many")).ShouldNotBeNull();

        await cluster.Nodes[1].Get<ITypedGroup<Tree>>().RemoveByTagAsync("kind:pine");

        foreach (string key in new[] { "pine", "one", "many" }) (await trees.GetIfPresentAsync(key)).ShouldBeNull(key);
        (await trees.GetIfPresentAsync("oak")).ShouldBe(new Tree("oak"));
    });

    [Fact]
    public void GetManyAsync_returns_a_separate_value_or_error_for_each_key() => Run(async (cluster, trees) =>
    {
        ICacheGroup bytes = cluster.Nodes[1].Services.GetRequiredKeyedService<ICacheGroup>("trees");
        var otherType = new CacheValue("7"u8.ToArray(), flags: 0x12345678);
        await bytes.SetManyAsync([new("other", otherType), new("broken-other", otherType)]);
        await trees.SetAsync("written", new Tree("elm"));

        string[] keys = ["written", "broken", "none", "broken-other", "other", "oak"];
        IReadOnlyList<TypedGetResult<Tree>> results = await trees.GetManyAsync(keys);

        results.Select(result => result.Key).ShouldBe(keys);
        results.Where(result => result.Error is null).Select(result => result.Value?.Kind)
            .ShouldBe(["elm", null, "other", "oak"]);
        results.Select(result => result.Error?.Failure)
            .ShouldBe([null, CacheFailure.LoadFailed, null, CacheFailure.LoadFailed, null, null]);
    });

    [Fact]
    public void RemoveManyAsync_leaves_the_other_objects_until_they_expire() => Run(async (cluster, trees) =>
    {
        var minute = TimeSpan.FromMinutes(1);
        await trees.SetManyAsync([new("a", new Tree("ash")), new("b", new Tree("box"))], new() { TimeToLive = minute });

        (await trees.RemoveManyAsync(["a", "c"])).Select(result => result.IsRemoved).ShouldBe([true, false]);

        (await trees.GetIfPresentAsync("b")).ShouldBe(new Tree("box"));
        await cluster.AdvanceAsync(2 * minute);
        (await trees.GetIfPresentAsync("b")).ShouldBeNull();
    });

    [Fact]
    public void An_object_that_the_caller_had_to_load_does_not_outlive_its_tag() => Run(async (_, trees) =>
    {
        await trees.Untyped.SetAsync("pine", new CacheValue { Flags = TypeIdentifier.Unreadable });
        (await trees.GetAsync("pine")).ShouldBe(new Tree("pine"));

        await trees.RemoveByTagAsync("kind:pine");

        (await trees.GetIfPresentAsync("pine")).ShouldBeNull();
    });

    [Theory]
    [InlineData(TypeIdentifier.Unreadable)]
    [InlineData(TypeIdentifier.MinId + 1)]
    public void An_entry_of_another_type_is_loaded_again_while_updates_are_refused(uint flags) =>
        Run(async (cluster, _) =>
        {
            VirtualNode node = await StoresUnderFaultsTests.FreezeOwnerAsync(cluster, "oak", "trees");
            await node.GetGroup("trees").SetAsync("oak", new CacheValue("{}"u8.ToArray(), flags));

            (await node.Get<ITypedGroup<Tree>>().GetAsync("oak")).ShouldBe(new Tree("oak"));
        });

    private static void Run(Func<VirtualCluster, ITypedGroup<Tree>, Task> test) => VirtualCluster.Run(
        nodes: 3,
        pinyon => pinyon.AddTypedGroup<Tree, TreeLoader>("trees"),
        cluster => test(cluster, cluster.Nodes[0].Get<ITypedGroup<Tree>>()));

    private sealed record Tree(string Kind);

    private sealed class TreeLoader : ITypedLoader<Tree>
    {
        public ValueTask<Tree?> LoadAsync(string key, CancellationToken cancellationToken) =>
            key.StartsWith("broken", StringComparison.Ordinal)
                ? throw new IOException("The origin is offline.")
                : new(key is "none" ? null : new Tree(key));

        public IReadOnlyList<string> GetTags(string key, Tree value) => [$"kind:{value.Kind}"];
    }
}
