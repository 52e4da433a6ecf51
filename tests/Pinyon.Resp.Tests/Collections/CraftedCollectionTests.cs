using System.Runtime.InteropServices;
using Pinyon.FrontEnds;
using Pinyon.Resp.Collections;

namespace Pinyon.Resp.Tests.Collections;

/// <summary>Tests that a restored value cannot make a command do more work than the value's size justifies.</summary>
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

    private static void AssertRefused(byte[] value) => RespCluster.Run(1, async cluster =>
    {
        await cluster.Virtual.Nodes[0].GetGroup().SetAsync("list", new CacheValue(value) { Type = EntryType.List });
        TestClient client = cluster.Connect();

        (await client.CallAsync("LPOS list missing RANK -1")).ShouldContain("not a valid collection");
        (await client.CallAsync("DEL list")).ShouldBe(":1");
    });
}
