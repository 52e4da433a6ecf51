using System.Buffers;

namespace Pinyon.Requests;

/// <summary>Copies the result of a read to a buffer writer. A large value is streamed in chunks.</summary>
internal static class ValueCopier
{
    /// <summary>The maximum number of bytes of a large value that is requested from the writer at a time.</summary>
    private const int MaxChunkSize = 16 << 10;

    /// <summary>Awaits a read and appends its value to <paramref name="destination"/>.</summary>
    /// <returns>True if the key has a value.</returns>
    /// <exception cref="CacheException">The read failed. Part of the value may already have been written.</exception>
    public static async ValueTask<bool> CopyAsync(
        ValueTask<CacheEntry?> read, IBufferWriter<byte> destination, CancellationToken cancellationToken)
    {
        if (await read is not { } entry) return false;

        await using Stream? stream = entry.Stream;
        if (stream is null) destination.Write(entry.Bytes.Span);
        else await CopyAsync(stream, destination, cancellationToken);
        return true;
    }

    private static async ValueTask CopyAsync(
        Stream value, IBufferWriter<byte> destination, CancellationToken cancellationToken)
    {
        try
        {
            while (value.Length - value.Position is > 0 and var remaining)
            {
                Memory<byte> buffer = destination.GetMemory((int)Math.Min(remaining, MaxChunkSize));
                destination.Advance(await value.ReadAsync(buffer, cancellationToken));
            }
        }
        catch (IOException exception)
        {
            throw new CacheException(
                CacheFailure.InvalidReply,
                $"The transfer of the value was interrupted: {exception.Message}",
                exception);
        }
    }
}
