using FsCheck;
using FsCheck.Fluent;

namespace Pinyon.Store.Tests.Properties;

/// <summary>Generates random lists of operations, and shrinks a list by removing operations.</summary>
internal static class StoreOperationsArbitrary
{
    private const int MaxLength = 150;

    public static Arbitrary<StoreOperation[]> Make() => Arb.From(
        Gen.Choose(1, MaxLength).SelectMany(length => Any.ArrayOf(length)), Shrink);

    private static Gen<StoreOperation> Any => Gen.Choose(0, int.MaxValue - 1).Select(StoreOperation.Of);

    // Removes half of the list, then a quarter, and so on down to single operations, at every position.
    private static IEnumerable<StoreOperation[]> Shrink(StoreOperation[] operations)
    {
        for (int cut = operations.Length / 2; cut > 0; cut /= 2)
        {
            for (int from = 0; from < operations.Length; from += cut)
            {
                yield return [.. operations.Take(from), .. operations.Skip(from + cut)];
            }
        }
    }
}
