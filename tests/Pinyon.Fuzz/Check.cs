using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;

namespace Pinyon.Fuzz;

/// <summary>The assertions of the fuzz targets.</summary>
internal static class Check
{
    /// <summary>The most memory per input byte. A list of empty items needs the most.</summary>
    private const long MaxAllocationPerByte = 64;

    public static void That(
        [DoesNotReturnIf(false)] bool condition, [CallerArgumentExpression(nameof(condition))] string text = "")
    {
        if (!condition) throw new InvalidOperationException($"The check failed: {text}");
    }

    public static long GetMaxAllocation(int fixedBytes, long inputLength) =>
        fixedBytes + (MaxAllocationPerByte * inputLength);

    /// <summary>Runs a repeatable action, and throws unless it allocates in proportion to its input.</summary>
    /// <param name="fixedBytes">The memory that the action may allocate for any input.</param>
    /// <param name="inputLength">The length of the input in bytes.</param>
    /// <param name="action">Is repeated if it exceeds the limit, because it may have filled a pool.</param>
    public static void AllocatesLittle(int fixedBytes, int inputLength, Action action)
    {
        long maxBytes = GetMaxAllocation(fixedBytes, inputLength);
        long bytes = Measure(action);
        if (bytes > maxBytes) bytes = Measure(action);
        That(bytes <= maxBytes, $"{bytes:N0} bytes were allocated for {inputLength:N0} bytes of input");
    }

    private static long Measure(Action action)
    {
        long before = GC.GetAllocatedBytesForCurrentThread();
        action();
        return GC.GetAllocatedBytesForCurrentThread() - before;
    }
}
