using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Pinyon.AspNetCore.Serialization.Copying;

/// <summary>A private copy of a graph of objects, from which each caller receives a copy of all fields.</summary>
/// <remarks>
/// A copy clones each object, and then redirects the references between the objects to the clones. The
/// <see cref="SnapshotBuilder"/> has listed those references, so that a copy preserves cycles and shared objects
/// without a dictionary or recursion. No constructor and no setter runs.
/// </remarks>
/// <param name="objects">The objects, beginning with the root. No caller has them.</param>
/// <param name="links">The references between the objects.</param>
/// <param name="collections">The sets and dictionaries whose keys may have other hash codes in each copy.</param>
internal sealed class GraphSnapshot(
    object[] objects, GraphSnapshot.Link[] links, (int Index, Action<object> Rehash)[] collections)
{
    /// <summary>Returns a shallow copy of an object, an array or a boxed struct.</summary>
    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = nameof(MemberwiseClone))]
    public static extern object Clone(object original);

    /// <summary>Returns the position of a field or an array's item in its object, which all clones share.</summary>
    public static int GetOffset(object owner, ref object? reference) =>
        checked((int)Unsafe.ByteOffset(ref GetStart(owner), ref Unsafe.As<object?, byte>(ref reference)));

    /// <summary>Returns the root of a new copy. Throws if a key's <c>GetHashCode</c> or <c>Equals</c> does.</summary>
    public object Copy()
    {
        var copies = new object[objects.Length];
        for (int i = 0; i < copies.Length; i++) copies[i] = Clone(objects[i]);
        foreach (Link link in links)
        {
            ref byte reference = ref Unsafe.Add(ref GetStart(copies[link.Owner]), link.Offset);
            Unsafe.As<byte, object>(ref reference) = copies[link.Target];
        }

        // A hash code can depend on any other object, so this comes last.
        foreach ((int index, Action<object> rehash) in collections) rehash(copies[index]);
        return copies[0];
    }

    private static ref byte GetStart(object owner) => ref Unsafe.As<StrongBox<byte>>(owner).Value;

    /// <summary>A reference from one copied object to another.</summary>
    /// <param name="Owner">The index of the object that has the reference.</param>
    /// <param name="Offset">The result of <see cref="GetOffset"/> for the reference.</param>
    /// <param name="Target">The index of the object to which it refers.</param>
    [StructLayout(LayoutKind.Auto)]
    public readonly record struct Link(int Owner, int Offset, int Target);
}
