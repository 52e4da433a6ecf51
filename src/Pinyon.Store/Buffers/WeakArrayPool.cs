using System.Buffers;

namespace Pinyon.Store.Buffers;

/// <summary>
/// A pool of large arrays that retains no memory: it reuses a returned array only until the garbage collector frees it.
/// </summary>
/// <remarks>
/// Allocating a large array for each request costs page faults and full collections. An ordinary pool avoids both, but
/// its unused arrays would take a large part of a small heap.
/// </remarks>
internal sealed class WeakArrayPool : ArrayPool<byte>
{
    private const int MaxArrays = 48;

    /// <summary>A reused array exceeds the requested length by at most one part in this many.</summary>
    private const int ExcessDivisor = 8;

    private readonly OrderedLock _lock = new();
    private readonly WeakReference<byte[]?>[] _arrays =
        [.. Enumerable.Range(0, MaxArrays).Select(static _ => new WeakReference<byte[]?>(null))];

    /// <summary>The array that the next returned one replaces if the pool is full.</summary>
    private int _replacedIndex;

    public override byte[] Rent(int minimumLength)
    {
        using (_lock.Enter())
        {
            // Both methods prefer the first places, so the arrays in use are few and may still be in the CPU cache.
            foreach (WeakReference<byte[]?> reference in _arrays)
            {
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
            int index = Array.FindIndex(_arrays, static reference => !reference.TryGetTarget(out _));
            if (index < 0) index = _replacedIndex = (_replacedIndex + 1) % MaxArrays;
            _arrays[index].SetTarget(array);
        }
    }
}
