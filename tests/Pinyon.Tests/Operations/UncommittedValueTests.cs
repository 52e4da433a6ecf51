using Pinyon.Operations;
using Pinyon.Testing;

namespace Pinyon.Tests.Operations;

/// <summary>Tests the sets whose caller has received the value into its entry.</summary>
public sealed class UncommittedValueTests
{
    private const int Length = 200_000;

    private static readonly CacheValue Metadata = new(Array.Empty<byte>()) { ContentType = "image/png", Tags = ["t"] };

    [Fact]
    public void The_entry_is_committed_with_its_metadata_and_replicated() => Run(nodes: 3, async cluster =>
    {
        VirtualNode owner = cluster.GetOwner("k");
        using UncommittedValue value = Receive(owner, "k", seed: 1);

        (await owner.GetGroup().Api.SetAsync("k", Metadata, value, default)).IsStored.ShouldBeTrue();

        cluster.Kill(owner);
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(15));
        await ShouldHaveAsync(cluster, "k", seed: 1);
        await cluster.Nodes[0].GetGroup().RemoveByTagAsync("t");
        (await cluster.Nodes[0].GetGroup().GetAsync("k")).ShouldBeNull();
    });

    [Fact]
    public void A_value_whose_slot_has_moved_meanwhile_reaches_the_new_owner() => Run(nodes: 1, async cluster =>
    {
        VirtualNode first = cluster.Nodes[0];
        UncommittedValue[] values = [.. Enumerable.Range(0, 8).Select(i => Receive(first, $"k{i}", seed: i))];
        await cluster.AddAsync();

        for (int i = 0; i < values.Length; i++)
        {
            using (values[i]) await first.GetGroup().Api.SetAsync($"k{i}", Metadata, values[i], default);
            await ShouldHaveAsync(cluster, $"k{i}", seed: i);
        }

        Enumerable.Range(0, values.Length).ShouldContain(i => cluster.GetOwner($"k{i}", null) != first);
        first.GetGroup().Statistics.Store.HeldBytes.ShouldBe(0);
    });

    [Fact]
    public void The_copies_of_the_old_value_are_invalidated() => Run(nodes: 3, async cluster =>
    {
        VirtualNode owner = cluster.GetOwner("k");
        await owner.GetGroup().SetAsync("k", Metadata with { Bytes = CreateValue(seed: 1), IsHot = true });
        using UncommittedValue value = Receive(owner, "k", seed: 2);
        for (int i = 0; i < 3; i++) await ShouldHaveAsync(cluster, "k", seed: 1);
        cluster.Nodes.Sum(node => node.GetGroup().Statistics.NearCache.Hits).ShouldBeGreaterThan(0);
        owner.GetGroup().Api.TryReserveValue("k", Metadata, Length).ShouldBeNull("the write will need a request");

        await owner.GetGroup().Api.SetAsync("k", Metadata, value, default);

        await ShouldHaveAsync(cluster, "k", seed: 2);
    });

    [Fact]
    public void Only_the_owner_of_a_large_value_reserves_an_entry() => Run(nodes: 2, cluster =>
    {
        VirtualNode owner = cluster.GetOwner("k");

        owner.GetGroup().Api.TryReserveValue("k", Metadata, 64 << 10).ShouldBeNull();
        cluster.Nodes.Single(node => node != owner).GetGroup()
            .Api.TryReserveValue("k", Metadata, Length).ShouldBeNull();
        return Task.CompletedTask;
    });

    [Fact]
    public void Uploads_hold_at_most_a_sixteenth_of_the_store() => Run(nodes: 1, cluster =>
    {
        CacheGroup group = cluster.Nodes[0].GetGroup();
        List<UncommittedValue> values = [];

        while (group.Api.TryReserveValue($"k{values.Count}", Metadata, Length) is { } value) values.Add(value);

        group.Statistics.Store.HeldBytes.ShouldBeInRange(Length, group.Statistics.BudgetBytes / 16);
        values.ForEach(value => value.Dispose());
        group.Statistics.Store.HeldBytes.ShouldBe(0);
        return Task.CompletedTask;
    });

    private static void Run(int nodes, Func<VirtualCluster, Task> test) =>
        VirtualCluster.Run(nodes, node => node.Configure(options => options.MemoryBytes = 64 << 20), test);

    private static byte[] CreateValue(int seed)
    {
        byte[] value = new byte[Length];
        new Random(seed).NextBytes(value);
        return value;
    }

    private static UncommittedValue Receive(VirtualNode node, string key, int seed)
    {
        UncommittedValue value = node.GetGroup().Api.TryReserveValue(key, Metadata, Length).ShouldNotBeNull();
        value.Entry.Append(CreateValue(seed));
        return value;
    }

    private static async Task ShouldHaveAsync(VirtualCluster cluster, string key, int seed)
    {
        foreach (VirtualNode node in cluster.Nodes)
        {
            CacheEntry entry = (await node.GetGroup().GetAsync(key)).ShouldNotBeNull();
            entry.ContentType.ShouldBe("image/png");
            entry.Bytes.Span.SequenceEqual(CreateValue(seed)).ShouldBeTrue();
        }
    }
}
