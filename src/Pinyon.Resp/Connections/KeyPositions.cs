using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Pinyon.Resp.Codec;

namespace Pinyon.Resp.Connections;

/// <summary>
/// Says which arguments of a command are keys, in the form that COMMAND reports: a range of arguments, followed by
/// keys whose number is itself an argument. A command can have either part, both or none.
/// </summary>
/// <param name="First">The index of the range's first key, or 0 for a command without a range.</param>
/// <param name="Last">The index of the range's last key. A negative index counts from the end.</param>
/// <param name="Step">The distance between two keys of the range.</param>
/// <param name="CountIndex">The index of the argument that says how many keys follow it, or 0.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct KeyPositions(int First, int Last, int Step, int CountIndex = 0)
{
    public static KeyPositions None => default;

    public static KeyPositions One => new(1, 1, 1);

    public static KeyPositions Two => new(1, 2, 1);

    public static KeyPositions All => new(1, -1, 1);

    /// <summary>Keys that alternate with values, as in MSET.</summary>
    public static KeyPositions Pairs => new(1, -1, 2);

    /// <summary>One key, then a number of keys and those keys, as in ZUNIONSTORE.</summary>
    public static KeyPositions OneThenCounted => One with { CountIndex = 2 };

    /// <summary>Keys that follow the argument with their number, as in ZUNION (index 1) and EVAL (index 2).</summary>
    public static KeyPositions Counted(int countIndex) => None with { CountIndex = countIndex };

    /// <summary>
    /// Returns the number of key arguments of a call. If the argument with the number of keys is invalid, no keys
    /// follow it, and the command's handler must reply with an error.
    /// </summary>
    /// <param name="arguments">A call that fits the command's arity.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public int Count(in CommandArguments arguments) =>
        CountRange(arguments) + (CountIndex == 0 ? 0 : ReadCount(arguments));

    /// <summary>Returns the key with the given number, counted from 0 among the keys of a call.</summary>
    public ReadOnlySpan<byte> GetKey(scoped in CommandArguments arguments, int number)
    {
        int countedNumber = CountIndex == 0 ? -1 : number - CountRange(arguments);
        return arguments[countedNumber < 0 ? First + (number * Step) : CountIndex + 1 + countedNumber];
    }

    private int ReadCount(in CommandArguments arguments) =>
        arguments.TryGetInt64(CountIndex, out long count) && count >= 0 && count < arguments.Count - CountIndex
            ? (int)count
            : 0;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private int CountRange(in CommandArguments arguments)
    {
        if (First == Last) return First == 0 ? 0 : 1;
        int last = Last < 0 ? arguments.Count + Last : Last;
        return ((last - First) / Step) + 1;
    }
}
