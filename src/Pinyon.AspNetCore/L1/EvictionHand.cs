using Pinyon.Analysis;

namespace Pinyon.AspNetCore.L1;

/// <summary>Visits all positions of a range about equally often, in a scattered order.</summary>
/// <remarks>
/// The positions are the multiples of the golden ratio (a Weyl sequence). A hand that visited a hash table's slots in
/// order would leave the slots behind it empty and those ahead of it full, and probes there would get very long.
/// </remarks>
internal struct EvictionHand
{
    private ulong _position;

    /// <summary>Returns the next position, which is below <paramref name="length"/>.</summary>
    public int Advance(int length)
    {
        _position += Sampler.GoldenRatio;
        return (int)Math.BigMul(_position, (ulong)length, out _);
    }
}
