using System.Numerics;

namespace Pinyon.Primitives;

/// <summary>A thread-safe counter that many threads can increment with little contention.</summary>
/// <remarks>
/// The value is striped over a few cells on separate cache lines, and each thread adds to the cell for its current
/// processor. Reading the value sums the cells.
/// </remarks>
internal sealed class StripedCounter
{
    /// <summary>
    /// The number of cells over which the counter is striped: the processor count rounded up to a power of two, and at
    /// most 8.
    /// </summary>
    private static readonly int CellCount =
        (int)BitOperations.RoundUpToPowerOf2((uint)Math.Min(Environment.ProcessorCount, 8));

    /// <summary>
    /// The distance between two cells of the counter, in array elements (128 bytes). This prevents false sharing
    /// between cells, even on processors that fetch 64-byte cache lines in pairs.
    /// </summary>
    private const int Stride = 16;

    private readonly long[] _cells = new long[(CellCount + 1) * Stride];

    public long Value
    {
        get
        {
            long sum = 0;
            for (int cell = 1; cell <= CellCount; cell++) sum += Interlocked.Read(ref _cells[cell * Stride]);
            return sum;
        }
    }

    private ref long Cell => ref _cells[((Thread.GetCurrentProcessorId() & (CellCount - 1)) + 1) * Stride];

    public void Add(long count) => Interlocked.Add(ref Cell, count);

    /// <summary>Adds one, and returns the event's number within its cell, by which events can be sampled.</summary>
    public long Increment() => Interlocked.Increment(ref Cell);
}
