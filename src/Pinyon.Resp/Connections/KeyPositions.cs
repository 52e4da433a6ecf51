using System.Runtime.InteropServices;

namespace Pinyon.Resp.Connections;

/// <summary>Says which arguments of a command are keys, in the form that COMMAND reports.</summary>
/// <param name="First">The index of the first key, or 0 for a command without keys.</param>
/// <param name="Last">The index of the last key. A negative index counts from the end.</param>
/// <param name="Step">The distance between two keys.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct KeyPositions(int First, int Last, int Step)
{
    public static KeyPositions None => default;

    public static KeyPositions One => new(1, 1, 1);

    public static KeyPositions Two => new(1, 2, 1);

    public static KeyPositions All => new(1, -1, 1);

    /// <summary>Keys that alternate with values, as in MSET.</summary>
    public static KeyPositions Pairs => new(1, -1, 2);

    /// <summary>Returns the highest index at which a command with this many arguments can have a key.</summary>
    public int GetLast(int argumentCount) => Last < 0 ? argumentCount + Last : Last;
}
