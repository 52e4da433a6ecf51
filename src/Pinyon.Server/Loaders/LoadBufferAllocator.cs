namespace Pinyon.Server.Loaders;

/// <summary>Allocates the buffers for loaded values, and delays a load while the managed heap has no space.</summary>
/// <remarks>
/// A loaded value can stay in use until its last caller has received it, which the loader cannot observe. This class
/// therefore measures the heap instead of counting reservations.
/// </remarks>
internal static class LoadBufferAllocator
{
    /// <summary>Buffers of up to this size never wait. The limit on concurrent loads bounds their total.</summary>
    public const int MaxSmallBytes = 16 << 10;

    /// <summary>A longer buffer is pooled, because a new one costs page faults and full collections.</summary>
    private const int MaxUnpooledBytes = 128 << 10;

    /// <summary>The pause between two attempts, and the minimum time between two forced collections.</summary>
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(20);

    /// <summary>The heap size above which loads wait. The rest of the heap is left to other requests.</summary>
    private static readonly long MaxHeapBytes = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 3 * 2;

    private static readonly OrderedLock AllocationLock = new(LockRank.MemoryBudget);
    private static long _collectedAt;
    private static long _refusedAt;

    /// <summary>Whether a load has waited for space within the last second.</summary>
    public static bool HasWaiters => TimeProvider.System.GetElapsedTime(Volatile.Read(ref _refusedAt)).TotalSeconds < 1;

    /// <summary>Returns a buffer of at least <paramref name="length"/> bytes once the heap has space for it.</summary>
    public static async ValueTask<byte[]> AllocateAsync(int length, CancellationToken cancellationToken)
    {
        byte[]? buffer;
        while ((buffer = TryAllocate(length)) is null)
        {
            await Task.Delay(RetryDelay, TimeProvider.System, cancellationToken);
        }

        return buffer;
    }

    /// <summary>Does the same as <see cref="AllocateAsync"/>, but blocks the loader's thread while it waits.</summary>
    public static byte[] Allocate(int length, CancellationToken cancellationToken)
    {
        byte[]? buffer;
        while ((buffer = TryAllocate(length)) is null)
        {
            cancellationToken.WaitHandle.WaitOne(RetryDelay);
            cancellationToken.ThrowIfCancellationRequested();
        }

        return buffer;
    }

    /// <summary>Waits until the heap has space, for a loader whose driver allocates the value itself.</summary>
    public static async ValueTask WaitForSpaceAsync(CancellationToken cancellationToken)
    {
        while (!TryMakeSpaceFor(0)) await Task.Delay(RetryDelay, TimeProvider.System, cancellationToken);
    }

    /// <summary>Returns a buffer of this class if it is pooled, for <see cref="LoadResult.PooledArray"/>.</summary>
    public static byte[]? AsPooled(byte[] buffer) => buffer.Length > MaxUnpooledBytes ? buffer : null;

    private static byte[] Create(int length) =>
        length > MaxUnpooledBytes ? ByteArrays.Rent(ByteArrays.RoundUp(length)) : ByteArrays.Allocate(length);

    private static byte[]? TryAllocate(int length)
    {
        if (length <= MaxSmallBytes) return new byte[length];
        using (AllocationLock.Enter()) return TryMakeSpaceFor(length) ? Create(length) : null;
    }

    private static bool TryMakeSpaceFor(int length)
    {
        using (AllocationLock.Enter())
        {
            if (HasSpaceFor(length)) return true;
            if (TimeProvider.System.GetElapsedTime(_collectedAt) < RetryDelay) return false;
            GC.Collect();
            _collectedAt = TimeProvider.System.GetTimestamp();
            if (HasSpaceFor(length)) return true;
            Volatile.Write(ref _refusedAt, _collectedAt);
            return false;
        }
    }

    private static bool HasSpaceFor(int length) =>
        GC.GetTotalMemory(forceFullCollection: false) + length <= MaxHeapBytes;
}
