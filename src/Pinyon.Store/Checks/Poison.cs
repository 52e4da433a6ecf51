using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;

namespace Pinyon.Store.Checks;

/// <summary>
/// Overwrites freed memory in the stress tests, so that a later use damages a value at once instead of rarely.
/// </summary>
internal static class Poison
{
    private const string SwitchName = "Pinyon.Store.Poison";
    private const byte Pattern = 0xDD;

    /// <summary>Whether the runtime configuration turns poisoning on. Compilers treat it as a constant.</summary>
    [FeatureSwitchDefinition(SwitchName)]
    public static bool IsEnabled { get; } = AppContext.TryGetSwitch(SwitchName, out bool isEnabled) && isEnabled;

    /// <summary>Overwrites a block that is being freed, and fails if the block is already free.</summary>
    public static void Free(Span<byte> block)
    {
        Invariant.Assert(block.ContainsAnyExcept(Pattern), "A block is freed once.");
        block.Fill(Pattern);
    }

    /// <summary>Returns <paramref name="pool"/>, with checks of each returned array if poisoning is on.</summary>
    public static ArrayPool<byte> Wrap(ArrayPool<byte> pool) => IsEnabled ? new CheckedPool(pool) : pool;

    private sealed class CheckedPool(ArrayPool<byte> inner) : ArrayPool<byte>
    {
        private static readonly ConditionalWeakTable<byte[], ArrayPool<byte>> Rented = [];

        public override byte[] Rent(int minimumLength)
        {
            byte[] array = inner.Rent(minimumLength);
            if (array.Length > 0) Rented.Add(array, inner);
            return array;
        }

        public override void Return(byte[] array, bool clearArray = false)
        {
            if (array.Length == 0) return;
            bool isRented = Rented.Remove(array, out ArrayPool<byte>? source) && source == inner;
            Invariant.Assert(isRented, "An array is returned once, to the pool that it came from.");
            array.AsSpan().Fill(Pattern);
            inner.Return(array, clearArray);
        }
    }
}
