using System.Runtime.InteropServices;

namespace Pinyon.Resp.Collections;

/// <summary>The stored form in which a branch refers to a child, and a collection's header to a root.</summary>
/// <param name="SortKey">
/// A sort key that no item of the child is below, and no item of an earlier child is above. It has no meaning for the
/// first child.
/// </param>
/// <param name="Offset">The position of the child within the collection's value.</param>
/// <param name="Length">The length of the child in bytes.</param>
/// <param name="Count">The number of items in and below the child.</param>
[StructLayout(LayoutKind.Sequential, Pack = 4)]
internal readonly record struct NodeReference(ulong SortKey, int Offset, int Length, int Count)
{
    public const int Size = 20;
}
