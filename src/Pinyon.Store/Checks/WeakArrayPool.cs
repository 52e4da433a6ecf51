using System.Buffers;

namespace Pinyon.Store.Checks;

/// <summary>
/// A pool of large arrays that retains no memory: it reuses a returned array only until the garbage collector frees it.
/// </summary>
/// <remarks>
/// Allocating a large array for each request costs page faults and full collections. An ordinary pool avoids both, but
/// its unused arrays would take a large part of a small heap.
/// </remarks>
internal sealed class WeakArrayPool : ArrayPool<byte>
{
    private const int MaxArrays = 32;

    /// <summary>A reused array exceeds the requested length by at most one part in this many.</summary>
    private const int ExcessDivisor = 8;

    private readonly OrderedLock _lock = new();
    private readonly WeakReference<byte[]?>[] _arrays =
        [.. Enumerable.Range(0, MaxArrays).Select(static _ => new WeakReference<byte[]?>(null))];

    private int _nextIndex;

    public override byte[] Rent(int minimumLength)
    {
        using (_lock.Enter())
        {
            // Start with the most recently returned array, which may still be in the CPU cache.
            for (int age = 1; age <= MaxArrays; age++)
            {
                WeakReference<byte[]?> reference = _arrays[(_nextIndex + MaxArrays - age) % MaxArrays];
                if (!reference.TryGetTarget(out byte[]? array)) continue;
                int excess = array.Length - minimumLength;
                if (excess < 0 || excess > minimumLength / ExcessDivisor) continue;

                reference.SetTarget(null);
                return array;
            }
        }

        return ByteArrays.Allocate(minimumLength);
    }

    public override void Return(byte[] array, bool clearArray = false)
    {
        if (clearArray) Array.Clear(array);
        using (_lock.Enter())
        {
            _arrays[_nextIndex].SetTarget(array);
            _nextIndex = (_nextIndex + 1) % MaxArrays;
        }
    }
}
