using System.Runtime.CompilerServices;

namespace Pinyon.Primitives;

/// <summary>A Bloom filter for the hashes of a few dozen keys, with 1,024 bits and two bits for each key.</summary>
[InlineArray(16)]
internal struct KeyFilter
{
    private ulong _word;

    public void Add(ulong hash) => this[(int)(hash >> 60)] |= GetBits(hash);

    public readonly bool MayContain(ulong hash) => (~this[(int)(hash >> 60)] & GetBits(hash)) == 0;

    private static ulong GetBits(ulong hash) => (1UL << (int)hash) | (1UL << (int)(hash >> 6));
}
