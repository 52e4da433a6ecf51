namespace Pinyon.Resp.Collections;

/// <summary>The start of an item, or the end of a leaf. It is valid until the next lookup or change.</summary>
/// <param name="Leaf">The leaf.</param>
/// <param name="Offset">The position within the leaf's bytes.</param>
internal readonly record struct ItemPosition(TreeNode Leaf, int Offset)
{
    public Item Item
    {
        get
        {
            int offset = Offset;
            return Item.Read(Leaf.Bytes, ref offset);
        }
    }
}
