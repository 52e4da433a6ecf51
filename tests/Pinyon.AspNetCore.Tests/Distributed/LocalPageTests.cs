using Microsoft.AspNetCore.OutputCaching;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Distributed;

/// <summary>The copies of other members' pages that an instance keeps in its L1 cache.</summary>
public sealed class LocalPageTests
{
    private static readonly TimeSpan Minute = TimeSpan.FromMinutes(1);

    [Theory]
    [InlineData(false, 10)]
    [InlineData(false, 200_000)]
    [InlineData(true, 10)]
    public void A_page_is_local_from_its_second_read(bool isClient, int length) =>
        VirtualCluster.Run(3, Add, async cluster =>
        {
            VirtualNode reader = isClient ? await cluster.AddClientAsync() : cluster.Nodes[0];
            string[] keys = await StoreAndReadAsync(cluster, reader, length);

            foreach (string key in keys)
            {
                Task<byte[]?> read = GetAsync(reader, key);
                read.IsCompleted.ShouldBeTrue();
                (await read)!.Length.ShouldBe(length);
            }
        });

    [Theory]
    [InlineData("overwritten")]
    [InlineData("evicted")]
    [InlineData("removed by prefix")]
    [InlineData("cleared")]
    [InlineData("expired")]
    public void No_copy_is_served_after_its_page_has_changed(string change) =>
        VirtualCluster.Run(3, Add, async cluster =>
        {
            string[] keys = await StoreAndReadAsync(cluster, cluster.Nodes[0]);
            VirtualNode writer = cluster.Nodes[1];

            await (change switch
            {
                "overwritten" => Task.WhenAll(keys.Select(key => SetAsync(writer, key, [7]))),
                "evicted" => writer.Get<IOutputCacheStore>().EvictByTagAsync("tag", default).AsTask(),
                "removed by prefix" => writer.GetGroup("output").RemoveByPrefixAsync("page").AsTask(),
                "cleared" => writer.GetGroup("output").ClearAsync().AsTask(),
                _ => cluster.AdvanceAsync(Minute),
            });

            byte[]? expected = change is "overwritten" ? [7] : null;
            foreach (string key in keys) (await GetAsync(cluster.Nodes[0], key)).ShouldBe(expected);
        });

    [Fact]
    public void A_member_that_is_cut_off_serves_no_copy() => VirtualCluster.Run(3, Add, async cluster =>
    {
        VirtualNode reader = cluster.Nodes[0];
        string[] keys = await StoreAndReadAsync(cluster, reader);

        cluster.Partition(reader);
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(10));

        foreach (string key in keys) await Assert.ThrowsAsync<CacheException>(() => GetAsync(reader, key));
    });

    [Fact]
    public void No_copy_is_served_while_an_eviction_waits_for_its_replay() =>
        VirtualCluster.Run(3, Add, async cluster =>
        {
            VirtualNode reader = cluster.Nodes[0];
            string[] keys = await StoreAndReadAsync(cluster, reader);

            await Assert.ThrowsAnyAsync<OperationCanceledException>(() =>
                reader.Get<IOutputCacheStore>().EvictByTagAsync("tag", new CancellationToken(true)).AsTask());

            (await Task.WhenAll(keys.Select(key => GetAsync(reader, key)))).ShouldAllBe(page => page == null);
        });

    [Fact]
    public void A_caller_can_change_the_array_that_it_has_received() => VirtualCluster.Run(3, Add, async cluster =>
    {
        foreach (string key in await StoreAndReadAsync(cluster, cluster.Nodes[0], length: 1))
        {
            (await GetAsync(cluster.Nodes[0], key))![0] = 7;
            (await GetAsync(cluster.Nodes[0], key)).ShouldBe([0]);
        }
    });

    [Fact]
    public void The_copies_take_at_most_a_quarter_of_the_memory_for_entries() =>
        VirtualCluster.Run(2, Add, async cluster =>
        {
            VirtualNode client =
                await cluster.AddClientAsync(pinyon => Add(pinyon.Configure(node => node.MemoryBytes = 4 << 20)));
            string[] keys = await StoreAndReadAsync(cluster, client, length: 200_000);

            Task<byte[]?>[] reads = [.. keys.Select(key => GetAsync(client, key))];

            reads.Count(read => read.IsCompleted).ShouldBe(5);
            await Task.WhenAll(reads);
        });

    private static void Add(PinyonBuilder pinyon) => pinyon.AddOutputCache();

    private static Task<byte[]?> GetAsync(VirtualNode node, string key) =>
        node.Get<IOutputCacheStore>().GetAsync(key, default).AsTask();

    private static Task SetAsync(VirtualNode node, string key, byte[] page) =>
        node.Get<IOutputCacheStore>().SetAsync(key, page, ["tag"], Minute, default).AsTask();

    // Returns the keys of enough pages that every member owns some.
    private static async Task<string[]> StoreAndReadAsync(VirtualCluster cluster, VirtualNode reader, int length = 10)
    {
        string[] keys = [.. Enumerable.Range(0, 20).Select(number => $"page{number}")];
        foreach (string key in keys) await SetAsync(cluster.Nodes[1], key, new byte[length]);

        // With a delay, only a local read completes synchronously.
        cluster.Delay(reader, TimeSpan.FromMilliseconds(1));
        foreach (string key in keys) (await GetAsync(reader, key))!.Length.ShouldBe(length);
        return keys;
    }
}
