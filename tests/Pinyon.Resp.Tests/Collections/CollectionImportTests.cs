using Pinyon.Resp.Collections;
using Pinyon.Values;

namespace Pinyon.Resp.Tests.Collections;

/// <summary>Tests imported collections that are about as large as the size limit.</summary>
public sealed class CollectionImportTests
{
    private const int Count = 3000;

    // The limits fit full pages, but not the pages that inserting the members one by one leaves.
    [Theory]
    [InlineData(EntryType.Set, 330_000, "SCARD", "SREM")]
    [InlineData(EntryType.SortedSet, 720_000, "ZCARD", "ZREM")]
    internal void An_import_that_fits_only_in_full_pages_keeps_every_member(
        EntryType type, int maxLength, string count, string remove) => RespCluster.Run(1, async cluster =>
    {
        byte[] stored = Import(type, maxLength);
        await cluster.Virtual.Nodes[0].GetGroup().SetAsync("k", new CacheValue(stored) { Type = type });

        TestClient client = cluster.Connect();
        stored.Length.ShouldBeLessThan(maxLength);
        (await client.CallAsync(count, "k")).ShouldBe($":{Count}");
        foreach (string[] members in Enumerable.Range(0, Count).Select(i => $"{i:d100}").Chunk(500))
        {
            (await client.CallAsync([remove, "k", .. members])).ShouldBe(":500");
        }
    });

    [Fact]
    public void Importing_a_collection_above_the_limit_fails_as_TooLarge() =>
        Should.Throw<CacheException>(() => Import(EntryType.List, 300_000)).Failure.ShouldBe(CacheFailure.TooLarge);

    [Theory]
    [InlineData(EntryType.List, 100)]
    [InlineData(EntryType.List, 1_000)]
    [InlineData(EntryType.List, 2_000)]
    [InlineData(EntryType.List, 4_000)]
    [InlineData(EntryType.List, 8_000)]
    [InlineData(EntryType.Set, 1_000)]
    [InlineData(EntryType.Set, 4_000)]
    internal void An_import_needs_at_most_one_and_a_half_times_the_stored_size(EntryType type, int itemBytes)
    {
        using var items = new MemoryStream();
        using var writer = new BinaryWriter(items);
        int count = 1_000_000 / itemBytes;
        writer.Write7BitEncodedInt(count);
        for (int i = 0; i < count; i++) writer.Write($"{i}".PadRight(itemBytes));
        var budget = new MemoryBudget(maxBytes: 8 << 20);

        using CollectionEditor editor =
            CollectionImporter.Import(type, items.ToArray(), budget, CancellationToken.None);

        budget.UsedBytes.ShouldBeLessThan(editor.ToStoredValue(8 << 20).Length * 3 / 2);
    }

    private static byte[] Import(EntryType type, int maxLength)
    {
        using var items = new MemoryStream();
        using var writer = new BinaryWriter(items);
        writer.Write7BitEncodedInt(Count);
        for (int i = 0; i < Count; i++)
        {
            writer.Write($"{i:d100}");
            if (type is EntryType.SortedSet) writer.Write((double)(i % 7));
        }

        var budget = new MemoryBudget(maxBytes: 8 << 20);
        using CollectionEditor editor =
            CollectionImporter.Import(type, items.ToArray(), budget, CancellationToken.None);
        return editor.ToStoredValue(maxLength);
    }
}
