namespace Pinyon.Server.Loaders;

/// <summary>Reads the body of an origin's response into the buffer of a loaded value.</summary>
internal static class BodyReader
{
    public const string EndedEarly = "The origin's response ended early";

    /// <summary>The bytes that restart the load timeout. A body must deliver them within each timeout.</summary>
    public const int ProgressBytes = 16 << 10;

    /// <summary>
    /// The factor by which the buffer for a body of unknown length grows. It is high, so that loads which wait for a
    /// larger buffer hold little memory meanwhile.
    /// </summary>
    private const int GrowthFactor = 8;

    /// <summary>Returns a result with the body as its value, or null if the body exceeds a length.</summary>
    public static async Task<LoadResult?> ReadAsync(
        Stream body, long? knownLength, long maxLength, LoadContext context, CancellationToken cancellationToken)
    {
        // Each buffer has one spare byte, so that a full buffer shows that the body is longer.
        long expectedLength = knownLength ?? (LoadBufferAllocator.MaxSmallBytes - 1);
        byte[] buffer = await LoadBufferAllocator.AllocateAsync((int)expectedLength + 1, cancellationToken);
        int length = 0;
        for (int read; (read = await body.ReadAsync(buffer.AsMemory(length), cancellationToken)) > 0;)
        {
            if ((length + read) / ProgressBytes > length / ProgressBytes) context.ReportProgress?.Invoke();
            length += read;
            if (length > maxLength) return null;
            if (length < buffer.Length) continue;

            int size = (int)Math.Min((long)GrowthFactor * length, maxLength + 1);
            byte[] larger = await LoadBufferAllocator.AllocateAsync(size, cancellationToken);
            buffer.CopyTo(larger, 0);
            buffer = larger;
        }

        return LoadResult.Found(buffer.AsMemory(0, length)) with { PooledArray = LoadBufferAllocator.AsPooled(buffer) };
    }
}
