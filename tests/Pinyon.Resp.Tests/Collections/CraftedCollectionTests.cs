using System.Runtime.InteropServices;
using Pinyon.Resp.Collections;
using Pinyon.Values;

namespace Pinyon.Resp.Tests.Collections;

/// <summary>
/// Tests that a restored value cannot make a command do more work than the value's size justifies, or write a reply
/// with another number of items than it announces.
/// </summary>
public sealed class CraftedCollectionTests
{
    private const int Page = ExtentAllocator.PageLength;

    [Fact]
    public void A_list_whose_tree_branches_share_children_is_rejected() =>
        AssertRefused(CreateList(length: 20_000, levels: 2, childCount: 100));

    [Fact]
    public void A_list_with_a_tree_branch_larger_than_a_page_is_rejected() =>
        AssertRefused(CreateList(length: 1_000_000, levels: 1, childCount: 200));

    [Fact]
    public void A_list_with_all_elements_in_one_oversized_leaf_is_rejected() => AssertRefused(new byte[20_000]);

    [Theory]
    [InlineData(EntryType.Hash, "HGETALL key", 1, ExpirationIndex.MaxTime)]
    [InlineData(EntryType.Hash, "HKEYS key", ExpirationIndex.MaxTime, 1)]
    [InlineData(EntryType.Set, "SINTER key key", 0, -1)]
    internal void A_collection_whose_expiration_index_disagrees_with_its_items_is_rejected(
        EntryType type, string command, long itemTime, long indexTime)
    {
        using var editor = CollectionEditor.Create(EntryType.Hash, new MemoryBudget(1 << 20));
        for (int i = 0; i < 10; i++) new HashCollection(editor).Set([(byte)i], new byte[Page]);
        editor.Items.Insert(editor.Items.Seek(0), new Item("field"u8, default, itemTime));
        new ExpirationIndex(editor.Index).Move("field"u8, from: 0, indexTime);

        AssertRefused(editor.ToStoredValue(int.MaxValue), type, command);
    }

    [Theory]
    [InlineData(EntryType.Set, "SMEMBERS key", -1)]
    [InlineData(EntryType.List, "LRANGE key 0 -1", long.MinValue)]
    internal void An_item_with_a_negative_expiration_time_is_rejected(EntryType type, string command, long time)
    {
        var item = new Item("item"u8, default, time);
        byte[] value = new byte[1 + item.EncodedLength];
        item.WriteTo(value.AsSpan(1));

        AssertRefused(value, type, command);
    }

    // All references of a branch lead to the same child. The only leaf is a zero byte, which is an empty element.
    private static byte[] CreateList(int length, byte levels, int childCount)
    {
        byte[] value = new byte[length];
        var node = new NodeReference(SortKey: 0, Offset: Page, Length: 1, Count: 1);
        for (int level = 0; level < levels; level++)
        {
            int offset = node.Offset + (2 * Page);
            MemoryMarshal.Cast<byte, NodeReference>(value.AsSpan(offset))[..childCount].Fill(node);
            node = new NodeReference(SortKey: 0, offset, childCount * NodeReference.Size, childCount * node.Count);
        }

        MemoryMarshal.Write(
            value, new CollectionHeader { Format = 1, ItemsLevel = levels, End = length, Items = node });
        return value;
    }

    private static void AssertRefused(byte[] list) => AssertRefused(list, EntryType.List, "LPOS key missing RANK -1");

    private static void AssertRefused(byte[] value, EntryType type, string command) =>
        RespCluster.Run(1, async cluster =>
        {
            await cluster.Virtual.Nodes[0].GetGroup().SetAsync("key", new CacheValue(value) { Type = type });
            TestClient client = cluster.Connect();

            (await client.CallAsync(command)).ShouldContain("not a valid collection");
            (await client.CallAsync("DEL key")).ShouldBe(":1");
        });
}
